//! The DaemonSets, and what their pods really request. A LimitRange or a webhook can add to the template.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bigfleet_types::{Resources, UnixNanos};
use serde::{Deserialize, Serialize};

use super::confirmed::Confirmed;
use super::matching;
use super::namespace_limits::NamespaceLimits;
use super::objects::{Pod, PodSpec};
use super::quantities::parse;
use super::templates::{PODS, with_slot};
use crate::objects::{Node, Uid};

/// The newest pod of a DaemonSet.
#[derive(Debug, Default)]
struct Newest {
    created: UnixNanos,
    requests: Resources,
    confirmed: Confirmed,
    /// For a pod from the stored state: the requests of its template, which may have changed since.
    template: Option<Resources>,
}

/// The stored form of a pod that requests more than its template.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Raised {
    template: BTreeMap<String, String>,
    pod: BTreeMap<String, String>,
    confirmed: Confirmed,
}

/// A resource of which a node's DaemonSet and static pods request more than is allocatable.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shortage {
    resource: &'static str,
    requested: i64,
    allocatable: i64,
}

impl Shortage {
    /// Devices are left out, because they become allocatable only once their plugin runs. A node without allocatable
    /// pod slots has not reported its size.
    pub(crate) fn of(requested: &Resources, allocatable: &Resources) -> Option<Self> {
        let amounts = ["cpu", "memory", PODS].map(|resource| Self {
            resource,
            requested: requested.get(resource),
            allocatable: allocatable.get(resource),
        });
        amounts.into_iter().find(|one| one.requested > one.allocatable).filter(|_| allocatable.get(PODS) > 0)
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource, requested, allocatable } = *self;
        let [requested, allocatable] =
            [requested, allocatable].map(|amount| Resources::quantity(resource, amount));
        write!(f, "its DaemonSets request {resource} {requested}, and only {allocatable} is allocatable")
    }
}

/// By uid.
#[derive(Debug, Default)]
pub(crate) struct DaemonSets {
    templates: BTreeMap<Uid, Arc<PodSpec>>,
    /// The requests of the templates with the defaults of LimitRanges.
    admitted: BTreeMap<Uid, Resources>,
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

    /// Call it after a template or a LimitRange has changed. Returns `false` if no pod's requests change.
    pub(crate) fn apply_defaults(&mut self, limits: &NamespaceLimits) -> bool {
        let admitted = self.templates.iter().map(|(uid, template)| (uid.clone(), limits.requests(template)));
        let before = std::mem::replace(&mut self.admitted, admitted.collect());
        self.changed |= before != self.admitted;
        before != self.admitted
    }

    /// Records a pod that has just appeared.
    pub(super) fn observe(&mut self, now: UnixNanos, pod: &Pod) {
        let Some(owner) = pod.spec.owner.as_ref().filter(|owner| owner.kind == "DaemonSet") else { return };
        let newest = self.newest.entry(owner.uid.clone()).or_default();
        if pod.created >= newest.created {
            self.changed |= newest.requests != pod.spec.requests;
            (newest.created, newest.requests) = (pod.created, pod.spec.requests.clone());
            newest.confirmed.renew(now);
            newest.template = None;
        }
    }

    fn newest(&self, uid: &Uid, template: &PodSpec) -> Option<&Newest> {
        self.newest
            .get(uid)
            .filter(|newest| newest.template.as_ref().is_none_or(|was| *was == template.requests))
    }

    /// What a restarted operator could learn again only by buying a machine, by uid.
    pub(crate) fn raised(&self) -> BTreeMap<String, Raised> {
        let raised = |(uid, template): (&Uid, &Arc<PodSpec>)| {
            let newest =
                self.newest(uid, template).filter(|newest| !template.requests.covers(&newest.requests))?;
            let (template, pod) = (template.requests.to_strings(), newest.requests.to_strings());
            Some((uid.to_string(), Raised { template, pod, confirmed: newest.confirmed }))
        };
        self.templates.iter().filter_map(raised).collect()
    }

    /// Takes the result of [`Self::raised`] for the sets that have shown no pod.
    pub(crate) fn restore(&mut self, raised: &BTreeMap<String, Raised>) {
        for (uid, Raised { template, pod, confirmed }) in raised {
            let (requests, template) = (parse(pod).unwrap_or_default(), parse(template));
            let newest = Newest { requests, template, confirmed: *confirmed, ..Newest::default() };
            self.newest.entry(uid.as_str().into()).or_insert(newest);
            self.changed = true;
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

    /// The templates of the sets that run a pod on a node.
    pub(crate) fn templates_on<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a PodSpec> {
        self.templates().filter(move |set| matching::allows(set, node))
    }

    /// Each set's template, and what its pod requests with its `pods` slot.
    pub(crate) fn sizes(&self) -> impl Iterator<Item = (&PodSpec, Resources)> {
        self.templates.iter().map(|(uid, template)| {
            let size = with_slot(self.admitted.get(uid).unwrap_or(&template.requests));
            (
                &**template,
                self.newest(uid, template).map_or_else(|| size.clone(), |newest| size.max(&newest.requests)),
            )
        })
    }

    /// What the pods of the selected sets request on one node.
    pub(crate) fn requests(&self, runs: impl Fn(&PodSpec) -> bool) -> Resources {
        self.sizes().filter(|(set, _)| runs(set)).fold(Resources::EMPTY, |sum, (_, size)| sum.add(&size))
    }
}
