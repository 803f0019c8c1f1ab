//! The life of a ProvisioningRequest: accepted, provisioned or failed, and booked until its pods come.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_input::shown;
use bigfleet_proto::v1alpha1::PendingState;
use bigfleet_types::UnixNanos;

use super::entry::{COMING, Entry, Lack, NOT_FOUND};
use super::layout::{Part, Planner, missing};
use super::purchase::Terms;
use crate::objects::Uid;
use crate::placement::assignments::Owner;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::reservation_objects::Reservation;
use crate::placement::model::reservations::{ATOMIC, Asked, BOOKING_EXPIRED, FAILED, PROVISIONED};
use crate::placement::orders::Buyer;
use crate::placement::scheduling::search::Search;

const ACCEPTED: &str = "Accepted";
/// A DaemonSet without a pod on a new node after this time is not waited for, because the pod may never fit.
const DAEMONS_ARRIVE_WITHIN: Duration = Duration::from_secs(30);

/// A pod that names a request, and whether it has a node or is expected on one.
pub(super) type Consumer<'a> = (&'a PodState, bool);

/// The bound and pending consumers, by the namespace and name of their request.
pub(super) fn consumers<'a>(planner: &Planner<'a, '_>) -> BTreeMap<(&'a str, &'a str), Vec<Consumer<'a>>> {
    let (cluster, mut all) = (planner.simulation.cluster, BTreeMap::<_, Vec<_>>::new());
    let bound = cluster.consumers.iter().filter_map(|uid| cluster.pods.get(uid));
    let bound =
        bound.filter(|pod| pod.pod.node.is_some() && pod.pod.deletion.is_none()).map(|pod| (pod, true));
    for (pod, has_room) in
        bound.chain(planner.inputs.outcomes.iter().map(|(pod, outcome)| (*pod, outcome.node().is_some())))
    {
        if let Some(name) = &pod.pod.spec.consumes {
            all.entry((&*pod.pod.spec.namespace, &**name)).or_default().push((pod, has_room));
        }
    }
    all
}

pub(super) fn plan<'a>(
    planner: &mut Planner<'a, '_>,
    uid: &Uid,
    asked: &'a Asked,
    consumers: &[Consumer<'_>],
    entry: &mut Entry,
) {
    let (now, timeout) = (planner.inputs.builder.now, planner.inputs.config.reservation_timeout);
    let (object, booked) =
        (&planner.inputs.reservations.objects[uid], entry.status.wanted.since(PROVISIONED));
    let (owner, buyer) = (Owner::Request(uid.clone()), Buyer::Reservation(uid.clone()));
    if booked.is_some_and(|since| now.since(since) >= timeout) {
        let message = "The room that no pod has taken is no longer reserved.".to_owned();
        return entry.status.tell(now, (BOOKING_EXPIRED, true), "CapacityReservationTimeExpired", message);
    }
    entry.status.set(now, (ACCEPTED, true), ACCEPTED, "BigFleet serves this request.");
    // Nothing is bought until a write has succeeded, because nobody would learn of the machines.
    if object.status.since(ACCEPTED).is_none() || entry.status.wanted.since(FAILED).is_some() {
        return;
    }
    if booked.is_none()
        && let Err((reason, message)) = check_validity(now, object, entry)
    {
        return fail(now, entry, reason, message);
    }
    let sets = match asked {
        Asked::Pods(sets) => sets,
        // Its templates may be created a moment later.
        Asked::Invalid(why) if booked.is_none() => {
            let pods = object.pod_sets.iter().map(|(_, count)| *count as usize).sum();
            return wait(now, Some(timeout), entry, Lack::blocked(pods, why));
        }
        _ => return,
    };
    let (checkpoint, mut parts) = (planner.simulation.checkpoint(), planner.parts(&owner, sets));
    subtract_consumers(&mut parts, consumers, booked.is_some(), entry);
    planner.place(&mut parts);
    let is_atomic = object.class == ATOMIC;
    match missing(&parts) {
        _ if booked.is_some() => {}
        // Its pods could not use a steered node yet, and DaemonSets may take the room on a new one.
        0 if parts.iter().flat_map(|part| &part.nodes).any(|node| {
            planner.inputs.steering.is_closed(&node.name)
                || awaits_daemons(now, planner.simulation.cluster, node)
        }) => {}
        0 => {
            let reason = if is_atomic { "CapacityIsProvisioned" } else { "CapacityIsFound" };
            let message = format!(
                "All pods have room on Ready nodes. It is reserved for {} seconds.",
                timeout.as_secs()
            );
            entry.status.tell(now, (PROVISIONED, true), reason, message);
        }
        pods if is_atomic => {
            planner.judge_purchases(&buyer, &parts, &mut entry.attempt);
            let lack = planner.purchase(&buyer, &mut parts, Terms::Atomic, &mut entry.attempt);
            wait(now, Some(timeout), entry, lack.unwrap_or_else(|| Lack::undecided(pods)));
            let orders = planner.orders.coming(&buyer).chain(planner.orders.deliveries(&buyer));
            entry.ordered.extend(orders.map(|order| order.machine.clone()));
            // Otherwise a request that cannot be whole would take every node that is bought for another, or for headroom.
            if entry.status.wanted.condition(PROVISIONED).is_none_or(|one| one.reason != COMING) {
                let machines = planner.inputs.machines;
                planner.retain(checkpoint, &mut parts, |node| {
                    machines.of_node(&node.name).is_some_and(|(id, _)| entry.ordered.contains(id))
                });
            }
        }
        pods => {
            planner.simulation.roll_back(checkpoint);
            let problem = sets.iter().find_map(|set| Search::of_pod(planner.simulation, &set.pod).err());
            let lack =
                Lack::blocked(pods, problem.as_deref().unwrap_or("its class only checks the existing nodes"));
            let is_final = object.parameters.get("noRetry").is_some_and(|value| value == "true");
            return wait(now, is_final.then_some(Duration::ZERO), entry, lack);
        }
    }
    planner.keep(owner, parts);
}

/// Whether a node has just become schedulable, and lacks the pod of a DaemonSet that selects it.
fn awaits_daemons(now: UnixNanos, cluster: &Cluster, node: &NodeState) -> bool {
    let is_new = node.schedulable_since.is_some_and(|at| now.since(at) < DAEMONS_ARRIVE_WITHIN);
    node.object.as_deref().filter(|_| is_new).is_some_and(|object| {
        let expected = cluster.daemon_sets.templates_on(object).count();
        cluster.pods_on(node).filter(|pod| pod.template.owner_is("DaemonSet")).count() < expected
    })
}

/// The reason and message with which a request fails because of `ValidUntilSeconds`.
fn check_validity(now: UnixNanos, object: &Reservation, entry: &Entry) -> Result<(), (&'static str, String)> {
    let Some(text) = object.parameters.get("ValidUntilSeconds") else { return Ok(()) };
    let invalid = |_| {
        (
            "InvalidParameter",
            format!("ValidUntilSeconds is {}; write a whole number of seconds.", shown(text)),
        )
    };
    if now.since(object.created) < Duration::from_secs(text.parse().map_err(invalid)?) {
        return Ok(());
    }
    let last = entry.status.wanted.condition(PROVISIONED).map_or("", |one| &one.message);
    Err(("Expired", format!("ValidUntilSeconds has passed. {last}")))
}

/// Takes one virtual pod away for each consumer, from the set with its requests if there is one.
fn subtract_consumers(
    parts: &mut [Part<'_>],
    consumers: &[Consumer<'_>],
    is_booked: bool,
    entry: &mut Entry,
) {
    // A pod that has finished has used its part of the booking. Before the booking, it leaves its place to another.
    if !is_booked {
        entry.consumed.clear();
    }
    let (bound, pending): (Vec<&Consumer<'_>>, Vec<_>) =
        consumers.iter().partition(|(pod, _)| pod.pod.node.is_some());
    entry.consumed.extend(bound.iter().map(|(pod, _)| (pod.pod.uid.clone(), pod.pod.spec.requests.clone())));
    let pending = pending.into_iter().filter(|(_, has_room)| *has_room || is_booked);
    for requests in entry.consumed.values().chain(pending.map(|(pod, _)| &pod.pod.spec.requests)) {
        // Admission may have added a sidecar.
        let likeness = |part: &&mut Part<'_>| {
            let own = &part.set.pod.pod.spec.requests;
            (own == requests, requests.covers(own), own.len(), own.get("cpu"))
        };
        parts
            .iter_mut()
            .filter(|part| part.count > 0)
            .max_by_key(likeness)
            .into_iter()
            .for_each(|part| part.count -= 1);
    }
}

/// Says what a request waits for, and fails it once a part has been unavailable for `timeout`.
fn wait(now: UnixNanos, timeout: Option<Duration>, entry: &mut Entry, lack: Lack) {
    // A provider that is out of stock is tried again and again, so only more room restarts the time.
    entry.unavailable = entry
        .unavailable
        .filter(|(_, fewest)| *fewest == usize::MAX || lack.pods >= *fewest)
        .map(|(since, fewest)| (since, fewest.min(lack.pods)));
    if lack.is_unavailable() {
        let (since, _) = *entry.unavailable.get_or_insert((now, lack.pods));
        if timeout.is_some_and(|timeout| now.since(since) >= timeout) {
            return fail(now, entry, NOT_FOUND, lack.describe());
        }
        entry.status.warn(now, (PROVISIONED, false), NOT_FOUND, lack.describe());
    } else if lack.state == PendingState::MachineComing {
        entry.status.tell(now, (PROVISIONED, false), COMING, lack.describe());
    }
    entry.lack = Some(lack);
}

fn fail(now: UnixNanos, entry: &mut Entry, reason: &'static str, message: String) {
    entry.status.set(now, (PROVISIONED, false), reason, &message);
    entry.status.warn(
        now,
        (FAILED, true),
        reason,
        format!("The request has failed and holds no room. {message}"),
    );
}
