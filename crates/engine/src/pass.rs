//! The context of one pass, and the queues and indexes that find free machines.

mod allowance;
mod budgets;
mod change_log;
mod context;
mod domain_capacity;
mod offer;
mod order;
mod pool_limits;
mod queue;
mod savings;
mod supply_cache;
mod view;

pub(crate) use self::allowance::Allowance;
pub(crate) use self::budgets::{Budgets, PolicyInput};
pub(crate) use self::context::{EligibleDomains, Pass, Visit};
pub(crate) use self::domain_capacity::{DomainCapacityIndex, GangShape};
pub(crate) use self::offer::{BestDomains, Coverage, Offer, OfferKind};
pub(crate) use self::order::{Order, SpreadKey};
pub(crate) use self::queue::{Queue, Queues, Skipped};
pub(crate) use self::savings::{Savings, coverage};
pub(crate) use self::supply_cache::{Matched, SupplyCache};
pub(crate) use self::view::{Domain, Tier};
