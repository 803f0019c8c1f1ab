//! Shells around the real cores. Each stands in for a process: dropping it loses what a crash would lose.

mod frames;
mod operator;
mod pod_controller;
mod shard;
mod watch;
mod writes;

pub(crate) use self::operator::Operator;
pub(crate) use self::pod_controller::PodController;
pub(crate) use self::shard::{Shard, ToOperator};
pub(crate) use self::writes::Stored;
