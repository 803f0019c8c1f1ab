//! A back end that runs an external program: one JSON request on its standard input, one JSON response on its standard
//! output.
//!
//! Each operation starts a new process, with up to [`CONCURRENT`] of each kind at a time. Cancelling an operation
//! kills its whole process group. Standard error is free-form: if the exit status is not 0, its last line becomes
//! the failure reason. [`protocol`] documents every field, and [`schema`] returns the same as JSON Schema.

mod platform;
pub mod protocol;

use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_proto::v1alpha1 as pb;
use tokio::sync::Semaphore;
use zeroize::Zeroizing;

use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::program::{Program, Run, environment};
use crate::table::{Outcome, Work};
use protocol::{Answer, Described, Machine, Request, Task};

/// The maximum number of concurrent processes for each kind of operation.
///
/// Further operations wait, within their timeout. The limit is per kind so that drains with a grace period of hours
/// cannot starve joins.
pub const CONCURRENT: usize = 32;
/// The maximum size of a response, in bytes.
const ANSWER: usize = 64 * 1024 * 1024;
/// The provider name in host references, unless the program sets one.
pub const PROVIDER: &str = "exec";
const WHAT: &str = "back end";

/// Returns the JSON Schema of requests and responses.
#[must_use]
pub fn schema() -> serde_json::Value {
    schemars::schema_for!(protocol::Protocol).to_value()
}

/// Returns the JSON Schema of requests and responses when [`Exec`] serves as a [`crate::single_use::Platform`].
#[must_use]
pub fn single_use_schema() -> serde_json::Value {
    schemars::schema_for!(platform::Protocol).to_value()
}

/// The capabilities from the program's latest `describe` response.
#[derive(Debug, Clone, Copy, Default)]
struct Capabilities {
    can_delete: bool,
    confirms_ready: bool,
    resumes: bool,
    wipes_disks: bool,
}

/// A back end that delegates every operation to an external program.
#[derive(Debug)]
pub struct Exec {
    program: Program,
    label: Option<String>,
    seed_count: u64,
    fake: bool,
    capabilities: Mutex<Capabilities>,
    /// From the latest `hosts` response of a program with single-use hosts.
    can_watch: AtomicBool,
    /// Concurrency limits, indexed by [`Task`].
    slots: [Semaphore; 6],
}

impl Exec {
    /// Creates a back end that runs `program`.
    ///
    /// `label` is the provider name for hosts that the program returns without one. `seed_count` and `fake` are
    /// passed on for programs that can simulate machines.
    #[must_use]
    pub fn new(program: Program, label: Option<String>, seed_count: u64, fake: bool) -> Self {
        Self {
            program,
            label,
            seed_count,
            fake,
            capabilities: Mutex::default(),
            can_watch: AtomicBool::new(false),
            slots: std::array::from_fn(|_| Semaphore::new(CONCURRENT)),
        }
    }

    fn capabilities(&self) -> Capabilities {
        *self.capabilities.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn label(&self) -> &str {
        self.label.as_deref().unwrap_or(PROVIDER)
    }

    async fn ask<T: serde::de::DeserializeOwned>(
        &self,
        request: &Request,
        environment: Vec<(&'static str, String)>,
    ) -> Result<T, Error> {
        self.exchange(request.operation.name(), request.operation, request, environment).await
    }

    /// Runs the program for the operation `name`, within the concurrency limit of `limit`.
    async fn exchange<T: serde::de::DeserializeOwned>(
        &self,
        name: &str,
        limit: Task,
        request: &(impl serde::Serialize + Sync),
        mut environment: Vec<(&'static str, String)>,
    ) -> Result<T, Error> {
        environment.push(("BIGFLEET_SEED_COUNT", self.seed_count.to_string()));
        let mut input = Zeroizing::new(Vec::new());
        serde_json::to_writer(&mut *input, request)
            .map_err(|error| Error::new(format!("cannot encode the {name} request as JSON: {error}")))?;
        input.push(b'\n');
        // The semaphore is never closed, so this cannot fail.
        let _slot =
            self.slots[limit as usize].acquire().await.map_err(|error| Error::new(error.to_string()))?;
        let run = Run { what: WHAT, environment, input: Some(&input), output: ANSWER };
        let ended = self.program.run(run).await?;
        // An error in the response is more informative than the exit status, so it takes precedence.
        if let Ok(Answer { error: Some(reason), untouched, .. }) = serde_json::from_slice(&ended.output) {
            return Err(if untouched { Error::untouched(reason) } else { Error::new(reason) });
        }
        ended.check(WHAT, name)?;
        serde_json::from_slice(&ended.output).map_err(|error| {
            let text = String::from_utf8_lossy(&ended.output);
            let head: String = text.chars().take(200).collect();
            Error::new(format!(
                "{WHAT} printed an invalid JSON response to {name} ({error}); its output begins with {head:?}"
            ))
        })
    }

    fn request(&self, operation: &Operation<'_>, task: Task, resumed: bool) -> Request {
        Request {
            version: protocol::VERSION,
            operation: task,
            operation_id: operation.operation_id.to_owned(),
            resumed,
            machine: Some(Machine::of(operation.machine)),
            ..self.empty()
        }
    }

    fn empty(&self) -> Request {
        Request {
            version: protocol::VERSION,
            operation: Task::Describe,
            operation_id: String::new(),
            resumed: false,
            machine: None,
            grace_seconds: None,
            blob_base64: None,
            seed_count: self.seed_count,
            fake: self.fake,
        }
    }

    async fn run_create(&self, operation: Operation<'_>, resumed: bool) -> Result<Created, Error> {
        let request = self.request(&operation, Task::Create, resumed);
        let answer: Answer = self.ask(&request, environment("create", &operation)).await?;
        let host = answer.host.ok_or_else(|| {
            Error::new(
                "the back end's response to create has no \"host\" field; return the host that was created",
            )
        })?;
        let (resources, allocatable) = (answer.resources, answer.allocatable);
        Ok(Created { host: host.named(self.label()), resources, allocatable })
    }

    async fn run_confirm_ready(&self, operation: Operation<'_>, resumed: bool) -> Result<(), Error> {
        let request = self.request(&operation, Task::ConfirmReady, resumed);
        self.ask::<Answer>(&request, environment("confirm_ready", &operation)).await.map(|_| ())
    }

    async fn run_drain(&self, operation: Operation<'_>, resumed: bool) -> Result<(), Error> {
        let mut request = self.request(&operation, Task::Drain, resumed);
        request.grace_seconds = Some(operation.grace_seconds);
        let mut environment = environment("drain", &operation);
        environment.push(("BIGFLEET_GRACE_SECONDS", operation.grace_seconds.to_string()));
        self.ask::<Answer>(&request, environment).await.map(|_| ())
    }

    async fn run_delete(&self, operation: Operation<'_>, resumed: bool) -> Result<(), Error> {
        let request = self.request(&operation, Task::Delete, resumed);
        self.ask::<Answer>(&request, environment("delete", &operation)).await.map(|_| ())
    }
}

#[async_trait]
impl Backend for Exec {
    async fn describe(&self) -> Result<Vec<Instance>, Error> {
        let environment = vec![("BIGFLEET_OPERATION", Task::Describe.name().to_owned())];
        let described: Described = self.ask(&self.empty(), environment).await?;
        let Described { machines, can_delete, confirms_ready, resumes, wipes_disks } = described;
        *self.capabilities.lock().unwrap_or_else(PoisonError::into_inner) =
            Capabilities { can_delete, confirms_ready, resumes, wipes_disks };
        Ok(machines.into_iter().map(|machine| machine.instance(self.label())).collect())
    }

    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error> {
        self.run_create(operation, false).await
    }

    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        let mut request = self.request(&operation, Task::Configure, false);
        request.blob_base64 = Some(Zeroizing::new(STANDARD.encode(blob.expose())));
        self.ask::<Answer>(&request, environment("configure", &operation)).await.map(|_| ())
    }

    async fn confirm_node_ready(&self, operation: Operation<'_>) -> Result<(), Error> {
        if !self.capabilities().confirms_ready {
            return Ok(());
        }
        self.run_confirm_ready(operation, false).await
    }

    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.run_drain(operation, false).await
    }

    fn wipes_disks(&self) -> bool {
        self.capabilities().wipes_disks
    }

    fn can_delete(&self, _machine: &pb::Machine) -> bool {
        self.capabilities().can_delete
    }

    async fn delete(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.run_delete(operation, false).await
    }

    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        if !self.capabilities().resumes {
            return Err(Error::unresumable(work.kind));
        }
        let operation = work.operation();
        match work.kind {
            Kind::Create => Ok(self.run_create(operation, true).await?.into()),
            Kind::Drain => self.run_drain(operation, true).await.map(|()| Outcome::Drained),
            Kind::Delete => self.run_delete(operation, true).await.map(|()| Outcome::Deleted),
            Kind::Configure => Err(Error::new("a Configure cannot be resumed")),
        }
    }

    async fn resume_configure(&self, operation: Operation<'_>) -> Result<(), Error> {
        let capabilities = self.capabilities();
        if !capabilities.confirms_ready {
            return Err(Error::join_unknown("its describe response does not set confirms_ready"));
        }
        self.run_confirm_ready(operation, capabilities.resumes).await
    }

    fn can_resume(&self, kind: Kind) -> bool {
        let capabilities = self.capabilities();
        if kind == Kind::Configure { capabilities.confirms_ready } else { capabilities.resumes }
    }
}
