//! `bigfleet dashboard`.

use std::net::IpAddr;
use std::path::PathBuf;

use bigfleet_dashboard::{Auth, Dashboard, Error, IpNet, Options};
use bigfleet_input::{Limits, read_text};
use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness};
use bigfleet_net::listen;
use bigfleet_net::tls::{Files, Role, Tls};
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use super::{Failure, Outcome, block_on, ready};
use crate::config::kind::{
    Choice, Count, FilePath, Line, List, Listen, ListenOrOff, OneOf, Optional, Switch, Text,
};
use crate::config::{Program, settings};
use crate::logging::LogFlags;
use crate::stop::Signals;
use crate::transport::{self, TlsFlags};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AuthMode {
    None,
    Token,
    Proxy,
    Mtls,
}

impl Choice for AuthMode {
    const WORDS: &'static [(&'static str, Self)] =
        &[("none", Self::None), ("token", Self::Token), ("proxy", Self::Proxy), ("mtls", Self::Mtls)];
}

settings! {
    pub(super) struct Flags {
        /// Address of the web server; an address other than loopback requires --auth
        "listen" => listen: Listen = "127.0.0.1:8080",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = "0",
        /// Comma-separated host:port addresses of the coordinator replicas, from which the shards are discovered
        "coordinator-addr" => coordinator_addr: Optional<Text> = "",
        /// Addresses (host:port) of shards to show in addition to those that the coordinator lists
        "shard-addr" => shard_addr: List = "",
        /// How viewers are authenticated: not at all, with a shared token, by a proxy, or with client certificates
        "auth" => auth: OneOf<AuthMode> = "none",
        /// Allow --auth=none on any address and with any Host header
        "insecure-no-auth" => insecure_no_auth: Switch = "false",
        /// For --auth=token: file that contains the shared token; it is read once, at start
        "auth-token-file" => auth_token_file: Optional<FilePath> = "",
        /// For --auth=proxy: request header that contains the user's name
        "auth-proxy-header" => auth_proxy_header: Line = "X-Forwarded-User",
        /// For --auth=proxy: request header that lists the clusters that the user may see, comma-separated, or * for all
        "auth-proxy-clusters-header" => auth_proxy_clusters_header: Optional<Line> = "",
        /// The only clusters that viewers see, at most 100; empty for the whole fleet
        "clusters" => clusters: List = "",
        /// IP addresses or CIDRs of the proxies whose X-Forwarded headers are trusted
        "trusted-proxy" => trusted_proxy: List = "",
        /// For --auth=mtls: certificate chain (PEM) that is presented to browsers
        "serve-tls-cert" => serve_tls_cert: Optional<FilePath> = "",
        /// For --auth=mtls: private key (PEM) of --serve-tls-cert
        "serve-tls-key" => serve_tls_key: Optional<FilePath> = "",
        /// For --auth=mtls: CA certificates (PEM) that viewers' certificates are verified against
        "serve-tls-ca" => serve_tls_ca: Optional<FilePath> = "",
        /// URL path under which the dashboard is served, such as /bigfleet
        "base-path" => base_path: Line = "/",
        /// Maximum API requests per second for each client; 0 means no limit
        "rate-limit" => rate_limit: Count<u32> = "20",
        /// Largest shard, in machines and Speculative slots, that a what-if prediction may copy
        "what-if-max-machines" => what_if_max_machines: Count<u32, 1> = "100000",
        /// Space-separated origins that may embed the dashboard in a frame
        "frame-ancestors" => frame_ancestors: Line = "'none'",
        /// URL of a Grafana instance, which the dashboard links to for longer time ranges
        "grafana-url" => grafana_url: Optional<Line> = "",
        /// Ignored, because history comes from the shards; accepted for compatibility with the Go dashboard
        "prometheus-url" => prometheus_url: Optional<Text> = "",
        /// Ignored, because cluster data comes from the shards; accepted for compatibility with the Go dashboard
        "kubeconfig" => kubeconfig: Optional<Text> = "",
    }
    include { tls: TlsFlags, log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "dashboard",
    about: "Serve the read-only web dashboard of a running fleet",
    common: &["listen", "shard-addr", "coordinator-addr", "auth", "auth-token-file"],
    unsupported: &[],
    run,
};

fn auth(flags: &Flags) -> Result<Auth, String> {
    // A credential without its mode would leave the dashboard open while it looks protected.
    let credential =
        |path: &Option<PathBuf>, flag: &str, mode: AuthMode, word: &str| match (path, flags.auth == mode) {
            (Some(_), false) => Err(format!("--{flag}: has no effect without --auth={word}")),
            (None, true) => Err(format!("--auth={word}: needs --{flag}")),
            _ => Ok(path.clone().unwrap_or_default()),
        };
    let token_file = credential(&flags.auth_token_file, "auth-token-file", AuthMode::Token, "token")?;
    let files = Files {
        cert: credential(&flags.serve_tls_cert, "serve-tls-cert", AuthMode::Mtls, "mtls")?,
        key: credential(&flags.serve_tls_key, "serve-tls-key", AuthMode::Mtls, "mtls")?,
        ca: credential(&flags.serve_tls_ca, "serve-tls-ca", AuthMode::Mtls, "mtls")?,
    };
    Ok(match flags.auth {
        AuthMode::Token => {
            let token = read_text(&token_file, Limits::SETTINGS)
                .map_err(|error| format!("--auth-token-file {}: {error}", token_file.display()))?;
            Auth::Token(token.trim().to_owned())
        }
        AuthMode::Proxy => Auth::Proxy(flags.auth_proxy_header.clone()),
        AuthMode::Mtls => Auth::Mtls(
            Tls::guarded(files, flags.tls.guards()).map_err(|error| format!("--auth=mtls: {error}"))?,
        ),
        AuthMode::None if flags.insecure_no_auth => Auth::Open,
        AuthMode::None => Auth::Loopback,
    })
}

fn options(flags: &Flags) -> Result<Options, Failure> {
    let network = |text: &String| {
        let network = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        network.ok_or_else(|| {
            Failure::Usage(format!(
                "--trusted-proxy: {text:?} is neither an address nor a CIDR such as 10.0.0.0/8"
            ))
        })
    };
    let mut options = Options::default();
    options.shards.clone_from(&flags.shard_addr);
    options.coordinator.clone_from(&flags.coordinator_addr);
    options.tls = flags.tls.load("dashboard")?;
    options.auth = auth(flags).map_err(Failure::Usage)?;
    options.trusted_proxies = flags.trusted_proxy.iter().map(network).collect::<Result<_, _>>()?;
    options.clusters.clone_from(&flags.clusters);
    options.clusters_header.clone_from(&flags.auth_proxy_clusters_header);
    options.base_path.clone_from(&flags.base_path);
    options.rate_limit = flags.rate_limit;
    options.what_if_max_machines = flags.what_if_max_machines;
    options.frame_ancestors.clone_from(&flags.frame_ancestors);
    options.grafana_url = flags.grafana_url.clone().unwrap_or_default();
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

/// The dashboard reports ready immediately, because it is also needed while the fleet is down.
fn pages(tls: Option<&Tls>) -> Pages {
    let (mut registry, build, readiness) =
        (Registry::default(), BuildInfo::this("dashboard"), Readiness::latched("starting"));
    build.register(&mut registry);
    tls.inspect(|tls| tls.register(&mut registry));
    readiness.set_ready();
    Pages { registry: registry.into(), readiness, build }
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let options = options(flags)?;
    let tls = options.tls.clone();
    tls.iter().try_for_each(check_certificate)?;
    if options.shards.is_empty() && options.coordinator.is_none() {
        return Err(Failure::Usage(
            "--coordinator-addr or --shard-addr: give at least one of them".to_owned(),
        ));
    }
    block_on(async {
        let mut signals = Signals::listen()?;
        let is_open = matches!(options.auth, Auth::Open);
        let dashboard = Dashboard::start(listen::bind_addr(&flags.listen).await?, options).map_err(
            |error| match error {
                Error::Exposed(_) => {
                    Failure::Usage(format!("--listen: {error}; choose an --auth, or give --insecure-no-auth"))
                }
                _ => Failure::Usage(error.to_string()),
            },
        )?;
        transport::warn_of_plaintext(tls.as_ref(), &[]);
        if is_open {
            tracing::warn!(
                "--insecure-no-auth: anyone who can reach the dashboard can read the fleet's data"
            );
        }
        for (flag, value) in [("prometheus-url", &flags.prometheus_url), ("kubeconfig", &flags.kubeconfig)] {
            if value.is_some() {
                tracing::warn!("--{flag} is ignored: the dashboard reads all its data from the shards");
            }
        }
        let metrics = match &flags.metrics_addr {
            admin::Addr::Off => None,
            admin::Addr::On(addr) => Some(admin::Server::bind(addr, pages(tls.as_ref())).await?),
        };
        ready("dashboard", dashboard.address())?;
        if let Some(metrics) = metrics {
            ready("dashboard-metrics", metrics.dial_addr())?;
            tokio::spawn(metrics.serve(CancellationToken::new()));
        }
        tracing::info!(url = dashboard.url(), "serving the dashboard");
        tracing::info!(signal = signals.next().await, "stopping");
        Ok(())
    })
}
