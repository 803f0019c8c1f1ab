//! A library for writing BigFleet capacity providers: the [`Backend`] trait, the gRPC server around it, state stores,
//! and ready-made back ends.
//!
//! An author implements [`Backend`], which creates, configures, drains and deletes hosts. [`Provider::start`] serves
//! it. The kit tracks machine states, fences superseded shards, makes repeated calls idempotent, and stores each change
//! before acknowledging it. It runs operations in the background with timeouts, and resumes them after a restart.
//!
//! * [`validate`]: request validation.
//! * [`table`]: the machine state machine, without I/O.
//! * [`store`]: [`MemStore`] and the durable [`FileStore`].
//! * [`server`]: the gRPC service, the journal and background operations.
//! * [`single_use`]: platforms whose hosts take their join data at first boot.
//! * [`fakecloud`]: a simulated cloud with fault injection.
//! * [`baremetal`]: an inventory of machines, managed by local hooks.
//! * [`exec`]: an external program as the back end.
//! * [`pretend`]: the back end of `--use-fake-backend`.
//! * [`standard`]: the flags and `main` function of a standalone provider.
//! * [`fault`]: a fault-injection back end for the conformance suite.
//!
//! A fake provider for a test:
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use bigfleet_provider_kit::fakecloud::{self, FakeCloud};
//! let options = fakecloud::Options { instant: true, ..fakecloud::Options::default() };
//! let listener = bigfleet_net::listen::bind("127.0.0.1:0").await?;
//! let cloud = FakeCloud::new(options)?.start(listener).await?;
//! cloud.control().fail_machine("idle-0", "disk died").await?;
//! cloud.shutdown().await?;
//! # Ok(()) }
//! ```

pub mod backend;
pub mod baremetal;
pub mod blob;
pub mod defects;
pub mod exec;
pub mod fakecloud;
pub mod fault;
pub mod faults;
pub mod instance;
pub mod kind;
mod malformed;
pub mod pretend;
pub mod program;
pub mod scrub;
pub mod seeds;
pub mod server;
pub mod single_use;
pub mod standard;
pub mod store;
pub mod table;
mod unavailable;
pub mod validate;

pub use async_trait::async_trait;
pub use bigfleet_proto::v1alpha1 as pb;
pub use bigfleet_types::{CapacityType, MachineId};

pub use backend::{Backend, Created, Operation};
pub use blob::Blob;
pub use faults::{Faults, Method, NoFaults};
pub use instance::{Host, Instance, Invalid};
pub use kind::Kind;
pub use server::{Handle, Options, Provider, StartError, Timeouts};
pub use store::{FileStore, MemStore, Store};
pub use table::{Binding, Outcome, Work};
pub use unavailable::Unavailable;
