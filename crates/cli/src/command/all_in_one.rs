//! `bigfleet all-in-one`: a shard, a coordinator and `fakecloud` in one process.

mod embedded;

use std::path::Path;
use std::time::Duration;

use bigfleet_coordinator_client::Client;
use bigfleet_net::tls::{Expect, Identity, Role, Tls};
use bigfleet_net::{admin, listen};
use bigfleet_provider_kit::FileStore;
use bigfleet_provider_kit::fakecloud::{self, FakeCloud, Profile};
use bigfleet_shard::service::Shard;
use bigfleet_types::ShardId;
use prometheus_client::registry::Registry;
use tokio::sync::oneshot;

use super::shard::{
    PROVIDER_TLS, RAILS, SETTINGS, address, announce, options, provider_tls, serve, settings,
};
use super::{Failure, Outcome, block_on, dashboard, ready};
use crate::config::{Flag, Kind, Program, Values};
use crate::reporting::start_reporting_shard_with_metrics;
use crate::stop::Signals;
use crate::{logging, transport};

const REPORT_INTERVAL: Duration = Duration::from_secs(10);

const OWN: &[Flag] = &[
    Flag {
        name: "shard-listen",
        kind: Kind::AddressOrOff,
        default: Some(":7780"),
        help: "Where operators and readers connect",
    },
    Flag {
        name: "shard-metrics-addr",
        kind: Kind::AddressOrOff,
        default: Some(":8780"),
        help: "Metrics and probes; 0 switches them off",
    },
    Flag {
        name: "data-dir",
        kind: Kind::Required,
        default: Some("./bigfleet-data"),
        help: "Holds the folders shard, coord and provider",
    },
    Flag { name: "shard-id", kind: Kind::Required, default: Some("shard-0"), help: "The shard's identity" },
    Flag {
        name: "provider-addr",
        kind: Kind::Address,
        default: Some(""),
        help: "Use this provider instead of starting fakecloud",
    },
    Flag {
        name: "provider-listen",
        kind: Kind::AddressOrOff,
        default: Some("127.0.0.1:0"),
        help: "Where fakecloud listens",
    },
    Flag {
        name: "seed-profile",
        kind: Kind::Choice(&["dev", "demo", "none"]),
        default: Some("dev"),
        help: "What fakecloud begins with: dev (8 GPU machines and 8 small ones), demo or none",
    },
    Flag {
        name: "dashboard-listen",
        kind: Kind::AddressOrOff,
        default: Some("0"),
        help: "Serve the dashboard on this loopback address, such as 127.0.0.1:8080; 0 switches it off",
    },
];

pub(super) const PROGRAM: Program = Program {
    name: "all-in-one",
    about: "A shard, a coordinator and a simulated provider in one process",
    flags: &[OWN, embedded::FLAGS, RAILS, SETTINGS, transport::FLAGS, PROVIDER_TLS, logging::FLAGS],
    later: &[dashboard::ADDR_FLAG],
};

pub(super) fn run(values: &Values) -> Outcome {
    let id =
        ShardId::parse(values.text("shard-id")).map_err(|e| Failure::Usage(format!("--shard-id: {e}")))?;
    let listen = address(values, "shard-listen")?;
    let metrics_addr: admin::Addr = address(values, "shard-metrics-addr")?;
    let data_dir = Path::new(values.text("data-dir")).to_owned();
    // Looked at before anything starts, so that a bad flag has no side effect.
    options(values, "127.0.0.1:1")?;
    let mut settings = settings(values)?;
    let tls = transport::load_as(values, Role::Shard, id.as_str())?;
    (settings.provider_tls, settings.tls) = (provider_tls(values, tls.as_ref())?, tls.clone());
    let plan = embedded::Plan::new(values, &data_dir)?;
    block_on(async {
        let signals = Signals::listen()?;
        let dashboard = dashboard::Embedded::bind(values).await?;
        if dashboard.is_some() && (tls.is_some() || values.text("shard-listen") == "0") {
            return Err(Failure::Usage(
                "--dashboard-listen: needs a plaintext --shard-listen; with TLS, run `bigfleet dashboard` with a readonly \
                 certificate"
                    .to_owned(),
            ));
        }
        let provider = match values.text("provider-addr") {
            "" => {
                // It serves with the shard's own certificate.
                let own = Expect::Identity(Identity { role: Role::Shard, id: id.to_string() });
                settings.provider_tls = tls.as_ref().map(|tls| tls.expecting(own));
                Some(start_provider(values, &data_dir.join("provider"), tls.clone()).await?)
            }
            _ => None,
        };
        let provider_addr = match &provider {
            Some(provider) => provider.dial_addr().to_string(),
            None => values.text("provider-addr").to_owned(),
        };
        let mut options = options(values, &provider_addr)?;
        (options.id, options.listen, options.metrics_addr) = (id, listen, metrics_addr);
        options.data_dir = data_dir.join("shard");
        let mut registry = Registry::default();
        let coordinator = match plan {
            Some(plan) => plan.start(&mut registry).await?,
            None => None,
        };
        let (mut shard, reporter) = match &coordinator {
            Some(coordinator) => {
                let client = Client::new(&coordinator.grpc_addr().to_string())?.with_tls(tls.as_ref());
                let start =
                    start_reporting_shard_with_metrics(options, settings, client, REPORT_INTERVAL, registry);
                start.await.map(|(shard, reporter)| (shard, Some(reporter)))?
            }
            None => (Shard::start_with(options, settings).await?, None),
        };
        transport::warn_of_plaintext(tls.as_ref());
        announce(&shard)?;
        let leader = coordinator.as_ref().map(|coordinator| coordinator.grpc_addr().to_string());
        let dashboard =
            dashboard.map(|dashboard| dashboard.start(&[shard.grpc_addr()], leader)).transpose()?;
        dashboard.iter().try_for_each(|dashboard| ready("dashboard", dashboard.address()))?;
        let (shard_running, shard_ended) = oneshot::channel::<()>();
        let run_shard = async {
            let _until_the_end = (reporter, shard_running);
            serve(&mut shard, signals).await
        };
        let (outcome, ()) = tokio::join!(run_shard, embedded::serve(coordinator, shard_ended));
        if let Some(provider) = provider {
            provider.shutdown().await?;
        }
        outcome
    })
}

async fn start_provider(
    values: &Values,
    folder: &Path,
    tls: Option<Tls>,
) -> Result<fakecloud::Handle, Failure> {
    let options = fakecloud::Options {
        profile: Profile::named(values.text("seed-profile")),
        ..fakecloud::Options::default()
    };
    let addr: listen::Addr = address(values, "provider-listen")?;
    let listener = listen::bind_addr(&addr).await?;
    let store = FileStore::open(folder)?;
    let options = options.take_environment(|name| std::env::var(name).ok());
    let provider = FakeCloud::new(options)?.store(store).kit(|kit| kit.tls = tls).start(listener).await?;
    ready("provider", provider.dial_addr())?;
    Ok(provider)
}
