//! The control core: reconciliation, execution, sessions and the decision cycle of one shard, without any
//! I/O.
//!
//! Pass inputs to [`Control::handle`], call [`Control::poll`] after each batch of inputs and at
//! [`Control::next_wake`], and execute what [`Control::drain_outputs`] returns. The same calls always produce
//! the same outputs.
//!
//! [`Control`] owns the state and lends parts of it to handlers. The layers, each of which uses only those
//! before it, are `state`, `effects`, `machines`, `actions`, `inputs`, `cycle` and `inspect`. See
//! `docs/shard-internals.md`.

mod actions;
mod api;
mod clusters;
mod cycle;
mod driver;
mod effects;
mod handler;
mod inputs;
mod inspect;
mod machines;
mod outputs;
mod policy;
mod state;
mod used_hosts;

pub use clusters::ReleaseError;
pub use driver::Control;
pub(crate) use inspect::machines::{MachineStanding, Scope};
pub(crate) use inspect::sessions::SessionQuery;
pub(crate) use inspect::status::Sample;
pub use state::config::{Config, StuckAfter};
pub use state::dispatch::queue::WorkKey;
pub use state::schedule::phase_timer::Stopwatch;
pub use state::shortfalls::{Deficit, ProfileDeficit};
