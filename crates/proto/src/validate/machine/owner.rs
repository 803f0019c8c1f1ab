//! Which shard bound a machine.
//!
//! A shard writes its id into `shard_metadata` with every Configure. [`Machine`] has no field for it, so validation marks the
//! machines of other shards with a reserved label. A shard's own machines, and those without an owner, are unchanged.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{Machine, ShardId};

/// The key in `shard_metadata` that names the shard which bound the machine.
pub const OWNER_KEY: &str = "bigfleet.shard";

/// Not a valid Kubernetes label key, so no provider uses it.
const MARK: &str = "owning shard";

/// The shard ids that a reader regards as its own. The default regards every id as its own.
#[derive(Debug, Clone, Default)]
pub struct OwnIds(Option<Arc<BTreeSet<String>>>);

impl OwnIds {
    /// Exactly these ids.
    pub fn new<'a>(ids: impl IntoIterator<Item = &'a ShardId>) -> Self {
        Self(Some(Arc::new(ids.into_iter().map(ToString::to_string).collect())))
    }

    /// Marks a bound machine for [`other_owner`] if `owner`, the value of [`OWNER_KEY`], is another shard.
    pub fn mark(&self, machine: &mut Machine, owner: &str) {
        if !owner.is_empty() && self.0.as_ref().is_some_and(|ids| !ids.contains(owner)) {
            machine.labels.insert(MARK.into(), owner.into());
        }
    }
}

/// The shard that bound the machine, if that is another one.
#[must_use]
pub fn other_owner(machine: &Machine) -> Option<&Arc<str>> {
    machine.labels.get(MARK)
}

/// The machine as one of the reader's own, for a cluster that it has taken over.
#[must_use]
pub fn without_owner(machine: &Machine) -> Machine {
    let mut machine = machine.clone();
    machine.labels.retain(|key, _| &**key != MARK);
    machine
}
