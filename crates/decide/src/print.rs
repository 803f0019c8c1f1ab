//! Serializes `bigfleet.decision/v1`.
//!
//! The structs define the members and their order. `serde_json` indents by two spaces and escapes only
//! quotes, backslashes and control characters.

use std::collections::BTreeMap;

use bigfleet_engine::fleet_policy::Restraint;
use bigfleet_engine::{MatchingSupply, Packing, SameVerdict, Shortfall, UnmetReason, Unserved, Verdict};
use bigfleet_types::NeedKey;
use serde::Serialize;

use crate::report::{Action, Report};
use crate::write::placement::{UnitView, unit};

impl Report {
    /// Returns the report as JSON with a trailing newline.
    ///
    /// # Errors
    /// None in practice: every report can be represented in JSON.
    pub fn to_json(&self) -> Result<String, serde_json::Error> {
        let file = File {
            format: "bigfleet.decision/v1",
            actions: self.actions.iter().map(action).collect(),
            deferred: self.deferred.iter().map(action).collect(),
            needs: self.needs.iter().map(|verdict| need(verdict)).collect(),
            shortfalls: self.shortfalls.iter().map(shortfall).collect(),
            restraints: self.restraints.iter().map(restraint).collect(),
            packings: self.packings.iter().map(packing).collect(),
            claimed_machine_ids: self.claimed_machine_ids.iter().map(|id| id.as_str()).collect(),
        };
        let mut text = serde_json::to_string_pretty(&file)?;
        text.push('\n');
        Ok(text)
    }
}

/// Canonical quantities by resource name.
type Amounts = BTreeMap<String, String>;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct File<'a> {
    format: &'static str,
    actions: Vec<ActionView<'a>>,
    deferred: Vec<ActionView<'a>>,
    needs: Vec<NeedView<'a>>,
    shortfalls: Vec<ShortfallView<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    restraints: Vec<RestraintView<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    packings: Vec<PackingView<'a>>,
    claimed_machine_ids: Vec<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ActionView<'a> {
    seq: u64,
    kind: &'static str,
    machine_id: &'a str,
    cluster: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    need: Option<KeyView<'a>>,
    grace_seconds: u64,
    preemptor_priority: i32,
    reason: &'static str,
}

#[derive(Serialize)]
struct KeyView<'a> {
    cluster: &'a str,
    fingerprint: String,
    group: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct NeedView<'a> {
    #[serde(flatten)]
    key: KeyView<'a>,
    priority: i32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    members: Vec<MemberView>,
    satisfied: bool,
    residual: Amounts,
    claimed: u32,
    bootstraps: u32,
    provisions: u32,
    #[serde(flatten)]
    same: Option<SameView<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unmet_reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    matching_supply: Option<SupplyView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    preemption: Option<PreemptionView>,
}

#[derive(Serialize)]
struct MemberView {
    fingerprint: String,
    group: String,
    satisfied: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SameView<'a> {
    same_domain: &'a str,
    same_satisfiable: bool,
    same_candidates: Vec<CandidateView<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CandidateView<'a> {
    domain: &'a str,
    coverage_per_mille: u16,
    satisfiable: bool,
}

#[derive(Serialize)]
struct SupplyView {
    idle: u16,
    configured: u16,
    speculative: u16,
    capped: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PreemptionView {
    victims_found: u32,
    capacity_freed: Amounts,
}

#[derive(Serialize)]
struct ShortfallView<'a> {
    #[serde(flatten)]
    key: KeyView<'a>,
    priority: i32,
    deficit: Amounts,
    preempted: bool,
}

#[derive(Serialize)]
struct RestraintView<'a> {
    #[serde(flatten)]
    key: KeyView<'a>,
    rule: &'static str,
    message: String,
}

#[derive(Serialize)]
struct PackingView<'a> {
    #[serde(flatten)]
    key: KeyView<'a>,
    units: Vec<UnitPackingView<'a>>,
}

#[derive(Serialize)]
struct UnitPackingView<'a> {
    #[serde(flatten)]
    unit: UnitView,
    unserved: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    largest: Amounts,
    machines: Vec<PlacedView<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PlacedView<'a> {
    machine_id: &'a str,
    pods: u64,
    preempted: bool,
}

fn restraint<'a>((need, restraint): (&'a NeedKey, &Restraint)) -> RestraintView<'a> {
    RestraintView { key: key(need), rule: restraint.name(), message: restraint.to_string() }
}

fn packing(packing: &Packing) -> PackingView<'_> {
    let units = packing.units.iter().map(|packed| {
        let machines = packed.machines.iter();
        UnitPackingView {
            unit: unit(&packed.unit),
            unserved: packed.unserved,
            reason: packed.reason.map(Unserved::name),
            largest: packed.largest.to_strings(),
            machines: machines
                .map(|on| PlacedView {
                    machine_id: on.machine.as_str(),
                    pods: on.pods,
                    preempted: on.preempted,
                })
                .collect(),
        }
    });
    PackingView { key: key(&packing.key), units: units.collect() }
}

fn action(action: &Action) -> ActionView<'_> {
    ActionView {
        seq: action.seq,
        kind: action.kind.name(),
        machine_id: action.machine.as_str(),
        cluster: action.cluster.as_ref().map_or("", |cluster| cluster.as_str()),
        need: action.need_key.as_ref().map(key),
        grace_seconds: action.grace.as_secs(),
        preemptor_priority: action.preemptor_priority,
        reason: action.kind.reason(),
    }
}

fn key(key: &NeedKey) -> KeyView<'_> {
    KeyView {
        cluster: key.cluster.as_str(),
        fingerprint: key.fingerprint.to_string(),
        group: key.group.as_str(),
    }
}

fn need(verdict: &Verdict) -> NeedView<'_> {
    let members = verdict.gangs.iter().map(|member| MemberView {
        fingerprint: member.key.fingerprint.to_string(),
        group: member.key.group.as_str().to_owned(),
        satisfied: member.satisfied,
    });
    NeedView {
        key: key(&verdict.key),
        priority: verdict.need.profile.priority(),
        members: members.collect(),
        satisfied: verdict.satisfied,
        residual: verdict.residual.to_strings(),
        claimed: verdict.claimed,
        bootstraps: verdict.bootstraps,
        provisions: verdict.provisions,
        same: verdict.same.as_ref().map(same),
        unmet_reason: (!verdict.satisfied).then(|| unmet_reason(verdict.reason)),
        matching_supply: verdict.supply.filter(|_| !verdict.satisfied).map(supply),
        preemption: verdict.preemption.as_ref().map(|preemption| PreemptionView {
            victims_found: preemption.victims,
            capacity_freed: preemption.freed.to_strings(),
        }),
    }
}

fn same(same: &SameVerdict) -> SameView<'_> {
    let candidates = same.candidates.iter().map(|candidate| CandidateView {
        domain: &candidate.domain,
        coverage_per_mille: candidate.per_mille,
        satisfiable: candidate.satisfiable,
    });
    SameView {
        same_domain: same.domain.as_deref().unwrap_or_default(),
        same_satisfiable: same.satisfiable,
        same_candidates: candidates.collect(),
    }
}

fn supply(supply: MatchingSupply) -> SupplyView {
    SupplyView {
        idle: supply.idle,
        configured: supply.configured,
        speculative: supply.speculative,
        capped: supply.capped,
    }
}

fn shortfall(shortfall: &Shortfall) -> ShortfallView<'_> {
    ShortfallView {
        key: key(&shortfall.key),
        priority: shortfall.need.profile.priority(),
        deficit: shortfall.deficit.to_strings(),
        preempted: shortfall.preempted,
    }
}

/// Returns the protobuf name of a reason without its prefix.
pub(crate) fn unmet_reason(reason: UnmetReason) -> &'static str {
    match reason {
        UnmetReason::Unspecified => "UNSPECIFIED",
        UnmetReason::PriorityStarved => "PRIORITY_STARVED",
        UnmetReason::NoMatchingSupply => "NO_MATCHING_SUPPLY",
        UnmetReason::TopologyUnsatisfiable => "TOPOLOGY_UNSATISFIABLE",
        UnmetReason::PreemptionExhausted => "PREEMPTION_EXHAUSTED",
    }
}
