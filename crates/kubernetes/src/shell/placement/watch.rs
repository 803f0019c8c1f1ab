//! The watch of one kind. It caches only keys, to detect deletions that were missed while the watch was down.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;

use bigfleet_operator::placement::Observation;
use kube::Resource as _;
use kube::core::DeserializeGuard;
use kube::runtime::watcher::Event;

use super::kinds::Watched;
use super::progress::{Progress, RETRY, Stage, describe_rights};
use super::rights;
use crate::shell::Inner;
use crate::shell::sink::{Closed, Sink};
use crate::watch::Change;

/// The objects that have been reported to placement.
struct Known<K: Watched> {
    /// For each object, the number of the list during or after which it was last seen.
    seen_in: HashMap<K::Key, u32>,
    list: u32,
}

/// Watches the kind until the operator stops reading.
pub(super) async fn follow<K: Watched>(
    inner: Arc<Inner>,
    progress: Progress,
    sink: Sink,
) -> Result<Infallible, Closed> {
    let mut known = Known::<K> { seen_in: HashMap::new(), list: 0 };
    let mut pod_demand = inner.pod_demand.subscribe();
    loop {
        rights::wait_until_granted::<K>(&inner, &progress).await;
        progress.all_granted().await;
        let list = || K::watch(inner.client.clone());
        let mut follower = list();
        loop {
            let event = tokio::select! {
                change = follower.next() => match change {
                    Change::Event(event) => event,
                    Change::Denied => break,
                },
                // Pods are not cached here, so new penalty defaults need a new list.
                Ok(()) = pod_demand.changed(), if K::KIND == "Pod" => {
                    follower = list();
                    continue;
                }
            };
            let listed = matches!(event, Event::InitDone);
            for observation in known.update(&inner, event) {
                sink.send(observation).await?;
            }
            if listed {
                progress.set(&inner, K::KIND, Stage::Listed);
            }
        }
        progress.set(&inner, K::KIND, Stage::Forbidden(describe_rights::<K>(&[follower.denied_verb()])));
        // The check may pass although the watch is refused, for example when the kind is no longer served.
        tokio::time::sleep(RETRY).await;
    }
}

impl<K: Watched> Known<K> {
    fn update(&mut self, inner: &Inner, event: Event<DeserializeGuard<K>>) -> Vec<Observation> {
        match event {
            Event::Init => {
                self.list = self.list.wrapping_add(1);
                Vec::new()
            }
            Event::InitApply(object) | Event::Apply(object) => self
                .apply(inner, &object)
                .into_iter()
                .chain(object.0.as_ref().ok().and_then(K::follow_up))
                .collect(),
            Event::Delete(object) => {
                inner.unreadable.forget(K::KIND, object.meta());
                Vec::from_iter(K::key(object.meta()).and_then(|key| self.remove(&key)))
            }
            Event::InitDone => {
                let list = self.list;
                self.seen_in
                    .extract_if(|_, seen_in| *seen_in != list)
                    .filter_map(|(key, _)| K::gone(key))
                    .collect()
            }
        }
    }

    fn apply(&mut self, inner: &Inner, object: &DeserializeGuard<K>) -> Option<Observation> {
        let meta = object.meta();
        let key = K::key(meta)?;
        let mut observation = match &object.0 {
            Ok(readable) => {
                inner.unreadable.forget(K::KIND, meta);
                let mut observation = readable.observe();
                if let (Some(demand), Some(observation)) = (&*inner.pod_demand.borrow(), &mut observation) {
                    readable.attach_demand(demand, observation);
                }
                observation
            }
            // Placement keeps using the last valid version.
            Err(invalid) => {
                inner.unreadable.report(K::KIND, meta, &invalid.error);
                None
            }
        };
        match &mut observation {
            Some(Observation::PodGone(_)) => return self.remove(&key),
            Some(Observation::Pod(pod)) => {
                let own = inner.options.own_pod.as_ref();
                pod.operator_itself = own
                    .is_some_and(|(namespace, name)| *namespace == pod.spec.namespace && **name == *pod.name);
            }
            _ => {}
        }
        self.seen_in.insert(key, self.list);
        observation
    }

    fn remove(&mut self, key: &K::Key) -> Option<Observation> {
        self.seen_in.remove_entry(key).and_then(|(key, _)| K::gone(key))
    }
}
