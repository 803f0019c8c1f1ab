//! The serialized forms of units and node reports.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::NodeSelectorRequirement;
use bigfleet_types::placement::{ConditionalOverhead, NodeReport, Unit, UnitDemand};
use bigfleet_types::{NanoDollars, Requirement};
use serde::Serialize;
use serde_json::{Value, json};

use super::bucket;

type Amounts = BTreeMap<String, String>;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct UnitDemandView {
    by_units: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    units: Vec<UnitView>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    overhead: Amounts,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_effective_cost: Option<f64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    never_preempts: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    atomic: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    headroom: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    steered: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    grows_pool: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    replaces: BTreeMap<String, f64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    conditional_overhead: Vec<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UnitView {
    resources: Amounts,
    count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_per_machine: Option<u32>,
}

pub(crate) fn unit(unit: &Unit) -> UnitView {
    let max_per_machine = Some(unit.max_per_machine).filter(|most| *most > 0);
    UnitView { resources: unit.resources.to_strings(), count: unit.count, max_per_machine }
}

pub(super) fn requirement(one: &Requirement) -> Value {
    let values = Vec::from_iter(one.values.iter().map(|value| &**value));
    json!({"key": &*one.key, "operator": NodeSelectorRequirement::from(one).operator().as_str_name(), "values": values})
}

fn overhead(overhead: &ConditionalOverhead) -> Value {
    let terms = overhead
        .terms
        .iter()
        .map(|term| json!({"requirements": Vec::from_iter(term.iter().map(requirement))}));
    json!({"terms": Vec::from_iter(terms), "resources": overhead.resources.to_strings()})
}

pub(super) fn unit_demand(demand: &UnitDemand) -> UnitDemandView {
    UnitDemandView {
        by_units: true,
        units: demand.units.iter().map(unit).collect(),
        overhead: demand.overhead.to_strings(),
        max_effective_cost: demand.max_effective_cost.map(NanoDollars::dollars),
        never_preempts: demand.never_preempts,
        atomic: demand.atomic,
        headroom: demand.headroom,
        steered: demand.steered,
        grows_pool: demand.grows_pool,
        replaces: demand.replaces.iter().map(|(id, price)| (id.to_string(), price.dollars())).collect(),
        conditional_overhead: demand.conditional_overhead.iter().map(overhead).collect(),
    }
}

#[derive(Serialize)]
pub(super) struct ReportView<'a> {
    nodes: Vec<UsageView<'a>>,
    types: Vec<TypeView<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pools: Vec<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct UsageView<'a> {
    machine_id: &'a str,
    r#use: String,
    priority: i32,
    interruption_penalty_bucket: &'static str,
    reclamation_penalty_bucket: &'static str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_waited: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    protections: Vec<&'static str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TypeView<'a> {
    instance_type: &'a str,
    allocatable: Amounts,
    overhead: Amounts,
    reserved: Amounts,
}

pub(super) fn report(report: &NodeReport) -> ReportView<'_> {
    let nodes = report.nodes.iter().map(|(id, usage)| UsageView {
        machine_id: id.as_str(),
        r#use: format!("USE_{}", usage.node_use.name().to_ascii_uppercase()),
        priority: usage.priority,
        interruption_penalty_bucket: bucket(usage.interruption),
        reclamation_penalty_bucket: bucket(usage.reclamation),
        has_waited: usage.has_waited,
        protections: usage
            .protections
            .iter()
            .map(|kind| bigfleet_proto::v1alpha1::Protection::from(kind).as_str_name())
            .collect(),
    });
    let types = report.types.iter().map(|(instance_type, known)| TypeView {
        instance_type,
        allocatable: known.allocatable.to_strings(),
        overhead: known.overhead.to_strings(),
        reserved: known.reserved.to_strings(),
    });
    let pools = report.pools.iter().map(|(name, limits)| {
        let limits =
            limits.iter().map(|one| json!({"name": &*one.name, "limit": one.limit, "used": one.used}));
        let spec = report.pool_specs.get(name).map_or("", |spec| &**spec);
        json!({"name": &**name, "limits": Vec::from_iter(limits), "spec": spec})
    });
    ReportView { nodes: nodes.collect(), types: types.collect(), pools: pools.collect() }
}
