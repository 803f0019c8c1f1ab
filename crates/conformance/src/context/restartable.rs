//! Providers that a probe starts, kills and restarts on the same state.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::Context;
use crate::check::{Check, Stop};
use crate::lane::Lane;
use crate::launch::{Launch, Running, Spec};

/// The number of machines that a restartable provider is seeded with.
const SEED: u32 = 64;

/// A provider that can be killed and restarted on the same state directory.
pub(crate) struct Restartable {
    launch: Arc<dyn Launch>,
    spec: Spec,
    running: Option<Box<dyn Running>>,
    folder: PathBuf,
}

impl Context {
    /// Starts a provider with its own state directory.
    pub(crate) async fn restartable(&self) -> Check<(Restartable, Self)> {
        let Some(launch) = &self.programs.subject else {
            return Err(Stop::Skipped(
                "this check kills and restarts the provider; give its command with --exec".into(),
            ));
        };
        self.start(launch, Lane::Durable, None).await
    }

    /// Starts a restartable provider that injects faults. Returns `None` if there is no program for it.
    pub(crate) async fn restartable_with_faults(
        &self,
        timeout: Duration,
    ) -> Check<Option<(Restartable, Self)>> {
        match &self.programs.fault {
            Some(launch) => self.start(launch, Lane::Fault, Some(timeout)).await.map(Some),
            None => Ok(None),
        }
    }

    async fn start(
        &self,
        launch: &Arc<dyn Launch>,
        lane: Lane,
        transition_timeout: Option<Duration>,
    ) -> Check<(Restartable, Self)> {
        let folder = std::env::temp_dir().join(self.unique("life"));
        std::fs::create_dir_all(&folder).map_err(|error| {
            Stop::Skipped(format!("cannot create the state directory {}: {error}", folder.display()))
        })?;
        let spec = Spec { lane, seed: SEED, state: Some(folder.join("state")), transition_timeout };
        let mut provider = Restartable { launch: Arc::clone(launch), spec, running: None, folder };
        let context = provider.begin(self).await?;
        Ok((provider, context))
    }
}

impl Restartable {
    async fn begin(&mut self, context: &Context) -> Check<Context> {
        let running = self.launch.start(&self.spec).await.map_err(|error| Stop::Broken(error.to_string()))?;
        let next = context.at(running.addr())?;
        self.running = Some(running);
        Ok(next)
    }

    /// Sends SIGKILL, then starts a new process on the same state.
    pub(crate) async fn restart(&mut self, context: &Context) -> Check<Context> {
        if let Some(mut running) = self.running.take() {
            running.kill().await.map_err(|error| Stop::Skipped(error.to_string()))?;
        }
        context.log.add("SIGKILL, then a new process on the same state".into(), "started".into());
        self.begin(context).await
    }

    /// Sends SIGKILL and deletes the state.
    pub(crate) async fn end(mut self) -> Check {
        if let Some(mut running) = self.running.take() {
            running.kill().await.map_err(|error| Stop::Skipped(error.to_string()))?;
        }
        Ok(())
    }
}

impl Drop for Restartable {
    fn drop(&mut self) {
        // Kill the process first, so that it cannot write to the directory during its removal.
        self.running = None;
        if let Err(error) = std::fs::remove_dir_all(&self.folder) {
            tracing::warn!(folder = %self.folder.display(), %error, "cannot remove the temporary state directory of the provider under test");
        }
    }
}
