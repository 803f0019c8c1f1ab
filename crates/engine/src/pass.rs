//! The pass layer.

mod change_log;
mod context;
mod domain_capacity;
mod offer;
mod order;
mod queue;
mod supply_cache;
mod view;

pub(crate) use self::context::{Pass, Step, Universe};
pub(crate) use self::domain_capacity::{Terrain, Wish};
pub(crate) use self::offer::{Best, Kind, Offer, TOLD, Told};
pub(crate) use self::order::{Order, SpreadKey};
pub(crate) use self::queue::{Aside, Queue, Queues};
pub(crate) use self::supply_cache::{Lookout, Matched};
pub(crate) use self::view::{Domain, Tier};
