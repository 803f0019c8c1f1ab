//! Replicas in this process, and the calls that the tests make to them.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bigfleet_coordinator::backup::Backup;
use bigfleet_coordinator::{Coordinator, Handle, Options};
use bigfleet_coordinator_client::{CallError, Client};
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use bigfleet_proto::v1alpha1::snapshot_save_chunk::Payload;
use tempfile::TempDir;
use tonic::transport::Channel;
use tonic::{Response, Status};

pub(super) use bigfleet_coordinator_client::coordinator as public;

/// How long anything may take before a test gives up.
const PATIENCE: Duration = Duration::from_secs(60);
pub(super) const RACK: &str = "topology.kubernetes.io/rack";
pub(super) const PROVIDER_ADDRESS: &str = "provider.test:7800";

/// Calls the leader, as in `call!(group, admin.list_transfers(request))`.
macro_rules! call {
    ($group:expr, $service:ident . $method:ident ($request:expr)) => {{
        let request = &$request;
        $group
            .call(|channel| async move {
                $crate::service::group::$service(channel).$method(Clone::clone(request)).await
            })
            .await
    }};
}

pub(super) fn admin(channel: Channel) -> CoordinatorAdminClient<Channel> {
    CoordinatorAdminClient::new(channel)
}

pub(super) fn channel(replica: &Handle) -> Channel {
    Channel::from_shared(format!("http://{}", replica.grpc_addr())).unwrap().connect_lazy()
}

pub(super) async fn eventually<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = Box::pin(look()).await {
            return found;
        }
        assert!(Instant::now() < deadline, "never came: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A report of a shard that runs with `--require-assignment`.
pub(super) fn report(shard: &str, cycle: i64) -> pb::ShardReport {
    let summary = pb::ShardSummary { provider_address: PROVIDER_ADDRESS.into(), ..Default::default() };
    pb::ShardReport {
        shard_id: shard.into(),
        cycle,
        shard_epoch: 1,
        shard_address: format!("{shard}.test:7780"),
        summary: Some(summary),
        capabilities: 0b111,
        restricted: true,
        ..Default::default()
    }
}

pub(super) fn racks(values: impl IntoIterator<Item = impl ToString>) -> Vec<pb::TopologyDomain> {
    values
        .into_iter()
        .map(|value| pb::TopologyDomain { key: RACK.into(), value: value.to_string() })
        .collect()
}

pub(super) fn assign(shard: &str, value: &str) -> pb::AssignDomainRequest {
    pb::AssignDomainRequest {
        topology_key: RACK.into(),
        topology_value: value.into(),
        shard_id: shard.into(),
    }
}

pub(super) fn quota(slices: &[(&str, i32)]) -> pb::SetQuotaRequest {
    let per_shard = slices.iter().map(|(shard, slice)| ((*shard).to_owned(), *slice)).collect();
    pb::SetQuotaRequest { provider: "aws".into(), region: "eu".into(), per_shard }
}

/// The status and body of a plain HTTP request.
pub(super) async fn get(addr: SocketAddr, path: &'static str) -> (u16, String) {
    let fetch = move || {
        let request =
            ureq::get(format!("http://{addr}{path}")).config().proxy(None).http_status_as_error(false);
        let mut response = request.build().call().unwrap();
        (response.status().as_u16(), response.body_mut().read_to_string().unwrap())
    };
    tokio::task::spawn_blocking(fetch).await.unwrap()
}

/// A series, named without the prefix `bigfleet_coordinator_`.
pub(super) async fn metric(replica: &Handle, series: &str) -> Option<f64> {
    let (_, page) = get(replica.metrics_addr().unwrap(), "/metrics").await;
    let prefix = format!("bigfleet_coordinator_{series} ");
    page.lines().find_map(|line| line.strip_prefix(&prefix)).map(|value| value.parse().unwrap())
}

pub(super) struct Group {
    /// By ordinal; `None` while stopped.
    replicas: Vec<Option<Handle>>,
    configure: Box<dyn Fn(&mut Options) + Send + Sync>,
    client: Option<Client>,
    pub(super) dir: TempDir,
}

impl Group {
    pub(super) async fn start(size: usize) -> Self {
        Self::start_with(size, |_| {}).await
    }

    pub(super) async fn start_with(
        size: usize,
        configure: impl Fn(&mut Options) + Send + Sync + 'static,
    ) -> Self {
        let mut group = Self::stopped(size);
        group.configure = Box::new(configure);
        group.resume().await;
        group
    }

    pub(super) fn stopped(size: usize) -> Self {
        let replicas = std::iter::repeat_with(|| None).take(size).collect();
        Self { replicas, configure: Box::new(|_| {}), client: None, dir: tempfile::tempdir().unwrap() }
    }

    pub(super) fn data_dir(&self, ordinal: usize) -> PathBuf {
        self.dir.path().join(format!("coordinator-{ordinal}"))
    }

    /// Starts the stopped replicas on new ports, all with the same options, and waits until each knows a leader.
    pub(super) async fn resume(&mut self) {
        let mut addresses: Vec<String> =
            self.running().map(|replica| replica.grpc_addr().to_string()).collect();
        let mut listeners = Vec::new();
        for ordinal in (0..self.replicas.len()).filter(|ordinal| self.replicas[*ordinal].is_none()) {
            let bound = Coordinator::bind("127.0.0.1:0").await.unwrap();
            addresses.push(bound.addr().to_string());
            listeners.push((ordinal, bound));
        }
        for (ordinal, bound) in listeners {
            let mut options = Options::new(&format!("coordinator-{ordinal}"), self.data_dir(ordinal));
            options.metrics_addr = "127.0.0.1:0".parse().unwrap();
            if self.replicas.len() > 1 {
                options.join.clone_from(&addresses);
            }
            (self.configure)(&mut options);
            self.replicas[ordinal] = Some(Box::pin(bound.start(options)).await.unwrap());
        }
        self.client = Some(Client::new(&addresses.join(",")).unwrap());
        let is_up = |replica: &Handle| replica.readiness().is_ready() && replica.metrics_addr().is_some();
        eventually("readiness", async || self.running().all(is_up).then_some(())).await;
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &Handle> {
        self.replicas.iter().flatten()
    }

    pub(super) fn replica(&self, ordinal: usize) -> &Handle {
        self.replicas[ordinal].as_ref().unwrap()
    }

    pub(super) async fn leader(&self) -> usize {
        let leads = |replica: &Option<Handle>| replica.as_ref().is_some_and(Handle::is_leader);
        eventually("a leader", async || self.replicas.iter().position(leads)).await
    }

    pub(super) fn kill(&mut self, ordinal: usize) {
        self.replicas[ordinal] = None;
    }

    pub(super) async fn stop(&mut self, ordinal: usize) {
        let mut replica = self.replicas[ordinal].take().unwrap();
        replica.shutdown();
        replica.wait().await.unwrap();
    }

    pub(super) async fn call<T, F>(&self, request: impl Fn(Channel) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        match Box::pin(self.client.as_ref().unwrap().call(PATIENCE, request)).await {
            Ok(answer) => Ok(answer),
            Err(CallError::Refused { status, .. }) => Err(*status),
            Err(error) => panic!("{error}"),
        }
    }

    pub(super) async fn report(&self, report: pb::ShardReport) -> pb::ReportAck {
        call!(self, public.report_shard(report)).unwrap()
    }

    pub(super) async fn register(&self, shards: &[&str]) {
        for shard in shards {
            assert!(self.report(report(shard, 1)).await.acknowledged);
        }
    }

    pub(super) async fn status(&self) -> pb::CoordinatorStatusResponse {
        call!(self, admin.coordinator_status(pb::CoordinatorStatusRequest {})).unwrap()
    }

    pub(super) async fn shards(&self) -> Vec<pb::ShardRegistryEntry> {
        call!(self, public.list_shards(pb::ListShardsRequest {})).unwrap().shards
    }

    pub(super) async fn reports(&self) -> Vec<pb::ShardReportSnapshot> {
        call!(self, public.list_shard_reports(pb::ListShardReportsRequest::default())).unwrap().reports
    }

    /// Each as `VALUE>SHARD`.
    pub(super) async fn assignments(&self) -> Vec<String> {
        let listed =
            call!(self, public.list_domain_assignments(pb::ListDomainAssignmentsRequest {})).unwrap();
        listed
            .assignments
            .iter()
            .map(|entry| format!("{}>{}", entry.topology_value, entry.shard_id))
            .collect()
    }

    pub(super) async fn bindings(&self) -> Vec<pb::ClusterBindingEntry> {
        call!(self, admin.list_cluster_bindings(pb::ListClusterBindingsRequest::default())).unwrap().bindings
    }

    /// The metadata and the data frames of `SnapshotSave`.
    pub(super) async fn snapshot(&self) -> (Vec<u8>, Vec<Vec<u8>>) {
        let mut stream = call!(self, public.snapshot_save(pb::SnapshotSaveRequest {})).unwrap();
        let Some(Payload::MetaJson(meta)) = stream.message().await.unwrap().unwrap().payload else {
            panic!("the first frame has no metadata")
        };
        let mut frames = Vec::new();
        while let Some(chunk) = stream.message().await.unwrap() {
            let Some(Payload::Data(data)) = chunk.payload else { panic!("a later frame has no data") };
            frames.push(data.to_vec());
        }
        (meta.to_vec(), frames)
    }

    pub(super) async fn backup(&self) -> Backup {
        let (meta, frames) = self.snapshot().await;
        Backup::from_parts(&meta, frames.concat()).unwrap()
    }

    /// A new group, whose first replica is restored from `backup` and whose others start empty.
    pub(super) async fn restored(size: usize, backup: &Backup) -> Self {
        let mut group = Self::stopped(size);
        assert_eq!(backup.restore(&group.data_dir(0), "coordinator-0", "127.0.0.1:1", false).unwrap(), None);
        group.resume().await;
        group
    }
}
