//! Cancels purchases whose pods fit into the spare room on machines that were acquired for later rows.
//!
//! Taking such a machine outright would make its row buy again. Whole machines that their row does not need
//! are found before packing. The spare room on the others is known only afterwards.

use super::bin::{Bin, Load};
use super::cluster::Cluster;
use super::tier::Tier;
use crate::model::step::Step;
use crate::pass::Pass;

impl Cluster<'_> {
    /// Cancels all purchases of the cluster if their pods fit on joining machines, and otherwise none. A
    /// machine that is bought is Idle for a moment, and pods whose purchase was cancelled would take it from
    /// its row.
    pub(super) fn absorb(&mut self, pass: &mut Pass<'_>) {
        let is_purchase = |bin: &Bin| bin.tier == Tier::Speculative && !self.jobs[bin.owner].is_replacement();
        let is_movable =
            |load: &Load| !self.jobs[load.job].is_gang() && !self.jobs[load.job].is_replacement();
        let loads = || self.bins.iter().filter(|bin| is_purchase(bin)).flat_map(|bin| &bin.loads);
        if self.joining.is_empty() || loads().next().is_none() || !loads().all(is_movable) {
            return;
        }
        let is_target = |bin: &Bin| {
            matches!(bin.tier, Tier::Joining | Tier::Borrowed) && !self.jobs[bin.owner].is_replacement()
        };
        let mut targets: Vec<Bin> = self.bins.iter().filter(|bin| is_target(bin)).cloned().collect();
        for member in &self.joining {
            if member.claim.get() == Step::NOBODY && !self.replacements.contains(&member.attribution) {
                let offer = self.offers.of(pass, member.class).clone();
                targets.push(
                    Bin::new(member.slot, member.class, Tier::Joining, usize::MAX, offer)
                        .in_pool(self.pool_of(member)),
                );
            }
        }
        for Load { job: number, unit, mut pods } in loads().copied() {
            let job = &self.jobs[number];
            for bin in targets.iter_mut().filter(|bin| bin.owner > number && job.kind(bin.class).is_some()) {
                pods -= bin.take(number, job, unit, pods);
            }
            if pods > 0 {
                return;
            }
        }
        for bin in self.bins.iter().filter(|bin| is_purchase(bin)) {
            pass.cancel(self.jobs[bin.owner].row, [bin.slot]);
        }
        self.bins.retain(|bin| !is_purchase(bin) && !is_target(bin));
        for mut bin in targets {
            let Some(first) = bin.loads.iter().map(|load| load.job).min() else { continue };
            // The earliest row on a machine claims it, so that it is protected by that row's priority.
            if self.jobs.get(bin.owner).is_none_or(|owner| first < owner.leader) {
                bin.owner = first;
            }
            self.bins.push(bin);
        }
    }
}
