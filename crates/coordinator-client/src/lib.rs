//! A coordinator client that follows the leader, and a shard's report loop.
