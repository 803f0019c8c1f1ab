//! Follows the shard's verdicts on one request, until all of its machines have joined.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::replacement_request::ReplacementRequest;
use crate::placement::model::listing::UnitKey;
use crate::placement::model::reason::Reason;
use crate::placement::model::supply::Supply;

/// A request without a machine is withdrawn after this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Purchase {
    /// Its `units` are those whose machine has not joined.
    pub(super) request: ReplacementRequest,
    pub(super) since: UnixNanos,
    /// The limit of the fleet policy that the machine of a due node waits for.
    pub(super) limit: Option<String>,
    /// The machines that have joined, or failed to.
    pub(super) delivered: Vec<MachineId>,
    /// The machine that the shard has chosen, once for each unit.
    coming: Vec<(MachineId, Arc<UnitKey>)>,
    /// When the request was made or last had a machine.
    answered: UnixNanos,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Open,
    Delivered,
    Refused,
    /// A machine that may be its own has joined before any verdict. A second one would be waste.
    Overtaken,
}

impl Purchase {
    pub(super) fn new(now: UnixNanos, request: ReplacementRequest) -> Self {
        Self { request, since: now, limit: None, delivered: Vec::new(), coming: Vec::new(), answered: now }
    }

    /// Whether the shard has chosen a machine for it.
    pub(super) fn is_committed(&self) -> bool {
        !self.coming.is_empty() || !self.delivered.is_empty()
    }

    /// Reads the last verdicts. `settled` are the machines that have just stopped joining.
    pub(super) fn follow(&mut self, now: UnixNanos, supply: &Supply, settled: &[MachineId]) -> Answer {
        // A machine that has failed is gone from the newest verdict, and must still count.
        self.collect(settled);
        let mut keys = self.request.units.clone();
        keys.dedup();
        let verdicts = || keys.iter().filter_map(|key| Some((key, supply.verdict(key)?)));
        let mut coming = Vec::new();
        for (key, machine) in
            verdicts().flat_map(|(key, verdict)| verdict.machines.iter().map(move |one| (key, one)))
        {
            let id = MachineId::parse(&machine.machine_id).ok().filter(|id| !self.delivered.contains(id));
            let units = usize::try_from(machine.pods).unwrap_or(0).clamp(1, self.request.units.len());
            coming.extend(id.into_iter().flat_map(|id| std::iter::repeat_n((id, key.clone()), units)));
        }
        if !coming.is_empty() {
            (self.coming, self.answered) = (coming, now);
            self.collect(settled);
        }
        if self.request.units.is_empty() {
            return Answer::Delivered;
        }
        let reason = self.request.purpose.reason();
        if reason == Reason::Cheaper && !self.is_committed() && supply.claimed(settled).len() < settled.len()
        {
            return Answer::Overtaken;
        }
        // The machine of the previous replacement counts until it is drained, so a limit is no reason to give up.
        let refused = verdicts().map(|(_, verdict)| verdict).find(|verdict| verdict.unserved > 0);
        let limit =
            refused.filter(|verdict| verdict.note_kind.is_policy_limit()).map(|verdict| &verdict.note);
        self.limit = limit.filter(|_| reason.is_due()).cloned();
        if self.limit.is_some() {
            self.answered = now;
        }
        let is_open = self.limit.is_some() || (refused.is_none() && now.since(self.answered) < ANSWER_WITHIN);
        if is_open { Answer::Open } else { Answer::Refused }
    }

    /// Takes the units of the settled machines out of the request.
    fn collect(&mut self, settled: &[MachineId]) {
        for (id, key) in self.coming.extract_if(.., |(id, _)| settled.contains(id)) {
            if let Some(at) = self.request.units.iter().position(|unit| *unit == key) {
                self.request.units.remove(at);
            }
            if !self.delivered.contains(&id) {
                self.delivered.push(id);
            }
        }
    }
}
