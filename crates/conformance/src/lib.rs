//! The conformance suite for capacity providers. It runs against any gRPC address or provider command.
//!
//! [`run`] returns a [`Report`] with a [`Verdict`]. Each check is a *behaviour*: a table row in a `family` module with
//! an id, the contract clause, the usual fix and the function that tests it. [`behaviours`] lists them all.
//!
//! * Series: the baseline tests, which have names; 93 extensions, B101 to B1205; and advisory checks, whose ids begin
//!   with N and which do not affect the verdict.
//! * Lanes: an ordinary provider, one with fault injection, one that is killed and restarted, and one with thousands
//!   of machines. A [`Launch`] starts a process for each lane; with an address, all lanes use the running provider.
//!
//! Requests and responses are recorded, and the latest are shown when a behaviour fails.

mod authority;
mod behaviour;
mod check;
mod context;
mod family;
mod lane;
mod launch;
mod record;
mod report;
mod run;

pub use authority::{Authority, AuthorityError};
pub use behaviour::{Behaviour, Feature, Only, Profile, Series, UnknownProfile};
pub use context::Settings;
pub use family::{all as behaviours, single_use as single_use_behaviours};
pub use lane::Lane;
pub use launch::{Launch, LaunchError, Program, Running, Spec};
pub use record::Exchange;
pub use report::{Finding, Outcome, Probes, Report, Verdict};
pub use run::{Error, Event, Options, Subject, run, run_single_use};
