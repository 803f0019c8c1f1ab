//! A replicated state machine on Raft, with its store, transport and membership.
//!
//! Implement [`StateMachine`], start a [`Replica`] from a [`Config`], and serve its [`PeerService`]. Replicas with the
//! same settings, apart from id and addresses, form a group by themselves. [`restore`] rebuilds a group from a
//! [`Snapshot`], and [`salvage`] takes one from a stopped replica.
//!
//! Consensus is openraft's and the log is in redb. No type of either is in this API, and no type of openraft is on
//! disk or on the wire: `proto/raft.proto` defines both.

mod config;
mod error;
mod group;
mod health;
mod machine;
mod node;
mod peers;
mod replica;
mod restore;
mod runner;
mod salvage;
mod settings;
mod status;
mod store;
mod transport;
mod wire;

pub use config::{Config, DEFAULT_ELECTION_TIMEOUT, MAX_COMMAND_BYTES};
pub use error::{Error, Fatal, NotLeader, StartError};
pub use group::service::PeerService;
pub use machine::{MachineError, Position, StateMachine};
pub use replica::Replica;
pub use restore::restore;
pub use salvage::salvage;
pub use status::{ClusterId, Leader, Leadership, Member, Snapshot, Status, Timing};
