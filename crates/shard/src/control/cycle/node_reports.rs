//! Passes the applicable entries of node reports to the engine before a decision.

use std::sync::Arc;

use bigfleet_engine::Event;
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse};
use bigfleet_types::{ClusterId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::handler::handler;
use crate::control::state::placement::reports::binding;
use crate::control::state::{BufferedEngine, Context, Effects, Inventory, Placement, Providers};
use crate::metrics::NODE_USES;

handler! {
    /// Sends changed node reports to the engine.
    struct NodeReportSync {
        reads { ctx: Context, inventory: Inventory }
        writes { effects: Effects, engine: BufferedEngine, placement: Placement, providers: Providers }
    }
}

impl NodeReportSync<'_> {
    /// Sends the applicable entries to the engine, for every cluster whose report is marked dirty.
    pub(crate) fn apply_reports(&mut self, now: UnixNanos) {
        if std::mem::take(&mut self.placement.reports.keys_changed) {
            let keys = self.placement.reports.iter().flat_map(|(_, known)| &known.report.label_keys);
            self.placement.labels.track(&keys.collect(), self.inventory);
        }
        for cluster in std::mem::take(&mut self.placement.reports.dirty) {
            let applicable = self.applicable(now, &cluster);
            if applicable.as_ref() == self.placement.reports.applied.get(&cluster) {
                continue;
            }
            let before = match &applicable {
                Some(report) => self.placement.reports.applied.insert(cluster.clone(), report.clone()),
                None => self.placement.reports.applied.remove(&cluster),
            };
            if let (true, Some(before), Some(after)) = (self.providers.are_several(), &before, &applicable) {
                for (id, usage) in after.nodes.iter().filter(|(id, _)| !before.nodes.contains_key(*id)) {
                    self.providers.count_join(now, &cluster, id, usage.node_use != NodeUse::Failed);
                }
            }
            for node_use in NODE_USES {
                let count = |report: &Option<Arc<NodeReport>>| -> i64 {
                    let nodes = report.iter().flat_map(|report| report.nodes.values());
                    nodes.map(|usage: &NodeUsage| i64::from(usage.node_use == node_use)).sum()
                };
                let gauge = self.ctx.metrics.reported_nodes.get_or_create(&[("use", node_use.name())]);
                gauge.inc_by(count(&applicable) - count(&before));
            }
            debug_assert!(
                applicable.iter().flat_map(|report| report.nodes.keys()).all(|id| self
                    .inventory
                    .machine(id)
                    .and_then(binding)
                    == Some(&cluster)),
                "the engine gets entries only for machines that are bound to the reporting cluster"
            );
            self.engine.flushed().apply(Event::NodeReport { cluster, report: applicable });
        }
    }

    /// Returns the cluster's report without the entries that do not apply. Those are counted once per report.
    fn applicable(&mut self, now: UnixNanos, cluster: &ClusterId) -> Option<Arc<NodeReport>> {
        let known = self.placement.reports.clusters.get_mut(cluster)?;
        let count = !std::mem::replace(&mut known.counted, true);
        let mut applicable = known.report.usage.clone();
        let mut foreign = None;
        for id in known.report.usage.nodes.keys() {
            let Some(reason) = known.rejection(cluster, id, self.inventory) else { continue };
            Arc::make_mut(&mut applicable).nodes.remove(id);
            // The entry of a Failed machine is for its release, which the engine has no part in.
            let is_failed =
                self.inventory.machine(id).is_some_and(|machine| machine.state == MachineState::Failed);
            if count && !is_failed {
                self.ctx.metrics.report_entries_ignored.get_or_create(&[("reason", reason)]).inc();
                foreign = foreign.or((reason == "other_cluster").then_some(id));
            }
        }
        if let Some(machine) = foreign
            && self.effects.log_limiter.allows("foreign report", now, std::time::Duration::from_secs(60))
        {
            warn!(%cluster, %machine, "ignoring a node report entry about a machine of another cluster");
        }
        Some(applicable)
    }
}
