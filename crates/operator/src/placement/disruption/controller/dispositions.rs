//! What the shard may do with each machine, and the answers to its proposals.

use std::sync::Arc;

use bigfleet_proto::v1alpha1::node_usage::KeptFor;
use bigfleet_types::MachineId;

use super::DisruptionController;
use crate::placement::assignments::Owner;
use crate::placement::disruption::backlog::describe_wait;
use crate::placement::disruption::command::Command;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::grace;
use crate::placement::disruption::interruptions::is_interrupted;
use crate::placement::disruption::method::{Disposition, MachineCandidate};
use crate::placement::disruption::methods::METHODS;
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::protection;
use crate::placement::disruption::record::Move;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::{Health, Machine};
use crate::placement::model::reason::{Cause, Reason};

/// A machine's disposition, and what else the shard is told about it.
#[derive(Debug)]
pub(crate) struct Classified {
    pub(crate) disposition: Disposition,
    /// For display: why a movable or empty node goes, and how far that has got.
    pub(crate) progress: String,
    /// Whether its host should be deleted without an idle hold.
    pub(crate) retire: bool,
    /// Whether the shard should propose it without its own waiting time.
    pub(crate) has_waited: bool,
}

/// The Warning for a node that goes only because its `terminationGracePeriod` has ended.
fn overridden_protection(context: DisruptionContext<'_>, name: &Arc<str>) -> Option<Command> {
    let (node, object) = context.cluster.node(name).filter(|_| context.due.is_overdue(name))?;
    let why =
        protection::of_node(object).or_else(|| protection::of_pods(context.now, context.cluster, node))?;
    let message =
        format!("the pool's terminationGracePeriod has ended, so the node is replaced although {why}");
    Some(Command::Warn { node: name.clone(), reason: "BigFleetGracePeriodEnded", message })
}

/// The Warning for a node that is drifted because of its DaemonSets.
fn too_small(context: DisruptionContext<'_>, name: &Arc<str>) -> Option<Command> {
    let message = match context.due.too_small.get(name) {
        Some(shortage) => format!("the node is too small: {shortage}"),
        None => format!(
            "{}; only enough pods move to make room, and the node stays",
            context.due.displacing(name)?
        ),
    };
    Some(Command::Warn { node: name.clone(), reason: "BigFleetNodeTooSmall", message })
}

impl DisruptionController {
    /// Computes and records the disposition of a machine. `None` if it is joining or unknown.
    pub(crate) fn classify(&mut self, context: DisruptionContext<'_>, id: &MachineId) -> Option<Classified> {
        if let Some(node) = self.empty_machines.remove(id) {
            self.lifecycle.offers.empty.remove(&node);
            self.empty_and_due.remove(&node);
        }
        let machine = context.machines.all.get(id)?;
        let mut disposition = self.disposition(context, machine)?;
        let is_dead = matches!(disposition, Disposition::Failed(_)) && machine.health != Health::Healthy;
        if machine.node.as_ref().is_some_and(|node| self.marks.awaits_taint(context, node, is_dead)) {
            disposition =
                Disposition::Keep("its node is not Ready, and is being tainted for its release".to_owned());
        }
        let Some(node) = machine.node.as_ref().and_then(|name| context.cluster.nodes.get(name)) else {
            return Some(Classified {
                disposition,
                progress: String::new(),
                retire: false,
                has_waited: false,
            });
        };
        let (name, due) = (&node.name, context.due.reason(&node.name));
        match (&mut disposition, due) {
            (Disposition::Empty, _) => {
                self.lifecycle.offers.empty.insert(name.clone());
                self.empty_machines.insert(id.clone(), name.clone());
                if let Err(obstacle) = context.check_pool(name, Reason::Empty, false) {
                    disposition = Disposition::Keep(obstacle.to_string());
                } else if self.lifecycle.offers.budgets.forbids(context, name, Reason::Empty) {
                    disposition = Disposition::Keep("the disruption budget for empty nodes is 0".to_owned());
                } else if let Some(reason) = due {
                    self.empty_and_due.insert(name.clone());
                    if let Err(obstacle) = context.check_minimum(name) {
                        disposition = Disposition::Keep(describe_wait(reason, &obstacle.to_string()));
                    }
                }
            }
            (Disposition::Keep(why) | Disposition::Kept(_, why) | Disposition::Spare(why), Some(reason)) => {
                *why = describe_wait(reason, why)
            }
            _ => {}
        }
        let step = self.lifecycle.offers.disruptions.step(name);
        let evacuation = step.and_then(Move::evacuation);
        let cause = step.and_then(Move::cause).or(due.map(|reason| Cause::new(reason, None)));
        let stage = match evacuation.map(|_| grace::late_pod(context, node)) {
            _ if matches!(disposition, Disposition::Empty) => "it has no pods".to_owned(),
            Some(Some(pod)) => format!("pod {} gets the rest of its terminationGracePeriod", pod.display()),
            Some(None) => "its pods are being evicted".to_owned(),
            None => "its pods have room elsewhere".to_owned(),
        };
        // Holding a host pays only if its type is likely to be wanted again.
        let is_unwanted = !machine.was_used
            || evacuation.is_some_and(|one| one.cause.reason == Reason::Cheaper)
            || (self.lifecycle.offers.short_lived.have_left(name)
                && node.jobs.recurring(context.now).is_none());
        let is_forced = node.object.as_deref().is_some_and(|object| is_interrupted(context.now, object));
        let is_leaving = matches!(disposition, Disposition::Empty | Disposition::Drained);
        Some(Classified {
            has_waited: self.has_waited(context, node, &disposition),
            progress: cause.map(|cause| format!("{}: {stage}", cause.describe())).unwrap_or_default(),
            retire: is_leaving
                && (is_unwanted || due.is_some() || is_forced || machine.is_about_to_be_interrupted()),
            disposition,
        })
    }

    fn has_waited(
        &self,
        context: DisruptionContext<'_>,
        node: &NodeState,
        disposition: &Disposition,
    ) -> bool {
        let offers = &self.lifecycle.offers;
        let pool_has_waited = || {
            context.policy(&node.name).consolidation.after.is_some()
                && context.due.reason(&node.name).is_none()
        };
        match disposition {
            // The shard would cancel a drain whose waiting time began again. New machines are billed meanwhile, and other
            // pods would take their room.
            Disposition::Movable => {
                pool_has_waited()
                    || offers.disruptions.evacuation(&node.name).is_some()
                    || !offers.disruptions.targets_of(&node.name).is_empty()
            }
            Disposition::Empty => {
                pool_has_waited()
                    || self.goes_between_jobs(context, node)
                    || offers.short_lived.releases_at(context, node).is_some_and(|at| at <= context.now)
            }
            _ => false,
        }
    }

    /// Whether an empty due node goes at once, because the next Job would land there and keep it. Such nodes go in the order
    /// in which they became due. Otherwise the Jobs of one that always empties first would keep returning to an older one.
    fn goes_between_jobs(&self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        let DisruptionContext { now, cluster, due, .. } = context;
        let Some((_, own)) = due.nodes.get(&node.name).filter(|_| node.jobs.is_any(now)) else {
            return false;
        };
        let is_kept_by_jobs = |other: &NodeState| {
            other.jobs.is_any(now)
                && self.lifecycle.offers.disruptions.evacuation(&other.name).is_none()
                && cluster.workload_pods(other).all(|pod| pod.template.runs_once())
        };
        let earlier = due.nodes.iter().filter(|(_, (_, since))| since < own);
        !earlier.filter_map(|(name, _)| cluster.nodes.get(name)).any(is_kept_by_jobs)
    }

    fn disposition(&self, context: DisruptionContext<'_>, machine: &Machine) -> Option<Disposition> {
        let release = |node: Option<&NodeState>, expects_pods| {
            let candidate = MachineCandidate { machine, node, expects_pods };
            METHODS.iter().find_map(|method| method.release(context, candidate))
        };
        let node = machine.node.as_ref().and_then(|name| context.cluster.nodes.get(name));
        let node = match machine.health {
            Health::Joining => return None,
            Health::Healthy => node?,
            Health::Unready(_) | Health::NeverJoined(_) => return release(node, false),
        };
        let step = self.lifecycle.offers.disruptions.step(&node.name);
        if let Some(evacuation) = step.and_then(Move::evacuation) {
            // Going back from Drained would make the shard cancel, and pods would return to the interrupted host.
            let was_drained = evacuation.follows_interruption && !context.cluster.has_workload(node);
            return Some(match context.due.reason(&node.name) {
                _ if !matches!(step, Some(Move::Drained(_))) && !was_drained => Disposition::Movable,
                Some(Reason::Unhealthy) => Disposition::Failed("its node is unhealthy".to_owned()),
                _ => Disposition::Drained,
            });
        }
        if node.object.as_deref().is_some_and(|object| is_interrupted(context.now, object)) {
            let has_pods = context.cluster.has_workload(node);
            return Some(if has_pods && !machine.is_about_to_be_interrupted() {
                Disposition::Keep("its pods are being evicted by a deadline".to_owned())
            } else if has_pods {
                Disposition::Keep(Obstacle::Interrupted.to_string())
            } else {
                Disposition::Drained
            });
        }
        if let Some(reason) = protection::of_volumes(context.cluster, node) {
            // Nothing is wrong with a node whose pods use its data, unless it should be replaced.
            let is_in_order =
                context.due.reason(&node.name).is_none() && protection::uses_volume(context.cluster, node);
            return Some(if is_in_order {
                Disposition::Keep(reason)
            } else {
                Disposition::Kept(KeptFor::Volume, reason)
            });
        }
        if let Some(reason) = context.due.protection(context.now, context.cluster, node) {
            return Some(Disposition::Keep(reason));
        }
        let (expected, is_spare) = (self.expected_pods(context, &node.name), context.is_spare(node));
        let is_cordoned = node.schedulable_since.is_none() && !context.due.overrides_cordon(node);
        release(Some(node), expected.is_some() || is_spare).or_else(|| {
            Some(match is_cordoned.then(|| "the node is cordoned".to_owned()).or(expected) {
                Some(why) => Disposition::Keep(why),
                None if is_spare => Disposition::Spare("it holds headroom".to_owned()),
                None if matches!(step, Some(Move::Offered { .. })) => Disposition::Movable,
                None => Disposition::Keep(
                    self.lifecycle.offers.obstacles.get(&node.name).unwrap_or(&Obstacle::InUse).to_string(),
                ),
            })
        })
    }

    /// Why a node stays for pods that are not bound to it.
    fn expected_pods(&self, context: DisruptionContext<'_>, node: &str) -> Option<String> {
        let table = context.table();
        let request = table.owners(node).find_map(|owner| match owner {
            Owner::Request(uid) => context.reservations.objects.get(uid),
            _ => None,
        });
        if let Some(request) = request {
            Some(format!(
                "the ProvisioningRequest {}/{} has reserved room on it",
                request.namespace, request.name
            ))
        } else if table.importance(node).is_some() {
            Some("a pending pod is expected on it".to_owned())
        } else {
            self.lifecycle.offers.is_destination(context, node).then(|| Obstacle::Destination.to_string())
        }
    }

    /// Accepts the proposals for nodes that are still offered after [`Self::offer`]. Returns those nodes.
    pub(crate) fn answer_proposals(&mut self, context: DisruptionContext<'_>) -> Vec<Arc<str>> {
        let mut nodes = Vec::new();
        for (instruction, ids) in std::mem::take(&mut self.proposals) {
            let mut accepted = Vec::new();
            for id in ids {
                let offer = self.offered_for(context, &id);
                *self.results.entry(if offer.is_some() { "accepted" } else { "refused" }).or_default() += 1;
                let Some((node, cause)) = offer else { continue };
                if self.lifecycle.offers.disruptions.evacuation(&node).is_none() {
                    *self.started.entry(cause.reason).or_default() += 1;
                    self.backlog.record_start(context.now, cause.reason);
                    self.commands.extend(overridden_protection(context, &node));
                    self.commands.extend(too_small(context, &node));
                    self.lifecycle.begin(context, &node, id.clone(), cause);
                }
                if let Some(evacuation) = self.lifecycle.offers.disruptions.evacuation_mut(&node) {
                    evacuation.follows_interruption |= context
                        .cluster
                        .node(&node)
                        .is_some_and(|(_, node)| is_interrupted(context.now, node));
                }
                nodes.push(node.clone());
                accepted.push((node, id, cause.describe()));
            }
            self.commands.push(Command::Answer { instruction, accepted });
        }
        nodes
    }

    /// The node of a machine and the cause of its removal, if it may be removed now.
    fn offered_for(&self, context: DisruptionContext<'_>, id: &MachineId) -> Option<(Arc<str>, Cause)> {
        let machine = context.machines.all.get(id).filter(|machine| machine.binding.may_be_proposed())?;
        let (node, offers) = (machine.node.clone()?, &self.lifecycle.offers);
        let empty = Cause::new(Reason::Empty, machine.price());
        let cause = match self.disposition(context, machine)? {
            Disposition::Empty => offers
                .admit(context, &node, Reason::Empty)
                .and(context.check_minimum(&node))
                .ok()
                .map(|()| empty)?,
            Disposition::Movable | Disposition::Drained => {
                offers.disruptions.step(&node).and_then(Move::cause).unwrap_or(empty)
            }
            Disposition::Keep(_) | Disposition::Kept(..) | Disposition::Spare(_) | Disposition::Failed(_) => {
                return None;
            }
        };
        Some((node, cause))
    }
}
