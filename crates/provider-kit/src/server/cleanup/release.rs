//! Releasing one Failed machine: Drain if it is bound, Delete if it has a host.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use futures::FutureExt as _;
use tokio::time::timeout;

use super::Request;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::scrub::scrub;
use crate::server::Provider;
use crate::server::driver::{Driver, Scope};
use crate::server::timeouts::timed_out;
use crate::table::{Change, Record, Table, Work, wire_state};

pub(super) const MOVED_ON: &str = "it changed during the clean-up; list the Failed machines again";

/// How long the Drain of a host may take that is deleted anyway. The host may be unreachable.
const OPTIONAL_DRAIN: Duration = Duration::from_secs(60);

/// How a release treats a machine that is bound to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Drain {
    Skip,
    Required,
    /// Tried briefly if the host is deleted, and required if it stays.
    RequiredUnlessDeleted,
}

impl Provider {
    /// Releases a machine. `failed` is its record at the time of selection, and `instance` is the back end's
    /// description. Returns a summary of the resulting state and the steps taken.
    pub(super) async fn release(
        &self,
        id: &MachineId,
        failed: &Record,
        instance: Option<&Instance>,
        request: &Request,
        drain: Drain,
    ) -> Result<String, String> {
        let backend = &self.shared.backend;
        let unchanged = |table: &Table| table.has_same_failure(id, failed);
        if let Some(driver) = &self.shared.driver {
            return self.release_single_use(driver, id, failed, request, drain).await;
        }
        if instance.is_none() && backend.is_authoritative() {
            if !request.dry_run {
                let plan = |table: &mut Table| unchanged(table).then(|| table.plan_removal(id.as_str()))?;
                self.store_release(id, plan).await?;
            }
            return Ok("removed (the back end no longer has it)".to_owned());
        }

        let mut machine = Arc::unwrap_or_clone(failed.machine());
        // A Create that timed out may have left a billed host that only the back end knows of.
        let described = instance.and_then(|instance| instance.host.clone());
        let described = described.map(|host| pb::HostRef { provider: host.provider, r#ref: host.reference });
        machine.host = if backend.knows_hosts() { described } else { machine.host.or(described) };
        let drains = machine.host.is_some() && !machine.cluster.is_empty() && drain != Drain::Skip;
        let deletes = machine.host.is_some() && backend.can_delete(&machine);
        let kept = machine.host.clone().filter(|_| !deletes);
        let state = if kept.is_some() { MachineState::Idle } else { MachineState::Speculative };
        let steps = match (drains, deletes, kept.is_some()) {
            (true, true, _) => "drain, delete the host",
            (false, true, _) => "delete the host",
            (true, false, _) => "drain; the back end cannot delete the host",
            (false, false, true) => "the back end cannot delete the host",
            (false, false, false) => "no host",
        };
        if !request.dry_run {
            if !unchanged(&self.shared.journal.read()) {
                return Err(MOVED_ON.to_owned());
            }
            if drains {
                let draining = self.release_step(Kind::Drain, id, failed, &machine, request);
                if drain == Drain::RequiredUnlessDeleted && deletes {
                    if !matches!(timeout(OPTIONAL_DRAIN, draining).await, Ok(Ok(()))) {
                        tracing::info!(machine = %id, "cannot drain a Failed machine; deleting its host anyway");
                    }
                } else {
                    let remedy = "`provider repair --release --skip-drain` releases it without a drain";
                    draining.await.map_err(|reason| format!("{reason}; {remedy}"))?;
                }
            }
            if deletes {
                machine.cluster.clear();
                machine.shard_metadata.clear();
                self.release_step(Kind::Delete, id, failed, &machine, request).await?;
            }
            let plan = |table: &mut Table| unchanged(table).then(|| table.plan_release(id, kept))?;
            self.store_release(id, plan).await?;
        }
        Ok(format!("{state} ({steps})"))
    }

    async fn release_single_use(
        &self,
        driver: &Driver,
        id: &MachineId,
        failed: &Record,
        request: &Request,
        drain: Drain,
    ) -> Result<String, String> {
        let is_from_shard = drain == Drain::RequiredUnlessDeleted;
        let scope =
            if is_from_shard || request.machines.contains(id.as_str()) { Scope::All } else { Scope::Own };
        let launch = match failed.launch() {
            Some(launch)
                if is_from_shard || driver.check_release(self, launch, scope, drain == Drain::Skip)? =>
            {
                Some(launch)
            }
            _ => None,
        };
        if !request.dry_run {
            if let Some(launch) = launch {
                {
                    let _lock = self.shared.locks.hold(id).await;
                    if !self.shared.journal.read().has_same_failure(id, failed) {
                        return Err(MOVED_ON.to_owned());
                    }
                    driver.give_up(launch);
                }
                let grace = Duration::from_secs(request.grace_seconds.into());
                let limit = self.shared.options.timeouts.drain + grace;
                let terminated = timeout(limit, driver.terminate(launch, grace, scope)).await;
                terminated.map_err(|_| timed_out(Kind::Drain, limit))?.map_err(|error| error.to_string())?;
            }
            let plan = |table: &mut Table| {
                table.has_same_failure(id, failed).then(|| table.plan_release(id, None))?
            };
            self.store_release(id, plan).await?;
            driver.refresh(self, id).await;
        }
        Ok(format!("Speculative ({})", launch.map_or("no host", |_| "terminate the host")))
    }

    async fn store_release(
        &self,
        id: &MachineId,
        plan: impl FnOnce(&mut Table) -> Option<Change>,
    ) -> Result<(), String> {
        let changed = self.change_one(id.as_str(), plan).await.map_err(|error| error.to_string())?;
        changed.then_some(()).ok_or_else(|| MOVED_ON.to_owned())
    }

    /// Runs one Drain or Delete on the back end under the usual timeout.
    async fn release_step(
        &self,
        kind: Kind,
        id: &MachineId,
        failed: &Record,
        machine: &pb::Machine,
        request: &Request,
    ) -> Result<(), String> {
        let (backend, options) = (&self.shared.backend, &self.shared.options);
        let state = wire_state(kind.transitional());
        let work = Work {
            kind,
            // Retrying the release of the same record reuses the id.
            operation_id: format!("{}-{}", self.shared.journal.read().release_id(failed), kind.number()),
            machine_id: id.clone(),
            machine: Arc::new(pb::Machine { state, last_error: String::new(), ..machine.clone() }),
            grace_seconds: request.grace_seconds.into(),
        };
        let limit = options.timeouts.of_work(&work, Duration::ZERO);
        let step = async {
            if kind == Kind::Drain {
                backend.drain(work.operation()).await
            } else {
                backend.delete(work.operation()).await
            }
        };
        match timeout(limit, AssertUnwindSafe(step).catch_unwind()).await {
            Ok(Ok(result)) => {
                result.map_err(|error| format!("{kind} failed: {}", scrub(&error.to_string(), None)))
            }
            Ok(Err(_panic)) => {
                self.shared.metrics.panics.inc();
                Err(format!("the back end panicked in {kind}"))
            }
            Err(_elapsed) => Err(timed_out(kind, limit)),
        }
    }
}
