//! What the shard may do with each machine, and the answers to its proposals.

use std::sync::Arc;

use bigfleet_types::MachineId;

use super::DisruptionController;
use crate::placement::disruption::backlog::describe_wait;
use crate::placement::disruption::budgets::Cause;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::evacuation::Command;
use crate::placement::disruption::interruptions::is_interrupted;
use crate::placement::disruption::method::{Disposition, MachineCandidate};
use crate::placement::disruption::methods::METHODS;
use crate::placement::disruption::offers::{INTERRUPTED, RESERVED};
use crate::placement::disruption::protection;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::{Health, Machine};
use crate::placement::model::reason::Reason;
use crate::placement::model::reservations::Held;

/// A machine's disposition, and what else the shard is told about it.
#[derive(Debug)]
pub(crate) struct Classified {
    pub(crate) disposition: Disposition,
    /// For display: the replacement that a movable node is part of.
    pub(crate) progress: String,
    /// Whether its host should be deleted without an idle hold.
    pub(crate) retire: bool,
}

impl DisruptionController {
    /// Computes and records the disposition of a machine. `None` if it is joining or unknown.
    pub(crate) fn classify(&mut self, context: DisruptionContext<'_>, id: &MachineId) -> Option<Classified> {
        if let Some(node) = self.empty_machines.remove(id) {
            self.offers.empty.remove(&node);
        }
        let machine = context.machines.all.get(id)?;
        let mut disposition = self.disposition(context, machine)?;
        let Some(node) = machine.node.as_ref().and_then(|name| context.cluster.nodes.get(name)) else {
            return Some(Classified { disposition, progress: String::new(), retire: false });
        };
        let (name, due) = (&node.name, context.due.reason(&node.name));
        match (&mut disposition, due) {
            (Disposition::Empty, _) => {
                self.offers.empty.insert(name.clone());
                self.empty_machines.insert(id.clone(), name.clone());
                if self.offers.budgets.forbids(Reason::Empty) {
                    disposition = Disposition::Keep("the disruption budget for empty nodes is 0".to_owned());
                }
            }
            (Disposition::Keep(why), Some(reason)) => *why = describe_wait(reason, why),
            _ => {}
        }
        let evacuation = self.evacuations.by_node.get(name);
        let cause = self.offers.budgets.causes.get(name).filter(|cause| cause.reason.is_replacement());
        let stage =
            if evacuation.is_some() { "its pods are being evicted" } else { "its pods have room elsewhere" };
        // Holding a host pays only if its type is likely to be wanted again.
        let is_unwanted = !machine.was_used || evacuation.is_some_and(|one| one.reason == Reason::Cheaper);
        let is_leaving = matches!(disposition, Disposition::Empty | Disposition::Drained);
        Some(Classified {
            progress: cause.map(|cause| format!("{}: {stage}", cause.describe())).unwrap_or_default(),
            retire: is_leaving && (is_unwanted || due.is_some() || machine.is_about_to_be_interrupted()),
            disposition,
        })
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
            // The pods of a dead node are not running, so they protect nothing.
            Health::Unready(_) | Health::NeverJoined(_) => return release(node, false),
        };
        if let Some(evacuation) = self.evacuations.by_node.get(&node.name) {
            // Going back from Drained would make the shard cancel, and pods would return to the interrupted host.
            let was_drained = evacuation.follows_interruption && !context.cluster.has_workload(node);
            return Some(match context.due.reason(&node.name) {
                _ if !evacuation.finished && !was_drained => Disposition::Movable,
                Some(Reason::Unhealthy) => Disposition::Failed("its node is unhealthy".to_owned()),
                _ => Disposition::Drained,
            });
        }
        if node.object.as_deref().is_some_and(|object| is_interrupted(context.now, object)) {
            let has_pods = context.cluster.has_workload(node);
            return Some(if has_pods {
                Disposition::Keep(INTERRUPTED.to_owned())
            } else {
                Disposition::Drained
            });
        }
        let protected = node.object.as_deref().and_then(protection::of_node);
        if let Some(reason) = protected.or_else(|| protection::of_pods(context.now, context.cluster, node)) {
            return Some(Disposition::Keep(reason));
        }
        let expected = if let Some((reason, _)) = context.held.booked.get(&node.name) {
            Some(&**reason)
        } else if context.assigned.contains_key(&node.name) {
            Some("a pending pod is expected on it")
        } else {
            (self.offers.is_reserved(&node.name) || self.offers.is_target(&node.name))
                .then_some(RESERVED)
                .or(context.held.spare.contains(&node.name).then_some(Held::SPARE))
        };
        let is_requested = node.object.as_deref().is_some_and(protection::is_requested);
        let is_cordoned = node.schedulable_since.is_none() && !is_requested;
        let held = is_cordoned.then_some("the node is cordoned").or(expected);
        release(Some(node), expected.is_some()).or_else(|| {
            Some(match held {
                Some(why) => Disposition::Keep(why.to_owned()),
                None if self.offers.movable.contains(&node.name) => Disposition::Movable,
                None if self.replacement.has_request(&node.name)
                    && context.due.reason(&node.name).is_none() =>
                {
                    Disposition::Keep("a cheaper machine for its pods has been requested".to_owned())
                }
                None => Disposition::Keep(self.offers.reason(&node.name)),
            })
        })
    }

    /// Accepts the proposals for nodes that are still offered after [`Self::plan`]. Returns those nodes.
    pub(crate) fn answer_proposals(&mut self, context: DisruptionContext<'_>) -> Vec<Arc<str>> {
        let mut nodes = Vec::new();
        for (instruction, ids) in std::mem::take(&mut self.proposals) {
            let mut accepted = Vec::new();
            for id in ids {
                let offer = self.offered_for(context, &id);
                *self.results.entry(if offer.is_some() { "accepted" } else { "refused" }).or_default() += 1;
                let Some((node, cause)) = offer else { continue };
                if !self.evacuations.has(&node) {
                    *self.started.entry(cause.reason).or_default() += 1;
                    self.backlog.record_start(context.now, cause.reason);
                    self.offers.budgets.causes.insert(node.clone(), cause);
                }
                self.offers.movable.remove(&node);
                let evacuation = self.evacuations.begin(context, node.clone(), id.clone(), cause.reason);
                evacuation.follows_interruption |=
                    context.cluster.node(&node).is_some_and(|(_, node)| is_interrupted(context.now, node));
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
        let (node, budgets) = (machine.node.clone()?, &self.offers.budgets);
        let empty = Cause { reason: Reason::Empty, saving: machine.price() };
        let cause = match self.disposition(context, machine)? {
            Disposition::Empty => budgets.admit(context, &node, Reason::Empty).ok().map(|()| empty)?,
            Disposition::Movable | Disposition::Drained => {
                budgets.causes.get(&node).copied().unwrap_or(empty)
            }
            Disposition::Keep(_) | Disposition::Failed(_) => return None,
        };
        Some((node, cause))
    }
}
