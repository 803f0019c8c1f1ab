//! The decision engine: which machine serves which cluster.
//!
//! [`Engine`] holds the fleet and the demand. [`Engine::apply`] takes every change of either.
//! [`Engine::decide`] returns actions, one verdict per Need and the remaining shortfalls. Both are pure: a
//! decision depends only on the applied inputs, the given time and [the packings that were
//! kept](Engine::keep_packings), and not on the order of events. Decisions are incremental, and always equal
//! [`Engine::decide_full`].
//!
//! # Layers
//!
//! Each layer uses only those above it. `docs/algorithm.md` describes the algorithm and its caches.
//!
//! | Layer | Contents |
//! |---|---|
//! | `base` | Index types, hash tables, bit sets |
//! | `model` | Events, decisions, policy, symbols, resource vectors, classes, matching, cost |
//! | `fleet_policy` | Limits, floors, ceilings and rates, and the usage that they bound |
//! | `fleet` | Machine records, pools, cluster membership, the change log |
//! | `demand` | Rows, and the folding of gangs |
//! | `state` | Claims, cached steps and their invalidation |
//! | `pass` | The context of one pass; queues and indexes of free machines |
//! | `pack` | Bin packing of whole pods |
//! | `allocate` | Phase 1: credit and acquisition |
//! | `preempt` | Phase 2: preemption |
//! | `reclaim` | Phase 3: Reclaim and Delete |
//! | `report` | Actions, verdicts, shortfalls, explanations |
//! | `incremental` | Owns all state between decisions and invalidates it |
//! | `engine` | The public API, which runs the phases |

mod allocate;
mod base;
mod demand;
mod engine;
mod fleet;
pub mod fleet_policy;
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
    Action, ActionKind, Candidate, Decisions, GangVerdict, Gangs, MatchingSupply, Packing, Placed,
    Preemption, SameVerdict, Shared, Shortfall, UnitPacking, UnmetReason, Unserved, Verdict, Verdicts,
};
pub use model::event::{CreatedFor, Eligibility, Event, Facts, PreemptedFor, Purpose};
pub use model::matching::matches;
pub use model::policy::{Policy, VictimPolicy};
pub use model::stats::{DecisionStats, Phase};
pub use pack::plan_machines;
pub use preempt::VictimRank;
pub use report::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};
