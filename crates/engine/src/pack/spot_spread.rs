//! Spreads a cluster's new spot machines over offerings, because the hosts of one offering are interrupted together.
//!
//! It runs when all rows are served, and exchanges single slots for similar ones. So it changes neither the number of
//! machines nor their pods, and takes no slot and no room under a limit that a row needs.

use bigfleet_types::CapacityType;

use super::bin::Bin;
use super::cluster::Cluster;
use super::job::Job;
use super::kinds::Kind;
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, PlaceIx, PoolIx, ValueIx};
use crate::pass::Pass;

/// What a substitute may cost beyond the planned machine, in thousandths. An operator replaces nodes only to save a
/// sixteenth, so with a higher premium it would evict pods to undo the spread.
const PREMIUM_PER_MILLE: u128 = 50;
/// A substitute may lack one of this many parts of each resource. Types of one size differ a little, but a much smaller
/// one would lose the room that the plan has left for the scheduler.
const SIZE_PARTS: i64 = 10;

/// The cluster's spot machines by offering.
#[derive(Default)]
struct Counts {
    /// The number of each offering, by provider, instance type and zone.
    numbers: Map<(ValueIx, ValueIx, ValueIx), usize>,
    machines: Vec<u64>,
}

impl Counts {
    fn offering(&mut self, pass: &Pass<'_>, class: ClassIx) -> usize {
        let traits = &pass.fleet.classes.get(class).traits;
        *self.numbers.entry((traits.provider, traits.instance_type, traits.zone)).or_insert_with(|| {
            self.machines.push(0);
            self.machines.len() - 1
        })
    }

    fn add(&mut self, pass: &Pass<'_>, class: ClassIx) {
        let offering = self.offering(pass, class);
        self.machines[offering] += 1;
    }
}

/// Slots that could be bought instead of a planned one.
struct Substitute {
    class: ClassIx,
    pool: PoolIx,
    offering: usize,
}

fn is_spot(pass: &Pass<'_>, class: ClassIx) -> bool {
    pass.fleet.classes.get(class).traits.capacity_type == CapacityType::Spot
}

fn is_similar(planned: &Kind, other: &Kind) -> bool {
    let mut amounts = planned.offer.amounts().iter().enumerate();
    other.cost <= planned.cost.plus_per_mille(PREMIUM_PER_MILLE)
        && other.cost.unrequested() <= planned.cost.unrequested()
        && amounts.all(|(at, amount)| other.offer.get(at) >= amount - amount / SIZE_PARTS)
}

/// The substitutes for a job's machines of one kind, the cheapest first.
fn substitutes(pass: &Pass<'_>, job: &Job<'_>, planned: usize, counts: &mut Counts) -> Vec<Substitute> {
    let (fleet, planned, mut found) = (pass.fleet, job.catalog.kind(planned), Vec::new());
    for (class, kind) in job.classes() {
        let kind = job.catalog.kind(kind);
        if is_similar(planned, kind)
            && is_spot(pass, class)
            && job.may_pay(pass, class, 1.0)
            && !job.shares_limit()
            && let Some(pool) = fleet.pools.find(class, PlaceIx::SPECULATIVE)
            && let Some(first) = fleet.pools.get(pool).members().first()
        {
            let substitute = Substitute { class, pool, offering: counts.offering(pass, class) };
            found.push(((kind.cost, fleet.rank(*first)), substitute));
        }
    }
    found.sort_unstable_by_key(|(order, _)| *order);
    found.into_iter().map(|(_, substitute)| substitute).collect()
}

impl Cluster<'_> {
    /// Moves each spot purchase to the similar offering of which the cluster has the fewest machines.
    pub(super) fn spread_spot(&mut self, pass: &mut Pass<'_>) {
        if !self.bins.iter().any(|bin| self.movable_kind(pass, bin).is_some()) {
            return;
        }
        let (mut counts, mut by_kind) = (self.fixed_spot_machines(pass), Map::default());
        for at in 0..self.bins.len() {
            let Some(kind) = self.movable_kind(pass, &self.bins[at]) else { continue };
            let owner = self.bins[at].owner;
            let substitutes: &Vec<Substitute> = by_kind
                .entry((owner, kind))
                .or_insert_with(|| substitutes(pass, &self.jobs[owner], kind, &mut counts));
            self.exchange(pass, at, substitutes, &mut counts);
            counts.add(pass, self.bins[at].class);
        }
    }

    /// The kind of a spot purchase that may be exchanged. A gang is lost with any of its machines, so a spread would only
    /// raise its risk.
    fn movable_kind(&self, pass: &Pass<'_>, bin: &Bin) -> Option<usize> {
        if bin.tier != Tier::Speculative
            || !is_spot(pass, bin.class)
            || bin.loads.iter().any(|load| self.jobs[load.job].is_gang())
        {
            return None;
        }
        let job = &self.jobs[bin.owner];
        job.kind(bin.class).filter(|kind| job.catalog.kind(*kind).cost.grade() == (false, false))
    }

    /// Counts the spot machines that the cluster has or gets, apart from the purchases that may be exchanged.
    fn fixed_spot_machines(&self, pass: &Pass<'_>) -> Counts {
        let membership = &pass.fleet.membership;
        let members = membership.of(self.jobs[0].row.cluster).iter();
        let present = members.filter(|member| membership.info(member).creditable).map(|member| member.class);
        let taken = self.bins.iter().filter(|bin| !matches!(bin.tier, Tier::Joining | Tier::Borrowed));
        let coming = taken.filter(|bin| self.movable_kind(pass, bin).is_none()).map(|bin| bin.class);
        let mut counts = Counts::default();
        for class in present.chain(coming).filter(|class| is_spot(pass, *class)) {
            counts.add(pass, class);
        }
        counts
    }

    /// Gives a bin the slot of the least used substitute, if that is less used than its own offering.
    fn exchange(&mut self, pass: &mut Pass<'_>, at: usize, substitutes: &[Substitute], counts: &mut Counts) {
        let (planned, mut best) = (&self.bins[at], None);
        let (job, own) = (&self.jobs[planned.owner], counts.offering(pass, planned.class));
        let (mut fewest, mut allowance) = (counts.machines[own], pass.allowance(job.row));
        allowance.give_back(pass, planned.slot);
        for Substitute { class, pool, offering } in substitutes {
            if counts.machines[*offering] < fewest
                && let Some(slot) = pass.head(*pool)
                && allowance.permits(pass, slot)
                && let Some(bin) = planned.moved(slot, *class, self.offers.of(pass, *class), &self.jobs)
            {
                (fewest, best) = (counts.machines[*offering], Some(bin));
            }
        }
        let Some(bin) = best else { return };
        allowance.spend(pass, bin.slot);
        pass.commit(allowance, None);
        pass.unclaim(planned.slot);
        pass.serve(job.ix);
        pass.claim(bin.slot);
        self.bins[at] = bin;
    }
}
