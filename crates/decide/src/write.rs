//! Writes `bigfleet.decide/v1`, and collects the data that the format cannot express.
//!
//! Each machine and each cluster takes one line, so that large files are easy to search. Facts that do not
//! apply to a machine's state have no effect and are omitted.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use bigfleet_engine::{Eligibility, Facts, Policy, Purpose};
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_proto::validate::metadata;
use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{
    ClusterId, Machine, MachineState, NanoDollars, Need, NeedKey, PenaltyBucket, UnixNanos,
};
use serde::Serialize;

mod fleet_policy;
pub(crate) mod placement;
mod views;

use views::{DemandView, EntryView, HoldsView, PolicyView, WeightsView};

use crate::model::{Input, Placement};

/// The data of an input that its written file lacks. If this is empty, the file is complete.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Beside {
    format: &'static str,
    /// The missing data of machines.
    pub machines: Vec<MachineBeside>,
    /// The missing data of rows and of the policy, as sentences.
    pub other: Vec<String>,
}

/// The data of one machine that the written file lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MachineBeside {
    /// The machine's id.
    pub id: String,
    /// The machine's eligibility, if it is restricted in a way that the file omits. The file then allows
    /// every action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub eligibility: Option<EligibilityBeside>,
    /// Other missing or inexact data, as sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// The serialized form of [`Eligibility`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[allow(clippy::struct_excessive_bools, reason = "as many as the engine tells apart")]
pub struct EligibilityBeside {
    /// May be bootstrapped or provisioned.
    pub acquirable: bool,
    /// Counts as supply of its cluster.
    pub creditable: bool,
    /// May be preempted.
    pub preemptible: bool,
    /// May be reclaimed or deleted.
    pub releasable: bool,
}

impl Beside {
    /// Returns whether the written file is complete.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.machines.is_empty() && self.other.is_empty()
    }

    /// Returns this data as `bigfleet.decide-beside/v1` JSON with a trailing newline.
    ///
    /// # Errors
    /// None in practice: all of the data can be represented in JSON.
    pub fn to_json(&self) -> Result<String, serde_json::Error> {
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        Ok(text)
    }
}

impl Input {
    /// Writes the input as a file for [`crate::read`], and returns the data that the format cannot express.
    ///
    /// # Errors
    /// Writing to `to` fails.
    pub fn write(&self, to: &mut impl Write) -> io::Result<Beside> {
        self.write_with(None, to)
    }

    /// Without a placement, the file has only the members that release 0.1.0 reads.
    pub(crate) fn write_with(
        &self,
        placement: Option<&Placement>,
        to: &mut impl Write,
    ) -> io::Result<Beside> {
        let (with_eligibility, plain) = (placement.is_some(), Placement::default());
        let placement = placement.unwrap_or(&plain);
        let mut beside = Beside { format: "bigfleet.decide-beside/v1", ..Beside::default() };
        writeln!(to, "{{\n\"format\": \"bigfleet.decide/v1\",\n\"nowUnixNanos\": {},", self.now.0)?;
        write!(to, "\"policy\": ")?;
        serde_json::to_writer(&mut *to, &self.policy_view(&mut beside))?;
        if placement.provider_access != plain.provider_access {
            let excluded = fleet_policy::excluded_providers(&placement.provider_access, &mut beside.other);
            write!(to, ",\n\"excludedProviders\": {excluded}")?;
        }
        if let Some(policy) = &placement.fleet_policy {
            write!(to, ",\n\"fleetPolicy\": {}", fleet_policy::member(policy, &mut beside.other))?;
        }
        write!(to, ",\n\"readyClusters\": ")?;
        let ready: Vec<&str> = self.ready.iter().map(ClusterId::as_str).collect();
        serde_json::to_writer(&mut *to, &ready)?;
        write!(to, ",\n\"demand\": [")?;
        // A node report is part of a roll-up, so a cluster that has a report but no rows gets an empty
        // roll-up.
        let wanting: BTreeSet<&ClusterId> = self.demand.iter().map(|(cluster, _)| cluster).collect();
        let reporting = placement.reports.keys().filter(|cluster| !wanting.contains(cluster));
        let rows = self.demand.iter().map(|(cluster, rows)| (cluster, &rows[..]));
        let rows = rows.chain(reporting.map(|cluster| (cluster, &[][..])));
        let demand =
            rows.map(|(cluster, rows)| self.demand_view(cluster, rows, placement, &mut beside.other));
        lines(to, demand)?;
        write!(to, "],\n\"fleet\": [")?;
        let machines = &mut beside.machines;
        lines(
            to,
            self.fleet
                .iter()
                .filter_map(|(machine, facts)| entry(machine, facts, with_eligibility, machines)),
        )?;
        writeln!(to, "]\n}}")?;
        Ok(beside)
    }

    fn policy_view(&self, beside: &mut Beside) -> PolicyView {
        let Policy { on_demand_idle_hold, spot_idle_hold, reclaim_after, reclaim_grace, victims } =
            &self.policy;
        let mut seconds = |name: &str, duration: std::time::Duration| {
            let seconds = i64::try_from(duration.as_secs()).unwrap_or(i64::MAX);
            if std::time::Duration::from_secs(seconds.unsigned_abs()) != duration {
                beside.other.push(format!(
                    "policy.{name} is {}s, but the file holds only whole seconds below 2^63",
                    duration.as_secs_f64()
                ));
            }
            seconds
        };
        let mut view = PolicyView {
            idle_hold_seconds: HoldsView {
                on_demand: seconds("idleHoldSeconds.onDemand", *on_demand_idle_hold),
                spot: seconds("idleHoldSeconds.spot", *spot_idle_hold),
            },
            reclaim_cap_fraction: self.reclaim_cap.map_or(0.0, |cap| cap.fraction()),
            reclaim_grace_seconds: seconds("reclaimGraceSeconds", *reclaim_grace),
            reclaim_after_seconds: seconds("reclaimAfterSeconds", *reclaim_after),
            drain_estimate_seconds: seconds("drainEstimateSeconds", victims.drain_estimate),
            victim_weights: WeightsView::default(),
        };
        let mut weight = |name: &str, nano: u64| {
            let weight = NanoDollars::from_nano(i64::try_from(nano).unwrap_or(i64::MAX)).dollars();
            let read = NanoDollars::from_dollars(weight).map(|read| read.nano().unsigned_abs());
            if read != Some(nano) {
                beside
                    .other
                    .push(format!("policy.victimWeights.{name} is {nano} billionths, too many to be exact"));
            }
            weight
        };
        view.victim_weights = WeightsView {
            priority: weight("priority", victims.priority_weight),
            drain: weight("drain", victims.drain_weight),
            interruption: weight("interruption", victims.interruption_weight),
            reclamation: weight("reclamation", victims.reclamation_weight),
        };
        view
    }

    fn demand_view<'a>(
        &self,
        cluster: &'a ClusterId,
        rows: &'a [Need],
        placement: &'a Placement,
        beside: &mut Vec<String>,
    ) -> DemandView<'a> {
        let arrivals = rows.iter().map(|need| {
            // The engine also uses the current time for a missing arrival time.
            let arrival = need.arrival.unwrap_or(self.now);
            if arrival.0 < 0 {
                let key = need.key(cluster);
                let UnixNanos(arrival) = arrival;
                beside.push(format!(
                    "the row {} {:?} of {cluster} arrived at {arrival}, before 1970",
                    key.fingerprint,
                    key.group.as_str()
                ));
            }
            arrival.0.max(0)
        });
        // Rows with equal keys share their units, which the first of them lists.
        let mut listed = BTreeSet::new();
        let need = |need: &'a Need| {
            let units = placement.units.get_key_value(&need.key(cluster)).map(|(key, demand)| {
                let mut demand = UnitDemand::clone(demand);
                if !listed.insert(key) {
                    demand.units.clear();
                }
                placement::unit_demand(&demand)
            });
            views::need(need, units)
        };
        DemandView {
            arrival_unix_nanos: arrivals.collect(),
            rollup: views::RollupView {
                cluster_id: cluster.as_str(),
                needs: rows.iter().map(need).collect(),
                node_report: placement.reports.get(cluster).map(|report| placement::report(report)),
            },
        }
    }
}

fn lines<T: Serialize>(to: &mut impl Write, entries: impl Iterator<Item = T>) -> io::Result<()> {
    let mut separator = "\n";
    for entry in entries {
        to.write_all(separator.as_bytes())?;
        serde_json::to_writer(&mut *to, &entry)?;
        separator = ",\n";
    }
    to.write_all(b"\n")
}

/// Builds a machine's entry and adds any lost data to `beside`. Returns `None` for a bound machine without a
/// cluster.
fn entry<'a>(
    machine: &'a Machine,
    facts: &'a Facts,
    with_eligibility: bool,
    beside: &mut Vec<MachineBeside>,
) -> Option<EntryView<'a>> {
    let state = machine.state;
    let mut notes = Vec::new();
    if state.is_bound() && machine.cluster.is_none() {
        notes.push(format!("left out: it is {state}, and its cluster is not known"));
    }
    if NanoDollars::from_dollars(machine.price.dollars()) != Some(machine.price) {
        notes.push(format!(
            "its price is {} billionths of a dollar, too many to be exact",
            machine.price.nano()
        ));
    }
    let stamps = if state.is_bound() { metadata::encode(&machine.attribution) } else { BTreeMap::new() };
    if state.is_bound() && metadata::decode(&stamps).0 != machine.attribution {
        notes.push("its shardMetadata cannot express the Need that it is assigned to exactly".to_owned());
    }
    let withheld = facts.eligibility == Eligibility::WITHHELD && state != MachineState::Configured;
    let Eligibility { acquirable, creditable, preemptible, releasable } = facts.eligibility;
    let eligibility = (!withheld && facts.eligibility != Eligibility::ALL).then_some(EligibilityBeside {
        acquirable,
        creditable,
        preemptible,
        releasable,
    });
    let (written, eligibility) = if with_eligibility { (eligibility, None) } else { (None, eligibility) };
    if eligibility.is_some() || !notes.is_empty() {
        beside.push(MachineBeside { id: machine.id.to_string(), eligibility, notes });
    }
    if state.is_bound() && machine.cluster.is_none() {
        return None;
    }
    let only =
        |allowed: MachineState, nanos: Option<UnixNanos>| nanos.filter(|_| state == allowed).map(|at| at.0);
    let purpose = (state == MachineState::Draining).then_some(&facts.preempted_for);
    Some(EntryView {
        machine: views::machine(machine, stamps),
        idle_since_unix_nanos: only(MachineState::Idle, facts.idle_since),
        created_for: facts.created_for.as_ref().filter(|_| state == MachineState::Creating).map(views::key),
        excess_since_unix_nanos: only(MachineState::Configured, facts.excess_since),
        preempted_for: match purpose {
            Some(Purpose::Preemption(by)) => {
                Some(views::PreemptedForView { key: views::key(&by.need), priority: by.priority })
            }
            _ => None,
        },
        preempted_for_unknown: purpose == Some(&Purpose::Unknown),
        withheld,
        eligibility: written,
    })
}

/// Returns the protobuf name of a penalty bucket.
fn bucket(bucket: PenaltyBucket) -> &'static str {
    wire::PenaltyBucket::try_from(i32::from(bucket.number())).unwrap_or_default().as_str_name()
}
