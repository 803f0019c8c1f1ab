//! Cleaning up Failed machines: listing them, repairing them, and releasing their hosts.
//!
//! The provider's owner asks through the admin socket ([`super::admin_socket`]), and a shard with
//! `DeleteRequest.release_failed`. A machine stays Failed until the back end has finished, so an interrupted
//! clean-up can be repeated.

mod release;
mod requested;

use std::collections::{BTreeSet, HashMap};
use std::path::Path;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use futures::StreamExt as _;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::OwnedWriteHalf;
use tokio_util::sync::CancellationToken;

use self::release::Drain;
pub(super) use self::requested::Requested;
use super::Provider;
use super::admin_socket::Unanswered;
use crate::instance::Instance;
use crate::table::Record;

/// The maximum number of machines that are cleaned up concurrently.
const CONCURRENT: usize = 16;

/// What to do with the selected machines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Action {
    /// Report them and change nothing.
    #[default]
    List,
    /// Set them to what the back end describes, without touching their hosts.
    Repair,
    /// Drain those that are bound, then delete their hosts where the back end can.
    Release,
}

/// An action on the Failed machines that match every filter; without a filter, on all of them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Request {
    /// The action to perform.
    pub action: Action,
    /// Only these ids; empty for any.
    pub machines: BTreeSet<String>,
    /// Only machines bound to this cluster.
    pub cluster: Option<String>,
    /// Only machines whose `last_error` contains this text.
    pub cause: Option<String>,
    /// Report what would be done and change nothing.
    pub dry_run: bool,
    /// Release bound machines without draining them.
    pub skip_drain: bool,
    /// The grace period for pods in a release's Drain, in seconds.
    pub grace_seconds: u32,
}

/// A machine as it was before the action, and the action's result.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    /// The machine's id.
    pub machine: String,
    /// The reference of its recorded host; empty for none.
    pub host: String,
    /// The cluster that it is bound to; empty for none.
    pub cluster: String,
    /// Its price in dollars per hour.
    pub price_per_hour: f64,
    /// Why it failed.
    pub cause: String,
    /// The action taken, or planned in a dry run (empty for a list), or the error that prevented it.
    pub result: Result<String, String>,
}

impl Report {
    fn new(id: &str, machine: &pb::Machine, result: Result<String, String>) -> Self {
        Self {
            machine: id.to_owned(),
            host: machine.host.as_ref().map(|host| host.r#ref.clone()).unwrap_or_default(),
            cluster: machine.cluster.clone(),
            price_per_hour: machine.price_per_hour,
            cause: machine.last_error.clone(),
            result,
        }
    }
}

/// Why a clean-up did not complete.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The provider could not be reached, or stopped midway.
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    /// The provider refused the whole request.
    #[error("the provider refused, and nothing was changed: {0}")]
    Refused(String),
}

/// A request on the admin socket.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Envelope {
    pub(super) cleanup: Request,
}

/// One line of the reply. A provider that does not support the request also replies with `refused`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    Machine(Report),
    Refused(String),
    End,
}

/// Sends `request` to the provider whose admin socket is at `path`, and calls `report` as each machine is finished.
///
/// # Errors
/// The provider rejects the request or does not finish its reply. Errors for single machines are in their reports.
pub async fn run(path: &Path, request: &Request, mut report: impl FnMut(Report)) -> Result<(), Error> {
    let asking = async {
        let mut stream = UnixStream::connect(path).await?;
        stream.write_all(&json_line(&Envelope { cleanup: request.clone() })?).await?;
        let mut lines = BufReader::new(stream).lines();
        while let Some(line) = lines.next_line().await? {
            match serde_json::from_str(&line)? {
                Line::Machine(machine) => report(machine),
                Line::Refused(reason) => return Ok(Err(Error::Refused(reason))),
                Line::End => return Ok(Ok(())),
            }
        }
        Err(std::io::ErrorKind::UnexpectedEof.into())
    };
    asking.await.map_err(|source| Unanswered::new(path, source))?
}

fn json_line(value: &impl Serialize) -> std::io::Result<Vec<u8>> {
    Ok([serde_json::to_vec(value)?, b"\n".to_vec()].concat())
}

impl Request {
    fn selects(&self, id: &MachineId, record: &Record) -> bool {
        if record.state() != MachineState::Failed
            || !(self.machines.is_empty() || self.machines.contains(id.as_str()))
        {
            return false;
        }
        let machine = record.machine();
        self.cluster.as_ref().is_none_or(|cluster| machine.cluster == *cluster)
            && self.cause.as_ref().is_none_or(|cause| machine.last_error.contains(cause))
    }
}

impl Provider {
    /// Executes `request` and writes the reply to `out`. If the caller disconnects, machines in progress are
    /// finished and no others are started.
    pub(super) async fn clean_up(&self, request: &Request, mut out: OwnedWriteHalf) -> std::io::Result<()> {
        let changes = request.action != Action::List && !request.dry_run;
        let _exclusive = if changes { Some(self.shared.repairing.lock().await) } else { None };
        // Whether a single-use host may be terminated depends on its present state.
        if let (Some(driver), Action::Release) = (&self.shared.driver, request.action)
            && let Err(error) = driver.poll(self).await
        {
            return out.write_all(&json_line(&Line::Refused(error.to_string()))?).await;
        }
        for id in &request.machines {
            if let Err(reason) = self.check_failed(id) {
                let report = Report::new(id, &pb::Machine::default(), Err(reason));
                out.write_all(&json_line(&Line::Machine(report))?).await?;
            }
        }
        // Selected first, so that the description is newer than each failure.
        let failed =
            self.scan(|id, record| request.selects(id, record).then(|| (id.clone(), record.clone()))).await;
        let described = if request.action == Action::List || failed.is_empty() {
            Vec::new()
        } else {
            match self.described().await {
                Ok(described) => described,
                Err(error) => return out.write_all(&json_line(&Line::Refused(error.to_string()))?).await,
            }
        };
        let described: HashMap<&str, &Instance> = described.iter().map(|i| (i.id.as_str(), i)).collect();
        let (described, caller_left) = (&described, CancellationToken::new());
        let mut reports = futures::stream::iter(failed)
            .take_while(|_| std::future::ready(!caller_left.is_cancelled()))
            .map(|(id, record)| async move {
                let instance = described.get(id.as_str()).copied();
                let result = match request.action {
                    Action::List => Ok(String::new()),
                    Action::Repair => self.repair_selected(&id, instance, request.dry_run).await,
                    Action::Release => {
                        let drain = if request.skip_drain { Drain::Skip } else { Drain::Required };
                        self.release(&id, &record, instance, request, drain).await
                    }
                };
                if changes {
                    let action = if request.action == Action::Release { "release" } else { "repair" };
                    match &result {
                        Ok(result) => {
                            tracing::info!(machine = %id, action, result, "cleaned up a Failed machine")
                        }
                        Err(error) => {
                            tracing::warn!(machine = %id, action, error, "cannot clean up a Failed machine")
                        }
                    }
                }
                Report::new(id.as_str(), &record.machine(), result)
            })
            .buffer_unordered(CONCURRENT)
            .boxed();
        while let Some(report) = reports.next().await {
            if out.write_all(&json_line(&Line::Machine(report))?).await.is_err() {
                caller_left.cancel();
            }
        }
        out.write_all(&json_line(&Line::End)?).await
    }

    /// Checks that `id` is a Failed machine. The error is a message for the user.
    pub(super) fn check_failed(&self, id: &str) -> Result<(), String> {
        match self.shared.journal.read().record(id).map(Record::state) {
            None => Err(format!("there is no machine {id:?}")),
            Some(MachineState::Failed) => Ok(()),
            Some(other) => Err(format!("{id:?} is {other}, and only Failed machines are repaired")),
        }
    }

    async fn repair_selected(
        &self,
        id: &MachineId,
        instance: Option<&Instance>,
        dry_run: bool,
    ) -> Result<String, String> {
        if self.shared.driver.is_some() {
            return Err("a single-use machine cannot be repaired; use --release".to_owned());
        }
        let instance = instance.ok_or_else(|| format!("the back end does not describe {id:?}"))?;
        instance.validate(self.shared.options.require_zone).map_err(|error| error.to_string())?;
        if !dry_run {
            let changed = self.change_one(id.as_str(), |table| table.plan_repair(instance)).await;
            if !changed.map_err(|error| error.to_string())? {
                return Err(release::MOVED_ON.to_owned());
            }
        }
        Ok(if instance.host.is_some() { MachineState::Idle } else { MachineState::Speculative }.to_string())
    }
}
