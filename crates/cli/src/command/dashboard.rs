//! `bigfleet dashboard`, and the dashboard inside `demo` and `all-in-one`.

use std::net::{IpAddr, SocketAddr};

use bigfleet_dashboard::{Auth, Dashboard, Error, IpNet, Options};
use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness};
use bigfleet_net::listen::{self, Listener};
use bigfleet_net::tls::{Files, Role, Tls};
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use super::shard::address;
use super::{Failure, Outcome, block_on, ready};
use crate::config::{Flag, Kind, Later, Program, Values};
use crate::stop::Signals;
use crate::{logging, transport};

const fn flag(name: &'static str, kind: Kind, default: &'static str, help: &'static str) -> Flag {
    Flag { name, kind, default: Some(default), help }
}

const FLAGS: &[Flag] = &[
    flag(
        "listen",
        Kind::Address,
        "127.0.0.1:8080",
        "Where browsers connect; any address but loopback needs --auth",
    ),
    flag("metrics-addr", Kind::AddressOrOff, "0", "Metrics and probes; 0 switches them off"),
    flag(
        "coordinator-addr",
        Kind::Text,
        "",
        "The coordinator's replicas, comma-separated; it lists the shards",
    ),
    flag("shard-addr", Kind::Text, "", "Shards to show besides those, comma-separated"),
    flag("auth", Kind::Choice(&["none", "token", "proxy", "mtls"]), "none", "How viewers are authenticated"),
    flag(
        "insecure-no-auth",
        Kind::Bool,
        "false",
        "Allow --auth=none on any address and with any Host header",
    ),
    flag("auth-token-file", Kind::Path, "", "For --auth=token: a file with the shared token, read at start"),
    flag(
        "auth-proxy-header",
        Kind::Required,
        "X-Forwarded-User",
        "For --auth=proxy: the header that names the user",
    ),
    flag(
        "trusted-proxy",
        Kind::Text,
        "",
        "Addresses or CIDRs, comma-separated, whose X-Forwarded headers are believed",
    ),
    flag(
        "serve-tls-cert",
        Kind::Path,
        "",
        "For --auth=mtls: the certificate chain (PEM) that browsers are shown",
    ),
    flag(
        "serve-tls-key",
        Kind::Path,
        "",
        "Its private key (PEM); viewers' certificates are checked against --serve-tls-ca",
    ),
    flag("serve-tls-ca", Kind::Path, "", "Authorities that sign viewers' certificates (PEM)"),
    flag("base-path", Kind::Required, "/", "The path under which everything is served, such as /bigfleet"),
    flag("rate-limit", Kind::Count(0), "20", "API requests a second for each client; 0 for no limit"),
    flag(
        "what-if-max-machines",
        Kind::Count(1),
        "100000",
        "The largest shard that a what-if copies, with its slots",
    ),
    flag(
        "frame-ancestors",
        Kind::Required,
        "'none'",
        "Origins that may show the dashboard in a frame, separated by spaces",
    ),
    flag("grafana-url", Kind::Text, "", "A link to Grafana, for longer time ranges"),
];

/// Flags of the Go dashboard, which are accepted so that its command lines work.
const UNUSED: &[Flag] = &[
    flag("prometheus-url", Kind::Text, "", "Not used: history comes from the shards"),
    flag("kubeconfig", Kind::Text, "", "Not used: what is known of clusters comes from the shards"),
];

pub(super) const ADDR_FLAG: Later = Later { name: "dashboard-addr", reason: "use --dashboard-listen" };

pub(super) const PROGRAM: Program = Program {
    name: "dashboard",
    about: "The web dashboard for a running fleet; it only reads",
    flags: &[FLAGS, transport::FLAGS, UNUSED, logging::FLAGS],
    later: &[],
};

fn list<'a>(values: &'a Values, flag: &str) -> impl Iterator<Item = &'a str> {
    values.text(flag).split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn auth(values: &Values) -> Result<Auth, String> {
    let mode = values.text("auth");
    // A credential without its mode would leave the dashboard open while it looks protected.
    for (flag, of) in [
        ("auth-token-file", "token"),
        ("serve-tls-cert", "mtls"),
        ("serve-tls-key", "mtls"),
        ("serve-tls-ca", "mtls"),
    ] {
        match (values.path(flag).is_some(), mode == of) {
            (true, false) => return Err(format!("--{flag}: has no effect without --auth={of}")),
            (false, true) => return Err(format!("--auth={of}: needs --{flag}")),
            _ => {}
        }
    }
    let path = |flag| values.path(flag).unwrap_or_default();
    Ok(match mode {
        "token" => {
            let file = path("auth-token-file");
            let token = std::fs::read_to_string(&file)
                .map_err(|error| format!("--auth-token-file {}: {error}", file.display()))?;
            Auth::Token(token.trim_start_matches('\u{feff}').trim().to_owned())
        }
        "proxy" => Auth::Proxy(values.text("auth-proxy-header").to_owned()),
        "mtls" => {
            let files =
                Files { cert: path("serve-tls-cert"), key: path("serve-tls-key"), ca: path("serve-tls-ca") };
            Auth::Mtls(
                Tls::guarded(files, transport::guards(values))
                    .map_err(|error| format!("--auth=mtls: {error}"))?,
            )
        }
        _ if values.switch("insecure-no-auth") => Auth::Open,
        _ => Auth::Loopback,
    })
}

fn options(values: &Values) -> Result<Options, Failure> {
    let network = |text: &str| {
        let network = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        network.ok_or_else(|| {
            Failure::Usage(format!(
                "--trusted-proxy: {text:?} is neither an address nor a CIDR such as 10.0.0.0/8"
            ))
        })
    };
    let mut options = Options::default();
    options.shards = list(values, "shard-addr").map(str::to_owned).collect();
    options.coordinator =
        Some(values.text("coordinator-addr").to_owned()).filter(|addresses| !addresses.is_empty());
    options.tls = transport::load(values, "dashboard")?;
    options.auth = auth(values).map_err(Failure::Usage)?;
    options.trusted_proxies = list(values, "trusted-proxy").map(network).collect::<Result<_, _>>()?;
    options.base_path = values.text("base-path").to_owned();
    options.rate_limit = u32::try_from(values.count("rate-limit")).unwrap_or(u32::MAX);
    options.what_if_max_machines = u32::try_from(values.count("what-if-max-machines")).unwrap_or(u32::MAX);
    options.frame_ancestors = values.text("frame-ancestors").to_owned();
    options.grafana_url = values.text("grafana-url").to_owned();
    Ok(options)
}

fn check_certificate(tls: &Tls) -> Outcome {
    match tls.certificate().peer.0.map(|identity| identity.role) {
        Ok(Role::Readonly) => {}
        Ok(Role::Admin) => {
            tracing::warn!("--tls-cert is an admin certificate; the dashboard only needs a readonly one")
        }
        _ => {
            return Err(Failure::Usage(
                "--tls-cert: shards would refuse it; use a certificate of bigfleet://readonly".to_owned(),
            ));
        }
    }
    Ok(())
}

/// It is ready at once: when the fleet is down, that is what people come to see.
fn pages(tls: Option<&Tls>) -> Pages {
    let (mut registry, build, readiness) =
        (Registry::default(), BuildInfo::this("dashboard"), Readiness::latched("starting"));
    build.register(&mut registry);
    tls.inspect(|tls| tls.register(&mut registry));
    readiness.set_ready();
    Pages { registry: registry.into(), readiness, build }
}

pub(super) fn run(values: &Values) -> Outcome {
    let (options, addr) = (options(values)?, address(values, "listen")?);
    let (tls, metrics_addr) = (options.tls.clone(), address(values, "metrics-addr")?);
    tls.iter().try_for_each(check_certificate)?;
    if options.shards.is_empty() && options.coordinator.is_none() {
        return Err(Failure::Usage(
            "--coordinator-addr or --shard-addr: give at least one of them".to_owned(),
        ));
    }
    block_on(async {
        let mut signals = Signals::listen()?;
        let is_open = matches!(options.auth, Auth::Open);
        let dashboard =
            Dashboard::start(listen::bind_addr(&addr).await?, options).map_err(|error| match error {
                Error::Exposed(_) => {
                    Failure::Usage(format!("--listen: {error}; choose an --auth, or give --insecure-no-auth"))
                }
                _ => Failure::Usage(error.to_string()),
            })?;
        transport::warn_of_plaintext(tls.as_ref());
        if is_open {
            tracing::warn!("--insecure-no-auth: whoever reaches the dashboard can read the fleet");
        }
        for flag in UNUSED.iter().filter(|flag| !values.text(flag.name).is_empty()) {
            tracing::warn!(flag = flag.name, "{}", flag.help);
        }
        let metrics = match metrics_addr {
            admin::Addr::Off => None,
            admin::Addr::On(addr) => Some(admin::Server::bind(&addr, pages(tls.as_ref())).await?),
        };
        ready("dashboard", dashboard.address())?;
        if let Some(metrics) = metrics {
            ready("dashboard-metrics", metrics.dial_addr())?;
            tokio::spawn(metrics.serve(CancellationToken::new()));
        }
        tracing::info!(url = dashboard.url(), "serving");
        tracing::info!(signal = signals.next().await, "stopping");
        Ok(())
    })
}

/// The listener of `--dashboard-listen`. It is bound before anything else starts, so that a bad address has no side effect.
pub(crate) struct Embedded(Listener);

impl Embedded {
    /// `None` if it is switched off.
    pub(super) async fn bind(values: &Values) -> Result<Option<Self>, Failure> {
        if matches!(values.text("dashboard-listen"), "" | "0") {
            return Ok(None);
        }
        let listener = listen::bind_addr(&address(values, "dashboard-listen")?).await?;
        if !listener.local_addr().ip().is_loopback() {
            return Err(Failure::Usage(format!(
                "--dashboard-listen: {}; use 127.0.0.1, or run `bigfleet dashboard` with --auth",
                Error::Exposed(listener.local_addr())
            )));
        }
        Ok(Some(Self(listener)))
    }

    pub(crate) fn start(
        self,
        shards: &[SocketAddr],
        coordinator: Option<String>,
    ) -> Result<Dashboard, Error> {
        let mut options = Options::default();
        options.shards = shards.iter().map(|shard| listen::dialable(*shard).to_string()).collect();
        options.coordinator = coordinator;
        // All viewers have one address here.
        options.rate_limit = 0;
        Dashboard::start(self.0, options)
    }
}
