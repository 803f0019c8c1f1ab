//! The sizes beyond which a command is refused. Replicas must agree on them: change one only with a feature level.

/// Registered shards.
pub const SHARDS: usize = 2_000;
/// Bound clusters.
pub const CLUSTERS: usize = 100_000;
/// Domains that are assigned or being released.
pub const DOMAINS: usize = 500_000;
/// Pairs of provider and region with quota slices.
pub const QUOTAS: usize = 10_000;
/// Quota moves that wait for their donor.
pub(crate) const QUOTA_MOVES: usize = 10_000;
/// Entries of the provider registry.
pub const PROVIDERS: usize = 10_000;
/// Domains or clusters in one command.
pub const BATCH: usize = 1_000;
/// Bytes of an encoded command.
pub(crate) const COMMAND_BYTES: usize = 1 << 20;
/// Bytes of an id, a provider's name or a region.
pub(crate) const ID_BYTES: usize = 253;
/// Bytes of a network address.
pub(crate) const ADDRESS_BYTES: usize = 1_024;
/// Bytes of a topology key, as for a Kubernetes label.
pub const KEY_BYTES: usize = 317;
/// Bytes of a topology value, as for a Kubernetes label.
pub const VALUE_BYTES: usize = 63;
/// The highest feature level that this version supports.
pub(crate) const FEATURE_LEVEL: u32 = 1;
/// A revision that a shard reports must be below this, because the state continues above it.
pub(crate) const FOREIGN_REVISION: u64 = 1 << 61;
/// The names and addresses of all providers of a shard.
pub(crate) const PROVIDER_LIST_BYTES: usize = 32 * ADDRESS_BYTES;
