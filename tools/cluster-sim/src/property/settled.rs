//! Checks a cluster's state once it has settled.

use std::time::Duration;

use bigfleet_operator::placement::SHORT_LIVED_TAINT;
use bigfleet_types::MachineState;

use super::awkward::PERIODIC;
use super::fit::{certainly_fit, follows, may_fit};
use super::monitor::{Monitor, protection};
use super::offer::{Offer, is_avoided, offers};
use super::pools::{self, Pool};
use super::preferences::has_preference;
use super::reservations::Room;
use super::scenario::HOPELESS;
use super::{HOLD, replicas};
use super::{QUIET, Rule, Violation, violated};
use crate::coverage;
use crate::history::{Entry, Event};
use crate::kube::Cluster;
use crate::kube::filter::{NodeView, View};
use crate::kube::matching::{affinity_terms, term_matches};
use crate::kube::objects::{Phase, Pod, ZONE};
use crate::provider::Slot;
use crate::time::seconds;
use crate::world::World;

/// From Unschedulable to the Warning: 30 s after the verdict, which takes up to a roll-up period.
const WARNING_LIMIT: Duration = seconds(40);

/// From the last new pod until a node that was kept for growth is gone: a quarter of an hour, and the timers of a reclaim.
const GROWTH_ENDS: Duration = seconds(1200);
/// From an eviction until its successor moves as readily as any pod: an hour, and the timers of a reclaim.
const MOVE_ENDS: Duration = seconds(4000);
/// A saving counts for this long, or for as long as its node's pods have not changed.
const SHORTEST_PAYBACK: Duration = seconds(2 * 3600);
/// How long a node keeps its taint after a protected pod has started there: the pod's first hour, ten minutes and a margin.
const TAINT_ENDS: Duration = Duration::from_mins(75);
/// The dollars an hour that pay for one eviction with the default settings, rounded up.
const EVICTION_PER_HOUR: f64 = 0.036;
/// The part of a node's price that pays for running it beside its replacement, rounded up.
const OVERLAP_SHARE: f64 = 0.05;

const NO_CHEAPER: &str = "no machine at half the price holds a node's pods";

/// The hourly price of settled nodes, in cents.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Costs {
    pub(super) all: usize,
    /// Of nodes that stay although their pods could be packed onto the others, because that fit is not certain.
    pub(super) excused: usize,
}

/// Whether a machine is in transition, a pod terminates, a Job runs or a ProvisioningRequest is open.
pub(super) fn work_is_under_way(world: &World) -> bool {
    let ends_by_itself = |cluster: &Cluster, pod: &Pod| {
        let on_live_node =
            pod.node().and_then(|node| cluster.nodes.get(node)).is_some_and(|node| node.kubelet_runs);
        let is_job =
            pod.is_owned_by("Job") && pod.phase == Phase::Running && !pod.name().starts_with(PERIODIC);
        on_live_node && !pod.is_overdue(world.now) && (pod.deletion.is_some() || is_job)
    };
    world.provider.slots.values().any(|slot| slot.machine.state.is_transitional())
        || world.sites.iter().any(|site| Room::of_request(&site.cluster).is_some())
        || world
            .sites
            .iter()
            .any(|site| site.cluster.pods.values().any(|pod| ends_by_itself(&site.cluster, pod)))
}

/// A bound machine whose Node is missing or has no kubelet. One that the user has cordoned is kept for the user.
pub(super) fn broken_machine<'a>(world: &'a World, monitor: &Monitor) -> Option<&'a Slot> {
    world.provider.slots.values().find(|slot| {
        slot.cluster().zip(slot.node()).is_some_and(|(at, name)| {
            let node = world.sites[at].cluster.nodes.get(&name);
            !node.is_some_and(|node| node.kubelet_runs || monitor.cordoned_by_user.contains(&name))
        })
    })
}

/// Checks one cluster. Returns `false` if it is too early, and the check must be repeated after another
/// [`QUIET`].
pub(super) fn check(
    world: &World,
    at: usize,
    monitor: &Monitor,
    costs: &mut Costs,
) -> Result<bool, Violation> {
    if let Some(slot) = broken_machine(world, monitor) {
        violated(Rule::WasteIsReleased, format!("{} has no working node and stays bound", slot.machine.id))?;
    }
    let cluster = &world.sites[at].cluster;
    let is_available =
        |slot: &&Slot| matches!(slot.machine.state, MachineState::Speculative | MachineState::Idle);
    let available: Vec<&Slot> = world.provider.slots.values().filter(is_available).collect();
    let offers = offers(world, at, &available);
    let view = View::of(cluster);
    // A pod that was bound to a dead node stays Pending there, and has been replaced.
    for pod in world.pending_pods(at).filter(|pod| pod.node().is_none()) {
        check_cannot_run(&view, pod, &offers, unplaced_gang(cluster, pod))?;
        coverage::judges(Rule::PodsRun, "no machine could run a Pending pod", &[]);
        check_told(pod, monitor)?;
    }
    check_headroom(cluster, &view, &offers)?;
    let (mut is_final, mut movable) = (true, Vec::new());
    for slot in world.provider.bound_to(at) {
        let node = slot.node().filter(|node| !monitor.cordoned_by_user.contains(node));
        if let Some(node) = node.and_then(|node| view.position(&node)) {
            let needed = check_needed(world, &view, (node, slot), &offers, monitor, (costs, &mut movable));
            if needed.as_ref().is_err_and(|violation| violation.rule == Rule::WasteIsReleased)
                && view.nodes[node].pods.iter().any(|pod| pod.is_workload())
                && may_be_waiting(world, at)
            {
                is_final = false;
                continue;
            }
            let Some(cheaper) = needed? else { continue };
            let (name, old, new) = (view.nodes[node].node.name(), &slot.machine.id, &cheaper.machine.id);
            if monitor.renewals.due.contains(name) {
                // Failed replacements delay the next one by up to an hour.
                if world.now.since(monitor.busy_until) > HOLD {
                    violated(
                        Rule::WasteIsReleased,
                        format!("{name} ({old}) is due and stays, but {new} holds its pods"),
                    )?;
                }
                is_final = false;
            } else if !monitor.renewals.due.is_empty() && world.now.since(monitor.busy_until) < 2 * QUIET {
                // A rollout waits ten minutes for an evicted pod's successor.
                is_final = false;
            } else if is_avoided(world, cheaper) || may_be_waiting(world, at) {
                is_final = false;
            } else {
                let excuses = [(monitor.renewals.may_be_due(name), "it may be due")];
                Rule::WasteIsReleased.require(NO_CHEAPER, false, &excuses, || {
                    format!("{name} ({old}) stays, but {new} holds its pods at half the price")
                })?;
            }
        }
    }
    if is_final && !monitor.renewals.has_due_node(cluster) && !may_be_waiting(world, at) {
        check_merges(cluster, &view, &movable, &offers)?;
    }
    Ok(is_final)
}

/// A node whose pods may be evicted: its position, its hourly price, those pods, and its pool.
type Movable<'a> = (usize, f64, Vec<&'a Pod>, Option<&'a str>);

/// Checks that no two nodes stay whose pods one available machine would hold, at a saving well above their evictions.
fn check_merges<'a>(
    cluster: &Cluster,
    view: &View<'a>,
    nodes: &[Movable<'a>],
    offers: &'a [Offer<'a>],
) -> Result<(), Violation> {
    let pairs =
        nodes.iter().enumerate().flat_map(|(at, one)| nodes[..at].iter().map(move |other| (one, other)));
    for ((one, price, pods, pool), (other, other_price, other_pods, other_pool)) in pairs {
        let all = [&pods[..], other_pods].concat();
        let gathers = pods.iter().any(|pod| {
            let here = all.iter().filter(|other| other.owner_uid() == pod.owner_uid()).count();
            other_pods.iter().any(|other| other.owner_uid() == pod.owner_uid())
                && cluster
                    .scale_of(pod)
                    .is_none_or(|(_, replicas)| here >= usize::try_from(replicas).unwrap_or(0))
        });
        let limit = 0.75 * (price + other_price) - EVICTION_PER_HOUR * all.len() as f64;
        let holds_all = |offer: &&Offer<'a>| {
            let (view, new) = offer.added_to(view);
            !gathers
                && all.iter().any(|pod| offer.is_for(pod))
                && certainly_fit(&view, *one, &all, |at| at == new)
        };
        let cheaper = offers
            .iter()
            .filter(|offer| {
                offer.slot.class.price_per_hour <= limit && [pool, other_pool] == [&offer.pool; 2]
            })
            .find(|offer| holds_all(offer));
        // The price list has no labels, so a merge whose machine a pod cannot use hides the next best one.
        let excuses = [(
            nodes.iter().flat_map(|(_, _, pods, _)| pods).any(|pod| is_constrained(pod)),
            "a pod has constraints",
        )];
        Rule::WasteIsReleased.require("two nodes cannot merge", cheaper.is_none(), &excuses, || {
            let [one, other] = [one, other].map(|at| view.nodes[*at].node.name());
            format!("{one} and {other} stay, but one cheaper machine holds their pods")
        })?;
    }
    Ok(())
}

fn is_constrained(pod: &Pod) -> bool {
    let spec = pod.spec();
    spec.node_selector.is_some()
        || spec.affinity.is_some()
        || spec.topology_spread_constraints.is_some()
        || spec.volumes.is_some()
        || spec.resource_claims.is_some()
}

/// Whether the operator may still keep a node for the cluster's growth, after a move, or because of short-lived pods.
pub(super) fn may_be_waiting(world: &World, at: usize) -> bool {
    let within = |time: Duration| {
        let recent = world.history().iter().rev().take_while(move |entry| entry.at + time > world.elapsed());
        recent.filter(|entry| entry.cluster == Some(at)).map(|entry| &entry.event)
    };
    let is_new_pod = |event: &Event| matches!(event, Event::Bound { pod, .. } if !pod.starts_with(PERIODIC));
    let mut taints = world.sites[at].cluster.nodes.values().flat_map(|node| node.taints());
    let was_tainted = taints.any(|taint| taint.key == SHORT_LIVED_TAINT)
        || within(QUIET).any(|event| matches!(event, Event::Untainted { .. }));
    within(GROWTH_ENDS).any(is_new_pod)
        || within(MOVE_ENDS).any(|event| matches!(event, Event::Evicted { .. }))
        || (was_tainted && within(TAINT_ENDS).any(is_new_pod))
}

/// Whether an action begins to empty an underused node whose saving counts for longer with every moment.
pub(super) fn may_pay_by_age(world: &World, action: &Entry) -> bool {
    let Event::Cordoned { node: name } = &action.event else { return false };
    let recent = || world.history().iter().filter(|entry| entry.at + SHORTEST_PAYBACK > action.at);
    let is_new_pod = |entry: &Entry| matches!(&entry.event, Event::Bound { pod, node } if node == name && !pod.starts_with(PERIODIC));
    let is_underused = |entry: &Entry| {
        matches!(&entry.event, Event::Told { object, reason: "BigFleetReclaim", message, .. }
            if object.ends_with(name) && message.contains("underused"))
    };
    !recent().any(is_new_pod) && recent().any(is_underused)
}

fn check_headroom<'a>(cluster: &Cluster, view: &View<'a>, offers: &'a [Offer<'a>]) -> Result<(), Violation> {
    if Room::of_buffer(cluster).is_some() {
        coverage::judges(Rule::PodsRun, "a buffer has its room", &[]);
    }
    // The pod of a periodic Job may have just taken room.
    let Some(room) = Room::of_buffer(cluster)
        .filter(|room| room.surplus(cluster) < -i64::from(!cluster.cron_jobs.is_empty()))
    else {
        return Ok(());
    };
    offers.iter().try_for_each(|offer| {
        let (view, new) = offer.added_to(view);
        match room.on(cluster, &view.nodes[new]) {
            0 => Ok(()),
            _ => violated(
                Rule::PodsRun,
                format!("headroom is missing, but {} would hold some", offer.slot.machine.id),
            ),
        }
    })
}

/// The pods that have been Unschedulable for longer than `time`, each with what is wrong if a machine that can be bought
/// outside the `failed` zone could run it.
pub(super) fn needless_waits(
    world: &World,
    at: usize,
    failed: Option<&str>,
    time: Duration,
) -> Vec<(String, Violation)> {
    let cluster = &world.sites[at].cluster;
    let has_waited = |pod: &&Pod| {
        !pod.name().starts_with(HOPELESS)
            && pod.node().is_none()
            && pod.unschedulable_since.is_some_and(|at| world.now.since(at) > time)
    };
    let pods = Vec::from_iter(world.pending_pods(at).filter(has_waited));
    if pods.is_empty() {
        return Vec::new();
    }
    let is_available =
        |slot: &&Slot| slot.machine.state == MachineState::Speculative && Some(&*slot.machine.zone) != failed;
    let available: Vec<&Slot> = world.provider.slots.values().filter(is_available).collect();
    let (view, offers) = (View::of(cluster), offers(world, at, &available));
    let check = |pod| check_cannot_run(&view, pod, &offers, unplaced_gang(cluster, pod)).err();
    pods.into_iter().filter_map(|pod| Some((pod.name().to_owned(), check(pod)?))).collect()
}

/// The size of the pod's gang if none of its pods is bound, else 1. An unplaced gang gets all its machines or
/// none.
fn unplaced_gang(cluster: &Cluster, pod: &Pod) -> usize {
    let Some(term) = affinity_terms(pod).iter().find(|term| term_matches(term, pod, pod)) else { return 1 };
    let members =
        || cluster.pods.values().filter(|other| other.is_active() && term_matches(term, pod, other));
    if members().any(|member| member.node().is_some()) { 1 } else { members().count() }
}

fn check_cannot_run<'a>(
    view: &View<'a>,
    pod: &'a Pod,
    offers: &'a [Offer<'a>],
    machines_needed: usize,
) -> Result<(), Violation> {
    // The scheduler counts a terminating pod as a target of affinity, but it may be gone before a new machine has joined.
    let has_target =
        |term| view.cluster.pods.values().any(|other| other.is_active() && term_matches(term, pod, other));
    if !affinity_terms(pod).iter().all(has_target) {
        return Ok(());
    }
    for offer in offers.iter().filter(|offer| offer.is_for(pod)) {
        let (view, new) = offer.added_to(view);
        if view.fits(pod, new) && offer.count >= machines_needed {
            let (machine, zone) = (&offer.slot.machine.id, offer.node.label(ZONE).unwrap_or_default());
            return violated(
                Rule::PodsRun,
                format!("{} is Pending, but could run on {machine} in {zone}", pod.name()),
            );
        }
    }
    Ok(())
}

fn check_told(pod: &Pod, monitor: &Monitor) -> Result<(), Violation> {
    Rule::UserIsTold.require("a Pending pod has a Warning", pod.warned.is_some(), &[], || {
        format!("{} is Pending without a Warning", pod.name())
    })?;
    let warned = pod.warned.unwrap_or_default();
    let waited = warned.since(pod.unschedulable_since.unwrap_or(warned).max(monitor.down_until));
    // Other pods may first wait for machines that are on their way, so only these have a known deadline.
    let excuses = [(!pod.name().starts_with(HOPELESS), "some machine could help the pod")];
    Rule::UserIsTold.require("the Warning is prompt", waited <= WARNING_LIMIT, &excuses, || {
        format!("{} got its Warning after {} s", pod.name(), waited.as_secs())
    })
}

/// Checks that the node is still needed. Returns an available machine that should replace it, if any.
fn check_needed<'a>(
    world: &'a World,
    view: &View<'a>,
    (at, slot): (usize, &'a Slot),
    offers: &'a [Offer<'a>],
    monitor: &Monitor,
    (costs, movable): (&mut Costs, &mut Vec<Movable<'a>>),
) -> Result<Option<&'a Slot>, Violation> {
    let (name, site) = (view.nodes[at].node.name(), slot.cluster().unwrap_or_default());
    let (cluster, pool) = (&world.sites[site].cluster, pools::name_of(world, slot));
    let (renewals, unrecovered) = (&monitor.renewals, monitor.unrecovered_workloads(cluster, site));
    if view.nodes[at].node.is_cordoned() {
        violated(Rule::ScaleDownIsHarmless, format!("{name} is left cordoned"))?;
    }
    costs.all += slot.cents();
    let counts =
        |pod: &&Pod| pod.is_workload() && !pod.is_overdue(cluster.now) && !pod.name().starts_with(PERIODIC);
    let pods: Vec<&Pod> = view.nodes[at].pods.iter().copied().filter(counts).collect();
    // A Job avoids a node whose pods are about to be moved.
    let is_open = |other: usize| {
        let NodeView { node, free, pods } = &view.nodes[other];
        let is_empty = !pods.iter().any(counts);
        other != at
            && free.pod_slots() > 0
            && node.taints().iter().all(|taint| is_empty && taint.effect == "PreferNoSchedule")
    };
    let buffer = Room::of_buffer(cluster);
    let may_hold_buffer = buffer.is_some_and(|room| {
        room.surplus(cluster).max(0)
            < room.on(cluster, &view.nodes[at]) + i64::from(!cluster.cron_jobs.is_empty())
    });
    let has_successor = renewals.due.contains(name)
        && offers.iter().any(|offer| offer.pool == pool && !is_avoided(world, offer.slot));
    let is_protected = |pod: &&Pod| protection(pod).is_some() || cluster.disruptions_allowed(pod) == Some(0);
    let excuses = [
        (!cluster.cron_jobs.is_empty() && !(0..view.nodes.len()).any(is_open), "the periodic Job needs it"),
        (!pods.is_empty() && pools::is_orphan(world, site, slot), "its pool was deleted"),
        (
            !has_successor
                && Pool::of(world, slot)
                    .is_some_and(|pool| pool.may_keep(world, site, slot, |node| renewals.may_be_due(node))),
            "it is part of its pool's minimum",
        ),
        (may_hold_buffer, "the buffer needs it"),
        (
            pods.is_empty()
                && buffer.is_some_and(|room| room.on(cluster, &view.nodes[at]) > 0)
                && Pool::all(cluster).into_iter().flatten().any(|pool| pool.minimum() > 0),
            "its headroom would have to move to a node of a pool's minimum",
        ),
        (pods.iter().any(is_protected), "a pod is protected"),
        (
            pods.iter().any(|pod| has_preference(pod)) && !renewals.due.contains(name),
            "a pod has a preference",
        ),
        (pods.iter().any(|pod| replicas::may_stay(cluster, pod)), "a workload is unhealthy"),
        // A rollout waits for one such workload, and evictions that save money for two.
        (
            !pods.is_empty() && unrecovered > usize::from(!renewals.may_be_due(name)),
            "evicted pods have not recovered",
        ),
    ];
    if !coverage::judges(Rule::WasteIsReleased, "a node is needed", &excuses) {
        return Ok(None);
    }
    if pods.is_empty() {
        violated(Rule::WasteIsReleased, format!("{name} is empty and stays"))?;
    }
    // The operator may have put the buffer anywhere, so every node counts as holding as much of it as it can, and as
    // getting this node's part too. The pod of a periodic Job may take a slot on any node.
    let held = |view: &NodeView<'_>| buffer.map_or((0, 0), |room| room.most_on(cluster, view));
    let ((own_cpu, own_slots), mut view) = (held(&view.nodes[at]), view.clone());
    for node in &mut view.nodes {
        let (cpu, slots) = held(node);
        node.free.take(cpu + own_cpu, slots + own_slots + i64::from(!cluster.cron_jobs.is_empty()));
    }
    // Pods go to nodes with nothing but headroom only if all of them fit there, which the tests of headroom check.
    let takes_pods = |node: &NodeView<'_>| {
        node.free.cpu >= 0 && (buffer.is_none() || node.pods.iter().any(|pod| pod.is_workload()))
    };
    let (view, lower) = (&view, pools::nodes_of_lower_weight(world, slot));
    let (price, evictions) = (slot.class.price_per_hour, EVICTION_PER_HOUR * pods.len() as f64);
    let is_allowed = |other: usize| {
        let to = view.nodes[other].node.name();
        // A move between due nodes does not advance a rollout, so it must pay and keep the preferences.
        let is_needless =
            renewals.may_be_due(to) && (evictions > price || pods.iter().any(|pod| has_preference(pod)));
        other != at && (renewals.due.contains(name) || !lower.contains(to)) && !is_needless
    };
    let is_certain = certainly_fit(view, at, &pods, |other| {
        let NodeView { node, pods, .. } = &view.nodes[other];
        let name = node.name();
        // Pods would be evicted from a due node again. They go there only if it is in use and their pool's weight allows.
        let is_shunned = renewals.may_be_due(name) && (lower.contains(name) || !pods.iter().any(counts));
        is_allowed(other)
            && !is_shunned
            && takes_pods(&view.nodes[other])
            && !cluster.awaits_daemon(name)
            && !renewals.requested.contains(name)
    });
    let pays = evictions <= price || renewals.due.contains(name);
    let fits = pays && (is_certain || may_fit(view, at, &pods, is_allowed));
    let excuses = [(!is_certain, "the fit is not certain")];
    Rule::WasteIsReleased.require("a node's pods fit on no others", !fits, &excuses, || {
        format!("the pods of {name} fit on other nodes, and it stays")
    })?;
    costs.excused += if fits { slot.cents() } else { 0 };
    let limit = (price / 2.0).min(price * (1.0 - OVERLAP_SHARE) - evictions);
    let is_half = |offer: &Offer<'_>| offer.slot.class.price_per_hour <= limit;
    let own = offers.iter().filter(|offer| offer.pool == pool && pods.iter().any(|pod| offer.is_for(pod)));
    let mut is_excused = false;
    for offer in own.filter(|offer| renewals.due.contains(name) || is_half(offer)) {
        let (mut view, new) = offer.added_to(view);
        view.nodes[new].free.take(own_cpu, own_slots + i64::from(!cluster.cron_jobs.is_empty()));
        if view.nodes[new].free.cpu >= 0 && certainly_fit(&view, at, &pods, |other| other == new) {
            let may_part =
                pods.iter().any(|pod| follows(pod)) && !certainly_fit(&view, at, &pods, |other| other != at);
            if !may_part {
                return Ok(Some(offer.slot));
            }
            is_excused = true;
        }
    }
    let excuses = [(is_excused, "an affinity target may go to another node")];
    coverage::judges(Rule::WasteIsReleased, NO_CHEAPER, &excuses);
    movable.extend(buffer.is_none().then_some((at, slot.class.price_per_hour, pods, pool)));
    Ok(None)
}
