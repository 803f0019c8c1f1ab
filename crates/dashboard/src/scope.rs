//! Readers who are limited to some clusters. The limit is applied between the routes and the shards, so no route can forget it.

pub(crate) use bigfleet_proto::scope::{Scope, Scoped};

use crate::query::{Query, ShardQuery};

/// Each cluster costs one call to each shard.
pub(crate) const MAX_CLUSTERS: usize = 100;

/// A request to a shard that can be limited to one cluster.
pub(crate) trait ScopedQuery: ShardQuery + Scoped<Response = <Self as Query>::Answer> {}

impl<Q: ShardQuery + Scoped<Response = <Q as Query>::Answer>> ScopedQuery for Q {}
