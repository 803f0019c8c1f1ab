//! The machines that the fake cloud describes. An `Instance` takes over a kilobyte, so machines of one shape share it.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use crate::instance::{Host, Instance};

/// Instances by id.
#[derive(Debug, Default)]
pub(super) struct Instances(BTreeMap<Box<str>, Entry>);

#[derive(Debug)]
struct Entry {
    /// An instance without id and host.
    shape: Arc<Instance>,
    host: Option<Box<Host>>,
}

impl Entry {
    fn instance(&self, id: &str) -> Instance {
        Instance { id: id.to_owned(), host: self.host.as_deref().cloned(), ..Instance::clone(&self.shape) }
    }
}

impl Instances {
    pub(super) fn get(&self, id: &str) -> Option<Instance> {
        self.0.get(id).map(|entry| entry.instance(id))
    }

    /// All instances in id order.
    pub(super) fn iter(&self) -> impl Iterator<Item = Instance> + '_ {
        self.0.iter().map(|(id, entry)| entry.instance(id))
    }

    /// Adds or replaces one instance, with a shape of its own.
    pub(super) fn insert(&mut self, instance: Instance) {
        self.insert_with(instance, Arc::new);
    }

    pub(super) fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn insert_with(&mut self, mut instance: Instance, share: impl FnOnce(Instance) -> Arc<Instance>) {
        let (id, host) = (std::mem::take(&mut instance.id), instance.host.take().map(Box::new));
        self.0.insert(id.into(), Entry { shape: share(instance), host });
    }
}

impl FromIterator<Instance> for Instances {
    fn from_iter<I: IntoIterator<Item = Instance>>(all: I) -> Self {
        let (mut instances, hasher) = (Self::default(), RandomState::new());
        let mut shapes: HashMap<u64, Vec<Arc<Instance>>> = HashMap::new();
        for instance in all {
            instances.insert_with(instance, |shape| {
                let key = hasher.hash_one((&shape.instance_type, &shape.zone, &shape.labels));
                let similar = shapes.entry(key).or_default();
                similar.iter().find(|known| ***known == shape).cloned().unwrap_or_else(|| {
                    let shape = Arc::new(shape);
                    similar.push(Arc::clone(&shape));
                    shape
                })
            });
        }
        instances
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakecloud::Profile;

    #[test]
    fn equal_shapes_are_stored_once_and_instances_come_back_unchanged() {
        let mut all = Profile::Demo.instances();
        all.sort_by(|a, b| a.id.cmp(&b.id));
        let instances: Instances = all.iter().cloned().collect();
        assert_eq!(instances.iter().collect::<Vec<_>>(), all);
        assert_eq!(Arc::strong_count(&instances.0["aws-od-0"].shape), 24);
        assert_eq!(Arc::strong_count(&instances.0["aws-spot-0"].shape), 12);
    }
}
