//! The shard that makes a lifecycle call.

use bigfleet_proto::validate::machine::OwnIds;

pub(crate) struct Caller<'a> {
    pub(crate) shard: &'a str,
    pub(crate) epoch: i64,
    pub(crate) reader: &'a OwnIds,
    /// That of a Configure's cluster.
    pub(crate) identity: &'a str,
}
