//! Forming the group and keeping it together.

pub(crate) mod discovery;
pub(crate) mod membership;
pub(crate) mod monitor;
pub(crate) mod service;
