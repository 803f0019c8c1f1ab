//! Pending effects: outputs for the shell, timers and the request for another cycle.

pub(crate) mod audit_trail;
pub(crate) mod log_limiter;
pub(crate) mod timers;

use std::collections::{BTreeSet, VecDeque};

use bigfleet_proto::v1alpha1::ShardMessage;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_types::MachineId;
use bigfleet_types::chance::Rng;

use self::audit_trail::AuditTrail;
use self::log_limiter::LogLimiter;
use self::timers::Timers;
use crate::control::state::inventory::host::Permit;
use crate::io::{CallId, Lane, Mutation, Output, SessionId};
use crate::shared_frame::PriceFrames;

/// What handlers have asked for and has not happened yet.
pub(crate) struct Effects {
    pub(crate) outputs: VecDeque<Output>,
    /// Price lists to send, which `Output` could carry only as a copy for each session.
    pub(crate) prices: Vec<(SessionId, PriceFrames)>,
    pub(crate) timers: Timers,
    /// Set when something changed that the next cycle must see. Cleared just before the engine decides.
    pub(crate) needs_cycle: bool,
    /// The providers whose slots or stock have probably changed since their last List.
    pub(crate) needs_list: BTreeSet<String>,
    pub(crate) audit_trail: AuditTrail,
    pub(crate) log_limiter: LogLimiter,
    rng: Box<dyn Rng>,
}

impl Effects {
    pub(crate) fn new(rng: Box<dyn Rng>) -> Self {
        Self {
            outputs: VecDeque::new(),
            prices: Vec::new(),
            timers: Timers::default(),
            needs_cycle: false,
            needs_list: BTreeSet::new(),
            audit_trail: AuditTrail::default(),
            log_limiter: LogLimiter::default(),
            rng,
        }
    }

    pub(crate) fn new_request_id(&mut self) -> String {
        format!("{:016x}", self.rng.next_u64())
    }

    /// Sends a lifecycle call to its provider.
    pub(crate) fn mutate(&mut self, _permit: Permit, call: CallId, machine: MachineId, mutation: Mutation) {
        self.outputs.push_back(Output::Mutate { call, machine, mutation });
    }

    /// Sends a message in the FIFO lane, which never drops one.
    pub(crate) fn send(&mut self, session: SessionId, payload: Payload) {
        let message = Box::new(ShardMessage { payload: Some(payload) });
        self.outputs.push_back(Output::Send { session, lane: Lane::Fifo, message });
    }
}
