//! A provider that keeps one fencing mark per shard instead of one per machine, over real gRPC.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bigfleet_net::{channel, grpc, listen};
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use bigfleet_proto::v1alpha1::capacity_provider_server::{CapacityProvider, CapacityProviderServer};
use bigfleet_proto::v1alpha1::{
    ConfigureRequest, CreateRequest, DeleteRequest, DrainRequest, ListFilter, Machine, MachineList,
    MachineRef, MachineState, TransitionAck,
};
use bigfleet_provider_kit::{Method, fakecloud};
use bigfleet_shard::options::Options;
use bigfleet_shard::service::Handle;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::shell_flow::{cloud, cycles, slot};
use crate::shell_logs;
use crate::shell_operator::{Operator, pods};
use crate::shell_shard::{eventually, metric, options, ready, start, stop};

type Answer<T> = Result<Response<T>, Status>;

/// Checks tokens and passes the calls on to a cloud.
struct MarkPerShard {
    cloud: CapacityProviderClient<Channel>,
    /// The highest epoch and sequence number of each shard.
    marks: watch::Sender<BTreeMap<String, (i64, i64)>>,
    /// A shard's first call waits until a later one has overtaken it.
    holds_first_call: bool,
}

impl MarkPerShard {
    async fn admit(&self, shard: &str, epoch: i64, sequence: i64) -> Result<(), Status> {
        if self.holds_first_call && sequence == 1 {
            self.marks.subscribe().wait_for(|marks| marks.contains_key(shard)).await.unwrap();
        }
        // Uneven latency, which reorders concurrent calls.
        tokio::time::sleep(Duration::from_millis(10 * (sequence % 2).unsigned_abs())).await;
        let is_newer = self.marks.send_if_modified(|marks| {
            let mark = marks.entry(shard.to_owned()).or_default();
            let is_newer = (epoch, sequence) > *mark;
            *mark = (epoch, sequence).max(*mark);
            is_newer
        });
        if is_newer { Ok(()) } else { Err(Status::failed_precondition("stale token")) }
    }
}

macro_rules! fenced {
    ($self:ident.$method:ident($request:ident)) => {{
        let call = $request.into_inner();
        $self.admit(&call.shard_id, call.shard_epoch, call.sequence_number).await?;
        $self.cloud.clone().$method(call).await
    }};
}

#[tonic::async_trait]
impl CapacityProvider for MarkPerShard {
    async fn create(&self, request: Request<CreateRequest>) -> Answer<TransitionAck> {
        fenced!(self.create(request))
    }

    async fn configure(&self, request: Request<ConfigureRequest>) -> Answer<TransitionAck> {
        fenced!(self.configure(request))
    }

    async fn drain(&self, request: Request<DrainRequest>) -> Answer<TransitionAck> {
        fenced!(self.drain(request))
    }

    async fn delete(&self, request: Request<DeleteRequest>) -> Answer<TransitionAck> {
        fenced!(self.delete(request))
    }

    async fn get(&self, request: Request<MachineRef>) -> Answer<Machine> {
        self.cloud.clone().get(request.into_inner()).await
    }

    async fn list(&self, request: Request<ListFilter>) -> Answer<MachineList> {
        self.cloud.clone().list(request.into_inner()).await
    }
}

/// A cloud of 40 slots named `PREFIX-NN`, and the address of the provider in front of it.
async fn provider(prefix: &str, holds_first_call: bool) -> (fakecloud::Handle, SocketAddr, DropGuard) {
    let cloud = cloud((0..40).map(|n| slot(&format!("{prefix}-{n:02}")))).await;
    let channel =
        channel::connect_lazy(&cloud.dial_addr().to_string(), &channel::Options::default()).unwrap();
    let service = CapacityProviderServer::new(MarkPerShard {
        cloud: CapacityProviderClient::new(channel),
        marks: watch::Sender::default(),
        holds_first_call,
    });
    let server = grpc::Server::new(listen::bind("127.0.0.1:0").await.unwrap()).add_service(service);
    let (addr, stop) = (server.dial_addr(), CancellationToken::new());
    tokio::spawn(server.serve(stop.clone(), Duration::ZERO));
    (cloud, addr, stop.drop_guard())
}

/// Starts a shard whose cluster asks for `machines` machines.
async fn asking(options: Options, cluster: &str, machines: u32) -> (Handle, Operator) {
    let shard = start(options).await;
    ready(&shard).await;
    let mut operator = Operator::hello(shard.grpc_addr(), cluster).await;
    operator.rollup(vec![pods(2 * machines)]).await;
    (shard, operator)
}

#[tokio::test(flavor = "multi_thread")]
async fn with_default_flags_an_overtaken_call_names_the_setting() {
    shell_logs::keep();
    let (dir, (cloud, addr, _serving)) = (tempfile::tempdir().unwrap(), provider("overtaken", true).await);
    let (shard, _operator) = asking(options(dir.path(), addr), "a", 8).await;
    let error = ["ERROR", "fenced", "machine=overtaken-", "start the shard with --execute-concurrency=1"];
    eventually("the error", async || shell_logs::with(&error).pop()).await;
    stop(shard).await;
    cloud.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn with_that_setting_nothing_is_fenced_and_a_zombie_still_stops() {
    let (cloud, addr, _serving) = provider("serial", false).await;
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [first, second] = dirs.each_ref().map(|dir| {
        let mut options = options(dir.path(), addr);
        options.control.execute_concurrency = 1;
        options
    });
    let fenced = async |shard: &Handle| metric(shard, "action_execute_outcomes_total", &["fenced"]).await;
    let calls = || [Method::Create, Method::Configure].map(|method| cloud.control().total_calls(method));

    let (zombie, mut a) = asking(first, "a", 20).await;
    a.work_until_all(20, MachineState::Configured, b"join").await;
    assert_eq!((fenced(&zombie).await, calls()), (0.0, [20; 2]));

    // The same shard id with a higher epoch, while the first process still runs.
    let (successor, mut b) = asking(second, "b", 2).await;
    b.work_until_all(2, MachineState::Configured, b"join").await;
    a.rollup(vec![pods(2 * 30)]).await;
    let latched = async || (metric(&zombie, "self_fenced", &[]).await > 0.5).then_some(());
    tokio::select! {
        () = a.work_until("nothing, for ever", b"join", |_| None::<()>) => unreachable!(),
        () = eventually("the zombie to stop", latched) => {}
    }
    cycles(zombie.grpc_addr(), 2).await;
    assert_eq!((fenced(&zombie).await, calls()), (3.0, [22; 2]), "no call of the zombie reached the cloud");

    b.rollup(vec![pods(2 * 3)]).await;
    b.work_until_all(1, MachineState::Configured, b"join").await;
    assert_eq!(fenced(&successor).await, 0.0);
    stop(zombie).await;
    stop(successor).await;
    cloud.shutdown().await.unwrap();
}
