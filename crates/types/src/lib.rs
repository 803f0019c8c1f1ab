//! BigFleet's domain types: ids, quantities, resource vectors, money, penalties, requirements, profiles, Needs,
//! machines and their states, and the traits that inject time and randomness.
//!
//! This crate performs no I/O and reads no clock.

mod host_notice;
mod id;
mod launch;
mod machine;
mod money;
mod need;
mod penalty;
mod profile;
mod protection;
mod quantity;
mod resources;
mod state;
mod time;
mod token_bucket;

pub mod attributes;
pub mod chance;
pub mod duration;
pub mod placement;
pub mod pool;
pub mod provider;

pub use host_notice::HostNotice;
pub use id::{ClusterId, Fingerprint, Group, IdError, MachineId, ShardId};
pub use launch::Launch;
pub use machine::{Attribution, CapacityType, Foreign, Host, Labels, Machine};
pub use money::{EffectiveCost, NanoDollars, Probability, StampedPenalty};
pub use need::{Need, NeedKey, Precedence};
pub use penalty::{PenaltyBucket, UnknownBucket};
pub use profile::{Operator, Profile, Requirement, SpreadTerm, WhenUnsatisfiable, keys};
pub use protection::{Protection, Protections};
pub use quantity::{Family, Quantity, QuantityError};
pub use resources::{ResourceName, Resources, Rounding, family, is_extended, is_resource_name};
pub use state::{IllegalTransition, MachineState, Observed, Rollback};
pub use time::{Clock, ManualClock, UnixNanos};
pub use token_bucket::TokenBucket;
