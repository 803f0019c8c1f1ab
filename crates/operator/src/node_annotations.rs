//! Annotations on a draining node. They let a drain survive a restart, and mark the operator's own cordon.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, UnixNanos};

use crate::io::Node;

/// The instruction that the drain follows.
pub(crate) const INSTRUCTION: &str = "bigfleet.lucy.sh/drain-instruction";
/// When the drain ends, RFC 3339.
pub(crate) const DEADLINE: &str = "bigfleet.lucy.sh/drain-deadline";
/// Who cordoned.
pub(crate) const CORDONED_BY: &str = "bigfleet.lucy.sh/cordoned-by";
const US: &str = "bigfleet-operator";

/// The instruction of a drain that none ordered begins so.
const UNASKED: &str = "draining/";

/// What stands for the instruction of a machine's drain that none ordered.
pub(crate) fn unasked(machine: &MachineId) -> String {
    format!("{UNASKED}{machine}")
}

/// The prefix of an instruction that is a proposal.
const PROPOSAL: &str = "proposal/";

/// What stands for the instruction of a proposal.
pub(crate) fn proposal(instruction: &str) -> String {
    format!("{PROPOSAL}{instruction}")
}

/// Whether a node was cordoned for a proposal.
pub(crate) fn is_proposal(node: &Node) -> bool {
    node.annotations.get(INSTRUCTION).is_some_and(|instruction| instruction.starts_with(PROPOSAL))
}

/// What a node's drain follows, by its annotations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order {
    /// The node is not being drained.
    None,
    /// The shard showed its machine Draining and had sent no instruction.
    Unasked,
    /// This instruction.
    Instruction(String),
}

impl Order {
    /// The order that a node carries.
    #[must_use]
    pub fn of(node: &Node) -> Self {
        match node.annotations.get(INSTRUCTION) {
            None => Self::None,
            Some(instruction) if instruction.starts_with(UNASKED) => Self::Unasked,
            Some(instruction) => Self::Instruction(instruction.clone()),
        }
    }
}

/// All of ours.
pub(crate) fn keys() -> Vec<String> {
    [INSTRUCTION, DEADLINE, CORDONED_BY].map(str::to_owned).to_vec()
}

/// The annotations of a drain. `cordons` is false when somebody else had cordoned the node before us.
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

/// Whether the node's cordon is ours.
pub(crate) fn is_our_cordon(node: &Node) -> bool {
    node.unschedulable && node.annotations.get(CORDONED_BY).is_some_and(|by| by == US)
}

/// The instruction and deadline that a node carries; `None` when there are none that can be read.
pub(crate) fn drain(node: &Node) -> Option<(&str, UnixNanos)> {
    let deadline = parse_time(node.annotations.get(DEADLINE)?)?;
    let instruction = node.annotations.get(INSTRUCTION).map_or("", String::as_str);
    Some((instruction, deadline))
}

/// Reads a time in RFC 3339.
pub(crate) fn parse_time(text: &str) -> Option<UnixNanos> {
    let time: jiff::Timestamp = text.parse().ok()?;
    i64::try_from(time.as_nanosecond()).ok().map(UnixNanos)
}

/// A time in RFC 3339.
pub(crate) fn print_time(at: UnixNanos) -> String {
    jiff::Timestamp::from_nanosecond(i128::from(at.0)).map_or_else(|_| String::new(), |at| at.to_string())
}
