//! Drives the production shard's control core synchronously, one cycle at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::Engine;
use bigfleet_shard::control::Control;
use bigfleet_shard::io::{Input, Output, Published, SessionId};
use bigfleet_shard::metrics::Metrics;
use bigfleet_shard::step::operator_answers;
use bigfleet_types::chance::{Seeded, shuffle};
use bigfleet_types::{ClusterId, Need, UnixNanos};
use prometheus_client::registry::Registry;

use crate::knobs::Knobs;
use crate::provider::Provider;

/// A shard with operators that answer every request.
pub(super) struct Shard {
    pub(super) core: Control,
    sessions: BTreeMap<ClusterId, SessionId>,
    order: Seeded,
    pub(super) published: Option<Arc<Published>>,
}

impl Shard {
    pub(super) fn new(knobs: &Knobs) -> Self {
        let metrics = Metrics::register(&mut Registry::default());
        Self {
            core: Control::new(knobs.config(), Box::new(Seeded::new(knobs.seed)), metrics),
            sessions: BTreeMap::new(),
            order: Seeded::new(knobs.order),
            published: None,
        }
    }

    pub(super) fn connect(&mut self, now: UnixNanos, cluster: &ClusterId) {
        let session = SessionId(u64::try_from(self.sessions.len()).unwrap_or(u64::MAX) + 1);
        self.sessions.insert(cluster.clone(), session);
        self.core.handle(now, Input::hello(session, cluster.clone()));
    }

    pub(super) fn rollup(&mut self, now: UnixNanos, cluster: &ClusterId, rows: Vec<Need>) {
        if let Some(session) = self.sessions.get(cluster) {
            let (position, update) = (self.core.position(*session), Ok(rows.into()));
            self.core.handle(now, Input::Rollup { position, timestamp_unix_nanos: now.0, update });
        }
    }

    /// Polls the core and executes its outputs until there are no more at `now`. Simultaneous outputs are
    /// answered in random order.
    pub(super) fn settle(&mut self, now: UnixNanos, provider: &mut Provider) {
        loop {
            self.core.poll(now);
            let mut outputs: Vec<Output> = self.core.drain_outputs().collect();
            if outputs.is_empty() {
                return;
            }
            shuffle(&mut outputs, &mut self.order);
            for output in outputs {
                if let Some(input) = self.answer(output, provider) {
                    self.core.handle(now, input);
                }
            }
        }
    }

    /// Compares the published decision with that of a new engine that is loaded with only the captured input.
    pub(super) fn audit(&mut self, now: UnixNanos) -> Result<(), &'static str> {
        let mut events = self.core.take_captured_input().ok_or("the shard ran no cycle")?;
        let mut engine = Engine::new(self.core.config().policy.clone());
        shuffle(&mut events, &mut self.order);
        events.into_iter().for_each(|event| engine.apply(event));
        let expected = engine.decide(now);
        if self.published.as_ref().is_none_or(|found| found.decisions != expected) {
            return Err("the incremental decision differs from that of a freshly loaded engine");
        }
        Ok(())
    }

    fn answer(&mut self, output: Output, provider: &mut Provider) -> Option<Input> {
        match output {
            Output::List { call, mut known } => {
                // Simulated hosts have no disks.
                known.set_wipes_disks(true);
                let mut records = provider.list();
                shuffle(&mut records, &mut self.order);
                Some(Input::listed(call, known, Ok(records)))
            }
            Output::Get { call, machine } => Some(Input::Got { call, result: provider.get(&machine) }),
            Output::Mutate { call, machine, mutation } => {
                Some(Input::Acked { call, result: provider.mutate(&machine, &mutation) })
            }
            Output::Send { session, message, .. } => operator_answers(session, &message),
            Output::Publish(published) => {
                self.published = Some(published);
                None
            }
            Output::AuditDecision(audit) => {
                Some(Input::DecisionAudited { cycle: audit.cycle, result: Ok(audit.check()) })
            }
            Output::Close { .. } | Output::Audit { .. } | Output::CheckEpoch => None,
        }
    }
}
