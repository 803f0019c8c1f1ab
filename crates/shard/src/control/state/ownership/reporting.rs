//! The state of the exchange of reports and answers with the coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{self as wire, InstructAck};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{CapacityType, Fingerprint, Machine, Profile, Resources, UnixNanos, keys};

use crate::control::state::shortfalls::ProfileDeficit;

/// What has been reported, and the acknowledgements still to be sent.
#[derive(Debug, Default)]
pub(crate) struct Reporting {
    pub(crate) cycle: i64,
    /// The last report, until it is answered.
    pub(crate) unanswered: Option<Sent>,
    /// The durable version in the last report, and whether that had shortfalls.
    pub(crate) reported: (u64, bool),
    /// By instruction id, with the version that has to be on disk before each is sent.
    pub(crate) acks: BTreeMap<String, (u64, InstructAck)>,
    /// An acknowledgement was added since the last report.
    pub(crate) has_new_acks: bool,
    /// Something other than the stored state has changed that a move waits for.
    pub(crate) has_news: bool,
    /// The cluster ids that the leader has.
    pub(crate) known_clusters: Vec<String>,
    pub(crate) wants_assignment: bool,
    /// The profiles of the last report's shortfalls, with what one machine must offer.
    pub(crate) requested: Vec<(Arc<Profile>, Resources)>,
    /// When a machine that was requested for the profile last went back unused.
    pub(crate) returned_unused: BTreeMap<Fingerprint, UnixNanos>,
}

#[derive(Debug)]
pub(crate) struct Sent {
    pub(crate) acks: Vec<String>,
    pub(crate) clusters: Vec<String>,
    pub(crate) coordinator_term: i64,
}

/// A shortfall that other shards are asked to meet, within the fleet policy.
#[derive(Debug)]
pub(crate) struct Escalation {
    pub(crate) entry: ProfileDeficit,
    /// The minimum size of a machine.
    pub(crate) unit: Resources,
    /// What its priority counts as between clusters.
    pub(crate) priority: i32,
    pub(crate) capacity_types: Option<Vec<CapacityType>>,
    pub(crate) max_machines: Option<i32>,
    /// Empty for all providers.
    pub(crate) providers: Vec<String>,
}

impl Reporting {
    /// Records that a borrowed machine is returned unused. If it matched a shortfall, that shortfall's
    /// description is incomplete, and another drain would evict pods for nothing.
    pub(crate) fn note_returned_unused(&mut self, now: UnixNanos, machine: &Machine) {
        for (profile, unit) in &self.requested {
            if machine.capacity().covers(unit) && bigfleet_engine::matches(profile, machine) {
                self.returned_unused.insert(profile.fingerprint(), now);
            }
        }
    }

    pub(crate) fn shortfall(&self, escalation: &Escalation) -> wire::Shortfall {
        let Escalation { entry, unit, priority, capacity_types, max_machines, providers } = escalation;
        let profile = &entry.need.profile;
        // Without a unit the coordinator orders no drain. A selector cannot express a spread.
        let may_drain =
            profile.spread().is_empty() && !self.returned_unused.contains_key(&profile.fingerprint());
        let allowed_types = capacity_types.as_ref().map(|types| wire::NodeSelectorRequirement {
            key: keys::CAPACITY_TYPE.to_owned(),
            operator: wire::node_selector_requirement::Operator::In.into(),
            values: types.iter().filter_map(|kind| kind.label()).map(str::to_owned).collect(),
        });
        wire::Shortfall {
            requirements: profile.requirements().iter().map(Into::into).chain(allowed_types).collect(),
            deficit: Some((&entry.deficit).into()),
            priority: *priority,
            age_cycles: saturating_count(entry.age),
            interruption_penalty_bucket: wire::PenaltyBucket::from(profile.interruption()).into(),
            min_unit: may_drain.then(|| unit.into()),
            max_machines: *max_machines,
            providers: providers.clone(),
        }
    }
}
