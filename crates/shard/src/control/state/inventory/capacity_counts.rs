//! Counts machines by class, for capacity hints and coordinator reports. The machines of a class have the
//! same attributes for requirements, except for a hostname derived from the machine itself.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher, RandomState};
use std::sync::Arc;

use bigfleet_types::{ClusterId, Machine, MachineState, NanoDollars};
use hashbrown::HashMap;

use crate::control::state::inventory::record::Record;

/// A machine, compared by the attributes that requirements match.
#[derive(Debug)]
struct ClassKey(Arc<Machine>);

impl PartialEq for ClassKey {
    fn eq(&self, other: &Self) -> bool {
        let (left, right) = (&self.0, &other.0);
        left.instance_type == right.instance_type
            && left.zone == right.zone
            && left.capacity_type == right.capacity_type
            && left.labels == right.labels
            && left.launch == right.launch
    }
}

impl Eq for ClassKey {}

impl Hash for ClassKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.instance_type.hash(state);
        self.0.zone.hash(state);
        self.0.capacity_type.hash(state);
        self.0.labels.hash(state);
        self.0.launch.hash(state);
    }
}

/// One class.
#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) sample: Arc<Machine>,
    /// Idle machines by price.
    pub(crate) idle: BTreeMap<NanoDollars, u32>,
    /// Slots by price.
    pub(crate) speculative: BTreeMap<NanoDollars, u32>,
    /// Machines that may become available later: in transition or cooling down.
    pub(crate) later: u32,
    /// Configured machines by the priority that they were bound for.
    pub(crate) configured: BTreeMap<i32, u32>,
    pub(crate) members: u32,
}

/// All classes, numbered in the order of their first machine.
#[derive(Debug, Default)]
pub(crate) struct CapacityCounts {
    numbers: HashMap<ClassKey, usize, RandomState>,
    classes: BTreeMap<usize, Class>,
    next: usize,
    /// Classes without a machine. They keep their number until the next [`CapacityCounts::sweep`].
    empty: BTreeSet<usize>,
    /// The clusters that have had machines which no other can join.
    dedicated: BTreeSet<ClusterId>,
}

impl CapacityCounts {
    /// The classes numbered `first` and above.
    pub(crate) fn from(&self, first: usize) -> impl Iterator<Item = (usize, &Class)> {
        self.classes.range(first..).map(|(number, class)| (*number, class))
    }

    /// The number of classes.
    pub(crate) fn len(&self) -> usize {
        self.classes.len()
    }

    pub(crate) fn class(&self, number: usize) -> Option<&Class> {
        self.classes.get(&number)
    }

    /// The argument of [`Machine::can_join`] for a cluster. It is `None` for most, so that they can share results.
    pub(crate) fn scope<'c>(&self, cluster: &'c ClusterId) -> Option<&'c ClusterId> {
        self.dedicated.contains(cluster).then_some(cluster)
    }

    /// The number of clusters with a scope. It never falls.
    pub(crate) fn scopes(&self) -> usize {
        self.dedicated.len()
    }

    /// The number of the next class.
    pub(crate) fn next(&self) -> usize {
        self.next
    }

    /// Frees the classes without a machine.
    pub(crate) fn sweep(&mut self) {
        for number in std::mem::take(&mut self.empty) {
            if let Some(class) = self.classes.remove(&number) {
                self.numbers.remove(&ClassKey(class.sample));
            }
        }
    }

    /// Adds or takes away a record.
    pub(crate) fn count(&mut self, record: &Record, add: bool) {
        let machine = &record.machine;
        let key = ClassKey(machine.clone());
        let number = match self.numbers.get(&key) {
            Some(number) => *number,
            None => {
                let class = Class {
                    sample: machine.clone(),
                    idle: BTreeMap::new(),
                    speculative: BTreeMap::new(),
                    later: 0,
                    configured: BTreeMap::new(),
                    members: 0,
                };
                let number = self.next;
                self.next += 1;
                self.dedicated.extend(machine.launch.only_cluster.clone());
                self.classes.insert(number, class);
                self.numbers.insert(key, number);
                number
            }
        };
        let Some(class) = self.classes.get_mut(&number) else { return };
        class.members = if add { class.members + 1 } else { class.members.saturating_sub(1) };
        if class.members == 0 {
            self.empty.insert(number);
        } else {
            self.empty.remove(&number);
        }
        let cools = record.extra().cooldown_until.is_some() || record.extra().node_failed;
        match machine.state {
            MachineState::Idle if !cools => adjust(&mut class.idle, machine.price, add),
            MachineState::Speculative if !cools => adjust(&mut class.speculative, machine.price, add),
            MachineState::Configured => {
                adjust(&mut class.configured, machine.attribution.priority.unwrap_or(0), add)
            }
            MachineState::Failed => {}
            _ => class.later = if add { class.later + 1 } else { class.later.saturating_sub(1) },
        }
    }
}

fn adjust<K: Ord + Copy>(counts: &mut BTreeMap<K, u32>, key: K, add: bool) {
    let count = counts.entry(key).or_default();
    *count = if add { *count + 1 } else { count.saturating_sub(1) };
    if *count == 0 {
        counts.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, UnixNanos};

    use super::*;

    fn record(kind: &str) -> Record {
        let mut machine = Machine::new(MachineId::trusted("m".to_owned()), MachineState::Idle);
        machine.instance_type = kind.into();
        Record::new(Arc::new(machine), UnixNanos(0), 0)
    }

    #[test]
    fn empty_classes_are_freed() {
        let mut stock = CapacityCounts::default();
        for n in 0..1000 {
            let record = record(&format!("type-{n}"));
            stock.count(&record, true);
            stock.count(&record, false);
            // A class that is refilled before a sweep keeps its number.
            if n == 7 {
                stock.count(&record, true);
            }
            stock.sweep();
        }
        assert_eq!((stock.classes.len(), stock.numbers.len(), stock.empty.len()), (1, 1, 0));
        assert_eq!(stock.from(0).map(|(number, _)| number).collect::<Vec<_>>(), [7]);
        assert_eq!(stock.next(), 1000);
    }
}
