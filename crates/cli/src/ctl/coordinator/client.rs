//! Calls to the coordinator's leader, and how their results and failures are printed.

use bigfleet_coordinator_client::{CallError, Client};
use bigfleet_net::limits;
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use bigfleet_proto::v1alpha1::{ListShardStatusesRequest, ShardStatusEntry};
use clap::ArgMatches;
use clap::parser::ValueSource;
use serde::Serialize;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::ctl::output::{self, List};
use crate::ctl::{Context, text};
use crate::outcome::{Failure, Outcome};

/// Exit statuses.
pub(super) const OTHER: u8 = 1;
const USAGE: u8 = 2;
pub(super) const NOT_FOUND: u8 = 3;
pub(super) const CONFLICT: u8 = 4;
pub(super) const UNAVAILABLE: u8 = 5;

/// The page size; it is the coordinator's maximum.
pub(super) const PAGE_ROWS: u32 = 10_000;
pub(super) const SEE_SHARDS: &str = "`bigfleet ctl list-shards` shows the registered shards";
pub(super) const CHECK_REPLICAS: &str = "check --coordinator, and that a majority of the replicas is running";

/// Prints the message, and returns a failure that makes `ctl` exit with `status`.
pub(super) fn fail(status: u8, message: &str) -> Failure {
    output::notice(message);
    Failure::Said(status)
}

pub(super) fn admin(channel: Channel) -> CoordinatorAdminClient<Channel> {
    CoordinatorAdminClient::new(channel).max_decoding_message_size(limits::CALL_BYTES)
}

/// Describes a call for its error messages.
#[derive(Clone, Copy, Default)]
pub(super) struct Purpose<'a> {
    /// The operation, worded to follow "cannot".
    what: &'a str,
    is_write: bool,
    if_not_found: &'a str,
    if_conflict: &'a str,
}

impl<'a> Purpose<'a> {
    pub(super) fn read(what: &'a str) -> Self {
        Self { what, ..Self::default() }
    }

    pub(super) fn write(what: &'a str) -> Self {
        Self { is_write: true, ..Self::read(what) }
    }

    /// The remedy for NOT_FOUND.
    pub(super) fn if_not_found(self, remedy: &'a str) -> Self {
        Self { if_not_found: remedy, ..self }
    }

    /// The remedy for ALREADY_EXISTS and ABORTED.
    pub(super) fn if_conflict(self, remedy: &'a str) -> Self {
        Self { if_conflict: remedy, ..self }
    }

    pub(super) fn failure(self, error: &CallError) -> Failure {
        let (status, remedy) = match error {
            CallError::Refused { status, .. } => match status.code() {
                Code::InvalidArgument => (USAGE, String::new()),
                Code::NotFound => (NOT_FOUND, self.if_not_found.to_owned()),
                Code::AlreadyExists | Code::Aborted => (CONFLICT, self.if_conflict.to_owned()),
                Code::Unimplemented => {
                    (OTHER, "--coordinator must be a coordinator's --listen address".to_owned())
                }
                _ => (OTHER, String::new()),
            },
            _ if self.is_write => {
                (UNAVAILABLE, format!("{CHECK_REPLICAS}; the change may still have been applied"))
            }
            _ => (UNAVAILABLE, CHECK_REPLICAS.to_owned()),
        };
        let separator = if remedy.is_empty() { "" } else { "; " };
        fail(status, &format!("cannot {}: {error}{separator}{remedy}", self.what))
    }
}

pub(super) struct Coordinator<'a> {
    pub(super) context: &'a Context,
    pub(super) client: Client,
}

impl<'a> Coordinator<'a> {
    /// Creates a client that connects on its first call.
    pub(super) fn new(context: &'a Context) -> Result<Self, Failure> {
        let client = Client::new(&context.coordinator).map(|client| client.with_tls(context.tls.as_ref()));
        Ok(Self {
            context,
            client: client.map_err(|error| Failure::Usage(format!("--coordinator: {error}")))?,
        })
    }

    /// Makes one call to the leader within `--timeout`.
    pub(super) async fn call<T>(
        &self,
        purpose: Purpose<'_>,
        call: impl AsyncFn(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let answer = self.client.call(self.context.timeout, |channel| call(channel)).await;
        answer.map_err(|error| purpose.failure(&error))
    }

    /// All registered shards, or only `shard_id`, which must then be registered.
    pub(super) async fn shards(&self, shard_id: &str) -> Result<Vec<ShardStatusEntry>, Failure> {
        let request = ListShardStatusesRequest { shard_id: shard_id.to_owned() };
        let list = async |channel| admin(channel).list_shard_statuses(request.clone()).await;
        let shards = self.call(Purpose::read("list shards").if_not_found(SEE_SHARDS), list).await?.shards;
        if shards.is_empty() && !shard_id.is_empty() {
            let address = &self.context.coordinator;
            let message =
                format!("--shard: coordinator {address} has no shard with the id {shard_id:?}; {SEE_SHARDS}");
            return Err(fail(NOT_FOUND, &message));
        }
        Ok(shards)
    }

    /// `--shard` as a filter; empty when it is not given. A misspelt id fails instead of matching nothing.
    pub(super) async fn shard_filter(&self, matches: &ArgMatches) -> Result<String, Failure> {
        // If the flag is not on the command line, its value is the default address of the global `--shard`.
        if matches.value_source("shard") != Some(ValueSource::CommandLine) {
            return Ok(String::new());
        }
        let shard_id = text(matches, "shard");
        self.shards(&shard_id).await?;
        Ok(shard_id)
    }

    /// Prints rows. Table output shows only the first `SHOWN` columns.
    pub(super) fn print_first<const SHOWN: usize, const N: usize, T: Serialize>(
        &self,
        headers: [&'static str; N],
        rows: &[T],
        cells: impl Fn(&T) -> [String; N],
    ) -> Outcome {
        let mut list = List::<SHOWN>::new(self.context, std::array::from_fn(|column| headers[column]));
        list.page(rows, |row| {
            let mut cells = cells(row);
            std::array::from_fn(|column| std::mem::take(&mut cells[column]))
        })?;
        list.finish()
    }

    pub(super) fn print<const N: usize, T: Serialize>(
        &self,
        headers: [&'static str; N],
        rows: &[T],
        cells: impl Fn(&T) -> [String; N],
    ) -> Outcome {
        self.print_first::<N, N, T>(headers, rows, cells)
    }

    /// Reports a change: `line` for people, `value` as JSON or YAML.
    pub(super) fn done(&self, line: String, value: &serde_json::Value) -> Outcome {
        output::document(self.context.format, value, || vec![line])
    }
}

/// Converts an age in milliseconds to whole seconds.
pub(super) fn seconds(milliseconds: i64) -> u64 {
    u64::try_from(milliseconds / 1000).unwrap_or(0)
}
