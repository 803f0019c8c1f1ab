//! Forms the Raft group and manages its membership.

pub(crate) mod discovery;
pub(crate) mod membership;
pub(crate) mod monitor;
pub(crate) mod service;
