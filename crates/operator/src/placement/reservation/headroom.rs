//! Keeps the room of CapacityBuffers, refills it, and moves it off nodes that should go.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::v1alpha1::PendingState;
use bigfleet_types::{NanoDollars, PenaltyBucket, Resources, UnixNanos};

use super::entry::{COMING, Entry, Lack, NOT_FOUND};
use super::layout::{Part, Planner, missing};
use super::purchase::Terms;
use crate::objects::Uid;
use crate::placement::assignments::{Assignment, Owner};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::listing::ANY_COST;
use crate::placement::model::outages::MassFailure;
use crate::placement::model::reservations::Asked;
use crate::placement::orders::Buyer;
use crate::placement::provisioning::attempts::Attempt;

const READY: &str = "ReadyForProvisioning";
const PROVISIONING: &str = "Provisioning";
/// The pods of a spike arrive one by one, and machines are chosen better for all of the room that they take.
const REFILL_AFTER: Duration = Duration::from_secs(2);
const LIMITED: &str =
    "a limit of the fleet policy holds back pods of this cluster, so its headroom is released";

#[derive(Debug, Default)]
pub(super) struct Headroom {
    /// When a plan first found room missing, after one that did not.
    lacking_since: Option<UnixNanos>,
    was_complete: bool,
    /// The purchases that were to replace a node with nothing but headroom.
    moves: Attempt,
    /// Counts the ticks, on each of which another such node is tested for whether it is needed.
    turn: usize,
}

impl Headroom {
    pub(super) fn plan<'a>(
        &mut self,
        planner: &mut Planner<'a, '_>,
        buffers: &[(&Uid, &'a Asked)],
        entries: &mut BTreeMap<Uid, Entry>,
    ) {
        let (now, checkpoint) = (planner.inputs.builder.now, planner.simulation.checkpoint());
        // Buffers share nodes, so they are placed together.
        let mut parts = Vec::new();
        for (uid, asked) in buffers {
            parts.extend(
                entries.get_mut(*uid).map(|entry| admit(planner, uid, asked, entry)).unwrap_or_default(),
            );
        }
        planner.place(&mut parts);
        let is_complete = missing(&parts) == 0;
        if std::mem::replace(&mut self.was_complete, is_complete) {
            self.lacking_since = Some(now);
        }
        let mut incoming = Vec::new();
        if is_complete {
            let spare = planner.spare_nodes(&parts);
            let unwanted =
                spare.iter().filter_map(|node| Some((*node, Some(cost_limit(planner, node, &parts)?))));
            let unwanted = unwanted.max_by_key(|(_, limit)| *limit);
            self.turn += usize::from(planner.inputs.tick);
            // The headroom could otherwise move to the new node of a replacement, and take the room that was bought for pods.
            let may_test = planner.inputs.tick && !planner.inputs.is_replacing && !spare.is_empty();
            let tested = may_test.then(|| (spare[self.turn % spare.len()], None));
            for node in unwanted.into_iter().chain(tested) {
                incoming.extend(self.leave_node(planner, checkpoint, &mut parts, node));
            }
        }
        let may_buy = self.lacking_since.is_none_or(|since| now.since(since) >= REFILL_AFTER);
        for at in 0..parts.len() {
            let uid = parts[at].set.pod.workload();
            let (Some(entry), buyer) = (entries.get_mut(uid), Buyer::Reservation(uid.clone())) else {
                continue;
            };
            if !is_complete {
                planner.judge_purchases(&buyer, &parts, &mut entry.attempt);
            }
            let own = &mut parts[at..=at];
            entry.lack = match missing(own) {
                0 => None,
                pods if planner.inputs.builder.outages.mass_failure == MassFailure::Unexplained => {
                    Some(Lack::blocked(pods, "over 20 % of the nodes are unready"))
                }
                _ if may_buy => planner.purchase(&buyer, own, Terms::Headroom(ANY_COST), &mut entry.attempt),
                pods => Some(Lack::undecided(pods)),
            };
            describe(now, entry, own[0].count, may_buy);
            planner.keep(Owner::Headroom(uid.clone()), own.to_vec());
        }
        let incoming = incoming.into_iter().map(|node| Assignment::without_pod(&node.name));
        planner.table.assign(Owner::MovingHeadroom, incoming.collect());
    }

    /// Moves the headroom off a node that has nothing else, if that is better. With a cost limit it asks for machines to
    /// move to, and keeps the node until they have joined. Returns the new nodes of a due one, which must stay while the rest
    /// are joining, or they would be bought again and again.
    fn leave_node<'a>(
        &mut self,
        planner: &mut Planner<'a, '_>,
        checkpoint: usize,
        parts: &mut Vec<Part<'a>>,
        (node, limit): (&'a NodeState, Option<NanoDollars>),
    ) -> Vec<&'a NodeState> {
        let (mut moved, mut incoming) = (parts.clone(), Vec::new());
        planner.simulation.roll_back(checkpoint);
        planner.simulation.vacated.insert(&node.name);
        planner.fill(&mut moved);
        if planner.score(&moved) < planner.score(parts) {
            (*parts, self.moves) = (moved, Attempt::new(planner.inputs.builder.now));
        } else if let Some(limit) = limit {
            let is_due = planner.inputs.is_due;
            let joined = if is_due(&node.name) { planner.spare_nodes(&moved) } else { Vec::new() };
            // Machines that hold all the pods and are no better were bought in vain.
            planner.judge_purchases(
                &Buyer::MovingHeadroom,
                if missing(&moved) == 0 { &[] } else { &moved },
                &mut self.moves,
            );
            let terms = if is_due(&node.name) { Terms::Headroom(limit) } else { Terms::Cheaper(limit) };
            let lack = planner.purchase(&Buyer::MovingHeadroom, &mut moved, terms, &mut self.moves);
            if lack.is_some_and(|lack| lack.state == PendingState::MachineComing) {
                incoming.extend(joined.into_iter().filter(|node| !is_due(&node.name)));
            }
        }
        planner.simulation.vacated.remove(&*node.name);
        planner.simulation.roll_back(checkpoint);
        planner.fill(parts);
        incoming
    }
}

/// What a machine may cost in an hour that takes over a node's headroom; `None` if the node may stay.
fn cost_limit(planner: &Planner<'_, '_>, node: &NodeState, parts: &[Part<'_>]) -> Option<NanoDollars> {
    if (planner.inputs.is_due)(&node.name) {
        return Some(ANY_COST);
    }
    let load = parts.iter().fold(Resources::EMPTY, |sum, part| {
        let pods = part.nodes.iter().map(|own| i64::from(std::ptr::eq(*own, node))).sum();
        sum.add(&part.set.pod.template.size.scale(pods))
    });
    let half = Some(NanoDollars::from_nano(planner.price(node) / 2)).filter(|half| half.nano() > 0)?;
    let pool = planner.inputs.machines.of_node(&node.name).and_then(|(_, machine)| machine.pool.as_deref());
    let size = load.add(&planner.simulation.cluster.per_node_requests(node));
    let cheapest = planner.inputs.builder.prices(pool).cheapest(&size, PenaltyBucket::ZERO, None)?;
    (cheapest <= half).then_some(half)
}

/// Sets `ReadyForProvisioning`, and returns the pods to place.
fn admit<'a>(planner: &Planner<'a, '_>, uid: &Uid, asked: &'a Asked, entry: &mut Entry) -> Vec<Part<'a>> {
    let (now, status) = (planner.inputs.builder.now, &mut entry.status);
    let count = if let Asked::Pods(sets) = asked { sets.iter().map(|set| set.count).sum() } else { 0 };
    status.wanted.replicas = u32::try_from(count).ok();
    if let Asked::Invalid(why) = asked {
        let message = format!("The buffer holds no room, because {why}.");
        status.set(now, (PROVISIONING, false), "InvalidBuffer", &message);
        status.warn(now, (READY, false), "InvalidBuffer", message);
        entry.lack = Some(Lack::blocked(1, why));
        return Vec::new();
    }
    if let Asked::Pods(sets) = asked
        && let Some(quota) = sets.iter().find_map(|set| set.quota.as_ref())
    {
        let message = format!(
            "The ResourceQuota {quota} admits fewer pods than the buffer asks for, so it is smaller."
        );
        status.warn(now, (READY, true), "LimitedByQuota", message);
    } else {
        status.set(now, (READY, true), "Valid", "BigFleet serves this buffer.");
    }
    match asked {
        Asked::Pods(sets) if !planner.is_limited || count == 0 => {
            return planner.parts(&Owner::Headroom(uid.clone()), sets);
        }
        Asked::Pods(_) => status.warn(
            now,
            (PROVISIONING, false),
            "PolicyLimit",
            entry.lack.insert(Lack::blocked(count, LIMITED)).describe(),
        ),
        _ => status.tell(
            now,
            (PROVISIONING, false),
            "OutsideSchedule",
            "The buffer holds no room until its next window.".to_owned(),
        ),
    }
    Vec::new()
}

/// Sets `Provisioning`.
fn describe(now: UnixNanos, entry: &mut Entry, count: usize, is_lasting: bool) {
    match &entry.lack {
        None => {
            entry.attempt = Attempt::new(now);
            entry.status.tell(
                now,
                (PROVISIONING, true),
                "CapacityIsProvisioned",
                format!("Pods with room on Ready nodes: {count}."),
            );
        }
        Some(lack) if lack.is_unavailable() => {
            entry.status.warn(now, (PROVISIONING, false), NOT_FOUND, lack.describe())
        }
        Some(lack) if lack.state == PendingState::MachineComing => {
            entry.status.tell(now, (PROVISIONING, true), COMING, lack.describe())
        }
        // A missing verdict says nothing new about room that was already known to be missing.
        Some(lack)
            if is_lasting
                && entry
                    .status
                    .wanted
                    .condition(PROVISIONING)
                    .is_none_or(|one| ![COMING, NOT_FOUND].contains(&&*one.reason)) =>
        {
            entry.status.set(now, (PROVISIONING, true), "MachinesAreRequested", &lack.describe());
        }
        Some(_) => {}
    }
}
