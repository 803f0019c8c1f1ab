//! The engine's output: actions, verdicts, shortfalls and packings.

mod action;
mod packing;
mod result;
mod shared_candidates;
mod verdict;
mod verdict_table;

pub use self::action::{Action, ActionKind};
pub use self::packing::{Packing, Placed, UnitPacking, Unserved};
pub use self::result::{Decisions, Shared, Shortfall};
pub(crate) use self::shared_candidates::merge_best;
pub use self::verdict::{
    Candidate, GangVerdict, Gangs, MatchingSupply, Preemption, SameVerdict, UnmetReason, Verdict,
};
pub use self::verdict_table::Verdicts;
