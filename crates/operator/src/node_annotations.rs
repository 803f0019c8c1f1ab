//! Annotations on a draining node. They let a drain survive a restart, and mark the operator's own cordon.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, UnixNanos};

use crate::objects::Node;
use crate::write::Write;

/// The ID of the instruction that started the drain.
pub(crate) const INSTRUCTION: &str = "bigfleet.lucy.sh/drain-instruction";
/// The drain's deadline, in RFC 3339.
pub(crate) const DEADLINE: &str = "bigfleet.lucy.sh/drain-deadline";
/// The component that cordoned the node.
pub(crate) const CORDONED_BY: &str = "bigfleet.lucy.sh/cordoned-by";
const US: &str = "bigfleet-operator";
/// Marks [`NO_LOAD_BALANCERS`] as the operator's, so that an uncordon does not remove someone else's label.
pub(crate) const OUR_EXCLUSION: &str = "bigfleet.lucy.sh/excluded-from-load-balancers";
/// The service controller ignores cordons and readiness, and removes a node from load balancers only for this label.
pub(crate) const NO_LOAD_BALANCERS: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// Marks the Node of a machine that was bought for another pool. Its value is the time of the machine's binding, because a
/// reused host may get its old Node back.
pub(crate) const ADOPTED: &str = "bigfleet.lucy.sh/adopted-binding";
/// Until this time, in RFC 3339, a node that has pods is not scaled down. Set after a scale-down failed.
pub(crate) const KEEP_UNTIL: &str = "bigfleet.lucy.sh/keep-until";

/// The value that the operator gives [`NO_LOAD_BALANCERS`].
pub(crate) const EXCLUDED_BY_US: &str = "bigfleet";

/// Whether a node has the label that takes it out of load balancers.
pub(crate) fn is_excluded(node: &Node) -> bool {
    node.labels.contains_key(NO_LOAD_BALANCERS)
}

/// Whether the operator has set that label.
pub(crate) fn is_our_exclusion(node: &Node) -> bool {
    node.annotations.contains_key(OUR_EXCLUSION)
}

/// The prefix of the annotation value for a drain without an instruction.
const UNASKED: &str = "draining/";

/// The `INSTRUCTION` value for a drain without an instruction.
pub(crate) fn unasked(machine: &MachineId) -> String {
    format!("{UNASKED}{machine}")
}

/// The prefix of the annotation value on a node whose machine has left.
const RELEASED: &str = "released/";

/// The `INSTRUCTION` value for a node whose machine has left.
pub(crate) fn released(machine: &MachineId) -> String {
    format!("{RELEASED}{machine}")
}

/// The machine that a node's annotations name.
pub(crate) fn machine(node: &Node) -> Option<MachineId> {
    let instruction = node.annotations.get(INSTRUCTION)?;
    MachineId::parse([RELEASED, UNASKED].iter().find_map(|prefix| instruction.strip_prefix(prefix))?).ok()
}

/// The prefix of an instruction that is a proposal.
const PROPOSAL: &str = "proposal/";

/// The `INSTRUCTION` value for a proposal.
pub(crate) fn proposal(instruction: &str) -> String {
    format!("{PROPOSAL}{instruction}")
}

/// The inverse of [`proposal`].
pub(crate) fn proposal_id(instruction: &str) -> Option<&str> {
    instruction.strip_prefix(PROPOSAL)
}

/// Whether a node was cordoned for a proposal.
pub(crate) fn is_proposal(node: &Node) -> bool {
    node.annotations.get(INSTRUCTION).is_some_and(|instruction| proposal_id(instruction).is_some())
}

/// The `INSTRUCTION` value for the drain of a machine that its provider is about to take back.
pub(crate) const INTERRUPTION: &str = "interruption";

/// Whether an `INSTRUCTION` value is the ID of a shard's order.
pub(crate) fn is_order(instruction: &str) -> bool {
    !["", INTERRUPTION].contains(&instruction)
        && ![PROPOSAL, RELEASED, UNASKED].iter().any(|prefix| instruction.starts_with(prefix))
}

/// When a node that was cordoned for an interruption must be empty.
pub(crate) fn interruption_deadline(node: &Node) -> Option<UnixNanos> {
    let is_interrupted = node.unschedulable && node.annotations.get(INSTRUCTION)? == INTERRUPTION;
    drain(node).filter(|_| is_interrupted).map(|(_, deadline)| deadline)
}

/// The cause of a node's drain, according to its annotations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order {
    /// The node is not being drained.
    None,
    /// The shard reported the machine as Draining without sending an instruction.
    Unasked,
    /// The instruction with this ID.
    Instruction(String),
}

impl Order {
    /// Reads the order from a node's annotations.
    #[must_use]
    pub fn of(node: &Node) -> Self {
        match node.annotations.get(INSTRUCTION) {
            None => Self::None,
            Some(instruction) if instruction.starts_with(UNASKED) => Self::Unasked,
            Some(instruction) => Self::Instruction(instruction.clone()),
        }
    }
}

/// The write that cordons a node for a drain.
pub(crate) fn cordon(node: &Node, instruction: &str, deadline: UnixNanos) -> Write {
    let mut annotations = BTreeMap::from([
        (INSTRUCTION.to_owned(), instruction.to_owned()),
        (DEADLINE.to_owned(), print_time(deadline)),
    ]);
    if !node.unschedulable || is_our_cordon(node) {
        annotations.insert(CORDONED_BY.to_owned(), US.to_owned());
        // The pods of a proposal keep serving until their turn, so placement sets the label once they have left.
        if !is_excluded(node) && !instruction.starts_with(PROPOSAL) {
            annotations.insert(OUR_EXCLUSION.to_owned(), "true".to_owned());
        }
    }
    Write::Cordon { node: node.name.clone(), uid: node.uid.clone(), annotations }
}

/// The write that undoes [`cordon`].
pub(crate) fn uncordon(node: &Node) -> Write {
    let exclusion = is_our_exclusion(node).then_some(OUR_EXCLUSION);
    let annotations = [INSTRUCTION, DEADLINE, CORDONED_BY].into_iter().chain(exclusion).map(str::to_owned);
    Write::Uncordon { node: node.name.clone(), uid: node.uid.clone(), annotations: annotations.collect() }
}

impl Write {
    /// The label that the patch of a [`Write::Cordon`] sets, or that of a [`Write::Uncordon`] removes (`None`),
    /// together with the annotations.
    #[must_use]
    pub fn cordon_label(&self) -> Option<(&'static str, Option<&'static str>)> {
        match self {
            Self::Cordon { annotations, .. } if annotations.contains_key(OUR_EXCLUSION) => {
                Some((NO_LOAD_BALANCERS, Some(EXCLUDED_BY_US)))
            }
            Self::Uncordon { annotations, .. } if annotations.iter().any(|key| key == OUR_EXCLUSION) => {
                Some((NO_LOAD_BALANCERS, None))
            }
            _ => None,
        }
    }
}

/// Whether the operator cordoned the node.
pub(crate) fn is_our_cordon(node: &Node) -> bool {
    node.unschedulable && node.annotations.get(CORDONED_BY).is_some_and(|by| by == US)
}

/// The instruction and deadline in a node's annotations, or `None` if the deadline is missing or invalid.
pub(crate) fn drain(node: &Node) -> Option<(&str, UnixNanos)> {
    let deadline = parse_time(node.annotations.get(DEADLINE)?)?;
    let instruction = node.annotations.get(INSTRUCTION).map_or("", String::as_str);
    Some((instruction, deadline))
}

/// Parses an RFC 3339 time.
pub(crate) fn parse_time(text: &str) -> Option<UnixNanos> {
    let time: jiff::Timestamp = text.parse().ok()?;
    i64::try_from(time.as_nanosecond()).ok().map(UnixNanos)
}

/// Formats a time as RFC 3339.
pub(crate) fn print_time(at: UnixNanos) -> String {
    jiff::Timestamp::from_nanosecond(i128::from(at.0)).map_or_else(|_| String::new(), |at| at.to_string())
}
