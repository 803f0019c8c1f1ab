//! The decision engine: which machine serves which cluster.
//!
//! [`Engine`] owns the fleet and the demand. [`Engine::apply`] takes every change of either, [`Engine::decide`]
//! answers with actions, claims, one verdict per Need and the deficits that remain. Both are pure: no I/O, no clock,
//! no randomness; what a caller applies and the time it hands in are all that a decision depends on, and neither the
//! order of arrival nor the number of restarts changes it.

mod allocate;
mod base;
mod demand;
mod engine;
mod fleet;
mod incremental;
mod model;
mod pack;
mod pass;
mod preempt;
mod reclaim;
mod report;
mod state;

pub use demand::fold_key;
pub use engine::{Engine, Snapshot, Standing};
pub use fleet::{Handle, Mark, Marks, Transitions};
pub use model::decision::{
    Action, ActionKind, Candidate, Decisions, GangVerdict, Gangs, Hint, MatchingSupply, Packing, Placed,
    Preemption, SameVerdict, Shared, Shortfall, UnitPacking, UnmetReason, Unserved, Verdict, Verdicts,
};
pub use model::event::{CreatedFor, Eligibility, Event, Facts, PreemptedFor, Purpose};
pub use model::matching::matches;
pub use model::policy::{Policy, VictimPolicy};
pub use model::stats::{DecisionStats, Phase};
pub use preempt::VictimRank;
pub use report::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};

#[allow(deprecated, reason = "the former names stay public")]
pub use engine::{Content, Effort};
