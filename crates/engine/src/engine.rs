//! The public [`Engine`]: events in, decisions and snapshots out.

mod audit;
mod decide;
mod policy;
mod query;
mod snapshot;
mod snapshot_builder;

pub use self::decide::Engine;
pub use self::query::Standing;
pub use self::snapshot::Snapshot;
