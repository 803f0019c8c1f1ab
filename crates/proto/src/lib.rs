//! The wire protocol: the protobuf schema, generated code and message validation.
//!
//! * [`v1alpha1`]: messages, clients and servers generated from `proto/`. Maps are
//!   [`BTreeMap`](std::collections::BTreeMap), so equal messages have equal bytes; `bytes` fields are
//!   [`bytes::Bytes`]; enum fields are `i32`, because proto3 enums are open.
//! * [`FILE_DESCRIPTOR_SET`]: the encoded schema.
//! * [`frames`]: operator frames with undecoded roll-ups, for shards.
//! * [`names`]: the limits and the pod hash of the workload report.
//! * [`protection`]: the conversion of protections.
//! * [`validate`]: validation, and conversion between wire and domain types.
//! * [`schema`]: the check that schema changes are backward compatible.

pub mod frames;
pub mod names;
mod note_kind;
pub mod protection;
pub mod schema;
pub mod scope;
pub mod validate;

/// Generated messages, enums, clients and servers of package `bigfleet.v1alpha1`.
#[allow(
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    clippy::large_futures,
    clippy::allow_attributes_without_reason,
    reason = "generated code; the schema in proto/ carries the documentation"
)]
pub mod v1alpha1 {
    include!(concat!(env!("OUT_DIR"), "/bigfleet.v1alpha1.rs"));
}

/// The key, in the status metadata of a refused session, of the address of the shard that owns the cluster.
pub const REDIRECT_KEY: &str = "bigfleet-shard-addr";

/// The detail of an audit record whose operation the provider has accepted but not completed.
pub const ACCEPTED_DETAIL: &str = "accepted; a record with outcome failed follows if it does not complete";

/// The schema as an encoded `google.protobuf.FileDescriptorSet`, imports included.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptor.binpb"));
