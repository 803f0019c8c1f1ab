//! A replicated state machine on Raft, with its store, transport and membership.

mod config;
mod error;
mod machine;
mod status;

pub use config::{Config, DEFAULT_ELECTION_TIMEOUT, MAX_COMMAND_BYTES};
pub use error::{Error, Fatal, NotLeader, StartError};
pub use machine::{MachineError, Position, StateMachine};
pub use status::{ClusterId, Leader, Leadership, Member, Snapshot, Status, Timing};
