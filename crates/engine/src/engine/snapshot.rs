//! A snapshot of an engine's inputs.
//!
//! It holds the machine records and shares the demand rows. It holds no derived state (pools, classes,
//! incremental state), so it is cheap to make and can be used to audit that state.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Machine, Need, NeedKey};

use crate::fleet::{Columns, Mark, Marks};
use crate::fleet_policy::{FleetPolicy, ProviderAccess};
use crate::model::decision::Packing;
use crate::model::event::Facts;
use crate::model::policy::Policy;
use crate::model::symbols::Texts;
use crate::pass::PolicyInput;

/// All inputs of an engine at one moment.
#[derive(Debug)]
pub struct Snapshot {
    pub(crate) policy: Policy,
    pub(crate) policy_input: Option<PolicyInput>,
    pub(crate) texts: Texts,
    pub(crate) fleet: Columns,
    pub(crate) demand: Vec<(ClusterId, Vec<Arc<Need>>)>,
    pub(crate) units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    pub(crate) reports: BTreeMap<ClusterId, Arc<NodeReport>>,
    pub(crate) reported: Vec<ClusterId>,
    pub(crate) kept: Arc<[Packing]>,
}

impl Snapshot {
    /// The engine's policy.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The fleet policy, if there is one.
    #[must_use]
    pub fn fleet_policy(&self) -> Option<&Arc<FleetPolicy>> {
        self.policy_input.as_ref()?.policy()
    }

    /// Which providers each cluster may take machines from.
    #[must_use]
    pub fn provider_access(&self) -> Arc<ProviderAccess> {
        self.policy_input.as_ref().map(|input| input.access.clone()).unwrap_or_default()
    }

    /// All machines, in no particular order.
    ///
    /// The engine does not store the host, the last error, or the cluster of a machine that no phase uses, so
    /// these are missing. `allocatable` is empty if it equals `resources`.
    pub fn machines(&self) -> impl Iterator<Item = (Machine, Facts)> {
        self.fleet.machines(&self.texts)
    }

    /// The rows of every cluster that has demand, in no particular order. Every row has its arrival time.
    #[must_use]
    pub fn demand(&self) -> &[(ClusterId, Vec<Arc<Need>>)] {
        &self.demand
    }

    /// The units of those rows of [`Self::demand`] that are served by units.
    #[must_use]
    pub fn units(&self) -> &BTreeMap<NeedKey, Arc<UnitDemand>> {
        &self.units
    }

    /// The node report of every cluster that has one.
    #[must_use]
    pub fn reports(&self) -> &BTreeMap<ClusterId, Arc<NodeReport>> {
        &self.reports
    }

    /// The clusters that have reported their demand, in no particular order.
    #[must_use]
    pub fn reported_clusters(&self) -> &[ClusterId] {
        &self.reported
    }

    /// Translates marks to machine ids, sorted. The marks must come from the engine of this snapshot, with
    /// nothing applied in between.
    #[must_use]
    pub fn marked(&self, marks: &Marks) -> Vec<Mark> {
        let mut marked: Vec<Mark> = self.fleet.marked(marks).collect();
        marked.sort_unstable();
        marked
    }
}
