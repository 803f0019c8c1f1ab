//! Polls a machine until it reaches a state, or to check that it stays in one.

use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::duration;
use pb::MachineState as S;

use super::Context;
use crate::check::{Check, broken, ensure};
use crate::record;

/// Whether `state` is stable, including Failed.
pub(crate) fn rest(state: S) -> bool {
    matches!(state, S::Speculative | S::Idle | S::Configured | S::Failed)
}

/// Whether `state` is transitional.
pub(crate) fn transitional(state: S) -> bool {
    matches!(state, S::Creating | S::Configuring | S::Draining | S::Deleting)
}

impl Context {
    /// Waits until a machine is in `state`. An unexpected FAILED state fails the probe at once.
    pub(crate) async fn reach(&self, id: &str, state: S) -> Check<pb::Machine> {
        self.reach_within(id, state, self.settings.settle).await
    }

    /// Like [`Context::reach`], with a custom timeout.
    pub(crate) async fn reach_within(&self, id: &str, state: S, limit: Duration) -> Check<pb::Machine> {
        let machine = self.wait(id, limit, |m| m.state() == state || m.state() == S::Failed).await?;
        if machine.state() == state {
            return Ok(machine);
        }
        let wanted = record::state(state.into());
        let limit = duration::print(limit);
        broken(format!("{id} must reach {wanted} within {limit}; last seen: {}", record::machine(&machine)))
    }

    /// Waits until a machine is in any stable state.
    pub(crate) async fn settled(&self, id: &str) -> Check<pb::Machine> {
        let limit = self.settings.settle;
        let machine = self.wait(id, limit, |m| rest(m.state())).await?;
        ensure(rest(machine.state()), || {
            let limit = duration::print(limit);
            format!("{id} must reach a stable state within {limit}; last seen: {}", record::machine(&machine))
        })?;
        Ok(machine)
    }

    async fn wait(
        &self,
        id: &str,
        limit: Duration,
        enough: impl Fn(&pb::Machine) -> bool,
    ) -> Check<pb::Machine> {
        let begun = Instant::now();
        let mut pause = Duration::from_millis(2);
        loop {
            let machine = self.machine(id).await?;
            if enough(&machine) || begun.elapsed() >= limit {
                return Ok(machine);
            }
            tokio::time::sleep(pause).await;
            pause = bigfleet_net::backoff::exponential(pause, Duration::from_millis(100), 1);
        }
    }

    /// Requires a machine to stay in `state` for `Settings::window`.
    pub(crate) async fn stays(&self, id: &str, state: S) -> Check {
        self.watch(
            id,
            self.settings.window,
            |m| m.state() == state,
            &format!("stay {}", record::state(state.into())),
        )
        .await
    }

    /// Polls a machine for `span`, and requires every response to satisfy `fine`.
    pub(crate) async fn watch(
        &self,
        id: &str,
        span: Duration,
        fine: impl Fn(&pb::Machine) -> bool,
        must: &str,
    ) -> Check {
        let begun = Instant::now();
        loop {
            let machine = self.machine(id).await?;
            ensure(fine(&machine), || format!("{id} must {must}; last seen: {}", record::machine(&machine)))?;
            if begun.elapsed() >= span {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Polls a machine every millisecond until it is in `target`. Returns one sample for each change of state.
    pub(crate) async fn trace(&self, id: &str, target: S) -> Check<Vec<pb::Machine>> {
        let begun = Instant::now();
        let mut seen: Vec<pb::Machine> = Vec::new();
        loop {
            let machine = self.machine(id).await?;
            let state = machine.state();
            if seen.last().is_none_or(|last| last.state() != state) {
                seen.push(machine);
            }
            if state == target {
                return Ok(seen);
            }
            let late = begun.elapsed() >= self.settings.settle;
            if late || state == S::Failed {
                let states: Vec<_> = seen.iter().map(record::machine).collect();
                return broken(format!(
                    "{id} must reach {}; it was seen as {}",
                    record::state(target.into()),
                    states.join(", then ")
                ));
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}
