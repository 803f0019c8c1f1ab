//! `bigfleet all-in-one`: a shard, a coordinator and `fakecloud` in one process.

mod embedded;

use std::time::Duration;

use bigfleet_coordinator_client::Client;
use bigfleet_net::tls::{Expect, Identity, Role, Tls};
use bigfleet_net::{admin, listen};
use bigfleet_provider_kit::FileStore;
use bigfleet_provider_kit::fakecloud::{self, FakeCloud, Profile};
use bigfleet_types::ShardId;
use tokio::sync::oneshot;

use super::shard::{ControlFlags, Launch, PaceFlags, ProviderTlsFlags, TuningFlags};
use super::{Failure, Outcome, block_on, ready};
use crate::config::kind::{Address, ControlListen, FilePath, Line, ListenOrOff, OneOf, Optional};
use crate::config::{Program, settings};
use crate::embedded_dashboard::{self, EmbeddedDashboard};
use crate::logging::LogFlags;
use crate::stop::Signals;
use crate::transport::{self, TlsFlags};
use embedded::CoordinatorFlags;

const REPORT_INTERVAL: Duration = Duration::from_secs(10);

settings! {
    pub(super) struct Flags {
        /// Address of the shard's gRPC server for operators, ctl and the dashboard
        "shard-listen" => shard_listen: ControlListen = ":7780",
        /// Address of the shard's HTTP server for metrics and health probes; 0 disables it
        "shard-metrics-addr" => shard_metrics_addr: ListenOrOff = ":8780",
        /// Directory for all state, in the subdirectories shard, coord and provider
        "data-dir" => data_dir: FilePath = "./bigfleet-data",
        /// ID of the shard. It must not change across restarts
        "shard-id" => shard_id: Line = "shard-0",
        /// Address of an external provider to use instead of the built-in fakecloud
        "provider-addr" => provider_addr: Optional<Address> = "",
        /// Address of the built-in fakecloud's gRPC server
        "provider-listen" => provider_listen: ListenOrOff = "127.0.0.1:0",
        /// Initial machines of the built-in fakecloud: dev has 8 GPU machines and 8 small ones, demo 48 machines and 72 slots
        "seed-profile" => seed_profile: OneOf<Profile> = "dev",
        /// Loopback address of the web dashboard, such as 127.0.0.1:8080; 0 disables it
        "dashboard-listen" => dashboard_listen: ListenOrOff = "0",
    }
    include {
        coordinator: CoordinatorFlags,
        pace: PaceFlags,
        control: ControlFlags,
        tuning: TuningFlags,
        tls: TlsFlags,
        provider_tls: ProviderTlsFlags,
        log: LogFlags,
    }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "all-in-one",
    about: "Run a shard, a coordinator and a simulated provider in one process",
    common: &["seed-profile", "dry-run", "policy-file", "data-dir"],
    unsupported: &[embedded_dashboard::GO_FLAG],
    run,
};

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let id =
        ShardId::parse(&flags.shard_id).map_err(|error| Failure::Usage(format!("--shard-id: {error}")))?;
    // Validate before anything starts, so that a bad flag has no side effects. The provider's address is not known yet.
    let mut options = flags.control.options(&flags.pace, "127.0.0.1:1")?;
    flags.tuning.apply(&mut options)?;
    let tls = flags.tls.load_as(Role::Shard, id.as_str())?;
    options.provider_tls = flags.provider_tls.load(&flags.tls, tls.as_ref())?;
    options.tls.clone_from(&tls);
    let plan = embedded::Plan::new(flags)?;
    block_on(async {
        let signals = Signals::listen()?;
        let dashboard = EmbeddedDashboard::bind(&flags.dashboard_listen).await?;
        if dashboard.is_some() && tls.is_some() {
            return Err(Failure::Usage(
                "--dashboard-listen: needs a plaintext --shard-listen; with TLS, run `bigfleet dashboard` with a readonly \
                 certificate"
                    .to_owned(),
            ));
        }
        let (provider, provider_addr) = match &flags.provider_addr {
            Some(address) => (None, address.clone()),
            None => {
                // The built-in provider serves with the shard's own certificate.
                let own = Expect::Identity(Identity { role: Role::Shard, id: id.to_string() });
                options.provider_tls = tls.as_ref().map(|tls| tls.expecting(own));
                let provider = start_provider(flags, tls.clone()).await?;
                let address = provider.dial_addr().to_string();
                (Some(provider), address)
            }
        };
        options.provider_addr = provider_addr;
        options.id = id;
        options.listen = flags.shard_listen.clone();
        options.metrics_addr = flags.shard_metrics_addr.clone();
        options.data_dir = flags.data_dir.join("shard");
        let mut launch = Launch::new(options);
        let coordinator = match plan {
            Some(plan) => plan.start(&mut launch).await?,
            None => None,
        };
        if let Some(coordinator) = &coordinator {
            let client = Client::new(&coordinator.grpc_addr().to_string())?.with_tls(tls.as_ref());
            launch.coordinator = Some((client, REPORT_INTERVAL));
        }
        let running = Box::pin(launch.start(0)).await?;
        transport::warn_of_plaintext(tls.as_ref(), &[("shard-listen", &flags.shard_listen)]);
        running.announce()?;
        let leader = coordinator.as_ref().map(|coordinator| coordinator.grpc_addr().to_string());
        let dashboard =
            dashboard.map(|dashboard| dashboard.start(&[running.shard.grpc_addr()], leader)).transpose()?;
        dashboard.iter().try_for_each(|dashboard| ready("dashboard", dashboard.address()))?;
        let (shard_running, shard_ended) = oneshot::channel::<()>();
        let run_shard = async {
            let _dropped_when_the_shard_stops = shard_running;
            Box::pin(launch.serve(running, signals)).await
        };
        let (outcome, ()) = tokio::join!(run_shard, embedded::serve(coordinator, shard_ended));
        if let Some(provider) = provider {
            provider.shutdown().await?;
        }
        outcome
    })
}

async fn start_provider(flags: &Flags, tls: Option<Tls>) -> Result<fakecloud::Handle, Failure> {
    let admin::Addr::On(address) = &flags.provider_listen else {
        let message =
            "--provider-listen: the built-in provider needs an address; give one, or set --provider-addr";
        return Err(Failure::Usage(message.to_owned()));
    };
    let listener = listen::bind_addr(address).await?;
    let store = FileStore::open(flags.data_dir.join("provider"))?;
    let options = fakecloud::Options { profile: flags.seed_profile, ..fakecloud::Options::default() };
    let options = options.take_environment(|name| std::env::var(name).ok());
    let provider = FakeCloud::new(options)?.store(store).kit(|kit| kit.tls = tls).start(listener).await?;
    ready("provider", provider.dial_addr())?;
    Ok(provider)
}
