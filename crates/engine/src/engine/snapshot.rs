//! A copy of all that an engine was told, and the means to check its answers against another engine made of it.
//!
//! The copy has none of what the engine worked out: no pools, no classes, no ledger. It is records and shared rows, so
//! that making one costs little more than reading them; what takes longer is done by whoever has the time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Machine, Need, NeedKey};

use crate::fleet::{Columns, Mark, Marks};
use crate::model::event::Facts;
use crate::model::policy::Policy;
use crate::model::symbols::Texts;

/// All that an engine was told, as of one moment.
#[derive(Debug)]
pub struct Snapshot {
    pub(crate) policy: Policy,
    pub(crate) texts: Texts,
    pub(crate) fleet: Columns,
    pub(crate) demand: Vec<(ClusterId, Vec<Arc<Need>>)>,
    pub(crate) units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    pub(crate) reports: BTreeMap<ClusterId, Arc<NodeReport>>,
    pub(crate) reported: Vec<ClusterId>,
}

impl Snapshot {
    /// How decisions are weighed.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// All machines in no particular order, as far as the engine keeps them: without host, last error and the cluster
    /// of machines that no phase looks at there, and with their capacity as resources.
    pub fn machines(&self) -> impl Iterator<Item = (Machine, Facts)> {
        self.fleet.machines(&self.texts)
    }

    /// The rows of every cluster that wants something, in no particular order, with their arrivals.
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

    /// The clusters that have spoken, in no particular order.
    #[must_use]
    pub fn reported_clusters(&self) -> &[ClusterId] {
        &self.reported
    }

    /// Marks of the engine that this content is of, by machine. Nothing may have been applied to it in between.
    #[must_use]
    pub fn marked(&self, marks: &Marks) -> Vec<Mark> {
        let mut marked: Vec<Mark> = self.fleet.marked(marks).collect();
        marked.sort_unstable();
        marked
    }
}
