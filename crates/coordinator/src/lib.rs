//! The coordinator: which shard owns what, and moves of capacity between shards.
