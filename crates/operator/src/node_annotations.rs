//! Annotations on a draining node. They let a drain survive a restart, and mark the operator's own cordon.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, UnixNanos};

use crate::io::Node;

/// The ID of the instruction that started the drain.
pub(crate) const INSTRUCTION: &str = "bigfleet.lucy.sh/drain-instruction";
/// The drain's deadline, in RFC 3339.
pub(crate) const DEADLINE: &str = "bigfleet.lucy.sh/drain-deadline";
/// The component that cordoned the node.
pub(crate) const CORDONED_BY: &str = "bigfleet.lucy.sh/cordoned-by";
const US: &str = "bigfleet-operator";

/// The prefix of the annotation value for a drain without an instruction.
const UNASKED: &str = "draining/";

/// The `INSTRUCTION` value for a drain without an instruction.
pub(crate) fn unasked(machine: &MachineId) -> String {
    format!("{UNASKED}{machine}")
}

/// The prefix of an instruction that is a proposal.
const PROPOSAL: &str = "proposal/";

/// The `INSTRUCTION` value for a proposal.
pub(crate) fn proposal(instruction: &str) -> String {
    format!("{PROPOSAL}{instruction}")
}

/// Whether a node was cordoned for a proposal.
pub(crate) fn is_proposal(node: &Node) -> bool {
    node.annotations.get(INSTRUCTION).is_some_and(|instruction| instruction.starts_with(PROPOSAL))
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

/// The keys of all drain annotations.
pub(crate) fn keys() -> Vec<String> {
    [INSTRUCTION, DEADLINE, CORDONED_BY].map(str::to_owned).to_vec()
}

/// The annotations of a drain. `cordons` is false if someone else had already cordoned the node.
pub(crate) fn of_drain(instruction: &str, deadline: UnixNanos, cordons: bool) -> BTreeMap<String, String> {
    let mut all = BTreeMap::from([
        (INSTRUCTION.to_owned(), instruction.to_owned()),
        (DEADLINE.to_owned(), print_time(deadline)),
    ]);
    if cordons {
        all.insert(CORDONED_BY.to_owned(), US.to_owned());
    }
    all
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
