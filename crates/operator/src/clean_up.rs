//! What a stopped operator has left on Nodes that keeps pods or traffic away from them.

use crate::node_annotations::{
    ADOPTED, CORDONED_BY, DEADLINE, INSTRUCTION, KEEP_UNTIL, NO_LOAD_BALANCERS, OUR_EXCLUSION, is_excluded,
    is_our_cordon, is_our_exclusion,
};
use crate::node_labels;
use crate::objects::{Node, Phase, UpcomingNode};
use crate::placement::{CANDIDATE_TAINT, SHORT_LIVED_TAINT, SHUTDOWN_TAINT, STEERING_TAINT};

/// The operator's marks on one Node. Those of users and of pools are not among them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Marks {
    /// Whether the operator has cordoned it.
    pub cordon: bool,
    /// The keys of taints.
    pub taints: Vec<&'static str>,
    /// The keys of labels.
    pub labels: Vec<&'static str>,
    /// The keys of annotations.
    pub annotations: Vec<&'static str>,
}

impl Marks {
    /// `None` if the Node has no mark.
    #[must_use]
    pub fn of(node: &Node) -> Option<Self> {
        let taints = [CANDIDATE_TAINT, SHORT_LIVED_TAINT, SHUTDOWN_TAINT, STEERING_TAINT].into_iter();
        let annotations = [INSTRUCTION, DEADLINE, CORDONED_BY, OUR_EXCLUSION].into_iter();
        let mut marks = Self {
            cordon: is_our_cordon(node),
            taints: taints.filter(|key| node.taints.iter().any(|taint| taint.0 == *key)).collect(),
            labels: Vec::new(),
            annotations: annotations.filter(|key| node.annotations.contains_key(*key)).collect(),
        };
        if is_our_exclusion(node) && is_excluded(node) {
            marks.labels.push(NO_LOAD_BALANCERS);
        }
        (marks != Self::default()).then_some(marks)
    }
}

/// The keys of the labels, and those of the annotations, that the operator puts on every Node that it manages. They go
/// when the Node is handed back, and stay after an uninstallation.
#[must_use]
pub fn membership(node: &Node) -> (Vec<&str>, Vec<&str>) {
    let labels = node.labels.keys().map(String::as_str).filter(|key| key.starts_with("bigfleet.lucy.sh/"));
    let annotations = [ADOPTED, KEEP_UNTIL].into_iter().filter(|key| node.annotations.contains_key(*key));
    (labels.collect(), annotations.collect())
}

/// Whether a machine's Node has yet to register. It may do so with a taint from its bootstrap data.
#[must_use]
pub fn is_awaited(machine: &UpcomingNode, nodes: &[Node]) -> bool {
    let label = machine.machine.as_ref().map(|id| node_labels::of_machine(id.as_str()));
    let is_own = |node: &Node| {
        node_labels::machine_label(node) == label
            || (!machine.provider_id.is_empty() && node.provider_id == machine.provider_id)
    };
    // A provider may report a machine as configured before its kubelet has started.
    matches!(machine.phase, Phase::Registered | Phase::Ready)
        && machine.node.is_none()
        && !nodes.iter().any(is_own)
}
