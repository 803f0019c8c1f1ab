//! Preemption (phase 2): Needs that allocation left unmet take machines of lower priority from other
//! clusters.

mod checks;
mod drains;
mod gang;
mod importance;
mod infeasible;
mod rank;
mod replay;
mod run;
mod score;
mod units;
mod victim_group;
mod victim_queue;
mod victims;

pub(crate) use self::importance::{effective_importance, has_pods, is_exempt};
pub(crate) use self::rank::Candidate;
pub use self::rank::VictimRank;
pub(crate) use self::replay::{Replay, may_count_on, score_of};
pub(crate) use self::run::run;
pub(crate) use self::score::grace;
