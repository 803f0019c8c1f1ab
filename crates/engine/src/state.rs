//! The state layer.

mod bounds;
mod change_set;
mod claims;
mod cluster;
mod preemption_set;
mod request;

pub(crate) use self::bounds::Gap;
pub(crate) use self::change_set::{Minds, News};
pub(crate) use self::claims::{Claim, Claims, Unclaimed};
pub(crate) use self::cluster::{Book, Planned};
pub(crate) use self::preemption_set::Taken;
pub(crate) use self::request::{Bid, Lack};
