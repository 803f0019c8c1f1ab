//! The DaemonSets, and what their pods really request. A LimitRange or a webhook can add to the template.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{Resources, UnixNanos};

use super::confirmed::Confirmed;
use super::objects::{Pod, PodSpec};
use super::templates::with_slot;
use crate::io::Uid;

/// The newest pod of a DaemonSet.
#[derive(Debug, Default)]
struct Newest {
    created: UnixNanos,
    requests: Resources,
    confirmed: Confirmed,
}

/// By uid.
#[derive(Debug, Default)]
pub(crate) struct DaemonSets {
    templates: BTreeMap<Uid, Arc<PodSpec>>,
    /// It outlives the pod, because a node that proves too small is soon removed.
    newest: BTreeMap<Uid, Newest>,
    /// Whether [`Self::requests`] may have changed. The reader resets it.
    pub(crate) changed: bool,
}

impl DaemonSets {
    /// Stores or removes a template. Returns `false` if it is unchanged.
    pub(crate) fn set(&mut self, uid: Uid, template: Option<Arc<PodSpec>>) -> bool {
        let before = self.templates.remove(&uid);
        let requests = template.as_ref().map(|template| &template.requests);
        if before.as_ref().is_some_and(|before| Some(&before.requests) != requests) {
            self.newest.remove(&uid);
        }
        let changed = before != template;
        self.changed |= changed;
        self.templates.extend(template.map(|template| (uid, template)));
        changed
    }

    /// Records a pod that has just appeared.
    pub(super) fn observe(&mut self, now: UnixNanos, pod: &Pod) {
        let Some(owner) = pod.spec.owner.as_ref().filter(|owner| owner.kind == "DaemonSet") else { return };
        let newest = self.newest.entry(owner.uid.clone()).or_default();
        if pod.created >= newest.created {
            self.changed |= newest.requests != pod.spec.requests;
            (newest.created, newest.requests) = (pod.created, pod.spec.requests.clone());
            newest.confirmed.renew(now);
        }
    }

    /// Forgets the pods of sets that have had none for a day.
    pub(crate) fn expire(&mut self, now: UnixNanos, has_pods: impl Fn(&str) -> bool) {
        self.newest.retain(|uid, newest| {
            if has_pods(uid) {
                newest.confirmed.renew(now);
            }
            !newest.confirmed.is_expired(now)
        });
    }

    pub(crate) fn contains(&self, uid: &str) -> bool {
        self.templates.contains_key(uid)
    }

    pub(crate) fn templates(&self) -> impl Iterator<Item = &PodSpec> {
        self.templates.values().map(|template| &**template)
    }

    /// What the pods of the selected sets request on one node, with their `pods` slots.
    pub(crate) fn requests(&self, runs: impl Fn(&PodSpec) -> bool) -> Resources {
        let sets = self.templates.iter().filter(|(_, template)| runs(template));
        sets.fold(Resources::EMPTY, |sum, (uid, template)| {
            let size = with_slot(&template.requests);
            sum.add(&self.newest.get(uid).map_or_else(|| size.clone(), |newest| size.max(&newest.requests)))
        })
    }
}
