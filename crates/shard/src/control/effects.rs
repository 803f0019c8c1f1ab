//! Layer 2: handlers that emit audit records, operator messages and provider reads. They change no machine.

pub(super) mod acks;
pub(super) mod messages;
pub(super) mod polls;
pub(super) mod reads;
pub(super) mod recorder;
