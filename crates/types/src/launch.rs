//! What a provider says about the start and the end of a machine's host.

use std::sync::Arc;

use crate::{ClusterId, HostNotice, keys};

/// What a provider says about the start and the end of a machine's host.
///
/// In requirements, messages to operators and saved fleets, each field that is set appears as a label.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Launch {
    /// Whether Create only reserves the machine, Configure launches its host, and Drain terminates that.
    pub is_single_use: bool,
    /// Whether the last launch was refused. See [`crate::Machine::is_refused`].
    pub was_refused: bool,
    /// Whether its node class would now launch a different host.
    pub is_outdated: bool,
    /// What the platform does with the host by itself.
    pub host_notice: Option<HostNotice>,
    /// The provider's name for its recipe, such as a launch template.
    pub node_class: Option<Arc<str>>,
    /// The taints of its node, as `KEY[=VALUE]:EFFECT` with commas between them.
    pub taints: Option<Arc<str>>,
    /// The only cluster that it can join.
    pub only_cluster: Option<ClusterId>,
}

impl Launch {
    const KEYS: [&str; 7] = [
        keys::HOST_NOTICE,
        keys::NODE_CLASS,
        keys::ONLY_CLUSTER,
        keys::OUTDATED,
        keys::REFUSED,
        keys::SINGLE_USE,
        keys::TAINTS,
    ];

    /// The value of the label that stands for a field; `None` if the field is not set, or `key` stands for none.
    #[must_use]
    pub fn label(&self, key: &str) -> Option<&str> {
        match key {
            keys::SINGLE_USE => self.is_single_use.then_some("true"),
            keys::REFUSED => self.was_refused.then_some("true"),
            keys::OUTDATED => self.is_outdated.then_some("true"),
            keys::HOST_NOTICE => self.host_notice.map(HostNotice::label),
            keys::NODE_CLASS => self.node_class.as_deref(),
            keys::TAINTS => self.taints.as_deref(),
            keys::ONLY_CLUSTER => self.only_cluster.as_ref().map(ClusterId::as_str),
            _ => None,
        }
    }

    /// The fields that are set, as labels.
    pub fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        Self::KEYS.into_iter().filter_map(|key| Some((key, self.label(key)?)))
    }

    /// Sets the field that a label stands for. Returns `false` if the label stands for none.
    pub(crate) fn read_label(&mut self, key: &str, value: &Arc<str>) -> bool {
        match (key, &**value) {
            (keys::SINGLE_USE, "true") => self.is_single_use = true,
            (keys::REFUSED, "true") => self.was_refused = true,
            (keys::OUTDATED, "true") => self.is_outdated = true,
            (keys::HOST_NOTICE, text) if let Some(notice) = HostNotice::from_label(text) => {
                self.host_notice = Some(notice);
            }
            (keys::NODE_CLASS, _) => self.node_class = Some(value.clone()),
            (keys::TAINTS, _) => self.taints = Some(value.clone()),
            (keys::ONLY_CLUSTER, _) => self.only_cluster = Some(ClusterId::trusted(value.clone())),
            _ => return false,
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use crate::{Labels, Machine, MachineId, MachineState, keys};

    #[test]
    fn a_machine_reads_its_launch_from_labels_and_writes_the_same_labels() {
        let given = [
            (keys::HOST_NOTICE, "leaving"),
            (keys::NODE_CLASS, "gpu"),
            (keys::ONLY_CLUSTER, "prod"),
            (keys::OUTDATED, "true"),
            (keys::REFUSED, "false"),
            (keys::SINGLE_USE, "true"),
            (keys::TAINTS, "a=b:NoSchedule"),
            ("rack", "r1"),
        ];
        let labels = Labels::from(given.map(|(key, value)| (key.into(), value.into())));
        let machine = Machine::new(MachineId::trusted("m"), MachineState::Idle).with_labels(labels);
        assert!(machine.launch.is_single_use && machine.launch.is_outdated && !machine.launch.was_refused);
        assert_eq!(Vec::from_iter(machine.labels.iter().map(|(key, _)| &**key)), [keys::REFUSED, "rack"]);
        assert_eq!(Vec::from_iter(machine.all_labels()), given);
        assert!(given.iter().all(|(key, value)| machine.attribute(key) == Some(value)));
    }
}
