//! Cancels acquisitions whose pods fit on joining machines that their row could not use in its turn.
//!
//! A row leaves the machines of later rows alone while others are available: taking them would make those rows buy again. Only
//! when all rows are packed is it known which of these machines, and how much room on them, nobody needs.

use super::Cluster;
use super::bin::{Bin, Load};
use super::tiers::Tier;
use crate::pass::Pass;
use crate::turn::Turn;

impl Cluster<'_> {
    /// Moves the pods of new machines to such room, where all pods of a machine fit, and gives those machines back.
    pub(super) fn absorb(&mut self, pass: &mut Pass<'_>) {
        let is_movable =
            |load: &Load| !self.jobs[load.job].is_gang() && !self.jobs[load.job].is_replacement();
        let is_new = |bin: &Bin| {
            matches!(bin.tier, Tier::Idle | Tier::Speculative) && bin.loads.iter().all(is_movable)
        };
        let new: Vec<usize> = (0..self.bins.len()).rev().filter(|at| is_new(&self.bins[*at])).collect();
        if new.is_empty() {
            return;
        }
        let taken = self.bins.len();
        for member in &self.joining {
            if member.claim.get() == Turn::NOBODY && !self.replacements.contains(&member.stamp) {
                let offer = self.offers.of(pass, member.class).clone();
                self.bins.push(Bin::new(member.slot, member.class, Tier::Joining, usize::MAX, offer));
            }
        }
        let is_target = |bin: &Bin| {
            let job = self.jobs.get(bin.owner);
            matches!(bin.tier, Tier::Joining | Tier::Borrowed)
                && bin.owner > 0
                && job.is_none_or(|job| !job.is_replacement())
        };
        let targets: Vec<usize> = (0..self.bins.len()).filter(|at| is_target(&self.bins[*at])).collect();
        let mut failed: Option<usize> = None;
        for at in new {
            let (bin, last) = (&self.bins[at], failed.map(|failed| &self.bins[failed]));
            if last.is_some_and(|last| (last.tier, &last.loads) == (bin.tier, &bin.loads)) {
                continue;
            }
            // An Idle machine may be one that was just bought for these pods. It gives way only to an unused machine.
            let first = if bin.tier == Tier::Idle { targets.partition_point(|at| *at < taken) } else { 0 };
            if self.relocate(at, &targets[first..]) {
                self.bins[at].loads.clear();
                pass.unclaim(self.bins[at].slot);
            } else {
                failed = Some(at);
            }
        }
        self.bins.retain(|bin| !bin.loads.is_empty());
        for bin in self.bins.iter_mut().filter(|bin| matches!(bin.tier, Tier::Joining | Tier::Borrowed)) {
            if bin.owner == usize::MAX || bin.loads.iter().any(|load| load.job < self.jobs[bin.owner].leader)
            {
                bin.owner = bin.loads.iter().map(|load| load.job).fold(bin.owner, usize::min);
            }
        }
    }

    /// Copies all pods of a bin to bins of later jobs, or changes nothing. Says which.
    fn relocate(&mut self, from: usize, targets: &[usize]) -> bool {
        let mut undo: Vec<(usize, Bin)> = Vec::new();
        for Load { job: number, unit, mut pods } in self.bins[from].loads.clone() {
            let job = &self.jobs[number];
            for at in targets {
                let bin = &mut self.bins[*at];
                if pods > 0 && bin.owner > number && job.kind(bin.class).is_some() {
                    let before = bin.clone();
                    let moved = bin.take(number, job, unit, pods);
                    pods -= moved;
                    undo.extend((moved > 0).then_some((*at, before)));
                }
            }
            if pods > 0 {
                undo.into_iter().rev().for_each(|(at, before)| self.bins[at] = before);
                return false;
            }
        }
        true
    }
}
