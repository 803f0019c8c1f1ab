//! Turns CapacityBuffers and ProvisioningRequests into virtual pods, which exist only in plans.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_input::shown;
use bigfleet_types::{Quantity, Resources, Rounding, UnixNanos, duration};

use super::cluster::PodState;
use super::io::Config;
use super::namespace_limits::{NamespaceLimits, take_quota};
use super::objects::{Owner, PodSpec, PodTerm};
use super::reservation_objects::{Buffer, PodTemplate, PriorityClass, Reservation};
use super::templates::{Template, with_slot};
use super::window::Window;
use crate::objects::{LabelSelector, Uid};

const ACTIVE_CAPACITY: &str = "buffer.x-k8s.io/active-capacity";
const CHECK_CAPACITY: &str = "check-capacity.autoscaling.x-k8s.io";
pub(crate) const ATOMIC: &str = "best-effort-atomic-scale-up.autoscaling.x-k8s.io";
pub(crate) const PROVISIONED: &str = "Provisioned";
pub(crate) const FAILED: &str = "Failed";
pub(crate) const BOOKING_EXPIRED: &str = "BookingExpired";
const SCALABLE_KINDS: [&str; 5] = ["PodTemplate", "Deployment", "StatefulSet", "ReplicaSet", "Job"];
/// A label of virtual pods, by which they have affinity to their own pod set.
const POD_SET: &str = "bigfleet.lucy.sh/pod-set";
/// In one cluster.
pub(crate) const MAX_PODS: usize = 100_000;

/// Equal virtual pods.
#[derive(Debug)]
pub(crate) struct PodSet {
    pub(crate) pod: Arc<PodState>,
    /// The pod without its labels. Real pods are planned around this one, because the scheduler will not count it for
    /// their affinity or spread.
    pub(crate) unlabelled: Template,
    pub(crate) count: usize,
    /// The ResourceQuota that admits no more of them than `count`.
    pub(crate) quota: Option<String>,
}

/// What a reservation asks for now.
#[derive(Debug)]
pub(crate) enum Asked {
    Pods(Vec<PodSet>),
    /// A buffer's schedule does not apply.
    OutsideWindow,
    /// The cause and the remedy.
    Invalid(String),
    /// It is not for BigFleet, for this reason.
    Ignored(String),
}

#[derive(Debug, Default)]
pub(crate) struct Reservations {
    pub(crate) objects: BTreeMap<Uid, Reservation>,
    /// By kind, namespace and name.
    pub(crate) templates: BTreeMap<(&'static str, String, String), PodTemplate>,
    pub(crate) priorities: BTreeMap<String, PriorityClass>,
    pub(crate) limits: NamespaceLimits,
    /// Whether one of the above has changed since [`Self::resolve`].
    pub(crate) changed: bool,
    /// Those that have not ended: bookings, other requests, then buffers, each by age.
    pub(crate) asked: Vec<(Uid, Asked)>,
    /// The namespace and name of the requests that have not been provisioned.
    unprovisioned: BTreeSet<(String, String)>,
}

fn why_ignored(config: &Config, object: &Reservation) -> Option<String> {
    let class = shown(&object.class);
    match (&object.buffer, &*object.class) {
        _ if config.excluded_namespaces.contains(&object.namespace) => {
            Some("its namespace is in --exclude-namespaces".to_owned())
        }
        (Some(_), "" | ACTIVE_CAPACITY) | (None, CHECK_CAPACITY | ATOMIC) => None,
        (Some(_), _) => Some(format!("its provisioningStrategy {class} is unknown; use {ACTIVE_CAPACITY}")),
        (None, _) => {
            Some(format!("its provisioningClassName {class} is unknown; use {ATOMIC} or {CHECK_CAPACITY}"))
        }
    }
}

impl Reservations {
    /// Recomputes [`Self::asked`]. Returns the largest requests of a virtual pod.
    pub(crate) fn resolve(&mut self, now: UnixNanos, config: &Config) -> Resources {
        let mut objects = Vec::from_iter(&self.objects);
        objects.sort_by_key(|(_, one)| {
            (one.buffer.is_some(), one.status.since(PROVISIONED).is_none(), one.created)
        });
        let (mut all, mut pods, mut largest) = (Vec::new(), 0, Resources::EMPTY);
        // Real templates count up from 1.
        let mut id = u64::MAX;
        self.unprovisioned.clear();
        let mut quotas = if objects.is_empty() { BTreeMap::new() } else { self.limits.quotas.clone() };
        for (uid, object) in objects {
            if let Some(why) = why_ignored(config, object) {
                all.push((uid.clone(), Asked::Ignored(why)));
                continue;
            }
            if object.buffer.is_none() && object.status.since(PROVISIONED).is_none() {
                self.unprovisioned.insert((object.namespace.clone(), object.name.clone()));
            }
            if object.status.since(FAILED).or(object.status.since(BOOKING_EXPIRED)).is_some() {
                continue;
            }
            let mut sets = match &object.buffer {
                Some(buffer) => self.of_buffer(now, object, buffer),
                None => self.of_request(object).map(Some),
            };
            // Kueue has quotas of its own, and a part of a request is of no use.
            let buffer = sets.iter_mut().flatten().flatten().next().filter(|_| object.buffer.is_some());
            let quota = buffer.and_then(|(spec, count)| take_quota(&mut quotas, spec, count));
            let total: usize = sets.iter().flatten().flatten().map(|(_, count)| *count as usize).sum();
            let asked = match sets {
                Err(why) => Asked::Invalid(why),
                Ok(None) => Asked::OutsideWindow,
                Ok(_) if pods + total > MAX_PODS => Asked::Invalid(format!(
                    "it asks for {total} pods, and all buffers and requests of a cluster may have {MAX_PODS}; ask for fewer"
                )),
                Ok(Some(sets)) => Asked::Pods(Vec::from_iter(sets.into_iter().map(|(mut spec, count)| {
                    (id, pods, largest) = (id - 1, pods + count as usize, largest.max(&spec.requests));
                    spec.owner = Some(Owner {
                        uid: uid.clone(),
                        kind: object.kind().to_owned(),
                        name: object.name.clone(),
                        ..Owner::default()
                    });
                    PodSet { quota: quota.clone(), ..pod_set(id, object, spec, count as usize) }
                }))),
            };
            all.push((uid.clone(), asked));
        }
        (self.asked, self.changed) = (all, false);
        largest
    }

    /// The pod of a reservation's pod set.
    pub(crate) fn pod(&self, reservation: &Uid, set: usize) -> Option<&PodState> {
        match self.asked.iter().find(|(uid, _)| uid == reservation)? {
            (_, Asked::Pods(sets)) => Some(&sets.get(set)?.pod),
            _ => None,
        }
    }

    /// Why a pod must not request a machine of its own: that would buy a part of what its request could not get.
    pub(crate) fn holds_back(&self, spec: &PodSpec) -> Option<String> {
        let name = spec
            .consumes
            .as_ref()
            .filter(|name| self.unprovisioned.contains(&(spec.namespace.clone(), (*name).clone())))?;
        Some(format!("its ProvisioningRequest {name} is not provisioned; see the conditions of that request"))
    }

    fn template(&self, kind: &str, namespace: &str, name: &str) -> Result<&PodTemplate, String> {
        let unknown = || {
            format!(
                "scalableRef names a {}; name one of {}, or use podTemplateRef",
                shown(kind),
                SCALABLE_KINDS[1..].join(", ")
            )
        };
        let kind = SCALABLE_KINDS.into_iter().find(|known| *known == kind).ok_or_else(unknown)?;
        let missing = || format!("its {kind} {} does not exist in its namespace; create it", shown(name));
        self.templates.get(&(kind, namespace.to_owned(), name.to_owned())).ok_or_else(missing)
    }

    fn admitted(&self, template: &PodTemplate) -> PodSpec {
        PodSpec { requests: self.limits.requests(&template.spec), ..PodSpec::clone(&template.spec) }
    }

    fn of_request(&self, object: &Reservation) -> Result<Vec<(PodSpec, u32)>, String> {
        if object.pod_sets.is_empty() {
            return Err("it has no podSets; add one".to_owned());
        }
        let of_set = |(name, count): &(String, u32)| {
            let template = self.template("PodTemplate", &object.namespace, name)?;
            let class = match &template.priority_class {
                Some(name) => {
                    Some(self.priorities.get(name).ok_or_else(|| {
                        format!("its PriorityClass {} does not exist; create it", shown(name))
                    })?)
                }
                None => {
                    self.priorities.values().filter(|class| class.is_default).min_by_key(|class| class.value)
                }
            };
            // Nothing checks `spec.priority` in a template, so only the class counts, as for a pod.
            let (priority, never_preempts) =
                class.map_or((0, false), |class| (class.value, class.never_preempts));
            let mut spec = PodSpec { priority, never_preempts, ..self.admitted(template) };
            template.required_topology.iter().for_each(|key| keep_together(&mut spec, name, key));
            Ok((spec, *count))
        };
        object.pod_sets.iter().map(of_set).collect()
    }

    fn of_buffer(
        &self,
        now: UnixNanos,
        object: &Reservation,
        buffer: &Buffer,
    ) -> Result<Option<Vec<(PodSpec, u32)>>, String> {
        let [(kind, name)] = &buffer.sources[..] else {
            return Err("it needs either podTemplateRef or scalableRef; set exactly one".to_owned());
        };
        let template = self.template(kind, &object.namespace, name)?;
        let spec = PodSpec { priority: i32::MIN, ..self.admitted(template) };
        let count = buffer_size(buffer, template.replicas, &spec.requests)?;
        Ok(window(&object.parameters)?.is_none_or(|window| window.is_open(now)).then(|| vec![(spec, count)]))
    }
}

fn pod_set(id: u64, object: &Reservation, spec: PodSpec, count: usize) -> PodSet {
    let template = |spec: PodSpec| Template { id, size: with_slot(&spec.requests), spec: Arc::new(spec) };
    let unlabelled = template(PodSpec {
        labels: BTreeMap::new(),
        spread: Vec::new(),
        affinity: Vec::new(),
        ..spec.clone()
    });
    PodSet {
        pod: Arc::new(PodState::planned(&format!("{}(headroom)", object.name), template(spec))),
        unlabelled,
        count,
        quota: None,
    }
}

/// Gives the pods of a template affinity to each other, in the domains of `key`.
fn keep_together(spec: &mut PodSpec, template: &str, key: &str) {
    spec.labels.insert(POD_SET.to_owned(), template.to_owned());
    let match_labels = [(POD_SET.to_owned(), template.to_owned())].into();
    let selector = Some(LabelSelector { match_labels, match_expressions: Vec::new() });
    let namespaces = vec![spec.namespace.clone()];
    spec.affinity.push(PodTerm {
        topology_key: key.to_owned(),
        selector,
        namespaces,
        namespace_selector: None,
    });
}

fn buffer_size(buffer: &Buffer, replicas: Option<u32>, requests: &Resources) -> Result<u32, String> {
    let share = buffer
        .percentage
        .zip(replicas)
        .map(|(percent, all)| (u64::from(percent) * u64::from(all)).div_ceil(100));
    let mut size = buffer.replicas.map(u64::from).max(share);
    for (name, text) in &buffer.limits {
        let limit = Quantity::parse(text).map_err(|error| format!("its limit {} {error}", shown(text)))?;
        let pods = Resources::amount(name, limit, Rounding::Down).checked_div(with_slot(requests).get(name));
        size = size.into_iter().chain(pods.map(|pods| u64::try_from(pods).unwrap_or(0))).min();
    }
    let size = size.ok_or(
        "it has no size; set replicas, percentage with scalableRef, or a limit on a requested resource",
    )?;
    Ok(u32::try_from(size).unwrap_or(u32::MAX))
}

fn window(annotations: &BTreeMap<String, String>) -> Result<Option<Window>, String> {
    let refuse = |name: &str, why: &str| format!("its annotation bigfleet.lucy.sh/{name} {why}");
    match ["schedule", "duration", "time-zone"]
        .map(|name| annotations.get(&format!("bigfleet.lucy.sh/{name}")))
    {
        [None, None, None] => Ok(None),
        [None, ..] => {
            Err(refuse("schedule", "is missing; write when the window opens, such as \"0 9 * * 1-5\""))
        }
        [Some(schedule), length, zone] => {
            let length =
                length.and_then(|text| duration::parse(text).ok()).filter(|length| !length.is_zero());
            let length = length
                .ok_or_else(|| refuse("duration", "must say how long the window stays open, such as 8h"))?;
            Window::new(schedule, length, zone.map(String::as_str)).map(Some).map_err(|refused| {
                refuse(
                    if refused.path.ends_with("schedule") { "schedule" } else { "time-zone" },
                    &refused.reason,
                )
            })
        }
    }
}
