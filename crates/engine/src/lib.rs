//! The decision engine: which machine serves which cluster.
//!
//! [`Engine`] owns the fleet and the demand. [`Engine::apply`] takes every change of either, [`Engine::decide`]
//! answers with actions, claims, one verdict per Need and the deficits that remain. Both are pure: no I/O, no clock,
//! no randomness; what a caller applies and the time it hands in are all that a decision depends on, and neither the
//! order of arrival nor the number of restarts changes it.

mod actions;
mod ahead;
mod bits;
mod changes;
mod claims;
mod class;
mod content;
mod cost;
mod decision;
mod demand;
mod dictionary;
mod engine;
mod event;
mod explain;
mod fleet;
mod fold;
mod ids;
mod index;
mod intern;
mod keyed;
mod lanes;
mod ledger;
mod matching;
mod observe;
mod owner;
mod pack;
mod pass;
mod phase1;
mod phase2;
mod phase3;
mod place;
mod policy;
mod pools;
mod roster;
mod shape;
mod snapshot;
mod sorted;
mod turn;
mod verdict;

pub use content::{Content, Mark, Marks};
pub use decision::{
    Action, ActionKind, Candidate, Decisions, GangVerdict, Gangs, MatchingSupply, Packing, Placed,
    Preemption, SameVerdict, Shared, Shortfall, UnitPacking, UnmetReason, Unserved, Verdict, Verdicts,
};
pub use engine::Engine;
pub use engine::query::Standing;
pub use event::{CreatedFor, Eligibility, Event, Facts, PreemptedFor, Purpose};
pub use explain::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};
pub use fleet::{Handle, Hint, Transitions};
pub use fold::fold_key;
pub use matching::matches;
pub use observe::{Effort, Phase};
pub use phase2::VictimRank;
pub use policy::{Policy, VictimPolicy};
