//! Simulated I/O layers around the real cores. Each represents a process, and dropping it simulates a crash.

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
