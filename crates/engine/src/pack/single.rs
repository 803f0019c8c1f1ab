//! Packs a row that is no gang: first as it was planned before, then into spare room, then into further machines.

use bigfleet_types::MachineState;

use super::attempt::Attempt;
use super::bin::Bin;
use super::cluster::Cluster;
use super::companions::Companions;
use super::cost::Cost;
use super::plan::Pods;
use super::shared_supply::SharedSupply;
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::Slot;
use crate::fleet::Member;
use crate::pass::Allowance;

impl<'a> Cluster<'a> {
    /// Puts a job's pods on the machines that were planned for them. If they no longer match that plan, they are packed
    /// again on the cluster's joining machines, and the better result is taken. Returns what is left of the allowance.
    pub(super) fn pack_as_kept(
        &mut self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        number: usize,
        is_open: impl Fn(&Member) -> bool,
    ) -> Allowance {
        let (pass, job) = (availability.pass, &self.jobs[number]);
        let allowance = pass.allowance(job.row);
        if job.kept.loads.is_empty() {
            return allowance;
        }
        let start =
            Attempt { bins: self.bins.clone(), inherited: self.bins.len(), allowance, ..Attempt::default() };
        let (mut kept, mut left, mut has_changed) = (start.clone(), job.left.clone(), job.kept.has_shrunk);
        let mut places = self.places();
        for (slot, unit, pods) in job.kept.loads.iter().copied() {
            let class = pass.fleet.class(slot);
            let tier = match self.member(pass, slot) {
                Some(member) => is_open(member).then_some(Tier::Joining),
                None => (pass.fleet.state(slot) == MachineState::Idle && availability.is_free(slot))
                    .then_some(Tier::Idle),
            };
            if job.kind(class).is_none() {
                continue;
            }
            if !places.contains_key(&slot) {
                let Some(tier) = tier.filter(|_| kept.allowance.take(pass, slot)) else { continue };
                places.insert(slot, kept.bins.len());
                let pool = self.member(pass, slot).map(|member| self.pool_of(member)).unwrap_or_default();
                kept.bins.push(
                    Bin::new(slot, class, tier, number, self.offers.of(pass, class).clone()).in_pool(pool),
                );
            }
            let taken = kept.bins[places[&slot]].take(number, job, unit, pods.min(left[unit]));
            left[unit] -= taken;
            has_changed |= taken < pods;
        }
        for bin in kept.bins.extract_if(start.inherited.., |bin| bin.loads.is_empty()) {
            kept.allowance.give_back(pass, bin.slot);
        }
        // A steered pod keeps its toleration, so it would have two machines after a move.
        if has_changed && !job.demand.steered {
            self.has_searched = true;
            let mut again = Attempt { sources: self.own_sources(availability, number, &is_open), ..start };
            let is_unused = |member: &Member| is_open(member) && !places.contains_key(&member.slot);
            kept.sources = self.own_sources(availability, number, is_unused);
            let idle = kept.bins[kept.inherited..].iter().filter(|bin| bin.tier == Tier::Idle);
            again
                .sources
                .extend(idle.map(|bin| Source::new(bin.class, Tier::Idle, 0, vec![bin.slot].into())));
            let mut finish = |attempt: &mut Attempt<'_>, pods: &Pods| {
                attempt.pack(
                    availability,
                    &mut self.offers,
                    &mut shared_supply.plan_cache,
                    (number, job),
                    pods,
                )
            };
            left = finish(&mut kept, &left);
            let other = finish(&mut again, &job.left);
            let rank = |attempt: &Attempt<'_>, left: &Pods| {
                let kinds = attempt.bins[attempt.inherited..].iter().filter_map(|bin| job.kind(bin.class));
                (job.catalog.worth(left), kinds.map(|kind| job.catalog.kind(kind).cost).sum::<Cost>())
            };
            if rank(&again, &other) < rank(&kept, &left) {
                (kept, left) = (again, other);
            }
        }
        (self.bins, self.jobs[number].left) = (kept.bins, left);
        kept.allowance
    }

    /// Packs the pods that a job still has. Its Idle machines so far must be claimed. Returns what is left of the
    /// allowance.
    pub(super) fn pack_rest(
        &mut self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        number: usize,
        (is_open, allowance): (impl Fn(&Member) -> bool, Allowance),
    ) -> Allowance {
        let job = &self.jobs[number];
        if !job.catalog.is_any_possible(&job.left) {
            return allowance;
        }
        let (places, mut left) = (self.places(), job.left.clone());
        let bins = std::mem::take(&mut self.bins);
        let mut attempt = Attempt { inherited: bins.len(), bins, allowance, ..Attempt::default() };
        if !job.is_replacement() {
            attempt.share(number, job, &mut left);
        }
        let mut placed = Vec::new();
        if job.catalog.is_any_possible(&left) {
            self.has_searched = true;
            let companions = Companions::of(&self.jobs, number, &left, &mut shared_supply.plan_cache);
            let (catalog, pods) = companions.as_ref().map_or((&job.catalog, &left), Companions::demand);
            let is_useful = |class| job.kind(class).is_some_and(|kind| catalog.holds_any(kind, pods));
            let is_unused = |member: &Member| is_open(member) && !places.contains_key(&member.slot);
            self.add_sources(
                availability,
                shared_supply,
                &[number],
                (is_unused, is_useful),
                &mut attempt.sources,
            );
            let (offers, plan_cache) = (&mut self.offers, &mut shared_supply.plan_cache);
            if let Some(companions) =
                companions.filter(|companions| companions.may_buy(availability.pass, &attempt, job))
            {
                placed = companions.buy(availability, (offers, plan_cache), &mut attempt, &self.jobs);
                placed.iter().filter(|load| load.job == number).for_each(|load| left[load.unit] -= load.pods);
            }
            left = attempt.pack(availability, offers, plan_cache, (number, job), &left);
        }
        placed.iter().for_each(|load| self.jobs[load.job].left[load.unit] -= load.pods);
        (self.bins, self.jobs[number].left) = (attempt.bins, left);
        attempt.allowance
    }

    /// The index of each machine's bin.
    fn places(&self) -> Map<Slot, usize> {
        self.bins.iter().enumerate().map(|(at, bin)| (bin.slot, at)).collect()
    }

    /// The joining machines that a job may take without making another row buy.
    fn own_sources(
        &self,
        availability: Availability<'_, '_>,
        number: usize,
        is_open: impl Fn(&Member) -> bool,
    ) -> Vec<Source<'static>> {
        let mut sources = self.joining_sources(availability, &[&self.jobs[number]], is_open);
        sources.retain(|source| source.tier == Tier::Joining);
        sources
    }
}
