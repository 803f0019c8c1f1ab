//! Machines, and why each is kept.

use std::collections::BTreeMap;

use bigfleet_inspect::cost::exact;
use bigfleet_inspect::names;
use bigfleet_proto::v1alpha1::{
    self as wire, Disposition, ListMachinesRequest, ListMachinesResponse, MachineFilter,
};
use bigfleet_types::{CapacityType, MachineState};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::actions::{self, Action, ActionsQuery};
use crate::ask::{Answers, Ask, Member, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::values::{
    self, Amounts, Dollars, Facets, NeedLink, amounts, choices, ctl_command, text, time, variants,
};

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Machine {
    shard: String,
    pub(super) id: String,
    pub(super) state: &'static str,
    /// Since when the shard has seen it in that state. A restart of the shard resets it.
    pub(super) since: Option<String>,
    cluster: Option<String>,
    pub(super) instance_type: String,
    zone: String,
    /// The name of its provider, unless that is the unnamed one.
    provider: Option<String>,
    capacity_type: String,
    /// The list price.
    price_per_hour: f64,
    /// What is paid for it, with its share of commitments. Null if it is not billed.
    dollars_per_hour: Option<f64>,
    interruption_probability: f64,
    /// Price plus probability times the interruption penalty of its Need.
    effective_cost: Option<Dollars>,
    /// A short name for why it is kept, withheld or about to go, such as `claimed` or `excess`.
    why: String,
    cause: String,
    pub(super) remedy: Option<String>,
    /// When that ends, if it is scheduled.
    until: Option<String>,
    need: Option<NeedLink>,
    priority: Option<i32>,
    interruption_penalty: Option<Dollars>,
    reclamation_penalty: Option<Dollars>,
    /// What its cluster reports: `empty`, `movable`, `drained`, `failed` or `busy`.
    node_use: Option<String>,
    /// Its CapacityPool.
    pool: Option<String>,
    /// Null unless its cluster reports its Node.
    node: Option<Node>,
    host: Option<String>,
    allocatable: Amounts,
    labels: BTreeMap<String, String>,
    pub(super) last_error: Option<String>,
}

/// A machine's Node, and what its pods request.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Node {
    /// Null if its cluster reports no names.
    name: Option<String>,
    /// Including those of DaemonSets.
    pods: u32,
    requested_cpu_cores: f64,
    allocatable_cpu_cores: f64,
    requested_memory_bytes: u64,
    allocatable_memory_bytes: u64,
}

impl From<wire::NodeLoad> for Node {
    fn from(load: wire::NodeLoad) -> Self {
        Self {
            name: text(&load.name),
            pods: load.pods,
            requested_cpu_cores: load.requested_cpu_millis as f64 / 1000.0,
            allocatable_cpu_cores: load.allocatable_cpu_millis as f64 / 1000.0,
            requested_memory_bytes: load.requested_memory_mib.saturating_mul(1 << 20),
            allocatable_memory_bytes: load.allocatable_memory_mib.saturating_mul(1 << 20),
        }
    }
}

impl Machine {
    pub(super) fn new(shard: String, row: wire::MachineRow) -> Self {
        let why = names::disposition(row.disposition());
        let machine = row.machine.unwrap_or_default();
        let allocatable = machine.allocatable.as_ref().filter(|known| !known.resources.is_empty());
        Self {
            shard,
            state: values::state_name(machine.state),
            since: time(row.since_unix_nanos),
            cluster: text(&machine.cluster),
            capacity_type: values::capacity_type(machine.capacity_type).to_string(),
            price_per_hour: machine.price_per_hour,
            dollars_per_hour: row.dollars_per_hour,
            interruption_probability: machine.interruption_probability,
            effective_cost: row.effective_cost.map(Dollars::from),
            why,
            cause: row.cause,
            remedy: text(&row.remedy),
            until: time(row.until_unix_nanos),
            need: row.need.as_ref().map(NeedLink::from),
            priority: row.priority,
            interruption_penalty: row.interruption_penalty.map(Dollars::from),
            reclamation_penalty: row.reclamation_penalty.map(Dollars::from),
            node_use: text(&row.node_use),
            pool: text(&row.pool),
            node: row.node.map(Node::from),
            host: machine.host.and_then(|host| text(&host.r#ref)),
            allocatable: amounts(allocatable.or(machine.resources.as_ref())),
            last_error: text(&machine.last_error),
            id: machine.id,
            instance_type: machine.instance_type,
            zone: machine.zone,
            provider: machine.labels.get(bigfleet_types::keys::PROVIDER).cloned(),
            labels: machine.labels,
        }
    }
}

impl Paged for ListMachinesRequest {
    type Row = wire::MachineRow;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &ListMachinesResponse) -> (&[wire::MachineRow], &str) {
        (&answer.machines, &answer.next_page_token)
    }

    fn sort_key(&self, row: &wire::MachineRow) -> SortKey {
        (
            0,
            0,
            [
                row.machine.as_ref().map(|machine| machine.id.clone()).unwrap_or_default(),
                String::new(),
                String::new(),
            ],
        )
    }
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct MachinesQuery {
    pub(super) shard: String,
    pub(super) cluster: String,
    /// Comma-separated.
    pub(super) state: String,
    /// An instance type.
    pub(super) r#type: String,
    pub(super) zone: String,
    /// Capacity types, comma-separated.
    pub(super) capacity: String,
    /// Values of `why`, comma-separated.
    pub(super) why: String,
    /// `KEY=VALUE`.
    pub(super) label: String,
    /// The name of a CapacityPool.
    pub(super) pool: String,
    /// Searched in id, host, node name, cluster, pool, type, zone and last error.
    pub(super) q: String,
    /// 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

impl MachinesQuery {
    pub(super) fn filter(&self) -> Result<MachineFilter, Problem> {
        let capacity_types = (0..).map_while(CapacityType::from_number);
        let label = self.label.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
        if label.is_none() && !self.label.is_empty() {
            return Err(Problem::bad_request(format!("label: {:?} is not KEY=VALUE", self.label)));
        }
        Ok(MachineFilter {
            states: choices(
                "state",
                &self.state,
                MachineState::ALL,
                |state| state.name().to_owned(),
                |state| state.number().into(),
            )?,
            capacity_types: choices(
                "capacity",
                &self.capacity,
                capacity_types,
                |known| known.to_string(),
                |known| known as i32,
            )?,
            dispositions: choices("why", &self.why, variants(0), names::disposition, i32::from)?,
            cluster_id: self.cluster.clone(),
            instance_type: self.r#type.clone(),
            zone: self.zone.clone(),
            labels: label.into_iter().collect(),
            pool: self.pool.clone(),
            text: self.q.clone(),
            ..MachineFilter::default()
        })
    }
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Machines {
    /// By id.
    pub(super) machines: Vec<Machine>,
    pub(super) next_page: Option<String>,
}

pub(super) async fn list(ask: Ask, query: MachinesQuery) -> Result<Machines, Problem> {
    let page_size = values::page_size(query.limit)?;
    let request = ListMachinesRequest { page_size, filter: Some(query.filter()?), ..Default::default() };
    let page = merge::page(&ask, &ask.shards(&query.shard).await?, request, page_size, &query.page).await?;
    Ok(Machines {
        machines: page.rows.into_iter().map(|(shard, row)| Machine::new(shard, row)).collect(),
        next_page: page.next,
    })
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct MachineFacets {
    pub(super) total: Option<i64>,
    pub(super) dollars_per_hour: Option<f64>,
    /// By state, disposition (the values of `why`), cluster, instance_type, zone, capacity_type, priority and last_error.
    pub(super) facets: Facets,
}

impl MachineFacets {
    pub(super) fn new(answers: &Answers<ListMachinesResponse>) -> Self {
        let word = |facet: &str, value: &str| match facet {
            "disposition" => names::disposition(Disposition::from_str_name(value).unwrap_or_default()),
            _ => value.to_owned(),
        };
        Self {
            total: sum(answers, |answer| answer.total.as_ref().map_or(0, |total| total.count)),
            dollars_per_hour: sum(answers, |answer| {
                answer.total.as_ref().map_or(0.0, |total| total.dollars_per_hour)
            })
            .map(exact),
            facets: values::facets(answers.iter().flat_map(|(_, answer)| &answer.facets), word),
        }
    }
}

pub(super) async fn facets(ask: Ask, query: MachinesQuery) -> Result<MachineFacets, Problem> {
    let request =
        ListMachinesRequest { facets_only: true, filter: Some(query.filter()?), ..Default::default() };
    Ok(MachineFacets::new(&ask.each(&ask.shards(&query.shard).await?, request).await?))
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ById {
    pub(super) id: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct MachineDetail {
    machine: Machine,
    /// Newest first.
    actions: Vec<Action>,
    /// Gives the same answer in a terminal.
    command: Option<String>,
}

/// A machine, and the shard that has it.
pub(super) async fn find(
    ask: &Ask,
    members: &[Member],
    id: &str,
) -> Result<Option<(Member, Machine)>, Problem> {
    let filter = Some(MachineFilter { machine_id: id.to_owned(), ..MachineFilter::default() });
    let answers = ask.each(members, ListMachinesRequest { filter, ..Default::default() }).await?;
    Ok(answers.into_iter().find_map(|(member, answer)| {
        let machine = Machine::new(member.id.clone(), answer.machines.first()?.clone());
        Some((member, machine))
    }))
}

pub(super) async fn detail(ask: Ask, ById { id }: ById) -> Result<MachineDetail, Problem> {
    let found = find(&ask, &ask.shards("").await?, &id).await?;
    let (member, machine) = found.ok_or_else(|| ask.absent(format!("machine {id} is not in any shard")))?;
    let history = ActionsQuery { shard: member.id.clone(), machine: id.clone(), ..ActionsQuery::default() };
    Ok(MachineDetail {
        machine,
        actions: actions::list(ask.clone(), history).await?.actions,
        command: ctl_command("explain", &[("shard", &member.shard.address), ("machine", &id)]),
    })
}
