//! Divides the provider model among several providers, by the provider label of its machines.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_shard::io::{CallError, Input, Output};
use bigfleet_shard::providers::ProviderEntry;
use bigfleet_types::keys;

use crate::core_model::{ambiguous, reported};
use crate::core_world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Every call fails at once.
    Down,
    /// Every call runs into its deadline.
    Frozen,
    /// Only reads are answered.
    ReadOnly,
    Fencing,
    /// Its Lists have no machines.
    Empty,
    /// Operators cannot render its bootstrap data.
    NoTemplate,
}

#[derive(Default)]
pub(crate) struct Split {
    names: Vec<&'static str>,
    /// The providers in the next Hello.
    pub(crate) accepted: Vec<String>,
    pub(crate) troubles: BTreeMap<&'static str, Trouble>,
}

impl World {
    pub(crate) fn with_providers(mut self, names: &[&'static str]) -> Self {
        let entries = Vec::from_iter(names.iter().map(|name| ProviderEntry::new(*name, format!("{name}:1"))));
        self.core = self.core.with_providers(&entries);
        (self.split.names, self.split.accepted) =
            (names.to_vec(), names.iter().map(ToString::to_string).collect());
        self
    }

    /// Answers Lists and the calls to a provider in trouble, and returns any other output.
    pub(crate) fn route(&mut self, output: Output) -> Option<Output> {
        use Trouble::{Down, Empty, Fencing, Frozen, NoTemplate, ReadOnly};
        let name = match &output {
            _ if self.split.names.is_empty() => return Some(output),
            Output::List { call, .. } | Output::Get { call, .. } | Output::Mutate { call, .. } => {
                self.split.names[self.core.provider_of(*call)]
            }
            Output::Send { session, message, .. } => {
                let Some(Payload::BootstrapRequest(request)) = &message.payload else { return Some(output) };
                let trouble = request
                    .labels
                    .get(keys::PROVIDER)
                    .and_then(|name| self.split.troubles.get(name.as_str()));
                if trouble != Some(&NoTemplate) {
                    return Some(output);
                }
                self.deliver(Input::Blob {
                    session: *session,
                    request_id: request.request_id.clone(),
                    answer: Err("no template".into()),
                });
                return None;
            }
            _ => return Some(output),
        };
        let trouble = self.split.troubles.get(name).copied();
        let error = if trouble == Some(Fencing) {
            CallError::Fenced("old".into())
        } else {
            ambiguous(trouble == Some(Frozen))
        };
        let (deadline, input) = match (output, trouble) {
            (Output::List { call, known }, Some(Down | Frozen)) => {
                (120, Input::listed(call, known, Err(error)))
            }
            (Output::List { call, mut known }, _) => {
                let own = self
                    .model
                    .machines
                    .values()
                    .filter(|one| one.provider() == name && trouble != Some(Empty));
                known.set_wipes_disks(!self.model.keeps_disks);
                (0, Input::listed(call, known, Ok(own.cloned().map(reported).collect())))
            }
            (Output::Get { call, .. }, Some(Down | Frozen)) => (30, Input::Got { call, result: Err(error) }),
            (Output::Mutate { call, .. }, Some(Down | Frozen | ReadOnly | Fencing)) => {
                (30, Input::Acked { call, result: Err(error) })
            }
            (output, _) => return Some(output),
        };
        self.answer_after(Duration::from_secs(if trouble == Some(Frozen) { deadline } else { 0 }), input);
        None
    }
}
