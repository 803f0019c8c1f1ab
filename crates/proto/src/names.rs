//! Conventions of the workload report that the operator and the shard share.

/// The most bytes that the namespaces and messages of a workload report take, together with the first
/// [`NODE_BYTES`] of its nodes.
pub const MAX_BYTES: usize = 256_000;
/// How many bytes of a report's nodes count towards [`MAX_BYTES`].
pub const NODE_BYTES: usize = 64_000;
/// The kind that an empty `WorkloadUsage.kind` stands for.
pub const DEFAULT_KIND: &str = "Deployment";

/// The 32-bit FNV-1a hash that identifies a pod within its namespace. Full names would not fit in the report.
#[must_use]
pub fn pod_hash(name: &str) -> u32 {
    name.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    #[test]
    fn pod_hashes_match_the_published_test_vectors() {
        assert_eq!(["", "a", "foobar"].map(super::pod_hash), [0x811c_9dc5, 0xe40c_292c, 0xbf9c_f968]);
    }
}
