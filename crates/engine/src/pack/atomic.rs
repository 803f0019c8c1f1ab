//! Packs the jobs of a gang or of an atomic group: all of them, or none.
//!
//! A gang has one part. An atomic group has one part for each key by which its rows share a domain, and one for the rows
//! that may run anywhere.

use super::attempt::Attempt;
use super::cluster::Cluster;
use super::shared_supply::SharedSupply;
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::fleet::Member;
use crate::pass::Allowance;

impl<'a> Cluster<'a> {
    /// `victims` is `None` during allocation. Returns what is left of the allowance.
    pub(super) fn pack_whole<'s>(
        &mut self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        jobs: &[usize],
        is_open: impl Fn(&Member) -> bool,
        victims: Option<Vec<Source<'s>>>,
    ) -> Allowance
    where
        'a: 's,
    {
        let pass = availability.pass;
        let mut unspent = pass.allowance(self.jobs[jobs[0]].row);
        if !self.jobs[jobs[0]].demand.atomic {
            return self.pack_part(availability, shared_supply, jobs, (&is_open, victims), unspent);
        }
        // The most constrained jobs choose first, so that others do not fill the only machines that they can use.
        let mut order = jobs.to_vec();
        order.sort_by_cached_key(|job| {
            let job = &self.jobs[*job];
            let (same, has_devices) =
                (job.row.need.profile.same(), (0..job.left.len()).any(|unit| job.needs_device(unit)));
            let kinds = (0..job.catalog.kind_count()).filter(|kind| job.is_helped_by(*kind)).count();
            (same.is_none(), same.map(|same| &same.key), !has_devices, kinds)
        });
        let key = |job: &usize| pass.matching.same(self.jobs[*job].row.profile);
        let parts: Vec<&[usize]> = order.chunk_by(|a, b| key(a) == key(b)).collect();
        let (bins, mut allowance, mut taken) =
            (self.bins.clone(), unspent.clone(), availability.taken.clone());
        for (at, part) in parts.into_iter().enumerate() {
            taken.reserved.extend(
                self.bins[bins.len()..].iter().filter(|bin| bin.tier != Tier::Victim).map(|bin| bin.slot),
            );
            taken.victims.extend(
                self.bins[bins.len()..]
                    .iter()
                    .filter(|bin| bin.tier == Tier::Victim)
                    .map(|bin| (bin.slot, 0)),
            );
            let availability = Availability { pass, taken: &taken };
            allowance =
                self.pack_part(availability, shared_supply, part, (&is_open, victims.clone()), allowance);
            if !self.jobs[part[0]].is_served() {
                self.bins = bins;
                jobs.iter().for_each(|job| self.jobs[*job].reset());
                // The shared supply has skipped the machines of the earlier parts.
                if at > 0 {
                    shared_supply.rewind();
                }
                unspent.learn_from(&allowance);
                return unspent;
            }
        }
        allowance
    }

    /// Packs jobs that share the same domain, or none. They are all served afterwards, or all unchanged.
    fn pack_part<'s>(
        &mut self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        jobs: &[usize],
        (is_open, victims): (&impl Fn(&Member) -> bool, Option<Vec<Source<'s>>>),
        allowance: Allowance,
    ) -> Allowance
    where
        'a: 's,
    {
        let (may_wait, mut sources) = (victims.is_some(), victims.unwrap_or_default());
        self.add_sources(availability, shared_supply, jobs, (is_open, |_| true), &mut sources);
        if self.jobs[jobs[0]].shares_domain() {
            return self.pack_gang(availability, shared_supply, jobs, sources, (may_wait, allowance));
        }
        let (bins, inherited) = (self.bins.clone(), self.bins.len());
        let mut attempt = Attempt { sources, bins, inherited, may_wait, allowance, ..Attempt::default() };
        if jobs.iter().all(|job| self.serves(availability, &mut shared_supply.plan_cache, &mut attempt, *job))
        {
            self.bins = attempt.bins;
            jobs.iter().for_each(|job| self.jobs[*job].left.fill(0));
        }
        attempt.allowance
    }
}
