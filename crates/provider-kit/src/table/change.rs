//! The stored format: one protobuf message per change. Fields are only ever added.

use bytes::Bytes;

/// One atomic change to a provider's state.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    /// A machine's new version.
    #[prost(message, optional, tag = "1")]
    pub machine: Option<StoredMachine>,
    /// The id of a removed machine; empty for none.
    #[prost(string, tag = "2")]
    pub removed: String,
    /// A fencing mark that advanced.
    #[prost(message, optional, tag = "3")]
    pub mark: Option<Mark>,
    /// The revision after the change; 0 if the change does not affect List.
    #[prost(uint64, tag = "4")]
    pub revision: u64,
    /// The highest operation number assigned so far.
    #[prost(uint64, tag = "5")]
    pub operations: u64,
    /// Removals up to this revision are forgotten.
    #[prost(uint64, tag = "6")]
    pub horizon: u64,
    /// The table's identity, which distinguishes its cursors from those of other tables; 0 for unchanged.
    #[prost(uint64, tag = "7")]
    pub identity: u64,
}

/// A machine and the kit's record of its operations.
#[derive(Clone, PartialEq, prost::Message)]
pub struct StoredMachine {
    /// The protobuf encoding of the `Machine` that callers see.
    #[prost(bytes = "bytes", tag = "1")]
    pub machine: Bytes,
    /// The revision at which it last changed.
    #[prost(uint64, tag = "2")]
    pub revision: u64,
    /// The operations for which a repeated call returns the same id.
    #[prost(message, repeated, tag = "3")]
    pub operations: Vec<StoredOperation>,
    /// The grace period of the latest Drain, in seconds.
    #[prost(int64, tag = "4")]
    pub grace_seconds: i64,
    /// Whether the machine failed in a Create that created nothing.
    #[prost(bool, tag = "5")]
    pub untouched: bool,
}

/// An operation id.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StoredOperation {
    /// The number of a [`crate::Kind`].
    #[prost(uint32, tag = "1")]
    pub kind: u32,
    /// The id.
    #[prost(string, tag = "2")]
    pub id: String,
}

/// The highest token of a shard that was accepted for a machine.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Mark {
    /// The shard.
    #[prost(string, tag = "1")]
    pub shard_id: String,
    /// The machine, known or not.
    #[prost(string, tag = "2")]
    pub machine_id: String,
    /// The shard's epoch.
    #[prost(int64, tag = "3")]
    pub epoch: i64,
    /// The sequence number within it.
    #[prost(int64, tag = "4")]
    pub sequence: i64,
}
