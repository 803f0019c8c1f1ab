//! A provider, a shard and an operator for each cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use bigfleet_net::tls::issue::Authority;
use bigfleet_net::tls::{Files, Identity, Tls};
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::{ListFilter, MachineState};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};
use tonic::codegen::http::uri::PathAndQuery;

use crate::cluster::{Cluster, Counts, Need, SEEDED_TYPE, TYPES, wanted};
use crate::operator::{self, Joins, Operator, Status};
use crate::process::Server;

/// Sessions that connect at once; more would overflow the listener's backlog.
const CONNECT_BATCH: usize = 100;
/// The number of Needs among which a cluster's initial machines are divided.
const INITIAL_NEEDS: u32 = 5;

/// The size of a fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Size {
    /// Machines, bound or idle.
    pub machines: u32,
    /// Clusters, each with one session.
    pub sessions: u32,
}

impl Size {
    /// 5,000 machines and 50 sessions.
    pub const SMALL: Self = Self { machines: 5_000, sessions: 50 };
    /// 50,000 machines and 500 sessions.
    pub const MEDIUM: Self = Self { machines: 50_000, sessions: 500 };
    /// 500,000 machines and 5,000 sessions.
    pub const LARGE: Self = Self { machines: 500_000, sessions: 5_000 };
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}K/{}", f64::from(self.machines) / 1e3, thousands(self.sessions))
    }
}

/// `50000` as `50,000`.
pub(crate) fn thousands(number: u32) -> String {
    match number / 1_000 {
        0 => number.to_string(),
        above => format!("{},{:03}", thousands(above), number % 1_000),
    }
}

/// The name under which `fakecloud` seeds the machines of a cluster.
pub(crate) fn cluster_id(number: u32) -> String {
    format!("kwok-cluster-{number}")
}

/// The executable under test, its options and the timeouts.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The `bigfleet` executable.
    pub exe: PathBuf,
    /// Flags for the shard, in addition to its addresses and data directory.
    pub shard_flags: Vec<String>,
    /// Whether every connection uses mutual TLS.
    pub tls: bool,
    /// How the operators behave.
    pub operator: operator::Options,
    /// The time between the last session's start and the first measurement, for the initial capacity hints.
    pub warm_up: Duration,
    /// How long any one step may take: the start, a ramp, a check.
    pub limit: Duration,
}

/// A running fleet. Dropping it kills the processes.
#[derive(Debug)]
pub struct Fleet {
    /// One for each cluster.
    pub operators: Vec<Operator>,
    /// The shard.
    pub shard: Server,
    /// The provider, or the first of several.
    pub provider: Server,
    other_providers: Vec<Server>,
    limit: Duration,
    certificates: Certificates,
    _folder: TempDir,
}

/// Issues certificates on demand, or none if TLS is off.
#[derive(Debug)]
struct Certificates(Option<(Authority, PathBuf)>);

impl Certificates {
    fn new(tls: bool, folder: &Path) -> Result<Self> {
        Ok(Self(
            tls.then(|| Authority::open(folder)).transpose()?.map(|authority| (authority, folder.to_owned())),
        ))
    }

    fn files(&self, name: &str) -> Result<Option<Files>> {
        let Some((authority, folder)) = &self.0 else { return Ok(None) };
        let identity = Identity::of_uri(&format!("bigfleet://{name}")).context("invalid identity")?;
        let until = SystemTime::now() + Duration::from_hours(48);
        Ok(Some(authority.issue(&folder.join(name), &identity, &["127.0.0.1".to_owned()], until)?))
    }

    fn client(&self, name: &str) -> Result<Option<Tls>> {
        Ok(self.files(name)?.map(Tls::load).transpose()?)
    }

    fn flags(&self, name: &str) -> Result<Vec<String>> {
        let paths = self
            .files(name)?
            .into_iter()
            .flat_map(|files| [("cert", files.cert), ("key", files.key), ("ca", files.ca)]);
        Ok(paths.map(|(flag, path)| format!("--tls-{flag}={}", path.display())).collect())
    }
}

impl Fleet {
    /// Starts a fleet in which `bound_percent` of the machines serve clusters, and every cluster asks for what it has.
    ///
    /// # Errors
    /// When a process or session does not start within the limit.
    pub async fn start(setup: &Setup, size: Size, bound_percent: u32) -> Result<Self> {
        Self::start_split(setup, size, bound_percent, &[], None).await
    }

    /// [`Self::start`] with the machines divided evenly among providers of these names, if there are any.
    pub(crate) async fn start_split(
        setup: &Setup,
        size: Size,
        bound_percent: u32,
        names: &[String],
        joins: Option<Joins>,
    ) -> Result<Self> {
        let each = size.machines / size.sessions * bound_percent / 100;
        let started = timeout(setup.limit, Self::start_processes(setup, size, each, names, &[])).await;
        let mut fleet =
            started.with_context(|| format!("the processes are not ready after {:?}", setup.limit))??;
        let needs: Vec<Need> = (0..INITIAL_NEEDS)
            .zip(2_000..)
            .map(|(n, priority)| Need {
                instance_type: SEEDED_TYPE,
                priority,
                machines: (each + n) / INITIAL_NEEDS,
            })
            .filter(|need| need.machines > 0)
            .collect();
        let deadline = Instant::now() + setup.limit;
        for n in 0..size.sessions {
            let (cluster, phase) = (cluster_id(n), f64::from(n) / f64::from(size.sessions));
            let mut options = setup.operator.clone();
            options.channel.tls = fleet.certificates.client(&format!("cluster/{cluster}"))?;
            fleet.operators.push(Operator::start_with(
                &fleet.shard.addr,
                cluster.clone(),
                Box::new(Cluster::new(cluster, options.reports, needs.clone())),
                needs.clone(),
                &options,
                phase,
                (names, joins.clone()),
            ));
            if fleet.operators.len().is_multiple_of(CONNECT_BATCH) || n + 1 == size.sessions {
                let connected = fleet.settle_by(deadline).await?;
                ensure!(connected, "fewer than {} sessions are up after {:?}", n + 1, setup.limit);
            }
        }
        sleep(setup.warm_up).await;
        Ok(fleet)
    }

    /// Starts the providers, with `each` machines bound to every cluster, and the shard.
    pub(crate) async fn start_processes(
        setup: &Setup,
        size: Size,
        each: u32,
        names: &[String],
        provider_flags: &[String],
    ) -> Result<Self> {
        let folder = tempfile::tempdir().context("cannot create a temporary folder")?;
        let idle = size.machines - each * size.sessions;
        let certificates = Certificates::new(setup.tls, &folder.path().join("certs"))?;
        let (provider_tls, shard_tls) =
            (certificates.flags("provider/fakecloud")?, certificates.flags("shard/shard-0")?);
        let (parts, mut providers, mut flags) = (u32::try_from(names.len().max(1))?, Vec::new(), Vec::new());
        for part in 0..parts {
            let [idle, each] = [idle, each].map(|total| (total + part) / parts);
            let args = format!(
                "provider fakecloud --addr 127.0.0.1:0 --seed-machines {idle} --seed-configured-per-cluster {each} \
                 --seed-cluster-total {}",
                size.sessions
            );
            let args: Vec<&str> = args
                .split(' ')
                .chain(provider_tls.iter().chain(provider_flags).map(String::as_str))
                .collect();
            let provider =
                Server::start(&setup.exe, &args, folder.path().join(format!("provider-{part}.log"))).await?;
            flags.push(match names.get(providers.len()) {
                Some(name) => format!("--provider={name}={}", provider.addr),
                None => format!("--provider-addr={}", provider.addr),
            });
            providers.push(provider);
        }
        let data = folder.path().join("data");
        let data = data.to_str().context("the temporary folder's name is not UTF-8")?;
        let mut args = vec!["shard", "--listen", "127.0.0.1:0", "--data-dir", data];
        args.extend(flags.iter().map(String::as_str));
        args.extend(setup.shard_flags.iter().chain(&shard_tls).map(String::as_str));
        let shard = Server::start(&setup.exe, &args, folder.path().join("shard.log")).await?;
        Ok(Self {
            operators: Vec::new(),
            shard,
            provider: providers.remove(0),
            other_providers: providers,
            limit: setup.limit,
            certificates,
            _folder: folder,
        })
    }

    /// The TLS flags for `ctl`, if it needs any.
    pub(crate) fn ctl_flags(&self) -> Result<Vec<String>> {
        self.certificates.flags("readonly")
    }

    /// Waits until every cluster has exactly the machines that it asks for. Returns false when the limit passes first.
    ///
    /// # Errors
    /// When a session has ended.
    pub async fn settle(&self) -> Result<bool> {
        self.settle_by(Instant::now() + self.limit).await
    }

    async fn settle_by(&self, deadline: Instant) -> Result<bool> {
        while !self.status()?.settled {
            if Instant::now() > deadline {
                return Ok(false);
            }
            sleep(Duration::from_millis(20)).await;
        }
        Ok(true)
    }

    /// The status of all operators together.
    ///
    /// # Errors
    /// When a session has ended.
    pub fn status(&self) -> Result<Status> {
        let mut total = Status { settled: true, ..Status::default() };
        for operator in &self.operators {
            let status = operator.status();
            if let Some(error) = status.error {
                bail!("the session of {} failed: {error}\n{}", operator.cluster, self.shard.log_tail());
            }
            total.settled &= status.settled;
            total.binds += status.binds;
            total.reclaims += status.reclaims;
            total.rollups += status.rollups;
        }
        Ok(total)
    }

    /// Checks that the provider has bound exactly the machines that each cluster asks for, that the shard reclaimed at most
    /// `withdrawn` machines, and that no decision audit found a difference.
    ///
    /// # Errors
    /// Describes the first check that failed.
    pub async fn check(&self, withdrawn: u32) -> Result<()> {
        self.check_machines().await?;
        let reclaims = self.status()?.reclaims;
        ensure!(reclaims <= withdrawn, "{reclaims} machines were reclaimed, but demand fell by {withdrawn}");
        let divergences = self.shard.metrics().await?.sum("bigfleet_shard_decision_divergences_total")?;
        ensure!(divergences == 0.0, "{divergences} decisions differed from a full pass");
        Ok(())
    }

    /// The part of [`Self::check`] that asks only the provider.
    ///
    /// # Errors
    /// Names the first cluster or machine that is wrong.
    pub async fn check_machines(&self) -> Result<()> {
        let listed = timeout(self.limit, self.bound_machines()).await;
        let mut bound =
            listed.with_context(|| format!("the provider's List took over {:?}", self.limit))??;
        for operator in &self.operators {
            let (has, wants) =
                (bound.remove(&operator.cluster).unwrap_or_default(), wanted(&operator.needs()));
            ensure!(has == wants, "{} has {has:?} machines by type and asks for {wants:?}", operator.cluster);
        }
        ensure!(bound.is_empty(), "machines are bound to unknown clusters: {bound:?}");
        Ok(())
    }

    async fn bound_machines(&self) -> Result<BTreeMap<String, Counts>> {
        let mut bound = BTreeMap::new();
        for provider in [&self.provider].into_iter().chain(&self.other_providers) {
            self.count_bound(provider, &mut bound).await?;
        }
        Ok(bound)
    }

    async fn count_bound(&self, provider: &Server, bound: &mut BTreeMap<String, Counts>) -> Result<()> {
        use MachineState::{Configured, Configuring, Creating, Draining, Failed};
        let channel = channel::connect_lazy(
            &provider.addr,
            &channel::Options::with_tls(self.certificates.client("readonly")?),
        )?;
        let mut client = tonic::client::Grpc::new(channel).max_decoding_message_size(limits::LIST_BYTES);
        client.ready().await?;
        let states = [Creating, Configuring, Configured, Draining, Failed].map(i32::from).into();
        let filter = tonic::Request::new(ListFilter { states, ..ListFilter::default() });
        let path = PathAndQuery::from_static("/bigfleet.v1alpha1.CapacityProvider/List");
        let list: BriefList =
            client.unary(filter, path, tonic_prost::ProstCodec::default()).await?.into_inner();
        for BriefMachine { id, state, instance_type, cluster } in list.machines {
            let state = MachineState::try_from(state)?;
            ensure!(state == Configured, "machine {id} is {state:?}");
            let index = TYPES.iter().position(|known| known.name == instance_type);
            bound.entry(cluster).or_default()
                [index.with_context(|| format!("unknown type {instance_type}"))?] += 1;
        }
        Ok(())
    }

    /// Kills the processes and waits for them to exit.
    pub async fn stop(self) {
        self.shard.stop().await;
        for provider in self.other_providers.into_iter().chain([self.provider]) {
            provider.stop().await;
        }
    }
}

/// `MachineList` with only the fields that the check reads. Decoding the maps of 400,000 machines would take a gigabyte.
#[derive(Clone, prost::Message)]
struct BriefList {
    #[prost(message, repeated, tag = "1")]
    machines: Vec<BriefMachine>,
}

#[derive(Clone, prost::Message)]
struct BriefMachine {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(int32, tag = "2")]
    state: i32,
    #[prost(string, tag = "4")]
    instance_type: String,
    #[prost(string, tag = "14")]
    cluster: String,
}
