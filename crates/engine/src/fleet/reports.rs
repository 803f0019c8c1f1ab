//! Applies node reports. An entry is looked up whenever its machine joins a cluster, so reports and machines
//! may arrive in any order.

use std::sync::Arc;

use bigfleet_types::placement::NodeReport;
use bigfleet_types::{ClusterId, MachineId};

use super::table::Fleet;
use crate::base::index::ClusterIx;
use crate::model::symbols::Symbols;

impl Fleet {
    /// Replaces or drops a cluster's report, and marks the machines whose entries differ as changed.
    pub(crate) fn report(
        &mut self,
        name: &ClusterId,
        report: Option<Arc<NodeReport>>,
        symbols: &mut Symbols,
    ) {
        let cluster = match report {
            Some(_) => Some(symbols.cluster(name)),
            None => symbols.known_cluster(name),
        };
        let Some(cluster) = cluster else { return };
        let before = match &report {
            Some(report) => self.reports.insert(cluster, report.clone()),
            None => self.reports.remove(&cluster),
        };
        let none = NodeReport::default();
        let (old, new) = (before.as_deref().unwrap_or(&none), report.as_deref().unwrap_or(&none));
        if old.types != new.types || old.pools != new.pools || before.is_some() != report.is_some() {
            self.changes.report(cluster);
        }
        // Machines that are not members yet get their entries when they join.
        if self.membership.of(cluster).is_empty() {
            return;
        }
        // Both reports are sorted by machine id, so one merge finds all differences.
        let mut rest = old.nodes.iter().peekable();
        for (id, usage) in &new.nodes {
            if rest.next_if_eq(&(id, usage)).is_some() {
                continue;
            }
            while let Some((gone, _)) = rest.next_if(|(other, _)| *other < id) {
                self.touch_reported(cluster, gone);
            }
            if rest.next_if(|(other, _)| *other == id).is_none_or(|(_, before)| before != usage) {
                self.touch_reported(cluster, id);
            }
        }
        rest.for_each(|(gone, _)| self.touch_reported(cluster, gone));
    }

    fn touch_reported(&mut self, cluster: ClusterIx, id: &MachineId) {
        if let Some(slot) = self.ids.find(id.as_str()).filter(|slot| self.cluster(*slot) == Some(cluster)) {
            self.membership.touch(self.owner(slot), slot);
            self.changes.none = false;
        }
    }
}
