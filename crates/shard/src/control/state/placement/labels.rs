//! Indexes the fleet's label values for the keys that operators ask about. It is updated on every change of a
//! machine, so that a cycle never scans the fleet.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::LabelValues;
use bigfleet_types::{ClusterId, Machine, MachineState, provider};
use itertools::Itertools as _;

use crate::control::state::inventory::Inventory;
use crate::control::state::inventory::record::{Named, provider_of};
use crate::providers::NameSet;

/// For each tracked key, how many machines that are not Failed have each value, by provider.
#[derive(Debug, Default)]
pub(crate) struct LabelIndex {
    keys: BTreeMap<Arc<str>, Counts>,
    version: u64,
}

/// The provider of some machines, and the only cluster that they can join.
type Source = (Named, Option<ClusterId>);
type Counts = BTreeMap<Source, BTreeMap<String, usize>>;

fn value<'a>(machine: Option<&'a Machine>, key: &str) -> Option<(Source, Cow<'a, str>)> {
    let machine = machine.filter(|machine| machine.state != MachineState::Failed)?;
    Some(((provider_of(machine), machine.launch.only_cluster.clone()), machine.described(key)?))
}

impl LabelIndex {
    /// Changes whenever a tracked key gains or loses a value.
    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// Tracks exactly these keys. Each new one costs a scan of the fleet.
    pub(crate) fn track(&mut self, keys: &BTreeSet<&Arc<str>>, inventory: &Inventory) {
        self.keys.retain(|key, _| keys.contains(key));
        for key in keys {
            self.keys.entry(Arc::clone(key)).or_insert_with(|| {
                let mut counts = BTreeMap::new();
                for value in inventory.iter().filter_map(|(_, record)| value(Some(&record.machine), key)) {
                    add(&mut counts, value);
                }
                counts
            });
        }
    }

    /// A machine appeared, changed or was removed.
    pub(crate) fn update(&mut self, before: Option<&Machine>, after: Option<&Machine>) {
        for (key, counts) in &mut self.keys {
            let (before, after) = (value(before, key), value(after, key));
            if before != after {
                let lost = before.is_some_and(|value| subtract(counts, value));
                let gained = after.is_some_and(|value| add(counts, value));
                self.version += u64::from(lost || gained);
            }
        }
    }

    /// The values of a tracked key that a cluster can get from some providers, sorted.
    pub(crate) fn values(&self, key: &str, cluster: &ClusterId, providers: &NameSet) -> LabelValues {
        let all = self.keys.get(key).into_iter().flatten();
        let used = all.filter(|((name, only), _)| {
            providers.contains(name.as_deref().unwrap_or(provider::DEFAULT))
                && only.as_ref().is_none_or(|only| only == cluster)
        });
        let values = used.map(|(_, counts)| counts.keys()).kmerge().dedup();
        crate::frames::label_values(key, values.map(String::as_str))
    }
}

/// Returns whether the value is new.
fn add(counts: &mut Counts, (source, value): (Source, Cow<'_, str>)) -> bool {
    let counts = counts.entry(source).or_default();
    match counts.get_mut(&*value) {
        Some(count) => {
            *count += 1;
            false
        }
        None => counts.insert(value.into_owned(), 1).is_none(),
    }
}

/// Returns whether the value is gone.
fn subtract(counts: &mut Counts, (source, value): (Source, Cow<'_, str>)) -> bool {
    let counts = counts.entry(source).or_default();
    let Some(count) = counts.get_mut(&*value) else { return false };
    *count -= 1;
    *count == 0 && counts.remove(&*value).is_some()
}
