//! Lets a plan run on another thread. Meanwhile the core answers bootstrap requests, and queues all other inputs.

use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_types::{MachineId, UnixNanos};

use super::Core;
use crate::drain::Drains;
use crate::io::Input;
use crate::placement::Placement;

/// One plan of placement, from [`Core::begin_plan`]. It owns the model of the cluster and the drains until [`Core::end_plan`].
#[derive(Debug)]
#[must_use = "the core waits until the plan is returned to `Core::end_plan`"]
pub struct Plan {
    model: Box<Placement>,
    drains: Drains,
    began: UnixNanos,
    /// Set once it has run: whether the shard should get a roll-up soon.
    is_urgent: Option<bool>,
}

impl Plan {
    /// Computes the plan, unless that is done. It does no I/O, and can take seconds in a large cluster.
    pub fn run(&mut self) {
        self.is_urgent.get_or_insert_with(|| self.model.plan(self.began, &self.drains));
    }
}

#[derive(Debug)]
enum Deferred {
    Input(Box<Input>),
    /// This machine has got bootstrap data that registers a new Node.
    NewNode(MachineId),
}

#[derive(Debug, Default)]
pub(super) struct Background {
    pub(super) is_enabled: bool,
    /// What has arrived during the plan that is running; `None` without one.
    deferred: Option<Vec<Deferred>>,
    /// Whether that includes the end of the session, so that later requests belong to another.
    is_session_over: bool,
}

impl Background {
    pub(super) fn is_planning(&self) -> bool {
        self.deferred.is_some()
    }

    pub(super) fn defers(&self, input: &Input) -> bool {
        let is_bootstrap = matches!(input, Input::Frame(frame) if matches!(frame.payload, Some(Payload::BootstrapRequest(_))));
        self.is_planning() && (!is_bootstrap || self.is_session_over)
    }

    pub(super) fn defer(&mut self, input: Input) {
        self.is_session_over |= matches!(input, Input::Connected | Input::Disconnected);
        self.deferred.get_or_insert_default().push(Deferred::Input(Box::new(input)));
    }
}

impl Core {
    /// From now on [`Core::poll`] runs no plan. Call [`Core::begin_plan`] before each poll instead.
    pub fn plan_in_background(&mut self) {
        self.background.is_enabled = true;
    }

    /// Returns a plan to [run](Plan::run), if one is due and none is running. Until [`Core::end_plan`], the core only
    /// answers bootstrap requests, and reports nothing about placement.
    pub fn begin_plan(&mut self, now: UnixNanos) -> Option<Plan> {
        let now = self.advance(now);
        if !self.background.is_enabled || self.background.is_planning() || !self.prepare_placement(now) {
            return None;
        }
        let (model, drains) = self.model_for_plan(now)?;
        let (model, drains) = (Box::new(model.lend()), std::mem::take(drains));
        (self.background.deferred, self.background.is_session_over) = (Some(Vec::new()), false);
        Some(Plan { model, drains, began: now, is_urgent: None })
    }

    /// Takes a plan back, runs it if that is not done, and handles the queued inputs. Returns how long it was away.
    ///
    /// Its evictions start in the next [`Core::poll`], except those that inputs have put in doubt by then. So pass on
    /// the inputs that are waiting first.
    pub fn end_plan(&mut self, now: UnixNanos, mut plan: Plan) -> Duration {
        plan.run();
        let (now, deferred) = (self.advance(now), self.background.deferred.take());
        let duration = now.since(plan.began);
        self.drains = plan.drains;
        self.with_placement(|placement| placement.take_back(*plan.model, duration));
        self.conclude_plan(now, plan.is_urgent == Some(true));
        for deferred in deferred.into_iter().flatten() {
            match deferred {
                Deferred::Input(input) => self.handle(now, *input),
                Deferred::NewNode(id) => self.replace_previous_node(now, &id),
            }
        }
        duration
    }

    /// Deletes a machine's previous Node, once the inputs before its bootstrap request have been handled.
    pub(super) fn expect_new_node(&mut self, now: UnixNanos, id: MachineId) {
        match &mut self.background.deferred {
            Some(deferred) => deferred.push(Deferred::NewNode(id)),
            None => self.replace_previous_node(now, &id),
        }
    }
}
