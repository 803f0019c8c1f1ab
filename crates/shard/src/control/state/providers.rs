//! All providers of a shard. Other state refers to one by its position here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::fleet_policy::ProviderAccess;
use bigfleet_types::provider::DEFAULT;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::cause::Cause;
use crate::control::state::backoff::Backoff;
use crate::control::state::context::Context;
use crate::control::state::obstacle::Obstacle;
use crate::control::state::provider::Provider;
use crate::io::CallId;
use crate::providers::{ProviderEntry, Routes};

/// One machine whose Node does not appear may just be a faulty host.
const MISSING_NODES: u32 = 2;

#[derive(Debug)]
pub(crate) struct Providers {
    /// Never empty.
    pub(crate) all: Vec<Provider>,
    pub(crate) routes: Routes,
    /// What the engine was last told.
    pub(crate) access: Arc<ProviderAccess>,
    /// Whether `access` reflects a fault, and so can change without a new session.
    pub(crate) had_faults: bool,
    /// By cluster and provider: how many machines in a row got no Node, and the pause that follows.
    missing_nodes: BTreeMap<(ClusterId, usize), (u32, Option<Backoff>)>,
}

impl Default for Providers {
    fn default() -> Self {
        Self::new(&[ProviderEntry::new(DEFAULT, "")])
    }
}

impl Providers {
    pub(crate) fn new(entries: &[ProviderEntry]) -> Self {
        let all =
            entries.iter().enumerate().map(|(at, entry)| Provider::new(entry, at, entries.len())).collect();
        let (access, had_faults, missing_nodes) = Default::default();
        Self { all, routes: Routes::new(entries), access, had_faults, missing_nodes }
    }

    pub(crate) fn are_several(&self) -> bool {
        self.all.len() > 1
    }

    /// An id of no provider goes to the first, whose client answers NOT_FOUND.
    pub(crate) fn position(&self, id: &MachineId) -> usize {
        self.routes.of_machine(id.as_str()).unwrap_or(0)
    }

    pub(crate) fn position_of_call(&self, call: CallId) -> usize {
        self.all[0].calls.provider_of(call)
    }

    pub(crate) fn of(&self, id: &MachineId) -> &Provider {
        &self.all[self.position(id)]
    }

    pub(crate) fn of_mut(&mut self, id: &MachineId) -> &mut Provider {
        let at = self.position(id);
        &mut self.all[at]
    }

    /// Asks for a Get that verifies the machine's record.
    pub(crate) fn recheck(&mut self, id: &MachineId) {
        self.of_mut(id).gets.recheck(id.clone());
    }

    /// Whether [`Provider::is_halted`] holds for all.
    pub(crate) fn is_halted(&self, ctx: &Context) -> bool {
        self.all.iter().all(|provider| provider.is_halted(ctx))
    }

    /// The first [`Provider::halted_by`], if every provider has one.
    pub(crate) fn halted_by(&self, ctx: &Context, now: UnixNanos) -> Option<Obstacle> {
        self.all.iter().rev().map(|provider| provider.halted_by(ctx, now)).reduce(Option::and)?
    }

    /// Records whether a new machine got a healthy Node. Most providers report success before there is one.
    pub(crate) fn count_join(&mut self, now: UnixNanos, cluster: &ClusterId, id: &MachineId, has_node: bool) {
        let key = (cluster.clone(), self.position(id));
        if has_node {
            self.missing_nodes.remove(&key);
            return;
        }
        let (in_a_row, pause) = self.missing_nodes.entry(key).or_default();
        *in_a_row = in_a_row.saturating_add(1);
        if *in_a_row >= MISSING_NODES && pause.is_none_or(|pause| pause.until <= now) {
            *pause = Some(Backoff::next(*pause, now, Duration::from_mins(10), Duration::from_hours(1)));
        }
    }

    /// The clusters and providers that are in a pause after [`Self::count_join`].
    pub(crate) fn missing_nodes(&self, now: UnixNanos) -> impl Iterator<Item = (&ClusterId, &str, Obstacle)> {
        let paused = self
            .missing_nodes
            .iter()
            .filter(move |(_, (_, pause))| pause.is_some_and(|pause| pause.until > now));
        paused.map(move |((cluster, at), _)| {
            let name = &*self.all[*at].name;
            let message = format!(
                "machines of provider {name} got no Ready Node in cluster {cluster}; check the bootstrap template \
                 and the network. It is tried again with a growing pause"
            );
            (cluster, name, Obstacle::new(Cause::JoinsFailing, message, now))
        })
    }
}
