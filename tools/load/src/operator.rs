//! A light operator: one session on a TCP connection of its own.
//!
//! It repeats its roll-up on a timer, sends one at once when its demand changes or is met, and answers every request
//! without delay. It never reconnects: under the loads of this crate a lost session is a failure.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, bail, ensure};
use bigfleet_net::channel;
use bigfleet_proto::v1alpha1::operator_message::Payload as Request;
use bigfleet_proto::v1alpha1::shard_client::ShardClient;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{Acknowledgement, BootstrapBlobResponse, Hello, OperatorMessage, ReclaimAck};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_stream::wrappers::UnboundedReceiverStream;

use crate::cluster::{Cluster, Model, Need};

/// About the size of a kubeadm join script.
static BLOB: [u8; 1024] = [b'#'; 1024];

/// How an operator connects and what it sends.
#[derive(Debug, Clone)]
pub struct Options {
    /// Timings and TLS of the connection.
    pub channel: channel::Options,
    /// Whether roll-ups carry units and node reports.
    pub reports: bool,
    /// The time between two roll-ups.
    pub rollup_interval: Duration,
}

impl Default for Options {
    /// The real operator's interval, in plaintext and without node reports.
    fn default() -> Self {
        Self {
            channel: channel::Options::default(),
            reports: false,
            rollup_interval: Duration::from_secs(10),
        }
    }
}

/// An operator's session state and counters.
#[derive(Debug, Clone, Default)]
pub struct Status {
    /// The cluster has exactly the machines that it asks for, and the shard has acknowledged its last change.
    pub settled: bool,
    /// Machines that joined during the session.
    pub binds: u32,
    /// Machines that the shard asked to drain.
    pub reclaims: u32,
    /// Roll-ups that the shard acknowledged.
    pub rollups: u32,
    /// Why the session ended.
    pub error: Option<String>,
}

/// When each machine joined, and its id.
pub(crate) type Joins = mpsc::UnboundedSender<(Instant, String)>;

/// A running operator. Dropping it closes the session.
#[derive(Debug)]
pub struct Operator {
    /// The cluster's id.
    pub cluster: String,
    needs: watch::Sender<Vec<Need>>,
    status: Arc<Mutex<Status>>,
    task: JoinHandle<()>,
}

impl Operator {
    /// Connects to the shard at `addr` in the background. `phase`, from 0 to 1, places the periodic roll-ups within their
    /// interval, so that those of many operators arrive evenly.
    #[must_use]
    pub fn start(addr: &str, cluster: String, needs: Vec<Need>, options: &Options, phase: f64) -> Self {
        let model = Box::new(Cluster::new(cluster.clone(), options.reports, needs.clone()));
        Self::start_with(addr, cluster, model, needs, options, phase, (&[], None))
    }

    /// [`Self::start`] for any kind of cluster, which may accept named providers.
    pub(crate) fn start_with(
        addr: &str,
        cluster: String,
        model: Box<dyn Model>,
        needs: Vec<Need>,
        options: &Options,
        phase: f64,
        (providers, joins): (&[String], Option<Joins>),
    ) -> Self {
        let (out, frames) = mpsc::unbounded_channel();
        let status = Arc::<Mutex<Status>>::default();
        let mut session = Session {
            cluster: model,
            options: options.clone(),
            status: status.clone(),
            joins,
            out,
            resynced: false,
            sent: 0,
            last_change: 0,
            acknowledged: 0,
        };
        session.send(Request::Hello(Hello {
            cluster_id: cluster.clone(),
            protocol_version: "v1alpha1".into(),
            providers: providers.to_vec(),
            cluster_uid: String::new(),
        }));
        let (needs, changes) = watch::channel(needs);
        let addr = addr.to_owned();
        let task = tokio::spawn(async move {
            if let Err(error) = session.run(&addr, frames, changes, phase).await {
                lock(&session.status).error = Some(format!("{error:#}"));
            }
        });
        Self { cluster, needs, status, task }
    }

    /// The cluster's demand.
    #[must_use]
    pub fn needs(&self) -> Vec<Need> {
        self.needs.borrow().clone()
    }

    /// Replaces the cluster's demand.
    pub fn set_needs(&self, needs: Vec<Need>) {
        let mut status = lock(&self.status);
        status.settled = false;
        self.needs.send_replace(needs);
    }

    /// Returns the current session state and counters.
    #[must_use]
    pub fn status(&self) -> Status {
        lock(&self.status).clone()
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(status: &Mutex<Status>) -> MutexGuard<'_, Status> {
    status.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Session {
    joins: Option<Joins>,
    cluster: Box<dyn Model>,
    options: Options,
    status: Arc<Mutex<Status>>,
    out: mpsc::UnboundedSender<OperatorMessage>,
    /// The shard has replayed the cluster's machines. A roll-up before that would list running pods as pending.
    resynced: bool,
    /// Timestamps of the last roll-up that was sent, that announced a change, and that was acknowledged.
    sent: i64,
    last_change: i64,
    acknowledged: i64,
}

impl Session {
    async fn run(
        &mut self,
        addr: &str,
        frames: mpsc::UnboundedReceiver<OperatorMessage>,
        mut needs: watch::Receiver<Vec<Need>>,
        phase: f64,
    ) -> Result<()> {
        let mut client = ShardClient::new(channel::connect_lazy(addr, &self.options.channel)?);
        let mut stream = client.session(UnboundedReceiverStream::new(frames)).await?.into_inner();
        let interval = self.options.rollup_interval;
        let mut timer = tokio::time::interval_at(Instant::now() + interval.mul_f64(phase), interval);
        timer.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                frame = stream.message() => {
                    if let Some(payload) = frame?.context("the shard closed the session")?.payload {
                        self.receive(payload)?;
                    }
                }
                Ok(()) = needs.changed(), if self.resynced => {
                    self.cluster.set_needs(needs.borrow_and_update().clone());
                    self.send_change();
                }
                _ = timer.tick(), if self.resynced => self.send_rollup(),
            }
            let mut status = lock(&self.status);
            status.settled = self.resynced
                && self.acknowledged >= self.last_change
                && self.cluster.is_satisfied()
                && !needs.has_changed().unwrap_or(false);
        }
    }

    fn receive(&mut self, payload: Payload) -> Result<()> {
        match payload {
            Payload::Ack(ack) => self.receive_ack(&ack)?,
            Payload::BootstrapRequest(request) => {
                self.send(Request::BootstrapResponse(BootstrapBlobResponse {
                    request_id: request.request_id,
                    user_data: BLOB.as_slice().into(),
                    ttl_seconds: 600,
                    error: String::new(),
                }))
            }
            Payload::ReclaimInstruction(instruction) => {
                let nodes = u32::try_from(instruction.nodes.len())?;
                lock(&self.status).reclaims += nodes;
                let (instruction_id, nodes_started) = (instruction.instruction_id, nodes.try_into()?);
                self.send(Request::ReclaimAck(ReclaimAck {
                    instruction_id,
                    nodes_started,
                    ..ReclaimAck::default()
                }));
                if instruction.proposal {
                    instruction.nodes.iter().for_each(|id| self.cluster.drain(id));
                    self.send_change();
                }
            }
            Payload::NodeStateUpdate(update) => {
                let id = self.joins.as_ref().map(|_| update.machine_id.clone());
                if self.cluster.observe(update).map_err(|reason| anyhow!(reason))? && self.resynced {
                    lock(&self.status).binds += 1;
                    if let Some((joins, id)) = self.joins.as_ref().zip(id) {
                        joins.send((Instant::now(), id))?;
                    }
                    // Without this, a short ramp would end before the shard has processed the node report,
                    // and miss that cost.
                    if self.options.reports && self.cluster.is_satisfied() {
                        self.send_change();
                    }
                }
            }
            Payload::AvailableCapacity(_)
            | Payload::PlacementUpdate(_)
            | Payload::PriceList(_)
            | Payload::PriceChanges(_)
            | Payload::PriceAdjustments(_) => {}
        }
        Ok(())
    }

    fn receive_ack(&mut self, ack: &Acknowledgement) -> Result<()> {
        match ack.echo.as_str() {
            "hello" => {
                ensure!(ack.placement || !self.options.reports, "the shard does not know node reports")
            }
            "resync" => {
                self.resynced = true;
                self.send_change();
            }
            "rollup" if ack.reason.is_empty() => {
                self.acknowledged = ack.rollup_timestamp_unix_nanos;
                lock(&self.status).rollups += 1;
            }
            "rollup" | "rollup_rejected" => bail!("the shard did not accept a roll-up: {}", ack.reason),
            _ => {}
        }
        Ok(())
    }

    fn send_change(&mut self) {
        self.send_rollup();
        self.last_change = self.sent;
    }

    fn send_rollup(&mut self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        self.sent = i64::try_from(now).unwrap_or(0).max(self.sent + 1);
        let rollup = self.cluster.rollup(self.sent);
        self.send(Request::Rollup(rollup));
    }

    fn send(&self, payload: Request) {
        // When the stream has ended, its reading half reports why.
        drop(self.out.send(OperatorMessage { payload: Some(payload) }));
    }
}
