//! The engine layer.

mod audit;
mod decide;
mod query;
mod snapshot;
mod snapshot_builder;

pub use self::decide::Engine;
pub use self::query::Standing;
pub use self::snapshot::Content;
