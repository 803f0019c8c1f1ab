//! The replicated state machine: which shard owns which domain, cluster and quota slice.
//!
//! Applying a command depends only on the state and the command, so replicas that apply the same log are equal.
//!
//! Each shard has an assignment set with a revision. A shard *confirms* a revision once that set is on its disk and
//! it no longer acts on anything that the set took away. Whatever moves between shards is first taken from one set,
//! and enters the other only after that confirmation.

mod apply;
mod clusters;
pub mod command;
mod domain;
mod handover;
pub mod limits;
pub(crate) mod provider_list;
mod quotas;
mod refusal;
mod shards;
mod snapshot;
mod store;
mod views;

pub use apply::Applied;
pub use command::Command;
pub(crate) use domain::{Domain, specificity};
pub use refusal::{Refusal, RefusalKind, Unreadable};
pub(crate) use refusal::{check_count, check_id, check_optional, shown};
pub use store::State;
pub(crate) use store::{QuotaKey, Shard};
pub use views::Counts;
