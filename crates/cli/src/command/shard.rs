//! `bigfleet shard`.

mod control;
mod election;
mod launch;
mod leader;
mod ownership;
mod policy;
mod providers;
mod relay;
mod settings;
mod standby;

use bigfleet_coordinator_client::Client;
use bigfleet_net::tls::{Expect, Role, Tls};
use bigfleet_types::ShardId;

use super::{Failure, Outcome, block_on};
use crate::config::kind::{Address, ControlListen, FilePath, Line, ListenOrOff, Optional, Switch};
use crate::config::{Program, Unsupported, settings};
use crate::logging::LogFlags;
use crate::stop::Signals;
use crate::transport::{self, TlsFlags};
pub(super) use control::{ControlFlags, PaceFlags};
use election::ElectionFlags;
pub(super) use launch::Launch;
use ownership::OwnershipFlags;
use providers::{ProviderFlags, UnnamedAddress};
pub(super) use settings::TuningFlags;

settings! {
    pub(super) struct Flags {
        /// ID of this shard. It must not change across restarts
        "id" => id: Line = "shard-0",
        /// Address of the gRPC server for operators, ctl and the dashboard
        "listen" => listen: ControlListen = ":7780",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = ":8780",
        /// Directory for the fencing epoch and domain assignments. A file named PAUSE in it pauses all actions
        "data-dir" => data_dir: FilePath = "./data",
        /// Address of the provider that supplies this shard's machines (see `bigfleet provider`). Required without --provider
        "provider-addr" => provider_addr: UnnamedAddress = "",
        /// Address (host:port) of `bigfleet certs keep --listen`, which renews the certificates of this shard's clusters
        "certificate-issuer-addr" => certificate_issuer_addr: Optional<Address> = "",
        /// File in which `bigfleet certs keep` records each cluster's newest key for all shards; earlier keys are refused.
        /// It is reloaded when it changes, and may be missing
        "cluster-keys-file" => cluster_keys_file: Optional<FilePath> = "",
    }
    include {
        providers: ProviderFlags,
        ownership: OwnershipFlags,
        election: ElectionFlags,
        pace: PaceFlags,
        control: ControlFlags,
        tuning: TuningFlags,
        tls: TlsFlags,
        provider_tls: ProviderTlsFlags,
        log: LogFlags,
    }
}

settings! {
    /// How a shard with TLS connects to its provider; shared with `all-in-one`.
    pub(super) struct ProviderTlsFlags {
        /// With TLS, require the provider to present the certificate of provider/ID. By default its certificate must name
        /// the host of --provider-addr
        "provider-id" => id: Optional<Line> = "",
        /// Connect to the provider without TLS even if the shard uses TLS, for example when both run in one pod
        "provider-plaintext" => plaintext: Switch = "false",
    }
}

impl ProviderTlsFlags {
    /// The TLS settings for the connection to the provider. `tls` is the shard's own, loaded from `tls_flags`.
    pub(super) fn load(&self, tls_flags: &TlsFlags, tls: Option<&Tls>) -> Result<Option<Tls>, Failure> {
        let identity = tls_flags.server_identity(Role::Provider, self.id.as_deref())?;
        if !self.plaintext {
            return Ok(tls.map(|tls| tls.expecting(identity.map_or(Expect::Host, Expect::Identity))));
        }
        if identity.is_some() || tls_flags.required {
            let message = "--provider-plaintext: contradicts --provider-id and --require-tls; remove it, or remove both of them";
            return Err(Failure::Usage(message.to_owned()));
        }
        Ok(None)
    }
}

const SEEDS: &str = "belongs to `bigfleet provider fakecloud`";

const UNSUPPORTED: &[Unsupported] = &[
    Unsupported {
        name: "local-bootstrap",
        reason: "is not supported: the shard always asks the operator for bootstrap data; remove the flag",
    },
    Unsupported {
        name: "phase-attribution-log",
        reason: "is not supported: `bigfleet ctl needs` explains decisions; remove the flag",
    },
    Unsupported {
        name: "credit-requires-ready",
        reason: "is not supported: the shard relies on the provider's node-ready check; remove the flag",
    },
    Unsupported {
        name: "metrics-warmup-cycles",
        reason: "is not supported: metrics record every cycle; remove the flag",
    },
    Unsupported {
        name: "enable-profiling",
        reason: "is not supported: there are no profiling endpoints; remove the flag",
    },
    Unsupported { name: "seed-machines", reason: SEEDS },
    Unsupported { name: "seed-speculative", reason: SEEDS },
    Unsupported { name: "seed-spot", reason: SEEDS },
    Unsupported { name: "seed-configured-per-cluster", reason: SEEDS },
    Unsupported { name: "seed-cluster-total", reason: SEEDS },
    Unsupported { name: "seed-cluster-stride", reason: SEEDS },
    Unsupported { name: "seed-density-multiplier", reason: SEEDS },
    Unsupported { name: "archetypes", reason: SEEDS },
    Unsupported { name: "failure-rate-per-sec", reason: SEEDS },
];

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "shard",
    about: "Run a shard, which allocates its providers' machines to the clusters that connect to it",
    common: &[
        "provider-addr",
        "dry-run",
        "policy-file",
        "data-dir",
        "listen",
        "tls-cert",
        "tls-key",
        "tls-ca",
    ],
    unsupported: UNSUPPORTED,
    run,
};

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let any_provider =
        flags.provider_addr.as_ref().or(flags.providers.entries.first().map(|entry| &entry.addr));
    let missing = "--provider-addr: is empty; give HOST:PORT, or --provider NAME=HOST:PORT";
    let mut options = flags
        .control
        .options(&flags.pace, any_provider.ok_or_else(|| Failure::Usage(missing.to_owned()))?)?;
    options.provider_addr = flags.provider_addr.clone().unwrap_or_default();
    options.id = ShardId::parse(&flags.id).map_err(|error| Failure::Usage(format!("--id: {error}")))?;
    options.listen = flags.listen.clone();
    options.metrics_addr = flags.metrics_addr.clone();
    options.data_dir.clone_from(&flags.data_dir);
    flags.tuning.apply(&mut options)?;
    options.ownership = flags.ownership.settings()?;
    let tls = flags.tls.load_as(Role::Shard, options.id.as_str())?;
    options.provider_tls = flags.provider_tls.load(&flags.tls, tls.as_ref())?;
    options.tls.clone_from(&tls);
    options.certificate_issuer_addr.clone_from(&flags.certificate_issuer_addr);
    options.cluster_keys_file.clone_from(&flags.cluster_keys_file);
    flags.providers.apply(&mut options, &flags.tls)?;
    options.validate().map_err(|error| Failure::Usage(error.to_string()))?;
    flags.election.validate(&options.id)?;
    crate::allocator::return_freed_memory();
    block_on(async {
        let signals = Signals::listen()?;
        providers::check_addresses(&options.providers)?;
        let client = flags.ownership.coordinator_addr.as_deref().map(Client::new).transpose();
        let client = client.map_err(|error| Failure::Usage(format!("--coordinator-addr: {error}")))?;
        let mut launch = Launch::new(options);
        launch.coordinator =
            client.map(|client| (client.with_tls(tls.as_ref()), flags.ownership.heartbeat_interval));
        if flags.election.enabled {
            return Box::pin(flags.election.run(launch, signals)).await;
        }
        let running = Box::pin(launch.start(0)).await?;
        transport::warn_of_plaintext(tls.as_ref(), &[("listen", &flags.listen)]);
        running.announce()?;
        Box::pin(launch.serve(running, signals)).await
    })
}
