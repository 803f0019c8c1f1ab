//! The task that owns the core.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::Clock;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinError;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{ClusterShell, Note};
use crate::core::{Core, Counters, Plan};
use crate::io::{Input, Output, Write, WriteError, WriteId};
use crate::placement::{Effect, Stats};
use crate::session;

/// The maximum number of inputs read from each channel before outputs are executed.
const BATCH: usize = 512;
/// The maximum sleep, so that a jump of a test clock is noticed.
const LONGEST_SLEEP: Duration = Duration::from_secs(1);

/// The channels for the core's counters and effects.
pub(super) struct Publishers {
    pub(super) counters: watch::Sender<Counters>,
    pub(super) stats: watch::Sender<Stats>,
    pub(super) effects: mpsc::UnboundedSender<Effect>,
}

/// Applies effects in order until the sender is dropped. Patches run concurrently, because they wait for
/// the API server.
pub(super) async fn apply_effects<S: ClusterShell>(
    shell: Arc<S>,
    mut effects: mpsc::UnboundedReceiver<Effect>,
) {
    while let Some(effect) = effects.recv().await {
        let (waits, shell) = (
            matches!(
                effect,
                Effect::PatchNode(_)
                    | Effect::RestartDeployment(_)
                    | Effect::UndoRestart(_)
                    | Effect::EvictDaemon(_)
                    | Effect::SetStatus(..)
                    | Effect::Tolerate(_)
                    | Effect::WritePool(_)
            ),
            Arc::clone(&shell),
        );
        let apply = async move {
            match shell.apply(effect).await {
                Ok(()) | Err(WriteError::Gone | WriteError::Conflict) => {}
                Err(WriteError::TooMany { message, .. } | WriteError::Other(message)) => {
                    tracing::warn!(error = message, "cannot write a patch, an Event or the saved state");
                }
            }
        };
        if waits {
            tokio::spawn(apply);
        } else {
            apply.await;
        }
    }
}

pub(super) struct Runner<S> {
    core: Core,
    session: session::Handle,
    /// The number of the session that the core considers open, or 0 for none.
    session_number: u64,
    shell: Arc<S>,
    clock: Arc<dyn Clock>,
    outlets: Publishers,
    acknowledgements: Arc<Semaphore>,
    writes: Arc<Semaphore>,
    done: mpsc::UnboundedSender<(WriteId, Result<(), WriteError>)>,
    answers: mpsc::UnboundedReceiver<(WriteId, Result<(), WriteError>)>,
}

impl<S: ClusterShell> Runner<S> {
    pub(super) fn new(
        core: Core,
        session: session::Handle,
        shell: Arc<S>,
        clock: Arc<dyn Clock>,
        outlets: Publishers,
    ) -> Self {
        // The channel can be unbounded: it holds one result per write in flight, and the core limits those.
        let (done, answers) = mpsc::unbounded_channel();
        Self {
            core,
            session,
            session_number: 0,
            shell,
            clock,
            outlets,
            acknowledgements: Arc::new(Semaphore::new(1)),
            writes: Arc::new(Semaphore::new(1)),
            done,
            answers,
        }
    }

    pub(super) fn with_concurrency(mut self, acknowledgements: usize, writes: usize) -> Self {
        let semaphore = |permits: usize| Arc::new(Semaphore::new(permits.clamp(1, Semaphore::MAX_PERMITS)));
        self.acknowledgements = semaphore(acknowledgements);
        self.writes = semaphore(writes);
        self
    }

    pub(super) async fn run(
        mut self,
        for_placement: bool,
        mut events: mpsc::Receiver<session::Event>,
        stop: CancellationToken,
    ) {
        for input in self.shell.first_inputs() {
            self.core.handle(self.clock.now(), input);
        }
        if self.shell.plans_in_background() {
            self.core.plan_in_background();
        }
        let mut inputs = self.shell.inputs(for_placement);
        loop {
            let sleep = self.time_to_sleep();
            tokio::select! {
                input = inputs.recv() => match input {
                    Some(input) => self.core.handle(self.clock.now(), input),
                    None => {
                        tracing::error!("the watch of the cluster ended; stopping the operator");
                        stop.cancel();
                        return;
                    }
                },
                event = events.recv() => match event {
                    Some(event) => self.on_event(event),
                    None => return,
                },
                Some((write, result)) = self.answers.recv() => {
                    self.core.handle(self.clock.now(), Input::Done { write, result });
                }
                () = tokio::time::sleep(sleep) => {}
                () = stop.cancelled() => return,
            }
            self.drain_pending_inputs(&mut inputs, &mut events, BATCH);
            if let Some(error) = self.session.take_error() {
                self.core.set_session_error(error.into());
            }
            if let Some(plan) = self.core.begin_plan(self.clock.now()) {
                if stop.run_until_cancelled(self.await_plan(plan, &mut events)).await.is_none() {
                    return;
                }
                // The plan's evictions are checked against what has happened meanwhile.
                let waiting = inputs.len().max(BATCH);
                self.drain_pending_inputs(&mut inputs, &mut events, waiting);
            }
            let began = Instant::now();
            let build = self.core.poll_rollup(self.clock.now()).then(|| began.elapsed());
            self.core.poll(self.clock.now());
            let enqueue = self.execute_outputs();
            if let Some(build) = build {
                self.shell.rollup_took(build, enqueue);
            }
            let counters = self.core.counters().clone();
            let unchanged = counters.upcoming_unchanged;
            self.outlets.stats.send_replace(self.core.placement_stats());
            let before = self.outlets.counters.send_replace(counters).upcoming_unchanged;
            if unchanged > before {
                self.shell.upcoming_unchanged(unchanged - before);
            }
        }
    }

    fn time_to_sleep(&self) -> Duration {
        let now = self.clock.now();
        self.core.next_wake(now).map_or(LONGEST_SLEEP, |wake| wake.since(now).min(LONGEST_SLEEP))
    }

    /// Runs a plan on another thread, and answers bootstrap requests meanwhile. The watches wait in their channel, which
    /// bounds the memory that they take.
    async fn await_plan(&mut self, mut plan: Plan, events: &mut mpsc::Receiver<session::Event>) {
        let mut planning = tokio::task::spawn_blocking(move || {
            plan.run();
            plan
        });
        // Outputs are sent on the current session, so a change of session waits for the plan, and so does what follows it.
        let mut session_change = None;
        let result = loop {
            self.execute_outputs();
            tokio::select! {
                result = &mut planning => break result,
                Some(event) = events.recv(), if session_change.is_none() => match event.input {
                    Input::Connected | Input::Disconnected => session_change = Some(event),
                    input => self.core.handle(self.clock.now(), input),
                },
                () = tokio::time::sleep(self.time_to_sleep()) => self.core.poll(self.clock.now()),
            }
        };
        match result.map_err(JoinError::try_into_panic) {
            Ok(plan) => self.shell.plan_took(self.core.end_plan(self.clock.now(), plan)),
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down.
            Err(Err(_)) => return,
        }
        if let Some(event) = session_change {
            self.on_event(event);
        }
    }

    fn drain_pending_inputs(
        &mut self,
        inputs: &mut mpsc::Receiver<Input>,
        events: &mut mpsc::Receiver<session::Event>,
        most: usize,
    ) {
        for _ in 0..most {
            let mut any = false;
            if let Ok(event) = events.try_recv() {
                self.on_event(event);
                any = true;
            }
            if let Ok(input) = inputs.try_recv() {
                self.core.handle(self.clock.now(), input);
                any = true;
            }
            if let Ok((write, result)) = self.answers.try_recv() {
                self.core.handle(self.clock.now(), Input::Done { write, result });
                any = true;
            }
            if !any {
                return;
            }
        }
    }

    fn on_event(&mut self, event: session::Event) {
        // Flush first, because the outputs so far belong to the previous session.
        if matches!(event.input, Input::Connected | Input::Disconnected) {
            self.execute_outputs();
        }
        match event.input {
            Input::Connected => self.session_number = event.session,
            Input::Disconnected => self.session_number = 0,
            _ => {}
        }
        self.core.handle(self.clock.now(), event.input);
    }

    /// Executes the core's outputs. Returns the time spent queueing roll-ups.
    fn execute_outputs(&mut self) -> Duration {
        let mut queueing = Duration::ZERO;
        for output in self.core.drain_outputs() {
            match output {
                Output::Rollup(needs) => {
                    let began = Instant::now();
                    self.queued(self.session.rollup(self.session_number, *needs));
                    queueing += began.elapsed();
                }
                Output::Send(frame) => self.queued(self.session.send(self.session_number, *frame)),
                Output::Write { id, write } => self.write(id, write),
                // The receiver lives as long as this sender.
                Output::Effect(effect) => drop(self.outlets.effects.send(effect)),
                Output::WatchPods { node } => self.shell.watch_pods(&node),
                Output::UnwatchPods { node } => self.shell.unwatch_pods(&node),
                Output::Event { about, warning, reason, message } => {
                    self.shell.note(Note { about, warning, reason, message });
                }
                Output::DropSession { reason } => self.session.drop_session(self.session_number, &reason),
            }
        }
        queueing
    }

    /// Logs a queueing failure. The session counts rejected frames, and the core does not wait for them.
    fn queued(&self, result: Result<(), session::QueueError>) {
        match result {
            Ok(()) => {}
            Err(error @ session::QueueError::Over(_)) => tracing::debug!("{error}"),
            Err(error) => tracing::warn!(session = self.session_number, "{error}"),
        }
    }

    /// Spawns a write. Acknowledgements have their own semaphore, so that thousands of them cannot delay a
    /// cordon.
    fn write(&self, id: WriteId, write: Write) {
        let pool = match write {
            Write::AcknowledgeRequest { .. } => &self.acknowledgements,
            _ => &self.writes,
        };
        let (pool, shell, done) = (Arc::clone(pool), Arc::clone(&self.shell), self.done.clone());
        tokio::spawn(async move {
            let result = match pool.acquire().await {
                Ok(_permit) => shell.write(write).await,
                Err(_) => Err(WriteError::Other("the operator has stopped".to_owned())),
            };
            // Sending fails only if the core has stopped.
            let _ = done.send((id, result));
        });
    }
}
