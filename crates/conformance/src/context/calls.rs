//! The six gRPC calls, each recorded for the report.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::duration;
use tonic::{Response, Status};

use super::only_cluster::Machines;
use super::{Context, map};
use crate::check::{Check, ok, shown};
use crate::record;

/// The default cluster, for calls in which it is irrelevant.
pub(crate) const CLUSTER: &str = "conformance-cluster";
const BLOB: &[u8] = b"#cloud-config\n# conformance\n";

/// A fencing token. The zero token denotes a caller without fencing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Token {
    pub(crate) shard: String,
    pub(crate) epoch: i64,
    pub(crate) sequence: i64,
}

/// The token of a shard's call.
pub(crate) fn token(shard: &str, epoch: i64, sequence: i64) -> Token {
    Token { shard: shard.to_owned(), epoch, sequence }
}

impl Token {
    pub(crate) fn shown(&self) -> String {
        if *self == Self::default() {
            return "without a fencing token".to_owned();
        }
        format!("shard_id={:?} shard_epoch={} sequence_number={}", self.shard, self.epoch, self.sequence)
    }
}

/// A call that changes a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Create,
    Configure,
    Drain,
    Delete,
}

impl Kind {
    pub(crate) const ALL: [Self; 4] = [Self::Create, Self::Configure, Self::Drain, Self::Delete];
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "Create",
            Self::Configure => "Configure",
            Self::Drain => "Drain",
            Self::Delete => "Delete",
        })
    }
}

/// The default metadata, for calls in which it is irrelevant.
pub(crate) fn metadata() -> BTreeMap<String, String> {
    map(&[("bigfleet.lucy.sh/assigned-priority", "7"), ("conformance/unknown", "kept")])
}

type Answer<T> = Result<T, Status>;

impl Context {
    async fn recorded<T: Machines>(
        &self,
        sent: String,
        call: impl Future<Output = Answer<Response<T>>>,
        show: impl FnOnce(&T) -> String,
    ) -> Answer<T> {
        let limit = self.settings.call;
        let answer = match tokio::time::timeout(limit, call).await {
            Ok(answer) => answer.map(Response::into_inner),
            Err(_) => {
                Err(Status::deadline_exceeded(format!("no response within {}", duration::print(limit))))
            }
        };
        let received = match &answer {
            Ok(message) => show(message),
            Err(status) => shown(status),
        };
        self.log.add(sent, received);
        answer.map(|response| self.translate_response(response))
    }

    pub(crate) async fn create_as(&self, id: &str, token: &Token) -> Answer<pb::TransitionAck> {
        let caller = self.caller(token)?;
        let token = &caller.token;
        let request = pb::CreateRequest {
            machine_id: id.to_owned(),
            shard_id: token.shard.clone(),
            shard_epoch: token.epoch,
            sequence_number: token.sequence,
        };
        let sent = format!("Create machine_id={id:?} {}", token.shown());
        let answer = self.recorded(sent, caller.grpc.clone().create(request), record::ack).await;
        self.answered(caller);
        answer
    }

    /// Under TLS, sends a Create with the certificate of `shard`, regardless of the shard id in `token`.
    pub(crate) async fn create_over(
        &self,
        shard: &str,
        id: &str,
        token: &Token,
    ) -> Answer<pb::TransitionAck> {
        let request = pb::CreateRequest {
            machine_id: id.to_owned(),
            shard_id: token.shard.clone(),
            shard_epoch: token.epoch,
            sequence_number: token.sequence,
        };
        let sent = format!("Create as {shard:?} machine_id={id:?} {}", token.shown());
        let mut grpc = self.client_of(shard)?;
        self.recorded(sent, grpc.create(request), record::ack).await
    }

    pub(crate) async fn configure_as(
        &self,
        id: &str,
        cluster: &str,
        metadata: &BTreeMap<String, String>,
        blob: &[u8],
        token: &Token,
    ) -> Answer<pb::TransitionAck> {
        let caller = self.caller(token)?;
        let token = &caller.token;
        let mut request = pb::ConfigureRequest {
            machine_id: id.to_owned(),
            cluster_id: cluster.to_owned(),
            bootstrap_blob: blob.to_vec().into(),
            shard_id: token.shard.clone(),
            shard_epoch: token.epoch,
            sequence_number: token.sequence,
            shard_metadata: metadata.clone(),
        };
        self.translate_request(&mut request).await;
        let cluster = &request.cluster_id;
        let sent = format!(
            "Configure machine_id={id:?} cluster_id={cluster:?} bootstrap_blob={} bytes shard_metadata={} {}",
            blob.len(),
            record::metadata(metadata),
            token.shown()
        );
        let answer = self.recorded(sent, caller.grpc.clone().configure(request), record::ack).await;
        self.answered(caller);
        answer
    }

    pub(crate) async fn drain_as(&self, id: &str, grace: i64, token: &Token) -> Answer<pb::TransitionAck> {
        let caller = self.caller(token)?;
        let token = &caller.token;
        let request = pb::DrainRequest {
            machine_id: id.to_owned(),
            grace_period_seconds: grace,
            shard_id: token.shard.clone(),
            shard_epoch: token.epoch,
            sequence_number: token.sequence,
        };
        let sent = format!("Drain machine_id={id:?} grace_period_seconds={grace} {}", token.shown());
        let answer = self.recorded(sent, caller.grpc.clone().drain(request), record::ack).await;
        self.answered(caller);
        answer
    }

    pub(crate) async fn delete_as(&self, id: &str, token: &Token) -> Answer<pb::TransitionAck> {
        let caller = self.caller(token)?;
        let token = &caller.token;
        let request = pb::DeleteRequest {
            machine_id: id.to_owned(),
            shard_id: token.shard.clone(),
            shard_epoch: token.epoch,
            sequence_number: token.sequence,
            release_failed: false,
        };
        let sent = format!("Delete machine_id={id:?} {}", token.shown());
        let answer = self.recorded(sent, caller.grpc.clone().delete(request), record::ack).await;
        self.answered(caller);
        answer
    }

    /// Makes a mutating call of `kind` with default arguments.
    pub(crate) async fn act(&self, kind: Kind, id: &str, token: &Token) -> Answer<pb::TransitionAck> {
        match kind {
            Kind::Create => self.create_as(id, token).await,
            Kind::Configure => self.configure_as(id, CLUSTER, &metadata(), BLOB, token).await,
            Kind::Drain => self.drain_as(id, 5, token).await,
            Kind::Delete => self.delete_as(id, token).await,
        }
    }

    pub(crate) async fn create(&self, id: &str) -> Answer<pb::TransitionAck> {
        self.create_as(id, &Token::default()).await
    }

    pub(crate) async fn configure(
        &self,
        id: &str,
        cluster: &str,
        metadata: &BTreeMap<String, String>,
    ) -> Answer<pb::TransitionAck> {
        self.configure_as(id, cluster, metadata, BLOB, &Token::default()).await
    }

    pub(crate) async fn drain(&self, id: &str, grace: i64) -> Answer<pb::TransitionAck> {
        self.drain_as(id, grace, &Token::default()).await
    }

    pub(crate) async fn delete(&self, id: &str) -> Answer<pb::TransitionAck> {
        self.delete_as(id, &Token::default()).await
    }

    pub(crate) async fn get(&self, id: &str) -> Answer<pb::Machine> {
        let request = pb::MachineRef { id: id.to_owned() };
        self.recorded(format!("Get id={id:?}"), self.grpc.clone().get(request), record::machine).await
    }

    /// Gets a machine, and fails the probe if the call fails.
    pub(crate) async fn machine(&self, id: &str) -> Check<pb::Machine> {
        ok(&format!("Get of {id}"), self.get(id).await)
    }

    pub(crate) async fn list(&self, filter: pb::ListFilter) -> Answer<pb::MachineList> {
        self.recorded(record::filter(&filter), self.grpc.clone().list(filter), record::list).await
    }

    /// Lists the machines in any of `states`, or all machines if it is empty.
    pub(crate) async fn listed(&self, states: &[pb::MachineState]) -> Check<Vec<pb::Machine>> {
        let states = states.iter().map(|state| i32::from(*state)).collect();
        let filter = pb::ListFilter { states, ..pb::ListFilter::default() };
        Ok(ok("List", self.list(filter).await)?.machines)
    }

    /// Lists at most `most` machines (0: all) that changed since `cursor`.
    pub(crate) async fn since(&self, cursor: &[u8], most: i32) -> Check<pb::MachineList> {
        let since_revision = cursor.to_vec().into();
        let filter = pb::ListFilter { since_revision, max_results: most, ..pb::ListFilter::default() };
        ok("List since a cursor", self.list(filter).await)
    }

    /// Returns the provider's current List cursor.
    pub(crate) async fn cursor(&self) -> Check<Vec<u8>> {
        Ok(ok("List", self.list(pb::ListFilter::default()).await)?.revision.to_vec())
    }
}
