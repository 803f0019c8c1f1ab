//! Runs the leader election against an API server.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Clock, UnixNanos};
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ObjectMeta, PostParams};
use kube::{Client, ResourceExt};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::record::{Election, Record, Step};
use super::{Options, Term};
use crate::api_error;

/// A candidate in a leader election.
#[derive(Clone)]
pub struct Elector {
    api: Api<Lease>,
    options: Options,
    clock: Arc<dyn Clock>,
}

/// A held lease that is renewed in the background. Dropping this stops the renewal, and the lease then
/// expires.
#[derive(Debug)]
pub struct Leadership {
    term: Term,
    stop: CancellationToken,
    transitions: i32,
    renewal: AbortOnDropHandle<()>,
}

impl Elector {
    /// Creates an elector that measures time with `clock`.
    #[must_use]
    pub fn new(client: Client, options: Options, clock: Arc<dyn Clock>) -> Self {
        Self { api: Api::namespaced(client, &options.namespace), options, clock }
    }

    /// Waits to acquire the lease, then keeps renewing it. Returns `None` if `stop` is cancelled first.
    ///
    /// All API errors are retried. `standing_by` is called whenever another process is found to be the
    /// leader.
    pub async fn acquire(
        &self,
        stop: &CancellationToken,
        mut standing_by: impl FnMut(),
    ) -> Option<Leadership> {
        self.acquire_watching(stop, |_| standing_by()).await
    }

    /// As [`Self::acquire`], and passes `standing_by` the identity of the last holder seen, which may be empty.
    pub async fn acquire_watching(
        &self,
        stop: &CancellationToken,
        mut standing_by: impl FnMut(&str),
    ) -> Option<Leadership> {
        let mut election = Election::new(&self.options);
        let mut logged_holder = String::new();
        loop {
            let tried = tokio::time::timeout(self.options.renew_deadline, self.attempt(&mut election));
            let outcome = tokio::select! {
                outcome = tried => outcome,
                () = stop.cancelled() => return None,
            };
            match outcome {
                Ok(Ok(true)) => return Some(self.lead(election)),
                Ok(Ok(false)) => {
                    let holder = election.observed().map_or("", |record| record.holder.as_str());
                    standing_by(holder);
                    if logged_holder != holder {
                        logged_holder = holder.to_owned();
                        tracing::info!(
                            lease = self.options.name,
                            holder,
                            "another replica holds the leader lease; waiting"
                        );
                    }
                }
                Ok(Err(error)) => {
                    tracing::warn!(
                        lease = self.options.name,
                        error = api_error::describe(&error),
                        "cannot acquire the leader lease; retrying"
                    );
                }
                Err(_) => tracing::warn!(
                    lease = self.options.name,
                    "cannot acquire the leader lease: the API server did not answer in time; retrying"
                ),
            }
            tokio::select! {
                () = tokio::time::sleep(self.options.retry) => {}
                () = stop.cancelled() => return None,
            }
        }
    }

    fn lead(&self, mut election: Election) -> Leadership {
        let (term, stop) = (Term::new(self.clock.clone(), election.deadline()), CancellationToken::new());
        let transitions = election.transitions();
        tracing::info!(
            lease = self.options.name,
            identity = self.options.identity,
            transitions,
            "acquired the leader lease; leading"
        );
        let (elector, kept, end) = (self.clone(), term.clone(), stop.clone());
        let renewal = tokio::spawn(async move {
            let released = elector.keep(&mut election, &kept, &end).await;
            if !released {
                tracing::error!(lease = elector.options.name, "lost the leader lease");
            }
            kept.lost.cancel();
        });
        Leadership { term, stop, transitions, renewal: AbortOnDropHandle::new(renewal) }
    }

    /// Renews the lease until it is lost (returns `false`) or released (returns `true`).
    async fn keep(&self, election: &mut Election, term: &Term, stop: &CancellationToken) -> bool {
        loop {
            let left = election.remaining(self.clock.now());
            tokio::select! {
                () = tokio::time::sleep(self.options.retry.min(left)) => {}
                () = stop.cancelled() => {
                    term.extend(UnixNanos(0));
                    self.release(election).await;
                    return true;
                }
            }
            let left = election.remaining(self.clock.now());
            let tried = tokio::time::timeout(left, self.attempt(election));
            match tried.await {
                Ok(Ok(true)) => term.extend(election.deadline()),
                // Another replica holds the lease, so retrying is pointless.
                Ok(Ok(false)) => return false,
                Ok(Err(error)) => tracing::warn!(
                    lease = self.options.name,
                    error = api_error::describe(&error),
                    "cannot renew the leader lease"
                ),
                Err(_) => tracing::warn!(
                    lease = self.options.name,
                    "cannot renew the leader lease: the API server did not answer in time"
                ),
            }
            if !election.leads(self.clock.now()) {
                return false;
            }
        }
    }

    /// Reads the lease and writes it if the election rules allow. Returns whether this process now holds it.
    async fn attempt(&self, election: &mut Election) -> kube::Result<bool> {
        let name = &self.options.name;
        let began = self.clock.now();
        let found = with_timeout(&self.options, self.api.get_opt(name)).await?;
        let step = election.read(self.clock.now(), found.as_ref().map(record));
        let written = match (step, found) {
            (Step::Wait, _) => return Ok(false),
            (Step::Create, _) | (_, None) => {
                let metadata = ObjectMeta { name: Some(name.clone()), ..ObjectMeta::default() };
                let lease = Lease { metadata, spec: Some(self.spec(began, None, true)) };
                with_timeout(&self.options, self.api.create(&PostParams::default(), &lease)).await
            }
            (Step::Renew | Step::Take, Some(mut lease)) => {
                lease.spec = Some(self.spec(began, lease.spec.as_ref(), step == Step::Take));
                // The update carries the resource version that was read, so only the first writer succeeds.
                with_timeout(&self.options, self.api.replace(name, &PostParams::default(), &lease)).await
            }
        };
        match written {
            Ok(lease) => {
                election.written(began, record(&lease));
                Ok(true)
            }
            // On a conflict, a candidate has lost this round, whereas a leader retries.
            Err(kube::Error::Api(status)) if status.code == 409 && !election.leads(began) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn release(&self, election: &mut Election) {
        election.resign();
        let given = async {
            let Some(mut lease) = self.api.get_opt(&self.options.name).await? else {
                return Ok(());
            };
            let spec = lease.spec.get_or_insert_default();
            if spec.holder_identity.as_deref() != Some(&self.options.identity) {
                return Ok(());
            }
            spec.holder_identity = Some(String::new());
            spec.lease_duration_seconds = Some(1);
            spec.renew_time = stamp(self.clock.now());
            self.api.replace(&self.options.name, &PostParams::default(), &lease).await.map(drop)
        };
        match tokio::time::timeout(self.options.retry.max(Duration::from_secs(1)), given).await {
            Ok(Ok(())) => tracing::info!(lease = self.options.name, "released the leader lease"),
            Ok(Err(error)) => {
                tracing::warn!(
                    lease = self.options.name,
                    error = api_error::describe(&error),
                    "cannot release the leader lease; another replica takes over when it expires"
                );
            }
            Err(_) => tracing::warn!(
                lease = self.options.name,
                "releasing the leader lease timed out; another replica takes over when it expires"
            ),
        }
    }

    fn spec(&self, now: UnixNanos, before: Option<&LeaseSpec>, taken: bool) -> LeaseSpec {
        let before = before.cloned().unwrap_or_default();
        let transitions = before.lease_transitions.unwrap_or(0);
        let changes = taken && before.renew_time.is_some();
        LeaseSpec {
            holder_identity: Some(self.options.identity.clone()),
            lease_duration_seconds: Some(i32::try_from(self.options.duration.as_secs()).unwrap_or(i32::MAX)),
            acquire_time: if taken { stamp(now) } else { before.acquire_time },
            renew_time: stamp(now),
            lease_transitions: Some(transitions.saturating_add(i32::from(changes))),
            ..LeaseSpec::default()
        }
    }
}

impl Leadership {
    /// Cancelled when the lease is lost or released. The caller must then stop writing immediately.
    #[must_use]
    pub fn lost(&self) -> &CancellationToken {
        &self.term.lost
    }

    /// A handle with which any thread can check that the lease is still held.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term.clone()
    }

    /// The fencing token, which increases whenever the lease's holder changes.
    #[must_use]
    pub fn transitions(&self) -> i32 {
        self.transitions
    }

    /// Releases the lease, so that a successor need not wait for it to expire.
    pub async fn release(self) {
        self.stop.cancel();
        // If the renewal task panicked, the lease is left to expire.
        let _ = self.renewal.await;
    }
}

/// Limits one request to half the renew deadline, so that a hung request leaves time for another attempt.
pub(super) async fn with_timeout<T>(
    options: &Options,
    request: impl Future<Output = kube::Result<T>>,
) -> kube::Result<T> {
    let limit = options.renew_deadline / 2;
    tokio::time::timeout(limit, request).await.unwrap_or_else(|_| {
        Err(kube::Error::Service(
            format!("the API server has not answered within {}", bigfleet_net::describe::duration(limit))
                .into(),
        ))
    })
}

fn record(lease: &Lease) -> Record {
    let spec = lease.spec.clone().unwrap_or_default();
    let seconds = u64::try_from(spec.lease_duration_seconds.unwrap_or(0)).unwrap_or(0);
    Record {
        version: lease.resource_version().unwrap_or_default(),
        holder: spec.holder_identity.unwrap_or_default(),
        duration: Duration::from_secs(seconds),
        transitions: spec.lease_transitions.unwrap_or(0),
    }
}

fn stamp(at: UnixNanos) -> Option<MicroTime> {
    Timestamp::from_nanosecond(i128::from(at.0)).ok().map(MicroTime)
}
