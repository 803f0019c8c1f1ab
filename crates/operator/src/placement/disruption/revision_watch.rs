//! Notices that a pool or a provider has a new revision, also if that happened while the operator was down.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::context::DisruptionContext;
use super::offers::Offers;
use crate::node_labels::short_hash;
use crate::placement::model::machines::Machine;
use crate::placement::model::pool::Pool;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RevisionWatch {
    /// When the newest machine that its provider has reported as outdated was bound.
    outdated_unix_nanos: i64,
    /// By pool, a hash of everything that decides whether its nodes are drifted.
    pools: BTreeMap<String, String>,
}

fn hash(pool: &Pool) -> String {
    let requirements = pool.requirements.iter().map(|one| (&one.key, &one.operator, &one.values));
    short_hash(&pool.revision, &serde_json::json!(Vec::from_iter(requirements)).to_string())
}

impl RevisionWatch {
    /// Returns whether a pool that has a due node has been edited since the last call.
    pub(super) fn is_pool_revised(&mut self, context: DisruptionContext<'_>) -> bool {
        let hashes = context.pools.valid.iter().map(|pool| (pool.spec.name.to_string(), hash(&pool.spec)));
        let before = std::mem::replace(&mut self.pools, hashes.collect());
        let is_edited =
            |pool: &str| before.get(pool).zip(self.pools.get(pool)).is_some_and(|(old, new)| old != new);
        context.due.nodes.keys().filter_map(|node| context.pool(node)).any(is_edited)
    }

    /// A provider does not name its revision. It has a new one when it outdates a machine that is newer than all those
    /// it had outdated before.
    pub(super) fn is_provider_revised(&mut self, context: DisruptionContext<'_>, offers: &Offers) -> bool {
        let before = self.outdated_unix_nanos;
        let newer = || context.machines.all.values().filter(|one| one.is_outdated && one.bound_at.0 > before);
        self.outdated_unix_nanos = newer().map(|machine| machine.bound_at.0).fold(before, Ord::max);
        // A machine that is outdated on arrival is a failure, and must not end the wait that follows it.
        let was_accepted = |machine: &Machine| {
            machine.was_used || machine.node.as_ref().is_some_and(|node| offers.is_destination(context, node))
        };
        newer().any(was_accepted)
    }
}
