//! Bin packing for rows with units, which get machines for whole pods. Allocation and preemption both call
//! it.

mod absorb;
mod atomic;
mod attempt;
mod bin;
mod cache;
mod catalog;
mod cluster;
mod companions;
mod cost;
mod domains;
mod estimate;
mod gang;
mod groups;
mod job;
mod kept;
mod kinds;
mod limited;
mod offer;
mod packer;
mod plan;
mod planner;
mod pools;
mod prepaid;
mod result;
mod shared_supply;
mod single;
mod source;
mod spot_spread;
mod supply;
mod tier;
mod tiers;

pub(crate) use self::cache::PlanCache;
pub use self::estimate::plan_machines;
pub(crate) use self::packer::{Packer, Preempted, VictimList};
pub(crate) use self::result::{Footprint, Machines, Packed};
