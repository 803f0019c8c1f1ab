//! A whole file: an [`Input`] with its units and node reports.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;

use bigfleet_engine::{Content, Engine, Event, Packing};
use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Need, NeedKey, UnixNanos};

use crate::{Beside, Input, NotThere, Refused, Report, explain, input, run};

/// The units and node reports of a file. Empty for a file with plain rows only.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Placement {
    /// Those of the rows that are served by units.
    pub units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    /// Those of the clusters that have one.
    pub reports: BTreeMap<ClusterId, Arc<NodeReport>>,
}

impl Placement {
    /// Those that an engine was given.
    #[must_use]
    pub fn of(content: &Content) -> Self {
        Self { units: content.units().clone(), reports: content.reports().clone() }
    }

    /// Replaces the demand of a cluster in an engine by these rows, each with its units. Rows with equal keys are merged.
    pub fn apply_demand(&self, engine: &mut Engine, cluster: &ClusterId, rows: &[Need], at: UnixNanos) {
        // This removes the rows that are gone and settles the arrivals, which the rows with units then keep.
        engine.apply(Event::Demand { cluster: cluster.clone(), rows: rows.to_vec(), at });
        if self.units.is_empty() {
            return;
        }
        let mut merged: BTreeMap<NeedKey, Need> = BTreeMap::new();
        for (key, row) in
            rows.iter().map(|row| (row.key(cluster), row)).filter(|(key, _)| self.units.contains_key(key))
        {
            let add = |sum: &mut Need| {
                sum.aggregate = sum.aggregate.add(&row.aggregate);
                sum.min_unit = sum.min_unit.max(&row.min_unit);
            };
            merged.entry(key).and_modify(add).or_insert_with(|| Need { arrival: None, ..row.clone() });
        }
        let changed = merged.into_iter().map(|(key, need)| (Arc::new(need), self.units.get(&key).cloned()));
        engine.apply_rows(cluster.clone(), changed.collect(), &[], at);
    }
}

/// Everything in a `bigfleet.decide/v1` file.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct State {
    /// Fleet, rows and policy.
    pub input: Input,
    /// Units and node reports.
    pub placement: Placement,
}

impl State {
    /// The file of an input with these units and reports.
    #[must_use]
    pub fn new(input: Input, placement: Placement) -> Self {
        Self { input, placement }
    }

    /// Reads a file.
    ///
    /// # Errors
    /// The first field that is unknown, repeated or breaks a rule of the format.
    pub fn read(bytes: &[u8]) -> Result<Self, Refused> {
        input::read_state(bytes)
    }

    /// Runs the engine once. [`Report::to_json_with`] prints the answer.
    #[must_use]
    pub fn decide(&self) -> (Report, Vec<Packing>) {
        run::decide_with(&self.input, &self.placement)
    }

    /// As [`crate::explain`].
    ///
    /// # Errors
    /// The file has nothing of that name.
    pub fn explain(&self, about: &str) -> Result<String, NotThere> {
        explain::explain_with(&self.input, &self.placement, about)
    }

    /// Writes the file that [`Self::read`] reads as this state, and gives what it cannot say.
    ///
    /// # Errors
    /// Those of `to`.
    pub fn write(&self, to: &mut impl Write) -> io::Result<Beside> {
        self.input.write_with(Some(&self.placement), to)
    }
}
