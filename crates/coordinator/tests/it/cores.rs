//! The state machine and the leader, on virtual time.

mod commands;
mod fleet;
mod handover;
mod instructions;
mod market;
mod rebalance;
mod replay;
mod reports;
mod restore;
