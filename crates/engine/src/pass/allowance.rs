//! What a fleet policy allows one row. An allowance is a copy of the budgets, so a gang can try several domains and
//! commit one.

use std::sync::Arc;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Fingerprint, MachineState, NanoDollars, pool};
use smallvec::SmallVec;

use super::budgets::{Account, Meter, PoolAccount, Refusal, Room, Rooms, charge};
use super::context::Pass;
use crate::base::index::{CapacityIx, ClassIx, ClusterIx, RowIx, Slot};
use crate::demand::{Mode, Row};
use crate::fleet_policy::Coverage;
use crate::model::class::Class;

/// The default allows everything, and is what every row gets without a policy.
#[derive(Debug, Clone, Default)]
pub(crate) struct Allowance(Option<Box<Spending>>);

#[derive(Debug, Clone)]
struct Spending {
    cluster: ClusterIx,
    profile: Fingerprint,
    /// Whether what the row lacks is derived from the machines that its cluster has.
    is_plain: bool,
    /// Whether some free host may have a disk that its cluster must not get.
    meets_foreign_disks: bool,
    /// The positions of the exclusions that hold for its cluster.
    exclusions: Vec<usize>,
    has_reservations: bool,
    own: Account,
    fleet: Rooms,
    /// Without the hosts in `replaced`, so that a successor can take over their part of a commitment.
    coverage: Option<Arc<Coverage>>,
    replaced: Vec<ClassIx>,
    /// The pools that it has spent from. Only a gang can have several.
    pools: Vec<PoolAccount>,
    /// The index in `pools` of the pool of the row that is being packed.
    pool: Option<usize>,
    /// Whether the row may pass a limit of its pool by one machine while that holds back no pod.
    may_surge: bool,
    /// The accounts of the clusters that it has taken victims from.
    victims: SmallVec<(ClusterIx, Account), 1>,
    floors_only: bool,
    /// Whether it may pass the cluster's limits, and the fleet's, by one machine.
    surges: (bool, bool),
    refusal: Option<Refusal>,
    met_rate: bool,
}

/// Machines with equal values cost an allowance the same. `None`: nothing.
pub(crate) type Charge = Option<(NanoDollars, CapacityIx, bool, u64)>;

/// How many machines of a class fit into all rooms, and the index of the room that decides.
fn fitting(rooms: &[Room], class: &Class, surges: bool) -> Option<(i128, usize)> {
    let fit = |(at, room): (usize, &Room)| {
        let whole = room.left.max(0).checked_div(room.amount(class))?;
        // A limit of zero forbids, so no replacement passes it.
        Some((whole + i128::from(surges && room.left >= 0 && room.value > 0), at))
    };
    rooms.iter().enumerate().filter_map(fit).min()
}

fn is_purchase(pass: &Pass<'_>, slot: Slot) -> bool {
    pass.fleet.state(slot) == MachineState::Speculative
        && pass.fleet.classes.get(pass.fleet.class(slot)).traits.is_launched_on_request()
}

/// Only a node report shows that a machine runs no pod.
fn has_pods(pass: &Pass<'_>, slot: Slot) -> bool {
    !matches!(pass.fleet.node_use(slot), Some(NodeUse::Empty | NodeUse::Drained))
}

impl Spending {
    /// The cluster's own machines, and those on their way to it, are in its usage already.
    fn is_counted(&self, pass: &Pass<'_>, slot: Slot) -> bool {
        pass.fleet.owner(slot).cluster == self.cluster
    }

    /// The limits of the row's pool, unless the machine is in the pool's usage already.
    fn pool_for(&self, pass: &Pass<'_>, slot: Slot) -> Option<usize> {
        self.pool.filter(|_| !self.is_counted(pass, slot) || pass.fleet.state(slot) == MachineState::Draining)
    }

    /// The cluster that would lose a machine, and its account.
    fn victim(&self, pass: &Pass<'_>, slot: Slot) -> Option<(ClusterIx, Account)> {
        let cluster =
            pass.fleet.cluster(slot).filter(|_| pass.fleet.state(slot) == MachineState::Configured)?;
        let known = self.victims.iter().find(|(known, _)| *known == cluster).cloned();
        known.or_else(|| Some((cluster, pass.budgets.account(cluster)?)))
    }

    fn provider_refusal(&self, pass: &Pass<'_>, slot: Slot, class: &Class) -> Option<Refusal> {
        if let Some(access) = &self.own.access {
            let provider = pass.symbols.value_text(class.traits.provider);
            let excluded = access.excluded.iter().position(|(name, profile)| {
                Some(name) == provider && profile.is_none_or(|profile| profile == self.profile)
            });
            if excluded.is_some() {
                return excluded.map(Refusal::Provider);
            }
            if access.is_uncounted && (self.is_plain || !self.own.limits.is_empty()) {
                return Some(Refusal::Uncounted);
            }
        }
        (pass.budgets.is_fleet_uncounted() && is_purchase(pass, slot)).then_some(Refusal::Uncounted)
    }

    /// Whether a host would come with the disk of a cluster that the row's cluster does not trust.
    fn has_foreign_disk(&self, pass: &Pass<'_>, slot: Slot, class: &Class) -> bool {
        let bound_to = pass.fleet.cluster(slot).filter(|_| class.traits.keeps_disk);
        let user =
            bound_to.map(|cluster| pass.symbols.name(cluster).as_str()).or(class.traits.used_by.as_deref());
        user.is_some_and(|user| !pass.budgets.trusts(self.cluster, user))
    }

    /// How many of `wanted` machines like this one are allowed. Records the rule that refuses the others.
    fn allowed(&mut self, pass: &Pass<'_>, slot: Slot, wanted: u64) -> u64 {
        let class = pass.fleet.classes.get(pass.fleet.class(slot));
        let mut wanted = i128::from(wanted);
        let pool = self.pool_for(pass, slot).map(|at| &self.pools[at]);
        let in_pool = pool.and_then(|pool| fitting(&pool.limits, class, self.may_surge && !pool.holds_pods));
        if let Some((most, at)) = in_pool.filter(|(most, _)| *most < wanted) {
            self.refuse(Refusal::PoolLimit(at));
            wanted = most;
        }
        if self.is_counted(pass, slot) {
            return u64::try_from(wanted).unwrap_or(0);
        }
        if self.floors_only {
            let lacking =
                |room: &Room| (room.left.max(0) + room.amount(class) - 1).checked_div(room.amount(class));
            wanted = wanted.min(self.own.to_floor.iter().filter_map(lacking).max().unwrap_or(0));
        }
        let victim = self.victim(pass, slot).map(|(_, account)| account);
        let excluded = self.exclusions.iter().find(|at| pass.budgets.excludes(**at, class));
        let reserved =
            self.coverage.as_ref().zip(class.traits.reservation()).filter(|_| is_purchase(pass, slot));
        let bounds = [
            excluded.map(|at| (0, Refusal::Excluded(*at))),
            reserved
                .map(|(coverage, host)| coverage.reserved_room(host))
                .map(|(most, at)| (most.into(), Refusal::Reservation(at))),
            self.provider_refusal(pass, slot, class).map(|refusal| (0, refusal)),
            (!self.own.rules.allows(class.traits.capacity_type)).then_some((0, Refusal::CapacityTypes)),
            self.has_foreign_disk(pass, slot, class).then_some((0, Refusal::UsedDisks)),
            fitting(&self.own.limits, class, self.surges.0)
                .map(|(most, at)| (most, Refusal::ClusterLimit(at))),
            (fitting(&self.fleet, class, self.surges.1).filter(|_| is_purchase(pass, slot)))
                .map(|(most, at)| (most, Refusal::FleetLimit(at))),
            (victim.as_ref().and_then(|victim| fitting(&victim.above_floor, class, false)))
                .map(|(most, _)| (most, Refusal::Floor)),
            (victim.and_then(|victim| victim.may_lose).filter(|_| has_pods(pass, slot)))
                .map(|most| (most.into(), Refusal::PreemptionRate)),
        ];
        let tightest = bounds.into_iter().flatten().min_by_key(|(most, _)| *most);
        if let Some((most, refusal)) = tightest.filter(|(most, _)| *most < wanted) {
            self.refuse(refusal);
            wanted = most;
        }
        u64::try_from(wanted).unwrap_or(0)
    }

    fn refuse(&mut self, refusal: Refusal) {
        self.refusal = Some(self.refusal.map_or(refusal, |known| known.min(refusal)));
        self.met_rate |= refusal == Refusal::PreemptionRate;
    }

    fn spend(&mut self, pass: &Pass<'_>, slot: Slot, machines: i64) {
        let class = pass.fleet.classes.get(pass.fleet.class(slot));
        if let Some(at) = self.pool_for(pass, slot) {
            charge(&mut self.pools[at].limits, class, machines.into());
        }
        if machines == 0 || self.is_counted(pass, slot) {
            return;
        }
        charge(&mut self.own.limits, class, machines.into());
        charge(&mut self.own.to_floor, class, machines.into());
        if is_purchase(pass, slot) {
            charge(&mut self.fleet, class, machines.into());
            if let Some((coverage, host)) = self.coverage.as_mut().zip(class.traits.consumption.as_ref()) {
                Arc::make_mut(coverage).count(host, machines);
            }
        }
        if let Some((cluster, mut account)) = self.victim(pass, slot) {
            charge(&mut account.above_floor, class, machines.into());
            account.may_lose = account.may_lose.map(|left| left - machines * i64::from(has_pods(pass, slot)));
            self.victims.retain(|(known, _)| *known != cluster);
            self.victims.push((cluster, account));
        }
    }
}

impl Allowance {
    /// Charges further machines to the pool of this row, which is the allowance's own or another of its gang.
    pub(crate) fn enter_pool(&mut self, pass: &Pass<'_>, row: &Row) {
        let name = pool::name(row.need.group.as_str());
        let mut pools = self.0.iter().flat_map(|spending| &spending.pools);
        let known = pools.position(|pool| Some(&*pool.name) == name);
        let new = known.is_none().then(|| pass.pool_account(row)).flatten();
        if new.is_some() && self.0.is_none() {
            self.0 = Some(pass.spending(row, Account::default()));
        }
        if let Some(spending) = &mut self.0 {
            spending.pool = known.or(new.as_ref().map(|_| spending.pools.len()));
            spending.pools.extend(new);
        }
    }

    /// The use of the commitments, with the purchases that it has spent. `None` without commitments.
    pub(crate) fn coverage(&self) -> Option<&Coverage> {
        self.0.as_ref()?.coverage.as_deref()
    }

    /// How many further machines of a class the commitments cover, with fractions. An offering that is avoided counts
    /// for none.
    pub(crate) fn prepaid(&self, class: &Class) -> f64 {
        let host = class.traits.consumption.as_ref().filter(|_| class.traits.avoidance == 0);
        self.coverage().zip(host).map_or(0.0, |(coverage, host)| coverage.room_for(host))
    }

    /// Whether a machine of a class would leave a limit passed once the replaced ones have gone. A covered machine may be
    /// larger, or have a higher list price, than the one that it replaces to save money.
    pub(crate) fn would_exceed(&self, pass: &Pass<'_>, class: &Class) -> bool {
        self.0.as_deref().is_some_and(|Spending { own, fleet, pools, pool, replaced, .. }| {
            let of_pool = pool.iter().flat_map(|at| &pools[*at].limits);
            own.limits.iter().chain(fleet).chain(of_pool).any(|room| {
                let freed: i128 = replaced.iter().map(|old| room.amount(pass.fleet.classes.get(*old))).sum();
                room.amount(class) > freed + room.left.max(0)
            })
        })
    }

    /// Whether it may refuse a free machine.
    pub(crate) fn restricts_acquisition(&self) -> bool {
        self.0.as_deref().is_some_and(
            |Spending {
                 own,
                 fleet,
                 floors_only,
                 pool,
                 meets_foreign_disks,
                 exclusions,
                 has_reservations,
                 ..
             }| {
                *floors_only
                    || *has_reservations
                    || !exclusions.is_empty()
                    || *meets_foreign_disks
                    || pool.is_some()
                    || !own.limits.is_empty()
                    || !fleet.is_empty()
                    || own.rules.capacity_types.is_some()
                    || own.access.is_some()
            },
        )
    }

    /// Whether it will refuse every further machine, for a reason that is already recorded.
    pub(crate) fn is_used_up(&self) -> bool {
        self.0.as_deref().is_some_and(|Spending { own, floors_only, refusal, .. }| match refusal {
            _ if *floors_only && !own.is_below_floor() => true,
            Some(Refusal::ClusterLimit(at)) => {
                own.limits[*at].meter == Meter::Machines && own.limits[*at].left <= 0
            }
            _ => false,
        })
    }

    /// Whether it allows one more machine like this one.
    pub(crate) fn permits(&mut self, pass: &Pass<'_>, slot: Slot) -> bool {
        self.0.as_mut().is_none_or(|spending| spending.allowed(pass, slot, 1) == 1)
    }

    /// Spends one machine, if that is allowed.
    pub(crate) fn take(&mut self, pass: &Pass<'_>, slot: Slot) -> bool {
        self.take_like(pass, slot, 1) == 1
    }

    /// Spends up to `wanted` machines like this one, and returns how many.
    pub(crate) fn take_like(&mut self, pass: &Pass<'_>, slot: Slot, wanted: u64) -> u64 {
        let Some(spending) = &mut self.0 else { return wanted };
        let allowed = spending.allowed(pass, slot, wanted);
        spending.spend(pass, slot, i64::try_from(allowed).unwrap_or(i64::MAX));
        allowed
    }

    /// Spends a machine that a copy of this allowance has allowed.
    pub(crate) fn spend(&mut self, pass: &Pass<'_>, slot: Slot) {
        self.0.iter_mut().for_each(|spending| spending.spend(pass, slot, 1));
    }

    /// Undoes the spending of a machine.
    pub(crate) fn give_back(&mut self, pass: &Pass<'_>, slot: Slot) {
        self.0.iter_mut().for_each(|spending| spending.spend(pass, slot, -1));
    }

    /// What a free or draining machine would cost it.
    pub(crate) fn charge_for(&self, pass: &Pass<'_>, slot: Slot) -> Charge {
        let class = pass.fleet.classes.get(pass.fleet.class(slot));
        let is_charged = self.0.as_ref().is_some_and(|spending| {
            !spending.is_counted(pass, slot) || spending.pool_for(pass, slot).is_some()
        });
        let reservations = class.traits.reservation().map_or(0, |host| host.matched);
        is_charged.then(|| (class.price, class.capacity, is_purchase(pass, slot), reservations))
    }

    /// Keeps the reason for which a discarded copy refused a machine.
    pub(crate) fn learn_from(&mut self, trial: &Self) {
        if let (Some(spending), Some(trial)) = (&mut self.0, &trial.0) {
            trial.refusal.into_iter().for_each(|refusal| spending.refuse(refusal));
            spending.met_rate |= trial.met_rate;
        }
    }
}

impl Pass<'_> {
    /// What a row may take now. Only one allowance may be committed of those that exist at once.
    pub(crate) fn allowance(&self, row: &Row) -> Allowance {
        let mut allowance = Allowance(self.budgets.account(row.cluster).map(|own| self.spending(row, own)));
        allowance.enter_pool(self, row);
        allowance
    }

    fn spending(&self, row: &Row, mut own: Account) -> Box<Spending> {
        let (budgets, is_replacement) = (&self.budgets, row.mode() == Mode::Replacement);
        let may_surge = is_replacement && own.rules.surge && !row.is_headroom();
        if is_replacement {
            // A floor is for pods that wait.
            own.to_floor.clear();
        }
        let replaced = Vec::from_iter(
            self.fleet.replaced_by(row.cluster, row.replaces()).map(|slot| self.fleet.class(slot)),
        );
        Box::new(Spending {
            cluster: row.cluster,
            profile: row.need.profile.fingerprint(),
            is_plain: row.mode() == Mode::Plain,
            meets_foreign_disks: self
                .symbols
                .disk_users
                .iter()
                .any(|user| !budgets.trusts(row.cluster, user)),
            exclusions: budgets.exclusions(row.cluster),
            has_reservations: budgets.has_reservations(),
            surges: (may_surge && !own.holds_pods, may_surge && !budgets.fleet_holds_pods),
            own,
            fleet: budgets.fleet.clone(),
            coverage: self.with_hosts(budgets.coverage.clone(), &replaced, -1),
            replaced,
            pools: Vec::new(),
            pool: None,
            may_surge: may_surge && !row.grows_pool(),
            victims: SmallVec::new(),
            floors_only: budgets.floors_only,
            refusal: None,
            met_rate: false,
        })
    }

    /// Adds `count` hosts of each class. A successor cannot take over the place of a reserved host while that runs.
    fn with_hosts(
        &self,
        coverage: Option<Arc<Coverage>>,
        classes: &[ClassIx],
        count: i64,
    ) -> Option<Arc<Coverage>> {
        let mut coverage = coverage?;
        let traits = classes.iter().map(|class| &self.fleet.classes.get(*class).traits);
        for host in
            traits.filter(|one| one.reservation().is_none()).filter_map(|one| one.consumption.as_ref())
        {
            Arc::make_mut(&mut coverage).count(host, count);
        }
        Some(coverage)
    }

    /// Writes an allowance back to the budgets. `unmet` are the rows that it was for and that still lack machines.
    pub(crate) fn commit(&mut self, allowance: Allowance, unmet: impl IntoIterator<Item = RowIx>) {
        let Some(mut spending) = allowance.0 else { return };
        let coverage = self.with_hosts(spending.coverage.take(), &spending.replaced, 1);
        let budgets = &mut self.budgets;
        if let Some(refusal) = spending.refusal {
            for row in unmet {
                let known = budgets.refusals.entry(row).or_insert(refusal);
                *known = refusal.min(*known);
                spending.own.holds_pods |= matches!(refusal, Refusal::ClusterLimit(_));
                if let (Refusal::PoolLimit(_), Some(at)) = (refusal, spending.pool) {
                    spending.pools[at].holds_pods = true;
                }
                budgets.fleet_holds_pods |= matches!(refusal, Refusal::FleetLimit(_));
            }
        }
        if spending.own.to_floor.is_empty() {
            spending.own.to_floor =
                budgets.account(spending.cluster).map(|own| own.to_floor).unwrap_or_default();
        }
        budgets.awaits_refill |= spending.met_rate;
        (budgets.fleet, budgets.coverage) = (spending.fleet, coverage);
        budgets
            .pools
            .extend(spending.pools.into_iter().map(|pool| ((pool.cluster, pool.name.clone()), pool)));
        budgets.accounts.extend(spending.victims.into_iter().chain([(spending.cluster, spending.own)]));
    }

    /// Releases free machines that a row has acquired in this pass, and returns them to the budgets.
    pub(crate) fn cancel(&mut self, row: &Row, slots: impl IntoIterator<Item = Slot>) {
        let mut allowance = self.allowance(row);
        for slot in slots {
            allowance.give_back(self, slot);
            self.unclaim(slot);
        }
        self.commit(allowance, None);
    }

    /// Takes a purchase out of the fleet's room (`machines` 1), or puts it back (-1).
    pub(crate) fn charge_fleet(&mut self, slot: Slot, machines: i128) {
        if is_purchase(self, slot) {
            charge(&mut self.budgets.fleet, self.fleet.classes.get(self.fleet.class(slot)), machines);
        }
    }

    /// The priority with which a row preempts.
    pub(crate) fn preemptor(&self, row: &Row) -> i32 {
        if self.budgets.floors_only { i32::MAX } else { self.priority(row) }
    }

    /// What a row's priority counts as between clusters.
    pub(crate) fn priority(&self, row: &Row) -> i32 {
        self.budgets.capped(row.cluster, row.need.profile.priority())
    }
}
