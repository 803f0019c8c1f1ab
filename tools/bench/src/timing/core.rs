//! Drives a shard's control core as its I/O shell does, but without the network. Input is decoded and
//! validated, and frames for operators are encoded.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use bigfleet_engine::{Event, Policy};
use bigfleet_proto::frames::{self, OperatorFrame};
use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, Machine, MachineList, OperatorMessage, shard_message};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::control::{Config, Control};
use bigfleet_shard::io::{CallId, Ingest, Input, Known, Listing, Output, Published, SessionId, Update};
use bigfleet_shard::metrics::Metrics;
use bigfleet_types::chance::Seeded;
use bigfleet_types::{ClusterId, Need, UnixNanos};
use prometheus_client::registry::Registry;
use prost::Message as _;
use prost::bytes::Bytes;

use crate::extensions::Extensions;
use crate::sizing::Tally;
use crate::workload::{START, Workload};

/// A fleet and its demand in wire format.
pub(super) struct Wire {
    /// The encoded List response.
    pub(super) list: Vec<u8>,
    /// One roll-up frame per cluster.
    pub(super) rollups: Vec<(ClusterId, Vec<u8>)>,
    pub(super) made: Tally,
}

impl Wire {
    /// Encodes a workload's initial state.
    pub(super) fn of(workload: &dyn Workload) -> Result<Self> {
        let (mut list, mut rollups) = (Vec::new(), Vec::new());
        let mut failed = None;
        let made = workload.fill(&mut |event| match event {
            Event::Machine { machine, .. } => {
                // Concatenated protobuf messages decode as one message with all their repeated elements.
                let one = MachineList { machines: vec![Machine::from(&*machine)], ..MachineList::default() };
                if let Err(error) = one.encode(&mut list) {
                    failed = Some(error);
                }
            }
            Event::Demand { cluster, rows, .. } => {
                let frame = rollup(&cluster, &rows, workload.extensions(), 0);
                rollups.push((cluster, frame));
            }
            Event::Heard(_) | Event::Removed(_) | Event::DemandChanged { .. } | Event::NodeReport { .. } => {}
        })?;
        failed.map_or(Ok(Self { list, rollups, made }), |error| Err(error).context("cannot encode a machine"))
    }

    /// The total size in bytes.
    pub(super) fn bytes(&self) -> u64 {
        (self.list.len() + self.rollups.iter().map(|(_, frame)| frame.len()).sum::<usize>()) as u64
    }
}

/// Encodes a cluster's roll-up for a round as a frame.
pub(super) fn rollup(
    cluster: &ClusterId,
    rows: &[Need],
    extensions: Option<&Extensions>,
    round: u64,
) -> Vec<u8> {
    let mut needs = ClusterCapacityNeeds {
        cluster_id: cluster.to_string(),
        timestamp_unix_nanos: START.0,
        needs: rows.iter().map(Into::into).collect(),
        ..ClusterCapacityNeeds::default()
    };
    if let Some(extensions) = extensions {
        extensions.extend(&mut needs, cluster, rows, round);
    }
    OperatorMessage { payload: Some(Payload::Rollup(needs)) }.encode_to_vec()
}

/// Extracts the encoded roll-up from a frame.
pub(super) fn rollup_in(frame: &[u8]) -> Result<Bytes> {
    match OperatorFrame::decode(frame).context("a frame of the benchmark is none")?.payload {
        Some(frames::Payload::Rollup(rollup)) => Ok(rollup),
        other => anyhow::bail!("the benchmark wrote {other:?} instead of a roll-up"),
    }
}

/// A List after validation.
pub(super) struct Answer {
    call: CallId,
    known: Box<Known>,
    pub(super) listing: Listing,
}

/// The core of one shard.
pub(super) struct Core {
    control: Control,
    /// The ingest state that each session's task keeps.
    /// By session.
    clusters: BTreeMap<u64, ClusterId>,
    ingests: BTreeMap<u64, Ingest>,
    /// The List call whose response the core is waiting for.
    list: Option<(CallId, Box<Known>)>,
    published: Option<Arc<Published>>,
    /// The reason for the last roll-up that was rejected or held.
    refusal: Option<String>,
    /// The number of frames sent to operators.
    pub(super) frames: u64,
}

impl Core {
    /// Creates a core that has just started and has requested its first List.
    pub(super) fn new(policy: Policy) -> Self {
        let config = Config { policy, ..Config::default() };
        let metrics = Metrics::register(&mut Registry::default());
        let control = Control::new(config, Box::new(Seeded::new(1)), metrics);
        let mut core = Self {
            control,
            clusters: BTreeMap::new(),
            ingests: BTreeMap::new(),
            list: None,
            published: None,
            refusal: None,
            frames: 0,
        };
        core.control.poll(START);
        core.carry_out();
        core
    }

    /// Parses and validates the response to the pending List call.
    pub(super) fn read_list(&mut self, bytes: &[u8]) -> Result<Answer> {
        let (call, mut known) = self.list.take().context("the core asked for no List")?;
        let listing = Listing::read(&mut known, bytes, &OwnIds::default())?;
        // Simulated hosts have no disks.
        known.set_wipes_disks(true);
        ensure!(
            listing.changed.iter().all(|record| record.record.is_ok()),
            "validation refuses records of the benchmark"
        );
        Ok(Answer { call, known, listing })
    }

    /// Applies a validated List response to the core.
    pub(super) fn list(&mut self, answer: Answer) {
        let Answer { call, known, listing } = answer;
        self.control.handle(START, Input::Listed { call, known, result: Ok(listing) });
        self.carry_out();
    }

    /// Advances time by one cycle interval, so that the core requests its next List. A cycle may run.
    pub(super) fn wait_for_list(&mut self) -> Result<()> {
        let late = START.after(self.control.config().cycle_interval);
        self.control.poll(late);
        self.carry_out();
        ensure!(self.list.is_some(), "the core does not ask for a List after an interval");
        Ok(())
    }

    /// Opens a session for a cluster, as an operator's Hello does.
    pub(super) fn hello(&mut self, session: u64, cluster: &ClusterId) {
        self.clusters.insert(session, cluster.clone());
        let session = SessionId(session);
        self.control.handle(START, Input::hello(session, cluster.clone()));
        self.carry_out();
    }

    /// Validates a cluster's roll-up, as its session's task does.
    pub(super) fn accept(&mut self, session: u64, cluster: &ClusterId, message: &[u8]) -> Result<Update> {
        let ingest = self.ingests.entry(session).or_default();
        ingest.accept(cluster, message).context("validation refuses the benchmark's roll-up")
    }

    /// Applies the changed rows of a cluster's roll-up to the core.
    pub(super) fn rollup(&mut self, session: u64, rows: Update) {
        let position = self.control.position(SessionId(session));
        self.control
            .handle(START, Input::Rollup { position, timestamp_unix_nanos: START.0, update: Ok(rows) });
        self.carry_out();
    }

    /// Validates an encoded roll-up, including units and node report, and applies it to the core.
    pub(super) fn rollup_bytes(&mut self, now: UnixNanos, session: u64, message: Bytes) {
        let ingest = self.ingests.entry(session).or_default();
        let position = self.control.position(SessionId(session));
        self.control.handle(now, Input::encoded_rollup(position, &self.clusters[&session], ingest, &message));
        self.carry_out();
    }

    /// Runs the cycle that is due. Fails if a roll-up was refused or held before it.
    pub(super) fn cycle(&mut self, now: UnixNanos) -> Result<Arc<Published>> {
        if let Some(reason) = &self.refusal {
            anyhow::bail!("the shard does not accept a roll-up of the benchmark: {reason}");
        }
        self.published = None;
        self.control.poll(now);
        self.carry_out();
        self.published.take().context("no cycle was due")
    }

    /// Returns the numbers of machines and rows in the core.
    pub(super) fn holds(&self) -> (u64, u64) {
        (self.control.machines().count() as u64, self.control.metrics().demand_rows.get().unsigned_abs())
    }

    /// Handles the core's outputs as the shell does, without sending anything.
    fn carry_out(&mut self) {
        for output in self.control.drain_outputs() {
            match output {
                Output::List { call, known } => self.list = Some((call, known)),
                Output::Send { message, .. } => {
                    black_box(message.encode_to_vec());
                    self.frames += 1;
                    if let Some(shard_message::Payload::Ack(ack)) = &message.payload
                        && !ack.reason.is_empty()
                    {
                        self.refusal = Some(ack.reason.clone());
                    }
                }
                Output::Publish(published) => self.published = Some(published),
                _ => {}
            }
        }
    }
}
