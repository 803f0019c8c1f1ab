//! The state machine and the leader, on virtual time.

mod commands;
mod fleet;
mod handover;
mod identity;
mod instructions;
mod market;
mod moves;
mod rebalance;
mod replay;
mod reports;
mod restore;
