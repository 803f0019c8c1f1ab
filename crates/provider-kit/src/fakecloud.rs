//! A simulated cloud with machines of all four capacity types, latencies, stock-outs and fault injection. It is the kit
//! with a simulated back end, so it follows the whole provider contract.
//!
//! The flags of `bigfleet provider fakecloud` map to [`Options`] as follows. An `--archetypes` file holds a list of
//! [`Class`] values.
//!
//! | Flag | Field |
//! |---|---|
//! | `--seed-profile` | [`Options::profile`] |
//! | `--seed-machines`, `--seed-speculative`, `--seed-spot` | [`Seeds::idle`], [`Seeds::speculative`], [`Seeds::spot`] |
//! | `--seed-configured-per-cluster`, `--seed-cluster-total`, `--seed-cluster-stride` | [`Seeds::configured_per_cluster`] and the two after it |
//! | `--id` (its number at the end) | [`Seeds::ordinal`] |
//! | `--seed-density-multiplier` | [`Options::density_multiplier`] |
//! | `--archetypes` | [`Options::classes`] |
//! | `--speculative-shed-at-seconds`, `--speculative-shed-multiplier` | [`Options::shed`] |
//! | `--failure-rate-per-sec` | [`Options::failures_per_second`] |
//! | `--instant` | [`Options::instant`] |
//! | `--dwell`, `--latency-spread` | [`Options::dwell`], the ranges of [`Options::latency`] |
//! | `--spot-market-every`, `--spot-market-swing`, `--spot-market-speed` | [`Options::market`] |
//! | `--stock-out-chance`, `--stock-out-period` | [`Options::stock_outs`] |
//! | `--throttle-per-sec`, `--list-lag` | [`Options::calls_per_second`], [`Options::list_lag_ms`] |
//! | `--boot-command` | [`Options::boot`] |
//! | `--ready-command` | [`FakeCloud::ready_command`] |
//! | `--async-stock-out` | [`FakeCloud::async_stock_out`] |
//! | `--transition-timeout` | [`crate::Options::timeouts`] |
//! | `--data-dir` | [`FakeCloud::store`] with a [`crate::FileStore`] |
//! | `BIGFLEET_FAKE_CREATE_LATENCY` | [`Options::take_environment`] |
//!
//! [`Control`] injects faults at run time.

mod actions;
mod background;
mod boot;
mod catalogue;
mod class_key;
mod cloud;
mod control;
mod history;
mod instances;
mod knobs;
mod market;
mod notices;
mod options;
mod platform;
mod public;
mod receipts;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use bigfleet_net::listen::Listener;

use crate::backend::{Error, Operation};
use crate::blob::Blob;
use crate::server::{self, StartError};
use crate::store::{MemStore, Store};

pub use actions::Actions;
pub use boot::BootCommand;
pub use catalogue::{Class, Profile, Seeds};
pub use class_key::ClassKey;
pub use control::Control;
pub use knobs::{Corruption, ListFault};
pub use options::{Dwell, InvalidOptions, Latencies, Latency, Market, Options, Shed, StockOuts};
pub use platform::FakePlatform;

/// Callbacks for a simulated host that joins or leaves a cluster. Their futures are dropped on timeout.
#[async_trait]
pub trait NodeHook: Send + Sync + 'static {
    /// Joins the host to `operation.machine.cluster` and returns when its node is Ready.
    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error>;

    /// Removes the host from its cluster and returns when its node is gone.
    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error>;
}

/// A builder for a fake cloud.
pub struct FakeCloud {
    options: Options,
    kit: server::Options,
    hook: Option<Arc<dyn NodeHook>>,
    ready: Option<BootCommand>,
    async_stock_outs: Vec<String>,
    receipts: Option<receipts::Receipts>,
    notices: Option<PathBuf>,
    public_boot_time: Option<std::time::Duration>,
    store: Box<dyn Store>,
}

impl std::fmt::Debug for FakeCloud {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FakeCloud")
            .field("options", &self.options)
            .field("kit", &self.kit)
            .finish_non_exhaustive()
    }
}

impl FakeCloud {
    /// Creates a fake cloud with in-memory state and no hook other than the boot command in `options`.
    ///
    /// # Errors
    /// The options are invalid. The message names the field.
    pub fn new(options: Options) -> Result<Self, InvalidOptions> {
        options.validate()?;
        let kit = server::Options {
            name: "fakecloud".into(),
            settle_before_ack: options.instant,
            reconcile_interval: None,
            ..server::Options::default()
        };
        Ok(Self {
            options,
            kit,
            hook: None,
            ready: None,
            async_stock_outs: Vec::new(),
            receipts: None,
            notices: None,
            public_boot_time: None,
            store: Box::new(MemStore),
        })
    }

    /// Calls `hook` when a host joins or leaves, before any boot command.
    #[must_use]
    pub fn hook(mut self, hook: Arc<dyn NodeHook>) -> Self {
        self.hook = Some(hook);
        self
    }

    /// Runs `command` after the hook and the boot command, and again for a join that a restart interrupted. It has the
    /// boot command's environment with `BIGFLEET_OPERATION=ConfirmReady`, and exits with 0 once the node is Ready.
    #[must_use]
    pub fn ready_command(mut self, command: BootCommand) -> Self {
        self.ready = Some(command);
        self
    }

    /// Starts with [`Control::async_stock_out`] set for `instance_type`.
    #[must_use]
    pub fn async_stock_out(mut self, instance_type: impl Into<String>) -> Self {
        self.async_stock_outs.push(instance_type.into());
        self
    }

    /// Records in `folder` which hosts have received their blob. The folder must hold nothing else.
    ///
    /// Without a hook or a command, an interrupted join then resumes only if its host received the blob. By default
    /// every such join resumes.
    #[must_use]
    pub fn receipts(mut self, folder: impl Into<PathBuf>) -> Self {
        self.receipts = Some(receipts::Receipts(folder.into()));
        self
    }

    /// Whenever `file` exists, announces a spot interruption for each machine id in it, and removes it. The hosts are
    /// not taken. A simulated spot market overwrites the announcement.
    #[must_use]
    pub fn spot_notices(mut self, file: impl Into<PathBuf>) -> Self {
        self.notices = Some(file.into());
        self
    }

    /// Behaves like the public providers: ids contain `/`, a Configure within `boot_time` of the Create fails, a lost
    /// host is noticed only by the next Configure or Drain, and shards cannot release a Failed machine.
    #[must_use]
    pub fn like_public_providers(mut self, boot_time: std::time::Duration) -> Self {
        self.public_boot_time = Some(boot_time);
        self
    }

    /// Keeps the provider's state in `store`.
    #[must_use]
    pub fn store(mut self, store: impl Store) -> Self {
        self.store = Box::new(store);
        self
    }

    /// Changes the kit's server options, such as timeouts and the metrics listener.
    #[must_use]
    pub fn kit(mut self, change: impl FnOnce(&mut server::Options)) -> Self {
        change(&mut self.kit);
        self
    }

    /// Seeds the machines and serves them on `listener`. Must run on a tokio runtime.
    ///
    /// # Errors
    /// See [`StartError`]; nothing is served then.
    pub async fn start(self, listener: Listener) -> Result<Handle, StartError> {
        let cloud = Arc::new(cloud::Cloud::new(&self.options, self.hook, self.ready, self.receipts.clone()));
        cloud.turn(|knobs| knobs.async_stock_outs.extend(self.async_stock_outs));
        let (backend, faults) = (Arc::clone(&cloud), Arc::clone(&cloud));
        let (label, is_public) = (&self.options.label, self.public_boot_time.is_some());
        let named = move |instance| if is_public { public::renamed(label, instance) } else { instance };
        if let Some(boot_time) = self.public_boot_time {
            cloud.turn(|knobs| knobs.public = Some(public::Hosts::new(boot_time)));
            *cloud.instances() = self.options.unbound().map(named).collect();
        }
        let unbound = self.options.unbound().map(move |instance| (named(instance), None));
        let bound = self.options.bound().map(move |(instance, binding)| (named(instance), Some(binding)));
        let seeds: server::Seeds<'_> = Box::new(unbound.chain(bound));
        let kit = server::Provider::launch(
            listener,
            backend,
            faults,
            self.kit,
            self.store,
            server::Source::Seeds(seeds),
        )
        .await?;
        let control = Control::new(cloud, kit.provider().clone());
        if let Some(receipts) = self.receipts {
            tokio::spawn(
                kit.stop_token().run_until_cancelled_owned(receipts.keep_swept(kit.provider().clone())),
            );
        }
        if let Some(file) = self.notices {
            tokio::spawn(kit.stop_token().run_until_cancelled_owned(notices::follow(control.clone(), file)));
        }
        background::start(&self.options, &control, kit.stop_token());
        Ok(Handle { kit, control })
    }
}

/// A running fake cloud.
#[derive(Debug)]
pub struct Handle {
    kit: server::Handle,
    control: Control,
}

impl Handle {
    /// The bound address, with the actual port.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.kit.local_addr()
    }

    /// The address that a local client connects to.
    #[must_use]
    pub fn dial_addr(&self) -> SocketAddr {
        self.kit.dial_addr()
    }

    /// Returns the handle that inspects the cloud and injects faults.
    #[must_use]
    pub fn control(&self) -> &Control {
        &self.control
    }

    /// The metrics, readiness and build information for an admin listener.
    #[must_use]
    pub fn pages(&self) -> &bigfleet_net::admin::Pages {
        self.kit.pages()
    }

    /// The kit's handle, which exposes the admin listener and server failures.
    pub fn kit(&mut self) -> &mut server::Handle {
        &mut self.kit
    }

    /// The kit's handle, for callers that inject no faults.
    #[must_use]
    pub fn into_kit(self) -> server::Handle {
        self.kit
    }

    /// Stops the cloud; see [`server::Handle::shutdown`].
    ///
    /// # Errors
    /// The server had already failed.
    pub async fn shutdown(self) -> Result<(), server::Failed> {
        self.kit.shutdown().await
    }
}
