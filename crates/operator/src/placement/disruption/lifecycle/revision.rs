//! Ends the waits of the previous rollout when there is a new revision, which may be the fix for what they wait for.

use super::Lifecycle;
use crate::node_annotations::KEEP_UNTIL;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::protection;
use crate::placement::disruption::record::{Move, Stage};
use crate::placement::model::io::{Effect, NodePatch};
use crate::placement::model::reason::Reason;

impl Lifecycle {
    pub(in crate::placement::disruption) fn begin_revision(&mut self, context: DisruptionContext<'_>) {
        (self.revised, self.needs_scan) = (context.now, true);
        self.free_budgets(context);
        self.evictions.end_waits(context.cluster);
        self.offers.restart_slowly(|rollout| rollout.reason.is_due());
        for reason in Reason::ALL.into_iter().filter(|reason| reason.is_due()) {
            self.offers.successors.end_rollout(reason);
        }
        // These workloads stay protected by their successors, which let a node with an unready pod go.
        self.offers.holds.end_for_revision(|workload| self.offers.successors.follows(workload));
        self.remove_keep_annotations(context);
    }

    /// Withdraws the replacements of due nodes, so that a node whose pods have failed gets the first place.
    fn free_budgets(&mut self, context: DisruptionContext<'_>) {
        let DisruptionContext { now, cluster, .. } = context;
        for id in self.offers.disruptions.ids(|record| record.cause.reason.is_due()) {
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            self.release(now, &mut record);
            if matches!(record.stage, Stage::Verifying(_)) {
                record.stage = Stage::moving(now);
            }
            for (name, step) in &mut record.sources {
                let mut pods =
                    cluster.nodes.get(name).into_iter().flat_map(|node| cluster.workload_pods(node));
                match step {
                    Move::Offered { .. } => *step = Move::Waiting,
                    // The node may be current again, and its destinations are outdated.
                    Move::Evicting(evacuation) if evacuation.cause.reason == Reason::Drifted => {
                        evacuation.is_superseded = pods.any(|pod| pod.pod.deletion.is_none());
                    }
                    Move::Waiting | Move::Evicting(_) | Move::Drained(_) => {}
                }
                self.offers.changed.insert(name.clone());
            }
            self.offers.disruptions.put(id, record);
        }
    }

    fn remove_keep_annotations(&mut self, context: DisruptionContext<'_>) {
        for (name, (_, node)) in
            context.due.nodes.keys().filter_map(|name| Some((name, context.cluster.node(name)?)))
        {
            self.offers.holds.end_keep(name);
            if protection::kept_until(node).is_some_and(|until| context.now < until) {
                let mut patch =
                    NodePatch { node: node.name.clone(), uid: node.uid.clone(), ..NodePatch::default() };
                patch.removed_annotations.push(KEEP_UNTIL.to_owned());
                self.evictions.effects.push(Effect::PatchNode(patch));
            }
        }
    }
}
