//! What a fleet policy still allows in one pass. Without a policy, nothing here costs time or changes a result.

use std::cell::OnceCell;
use std::sync::Arc;

use bigfleet_types::{UnixNanos, pool};
use smallvec::SmallVec;

use super::savings::Savings;
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClusterIx, RowIx};
use crate::demand::{Demand, Row};
use crate::fleet::Fleet;
use crate::fleet_policy::{
    Bounds, ClusterAccess, ClusterRules, Commitment, Coverage, FleetPolicy, Measure, ProviderAccess,
    Restraint, Usage,
};
use crate::model::class::Class;
use crate::model::symbols::Symbols;

/// A policy and its usage, as the engine keeps them between decisions.
#[derive(Debug, Clone, Default)]
pub(crate) struct PolicyInput {
    /// The default if only `access` is given.
    policy: Arc<FleetPolicy>,
    has_policy: bool,
    pub(crate) access: Arc<ProviderAccess>,
    pub(crate) usage: Usage,
    /// A cache by cluster, for the symbols of `epoch`.
    rules: Vec<Arc<ClusterRules>>,
    epoch: u32,
    /// No priority up to this one is capped.
    lowest_ceiling: i32,
}

impl PolicyInput {
    pub(crate) fn policy(&self) -> Option<&Arc<FleetPolicy>> {
        self.has_policy.then_some(&self.policy)
    }

    pub(crate) fn commitments(&self) -> &Arc<[Commitment]> {
        &self.policy.commitments
    }

    pub(crate) fn set_policy(&mut self, policy: Option<Arc<FleetPolicy>>) {
        self.has_policy = policy.is_some();
        let policy = policy.unwrap_or_default();
        let all = policy.clusters.values().chain([&policy.defaults]);
        self.lowest_ceiling = all.filter_map(|rules| rules.max_priority).min().unwrap_or(i32::MAX);
        (self.policy, self.rules) = (policy, Vec::new());
    }

    /// Extends the cache to all clusters of `symbols`.
    pub(crate) fn settle(&mut self, symbols: &Symbols) {
        if std::mem::replace(&mut self.epoch, symbols.epoch) != symbols.epoch {
            self.rules.clear();
        }
        let new = (self.rules.len()..symbols.cluster_count()).map(|at| symbols.name(ClusterIx::new(at)));
        self.rules.extend(new.map(|cluster| self.policy.rules(cluster).clone()));
    }

    /// A copy without the cache, which is valid only for one engine.
    pub(crate) fn detached(&self) -> Self {
        Self {
            policy: self.policy.clone(),
            access: self.access.clone(),
            usage: self.usage.clone(),
            rules: Vec::new(),
            ..*self
        }
    }
}

/// A [`Measure`] in the engine's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Meter {
    Machines,
    Dollars,
    Dimension(usize),
}

/// The distance to one limit or floor.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub(super) meter: Meter,
    pub(super) value: i64,
    /// Negative if the bound has been passed.
    pub(super) left: i128,
}

impl Room {
    /// How much one machine counts.
    pub(super) fn amount(&self, class: &Class) -> i128 {
        i128::from(match self.meter {
            Meter::Machines => 1,
            Meter::Dollars => class.price.nano(),
            Meter::Dimension(at) => class.traits.capacity.get(at),
        })
    }
}

/// In the order of their measures.
pub(super) type Rooms = SmallVec<Room, 2>;

/// Takes `machines` of a class out of every room; a negative number puts them back.
pub(super) fn charge(rooms: &mut Rooms, class: &Class, machines: i128) {
    rooms.iter_mut().for_each(|room| room.left -= room.amount(class) * machines);
}

/// `left` gets a bound's measure and value. Resources that no machine has are left out.
fn rooms(bounds: &Bounds, symbols: &Symbols, left: impl Fn(&Measure, i128) -> i128) -> Rooms {
    let room = |(measure, value): (&Measure, &i64)| {
        let meter = match measure {
            Measure::Machines => Meter::Machines,
            Measure::Dollars => Meter::Dollars,
            Measure::Resource(name) => Meter::Dimension(symbols.dimensions.find(name)?),
        };
        Some(Room { meter, value: *value, left: left(measure, i128::from(*value)) })
    };
    bounds.iter().filter_map(room).collect()
}

/// What one cluster may still acquire and lose.
#[derive(Debug, Clone, Default)]
pub(super) struct Account {
    pub(super) rules: Arc<ClusterRules>,
    pub(super) access: Option<Arc<ClusterAccess>>,
    pub(super) limits: Rooms,
    /// What it lacks of its floor.
    pub(super) to_floor: Rooms,
    /// What it can lose before it reaches its floor.
    pub(super) above_floor: Rooms,
    /// The machines with pods that it may lose now.
    pub(super) may_lose: Option<i64>,
    /// One of its limits holds back a pod, so no replacement may pass it.
    pub(super) holds_pods: bool,
}

impl Account {
    pub(super) fn is_below_floor(&self) -> bool {
        self.to_floor.iter().any(|room| room.left > 0)
    }
}

/// A [`Restraint`] without its figures. The smallest is the one to report. A limit has its index in the rooms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    ClusterLimit(usize),
    PoolLimit(usize),
    FleetLimit(usize),
    Uncounted,
    /// With its index among the commitments.
    Reservation(usize),
    /// With its index among the exclusions.
    Excluded(usize),
    PreemptionRate,
    Floor,
    CapacityTypes,
    UsedDisks,
    /// With its index among the cluster's exclusions.
    Provider(usize),
}

/// What one pool may still acquire.
#[derive(Debug, Clone)]
pub(super) struct PoolAccount {
    pub(super) cluster: ClusterIx,
    pub(super) name: Arc<str>,
    pub(super) limits: Rooms,
    /// One of its limits holds back a pod, so no replacement may pass it.
    pub(super) holds_pods: bool,
}

/// The accounts of one pass.
#[derive(Debug)]
pub(crate) struct Budgets<'a> {
    input: Option<&'a PolicyInput>,
    symbols: &'a Symbols,
    now: UnixNanos,
    /// The use of the commitments at the start of the pass, and with its purchases so far. `None` without any.
    initial_coverage: Option<Arc<Coverage>>,
    pub(super) coverage: Option<Arc<Coverage>>,
    /// Computed when the first replacement needs it.
    savings: OnceCell<Savings>,
    /// The accounts that the pass has changed.
    pub(super) accounts: Map<ClusterIx, Account>,
    pub(super) pools: KeyedMap<(ClusterIx, Arc<str>), PoolAccount>,
    pub(super) fleet: Rooms,
    pub(super) fleet_holds_pods: bool,
    /// Only clusters below their floor get machines, up to that floor and at any priority.
    pub(crate) floors_only: bool,
    /// What held back each row.
    pub(super) refusals: Map<RowIx, Refusal>,
    /// A preemption rate has refused a victim, so the result depends on the time.
    pub(crate) awaits_refill: bool,
}

impl<'a> Budgets<'a> {
    pub(crate) fn new(
        input: Option<&'a PolicyInput>,
        symbols: &'a Symbols,
        now: UnixNanos,
        coverage: Option<Arc<Coverage>>,
    ) -> Self {
        let fleet = |PolicyInput { policy, usage, .. }: &PolicyInput| {
            rooms(&policy.fleet_limits, symbols, |measure, limit| {
                limit - i128::from(usage.fleet().get(measure))
            })
        };
        let (accounts, pools, fleet_holds_pods, floors_only, refusals, awaits_refill) = Default::default();
        let fleet = input.map(fleet).unwrap_or_default();
        Self {
            input,
            symbols,
            now,
            initial_coverage: coverage.clone(),
            coverage,
            savings: OnceCell::new(),
            accounts,
            pools,
            fleet,
            fleet_holds_pods,
            floors_only,
            refusals,
            awaits_refill,
        }
    }

    /// The budgets as they were at the start of the pass.
    pub(super) fn unspent(&self) -> Self {
        Self::new(self.input, self.symbols, self.now, self.initial_coverage.clone())
    }

    pub(crate) fn savings(&self, fleet: &Fleet, demand: &Demand) -> &Savings {
        self.savings.get_or_init(|| Savings::new(fleet, demand, self.symbols, self.now))
    }

    pub(crate) fn has_policy(&self) -> bool {
        self.input.is_some()
    }

    /// Whether a policy or a pool's limit may have held back a row.
    pub(crate) fn may_restrain(&self) -> bool {
        self.has_policy() || !self.pools.is_empty()
    }

    /// Whether the fleet has limits whose usage is unknown.
    pub(super) fn is_fleet_uncounted(&self) -> bool {
        !self.fleet.is_empty() && self.input.is_some_and(|input| input.access.is_uncounted)
    }

    /// `None` without a policy.
    pub(crate) fn rules(&self, cluster: ClusterIx) -> Option<&'a ClusterRules> {
        Some(&self.input?.rules[cluster.at()])
    }

    /// The positions of the exclusions that hold for a cluster.
    pub(super) fn exclusions(&self, cluster: ClusterIx) -> Vec<usize> {
        let all = self
            .input
            .into_iter()
            .flat_map(|input| input.policy.exclusions_of(self.symbols.name(cluster), self.now));
        all.map(|(at, _)| at).collect()
    }

    pub(super) fn excludes(&self, at: usize, class: &Class) -> bool {
        let text = |value| self.symbols.value_text(value).map_or("", |text| &**text);
        self.input.is_some_and(|input| {
            input.policy.exclusions[at].covers(text(class.traits.instance_type), text(class.traits.zone))
        })
    }

    pub(super) fn has_reservations(&self) -> bool {
        self.input.is_some_and(|input| input.policy.commitments.iter().any(|one| one.is_reservation))
    }

    /// Whether a cluster may get a disk that the cluster named `user` has used.
    pub(super) fn trusts(&self, cluster: ClusterIx, user: &str) -> bool {
        self.input.is_some_and(|input| input.policy.trusts(self.symbols.name(cluster).as_str(), user))
    }

    /// What a priority of a cluster counts as between clusters.
    pub(crate) fn capped(&self, cluster: ClusterIx, priority: i32) -> i32 {
        self.rules(cluster).map_or(priority, |rules| rules.capped(priority))
    }

    /// Whether a ceiling may bring a higher priority below this one.
    pub(crate) fn has_ceiling_below(&self, priority: i32) -> bool {
        self.input.is_some_and(|input| input.lowest_ceiling < priority)
    }

    /// Whether a cluster is below its floor with what it has got in this pass.
    pub(crate) fn is_below_floor(&self, cluster: ClusterIx) -> bool {
        self.rules(cluster).is_some_and(|rules| !rules.floor.is_empty())
            && self.account(cluster).is_some_and(|account| account.is_below_floor())
    }

    /// A copy of a cluster's account; `None` without a policy.
    pub(super) fn account(&self, cluster: ClusterIx) -> Option<Account> {
        let (input, symbols) = (self.input?, self.symbols);
        if let Some(account) = self.accounts.get(&cluster) {
            return Some(account.clone());
        }
        let (rules, name) = (&input.rules[cluster.at()], symbols.name(cluster));
        let usage = input.usage.cluster(name);
        let bound = |measure: &Measure| i128::from(usage.bound.get(measure));
        let access = input.access.clusters.get(name).cloned();
        let is_uncounted = access.as_ref().is_some_and(|access| access.is_uncounted);
        Some(Account {
            rules: rules.clone(),
            access,
            limits: rooms(&rules.limits, symbols, |measure, limit| {
                limit - i128::from(usage.all.get(measure))
            }),
            to_floor: rooms(&rules.floor, symbols, |measure, floor| {
                if is_uncounted { 0 } else { floor - bound(measure) - i128::from(usage.coming.get(measure)) }
            }),
            above_floor: rooms(&rules.floor, symbols, |measure, floor| bound(measure) - floor),
            may_lose: rules.preemption_rate.map(|rate| input.usage.may_lose(name, rate, self.now).into()),
            holds_pods: false,
        })
    }

    /// A limit that a row's cluster has reached, and that a machine for the row would count against.
    pub(crate) fn reached_limit(&self, row: &Row) -> Option<Restraint> {
        let is_reached = |room: &Room| {
            room.left <= 0 && !matches!(room.meter, Meter::Dimension(at) if row.aggregate.get(at) == 0)
        };
        let at = self.account(row.cluster)?.limits.iter().position(is_reached)?;
        self.with_figures(row.cluster, Refusal::ClusterLimit(at))
    }

    /// A limit that leaves no room for a replacement in a cluster, not even as surge.
    pub(crate) fn replacement_limit(&self, cluster: ClusterIx) -> Option<Restraint> {
        let own = self.account(cluster)?;
        let first_full = |rooms: &Rooms, holds_pods: bool| {
            let may_surge = |room: &Room| own.rules.surge && !holds_pods && room.value > 0;
            rooms.iter().position(|room| room.left < 0 || (room.left == 0 && !may_surge(room)))
        };
        let of_fleet = || first_full(&self.fleet, self.fleet_holds_pods).map(Refusal::FleetLimit);
        let refusal = first_full(&own.limits, own.holds_pods).map(Refusal::ClusterLimit).or_else(of_fleet);
        self.with_figures(cluster, refusal?)
    }

    /// What held back a row.
    pub(crate) fn restraint(&self, row: &Row, ix: RowIx) -> Option<Restraint> {
        let refusal = *self.refusals.get(&ix)?;
        let Refusal::PoolLimit(at) = refusal else { return self.with_figures(row.cluster, refusal) };
        let account = self.pools.get(&(row.cluster, pool::name(row.need.group.as_str())?.into()))?;
        let (measure, limit, used) = self.figures(*account.limits.get(at)?);
        Some(Restraint::PoolLimit { pool: account.name.clone(), measure, limit, used })
    }

    /// What a room counts, its limit, and the usage so far in the pass.
    fn figures(&self, room: Room) -> (Measure, i64, i64) {
        let measure = match room.meter {
            Meter::Machines => Measure::Machines,
            Meter::Dollars => Measure::Dollars,
            Meter::Dimension(at) => Measure::Resource(self.symbols.dimensions.name(at).clone()),
        };
        (measure, room.value, i64::try_from(i128::from(room.value) - room.left).unwrap_or(i64::MAX))
    }

    /// Adds the limit and the usage so far in the pass.
    fn with_figures(&self, cluster: ClusterIx, refusal: Refusal) -> Option<Restraint> {
        Some(match refusal {
            Refusal::ClusterLimit(at) => {
                let (measure, limit, used) = self.figures(self.account(cluster)?.limits[at]);
                Restraint::ClusterLimit { measure, limit, used }
            }
            Refusal::FleetLimit(at) => {
                let (measure, limit, used) = self.figures(self.fleet[at]);
                Restraint::FleetLimit { measure, limit, used }
            }
            Refusal::PoolLimit(_) => return None,
            Refusal::PreemptionRate => Restraint::PreemptionRate,
            Refusal::Floor => Restraint::Floor,
            Refusal::CapacityTypes => Restraint::CapacityTypes,
            Refusal::UsedDisks => Restraint::UsedDisks,
            Refusal::Uncounted => Restraint::Uncounted,
            Refusal::Excluded(at) => Restraint::Excluded(self.input?.policy.exclusions[at].to_string()),
            Refusal::Reservation(at) => {
                let one = self.input?.policy.commitments.get(at)?;
                Restraint::Reservation {
                    name: one.name.clone(),
                    size: if one.has_expired(self.now) { 0 } else { one.amount },
                }
            }
            Refusal::Provider(at) => {
                Restraint::Provider(self.account(cluster)?.access?.excluded[at].0.clone())
            }
        })
    }
}
