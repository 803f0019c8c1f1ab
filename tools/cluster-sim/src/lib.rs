//! In-memory Kubernetes clusters on virtual time, in a closed loop with the real cores of the pod controller, the
//! operator and the shard.
//!
//! * [`World`] holds the clusters, the provider and the processes. The same seed gives the same history.
//! * [`Case`] plays the case files that also run on a real control plane; [`mix`] generates such files.
//! * [`property`] checks the placement guarantees on random scenarios.
//! * [`schedule_workloads`] measures purchases and cost after scheduling.

mod case;
mod class;
#[doc(hidden)]
pub mod coverage;
mod figure;
mod flags;
mod history;
mod kube;
pub mod mix;
mod packing;
mod process;
pub mod property;
mod provider;
mod seeds;
mod settings;
mod sharing;
mod time;
mod workload;
mod world;

pub use case::Case;
pub use class::MachineClass;
pub use figure::Figure;
pub use history::{Attempt, Call, Entry, Event};
pub use packing::{Scheduled, schedule_workloads};
pub use provider::lies::Lie;
pub use seeds::run_seeds;
pub use settings::{Mode, Settings};
pub use time::{Rng, Timers};
pub use workload::Workload;
pub use world::{Process, World};
