//! Shortfalls and pools as the rebalancer compares them. It only estimates: the donor matches exactly.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::{self as wire, MachineSelector, NodeSelectorRequirement};
use bigfleet_types::{CapacityType, Resources, Rounding, keys, provider};
use siphasher::sip::SipHasher13;

use crate::state::{QuotaKey, Refusal, RefusalKind, check_count, shown};

/// Providers rarely declare this resource; a pool without it is not limited by it.
const PODS: &str = "pods";

/// A hash that is the same in every process.
pub(super) fn digest(value: &impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A pool of machines of one kind.
#[derive(Debug, Clone)]
pub(super) struct Pool {
    /// Identifies provider, type, zone, capacity type and region, across shards.
    pub(super) id: u64,
    pub(super) provider: String,
    /// The named providers of its shard.
    named: Arc<[String]>,
    pub(super) instance_type: String,
    zone: String,
    pub(super) region: String,
    capacity_type: CapacityType,
    pub(super) allocatable: Resources,
    pub(super) idle: i32,
    pub(super) speculative: i32,
    pub(super) preemptible: i32,
    pub(super) lowest_priority: i32,
}

/// A shortfall.
#[derive(Debug, Clone)]
pub(super) struct Demand {
    /// Identifies what machines it accepts.
    pub(super) shape: u64,
    pub(super) priority: i32,
    pub(super) bucket: i32,
    pub(super) age_cycles: i32,
    pub(super) deficit: Resources,
    pub(super) min_unit: Resources,
    /// The most machines that the fleet policy lets its clusters take.
    pub(super) max_machines: i32,
    /// Empty for all of its shard's.
    providers: Vec<String>,
    /// Sorted, as are their values.
    requirements: Vec<NodeSelectorRequirement>,
}

fn resources(field: &str, wire: Option<&wire::Resources>, rounding: Rounding) -> Result<Resources, Refusal> {
    let Some(wire) = wire else { return Ok(Resources::EMPTY) };
    check_count(field, wire.resources.len(), 256)?;
    let invalid = |name: &str, problem: &dyn std::fmt::Display| {
        RefusalKind::Invalid.because(format!("{field}[{}]: {problem}", shown(name)))
    };
    if let Some((name, _)) = wire.resources.iter().find(|(_, text)| text.starts_with('-')) {
        return Err(invalid(name, &"must not be negative"));
    }
    let pairs = wire.resources.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    Resources::parse(pairs, rounding).map_err(|(name, error)| invalid(&name, &error))
}

fn to_wire(resources: &Resources) -> Option<wire::Resources> {
    (!resources.is_empty()).then(|| wire::Resources { resources: resources.to_strings() })
}

impl Pool {
    pub(super) fn parse(pool: &wire::PoolCount, named: &Arc<[String]>) -> Result<Self, Refusal> {
        if pool.idle.min(pool.speculative).min(pool.preemptible) < 0 {
            return Err(RefusalKind::Invalid.because("summary.pools: a count is negative"));
        }
        let provider = if named.contains(&pool.provider) { &pool.provider } else { provider::DEFAULT };
        Ok(Self {
            provider: provider.to_owned(),
            named: named.clone(),
            id: digest(&(provider, &pool.instance_type, &pool.zone, pool.capacity_type, &pool.region)),
            instance_type: pool.instance_type.clone(),
            zone: pool.zone.clone(),
            region: pool.region.clone(),
            capacity_type: CapacityType::from_number(pool.capacity_type).unwrap_or_default(),
            allocatable: resources("summary.pools.allocatable", pool.allocatable.as_ref(), Rounding::Down)?,
            idle: pool.idle,
            speculative: pool.speculative,
            preemptible: pool.preemptible,
            lowest_priority: pool.lowest_priority,
        })
    }

    /// The value that all its machines have for a label, if the pool tells.
    fn label(&self, key: &str) -> Option<&str> {
        let value = match key {
            keys::INSTANCE_TYPE | keys::INSTANCE_TYPE_BETA => &self.instance_type,
            keys::ZONE | keys::ZONE_BETA => &self.zone,
            keys::REGION => &self.region,
            keys::PROVIDER if self.provider != provider::DEFAULT => &self.provider,
            keys::CAPACITY_TYPE | keys::CAPACITY_TYPE_KARPENTER => self.capacity_type.label()?,
            _ => return None,
        };
        Some(value).filter(|value| !value.is_empty())
    }

    /// Whether a quota slice limits the creation of its machines. One that names no named provider is the unnamed one's.
    pub(super) fn is_under_quota_of(&self, (name, region): &QuotaKey) -> bool {
        matches!(self.capacity_type, CapacityType::OnDemand | CapacityType::Spot)
            && (self.region.is_empty() || self.region == *region)
            && self.provider == if self.named.contains(name) { name } else { provider::DEFAULT }
    }
}

impl Demand {
    pub(super) fn parse(shortfall: &wire::Shortfall) -> Result<Self, Refusal> {
        let mut requirements = shortfall.requirements.clone();
        requirements.iter_mut().for_each(|requirement| requirement.values.sort_unstable());
        requirements
            .sort_unstable_by(|a, b| (&a.key, a.operator, &a.values).cmp(&(&b.key, b.operator, &b.values)));
        let min_unit = resources("shortfalls.min_unit", shortfall.min_unit.as_ref(), Rounding::Up)?;
        let shape = digest(&(&requirements, &min_unit));
        Ok(Self {
            shape: if shortfall.providers.is_empty() {
                shape
            } else {
                digest(&(shape, &shortfall.providers))
            },
            providers: shortfall.providers.clone(),
            priority: shortfall.priority,
            bucket: shortfall.interruption_penalty_bucket,
            age_cycles: shortfall.age_cycles,
            deficit: resources("shortfalls.deficit", shortfall.deficit.as_ref(), Rounding::Up)?,
            min_unit,
            max_machines: shortfall.max_machines.unwrap_or(i32::MAX).max(0),
            requirements,
        })
    }

    /// Identifies it from one report of a shard to the next.
    pub(super) fn id(&self) -> u64 {
        digest(&(self.shape, self.priority, self.bucket))
    }

    /// Whether its machines must share a topology domain, or meet a condition that this version does not know.
    pub(super) fn is_constrained(&self) -> bool {
        self.requirements.iter().any(|r| matches!(r.operator(), Operator::Same | Operator::Unspecified))
    }

    /// The instance types to which it is limited.
    pub(super) fn instance_types(&self) -> Option<&[String]> {
        let limits =
            |r: &&NodeSelectorRequirement| r.key == keys::INSTANCE_TYPE && r.operator() == Operator::In;
        self.requirements.iter().find(limits).map(|requirement| requirement.values.as_slice())
    }

    /// Whether the pool's machines may serve it. A label that the pool does not tell counts as a match.
    pub(super) fn accepts(&self, pool: &Pool) -> bool {
        let holds = |requirement: &NodeSelectorRequirement| {
            let Some(value) = pool.label(&requirement.key) else { return true };
            let listed = || requirement.values.binary_search_by(|other| other.as_str().cmp(value)).is_ok();
            match requirement.operator() {
                Operator::In => listed(),
                Operator::NotIn => !listed(),
                Operator::DoesNotExist => false,
                Operator::Exists | Operator::Same | Operator::Unspecified => true,
            }
        };
        (self.providers.is_empty() || self.providers.contains(&pool.provider))
            && self.requirements.iter().all(holds)
            && self.units_per_machine(pool) > 0
    }

    /// Whether the pool tells enough to decide every requirement.
    pub(super) fn is_decided_by(&self, pool: &Pool) -> bool {
        self.requirements.iter().all(|requirement| pool.label(&requirement.key).is_some())
    }

    fn units_per_machine(&self, pool: &Pool) -> i64 {
        let fits =
            self.min_unit.iter().filter_map(|(name, unit)| match pool.allocatable.get(name.as_str()) {
                0 if name.as_str() == PODS => None,
                amount => Some(amount / unit),
            });
        fits.min().unwrap_or(i64::MAX)
    }

    /// How much of the deficit one machine of the pool covers. It holds whole units only.
    pub(super) fn covered_by_one(&self, pool: &Pool) -> Resources {
        let units = self.units_per_machine(pool);
        Resources::from_amounts(self.deficit.iter().map(|(name, wanted)| {
            let amount = match (self.min_unit.get(name.as_str()), pool.allocatable.get(name.as_str())) {
                (0, 0) if name.as_str() == PODS => wanted,
                (0, amount) => amount,
                (unit, _) => unit.saturating_mul(units),
            };
            (name.clone(), amount.min(wanted))
        }))
    }

    /// How many machines of the pool cover `missing`; 0 if they lack one of its resources.
    pub(super) fn machines_for(&self, missing: &Resources, pool: &Pool) -> i32 {
        let one = self.covered_by_one(pool);
        let needed = missing.iter().map(|(name, amount)| (amount - 1).checked_div(one.get(name.as_str())));
        let most = needed.collect::<Option<Vec<_>>>().and_then(|needed| needed.into_iter().max());
        most.map_or(0, |most| i32::try_from(most + 1).unwrap_or(i32::MAX))
    }

    /// Describes `count` machines that serve it; only those of the pool's provider, and with `exact` of the pool.
    pub(super) fn selector(&self, count: i32, pool: &Pool, exact: bool) -> MachineSelector {
        let of_provider = (!pool.named.is_empty()).then(|| {
            let values = Vec::from_iter(pool.label(keys::PROVIDER).map(str::to_owned));
            let operator = if values.is_empty() { Operator::DoesNotExist } else { Operator::In };
            NodeSelectorRequirement { key: keys::PROVIDER.to_owned(), operator: operator.into(), values }
        });
        let pool = exact.then_some(pool);
        let pins = [keys::INSTANCE_TYPE, keys::ZONE].into_iter().filter_map(|key| {
            let values = vec![pool?.label(key)?.to_owned()];
            Some(NodeSelectorRequirement { key: key.to_owned(), operator: Operator::In.into(), values })
        });
        let capacity_type = pool.map(|pool| pool.capacity_type).filter(|kind| kind.label().is_some());
        MachineSelector {
            requirements: self.requirements.iter().cloned().chain(pins).chain(of_provider).collect(),
            min_unit: to_wire(&self.min_unit),
            count,
            capacity_types: capacity_type
                .map(|kind| wire::CapacityType::from(kind).into())
                .into_iter()
                .collect(),
            interruption_penalty_bucket: self.bucket,
        }
    }
}
