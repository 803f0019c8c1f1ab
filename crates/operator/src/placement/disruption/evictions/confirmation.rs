//! Starts the moves of a plan once it has ended. The cluster changes while a plan runs, and an eviction cannot be undone.

use std::sync::Arc;

use super::Evictions;
use crate::placement::assignments::Owner;
use crate::placement::disruption::command::Command;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::evacuation::{Departure, Next};
use crate::placement::disruption::offers::Offers;
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::io::{Effect, PodEvent};

/// Whether a node and the destinations of its pods are as the plan saw them.
fn is_unchanged(context: DisruptionContext<'_>, name: &Arc<str>) -> bool {
    let table = context.table();
    let mut nodes = table.of(&Owner::Evicted(name.clone())).iter().map(|one| &one.node).chain([name]);
    nodes.all(|name| context.cluster.nodes.get(name).is_some_and(|node| !node.is_edited))
}

impl Evictions {
    pub(in crate::placement::disruption) fn has_planned_moves(&self) -> bool {
        !self.planned.is_empty()
    }

    /// Starts the planned moves that nothing has outdated, and drops the others. The next plan looks at those again.
    /// `is_outdated` drops all.
    pub(in crate::placement::disruption) fn confirm(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        is_outdated: bool,
    ) -> Vec<Command> {
        let mut commands = Vec::new();
        for (name, next) in std::mem::take(&mut self.planned) {
            let node =
                context.cluster.nodes.get(&name).filter(|_| !is_outdated && is_unchanged(context, &name));
            commands.extend(node.and_then(|node| self.start(context, offers, node, next)));
        }
        commands
    }

    fn start(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        node: &NodeState,
        next: Next,
    ) -> Option<Command> {
        let DisruptionContext { now, cluster, .. } = context;
        let evacuation = offers.disruptions.evacuation_mut(&node.name)?;
        let replicas = match next {
            Next::Replicas(uids) => {
                uids.iter().map(|uid| cluster.pods.get(uid)).collect::<Option<Vec<_>>>()?
            }
            Next::Fillers(pods) => {
                evacuation.record_progress(now);
                evacuation.permitted.extend(pods);
                return None;
            }
            Next::All(uids) => {
                evacuation.record_progress(now);
                for pod in uids.iter().filter_map(|uid| cluster.pods.get(uid)) {
                    offers.successors.evict(context, pod, &evacuation.rollout);
                }
                evacuation.permitted.extend(uids);
                return None;
            }
            Next::Refused(pod) => {
                evacuation.record_progress(now);
                return Some(Command::Delete { node: node.name.clone(), pod });
            }
        };
        // Another node of this plan may have begun to move its pods.
        let obstacle = offers.successors.replica_obstacle(
            &replicas,
            &evacuation.rollout,
            evacuation.is_proven(&self.rounds),
        );
        if obstacle.is_some() && !evacuation.is_remedy {
            return None;
        }
        match evacuation.move_replicas(context, node, &replicas, &mut self.rounds)? {
            Departure::Evict(pods) => {
                for pod in pods.iter().filter_map(|uid| cluster.pods.get(uid)) {
                    offers.holds.count_move(now, cluster, pod);
                    offers.successors.evict(context, pod, &evacuation.rollout);
                }
                None
            }
            Departure::Restart(restart) => {
                self.effects.push(Effect::PodEvent(restart_event(replicas[0], &node.name)));
                self.effects.push(Effect::RestartDeployment(restart));
                None
            }
        }
    }
}

fn restart_event(PodState { pod, .. }: &PodState, node: &str) -> PodEvent {
    PodEvent {
        uid: pod.uid.clone(),
        namespace: pod.spec.namespace.clone(),
        name: pod.name.to_string(),
        warning: false,
        reason: "BigFleetRestarting",
        message: format!(
            "The pod's node {node} is being removed from the cluster, so its Deployment is restarted."
        ),
    }
}
