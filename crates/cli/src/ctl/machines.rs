//! `bigfleet ctl machines`.

use std::collections::BTreeMap;

use anyhow::anyhow;
use bigfleet_proto::v1alpha1::{
    Disposition, ListMachinesRequest, ListMachinesResponse, Machine, MachineFilter, MachineRow,
};
use bigfleet_shard::audit::Cost;
use bigfleet_types::{CapacityType, MachineState};
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use super::client::{self, NOT_COMPUTED, Shard};
use super::output::{List, notice, optional, or_dash};
use super::{Context, fleet, names, text, time};
use crate::outcome::{Failure, Outcome, one_line};

const WHAT: &str = "its machines";
const HEADERS: [&str; 11] =
    ["MACHINE", "STATE", "CLUSTER", "NODE", "TYPE", "ZONE", "CAPACITY", "$/H", "AGE", "WHY", "ERROR"];

/// One machine as JSON or YAML.
#[derive(Serialize)]
pub(super) struct Row {
    pub(super) id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    provider: Option<String>,
    pub(super) state: String,
    pub(super) cluster: String,
    pub(super) instance_type: String,
    pub(super) zone: String,
    pub(super) capacity_type: String,
    pub(super) price_per_hour: f64,
    pub(super) interruption_probability: f64,
    pub(super) host: String,
    resources: BTreeMap<String, String>,
    allocatable: BTreeMap<String, String>,
    labels: BTreeMap<String, String>,
    pub(super) last_error: String,
    /// `None` if the row came from a provider.
    #[serde(flatten)]
    pub(super) standing: Option<Standing>,
}

/// The fields of a machine that only the shard knows.
#[derive(Serialize)]
pub(super) struct Standing {
    since: Option<String>,
    pub(super) age_seconds: Option<u64>,
    pub(super) why: String,
    pub(super) cause: String,
    pub(super) remedy: String,
    pub(super) until: Option<String>,
    pub(super) need: String,
    pub(super) need_cluster: String,
    pub(super) group: String,
    pub(super) priority: Option<i32>,
    pub(super) effective_cost: Option<Cost>,
    /// With its share of commitments. `None` if it is not billed.
    dollars_per_hour: Option<f64>,
    interruption_penalty: Option<Cost>,
    reclamation_penalty: Option<Cost>,
    pub(super) node_use: String,
    pub(super) pool: String,
    /// `None` unless the machine's cluster reports its node.
    node: Option<Node>,
}

/// A machine's node, and what its pods request.
#[derive(Serialize)]
pub(super) struct Node {
    name: String,
    pub(super) pods: u32,
    pub(super) requested_cpu_millis: u64,
    pub(super) allocatable_cpu_millis: u64,
    pub(super) requested_memory_mib: u64,
    pub(super) allocatable_memory_mib: u64,
}

impl Standing {
    /// The cause, for a place that already says that the node is kept.
    pub(super) fn kept_because(&self) -> &str {
        self.cause.trim_start_matches("its cluster keeps the node: ")
    }
}

impl Row {
    pub(super) fn load(&self) -> Option<&Node> {
        self.standing.as_ref()?.node.as_ref()
    }

    /// The name of its node; empty if that is not known.
    pub(super) fn node(&self) -> &str {
        self.load().map_or("", |node| &node.name)
    }

    /// What is paid for it in an hour, or else its list price.
    pub(super) fn dollars_per_hour(&self) -> f64 {
        self.standing.as_ref().and_then(|standing| standing.dollars_per_hour).unwrap_or(self.price_per_hour)
    }

    /// What pods can use of it.
    pub(super) fn capacity(&self) -> &BTreeMap<String, String> {
        if self.allocatable.is_empty() { &self.resources } else { &self.allocatable }
    }
}

/// One line of `--summary`.
#[derive(Serialize)]
struct Count {
    by: String,
    value: String,
    machines: i64,
    dollars_per_hour: f64,
}

fn filter(matches: &ArgMatches) -> Result<MachineFilter, Failure> {
    let states = names::choices(matches, "state", MachineState::ALL, |state| state.name().to_owned())?;
    let capacity_types = (0..).map_while(CapacityType::from_number);
    let capacity_types = names::choices(matches, "capacity", capacity_types, |known| known.to_string())?;
    let dispositions = (0..).map_while(|number: i32| Disposition::try_from(number).ok());
    let dispositions = names::choices(matches, "why", dispositions, names::disposition)?;
    Ok(MachineFilter {
        states: states.into_iter().map(|state| state.number().into()).collect(),
        cluster_id: text(matches, "cluster"),
        instance_type: text(matches, "type"),
        zone: text(matches, "zone"),
        provider: text(matches, "provider-name"),
        capacity_types: capacity_types.into_iter().map(|known| known as i32).collect(),
        dispositions: dispositions.into_iter().map(Into::into).collect(),
        text: text(matches, "search"),
        ..MachineFilter::default()
    })
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (filter, summary) = (filter(matches)?, matches.get_flag("summary"));
    let needs_shard = summary || !filter.dispositions.is_empty() || !filter.provider.is_empty();
    if context.provider_only && needs_shard {
        return Err(Failure::Usage(
            "--provider-name, --why and --summary need the shard: give --shard, or remove --provider".into(),
        ));
    }
    if context.provider_only {
        return from_provider(context, matches, &filter).await;
    }
    let (shard, mut left) = (Shard::new(context)?, client::limit(matches));
    if !filter.provider.is_empty() {
        super::providers::require(&shard, &filter.provider).await?;
    }
    let mut request = ListMachinesRequest {
        page_size: client::page_size(left),
        filter: Some(filter.clone()),
        facets_only: summary,
        ..ListMachinesRequest::default()
    };
    let first = shard.call(async |client| client.list_machines(request.clone()).await).await;
    let is_early = |page: &ListMachinesResponse| !page.freshness.is_some_and(|freshness| freshness.computed);
    // The provider's default address is not that of a shard behind a forwarded port.
    let needs_shard = needs_shard || (context.is_forwarded && !context.provider_given);
    let problem = match first {
        Ok(page) if is_early(&page) && context.provider_given && !needs_shard => NOT_COMPUTED.to_owned(),
        Err(status) if !needs_shard && !matches!(status.code(), Code::NotFound | Code::InvalidArgument) => {
            one_line(&shard.error(WHAT, status))
        }
        Err(status) => return Err(shard.failure(WHAT, &filter.cluster_id, status).await),
        Ok(page) if summary => return print_summary(context, page),
        Ok(mut page) => {
            let mut list = List::new(context, HEADERS);
            loop {
                let now = client::computed(page.freshness)?;
                let rows = page.machines.into_iter().map(|machine| shard_row(machine, now));
                let rows: Vec<Row> =
                    rows.filter(|row| is_of_cluster(matches, &row.cluster)).take(left).collect();
                list.page(&rows, cells)?;
                left -= rows.len();
                if left == 0 || page.next_page_token.is_empty() {
                    return list.finish();
                }
                (request.page_token, request.page_size) = (page.next_page_token, client::page_size(left));
                page =
                    shard.ask(WHAT, "", async |client| client.list_machines(request.clone()).await).await?;
            }
        }
    };
    notice(&format!("{problem}. Asking the provider instead"));
    from_provider(context, matches, &filter).await
}

/// `--cluster ""` selects the machines without a cluster, which the shard's filter cannot express.
fn is_of_cluster(matches: &ArgMatches, cluster: &str) -> bool {
    matches.get_one::<String>("cluster").is_none_or(|wanted| wanted == cluster)
}

/// Lists machines from the provider and filters them here. A provider filters only by state, and may ignore
/// even that.
async fn from_provider(context: &Context, matches: &ArgMatches, filter: &MachineFilter) -> Outcome {
    let machines = fleet::machines_in(context.to_provider(), filter.states.clone()).await?;
    let cluster = &filter.cluster_id;
    if !cluster.is_empty() && !machines.iter().any(|machine| machine.cluster == *cluster) {
        // Listing the other states only to check the name would cost what the state filter saves.
        if filter.states.is_empty() {
            let problem = format!("has no machine of provider {}", context.provider);
            let known = machines.iter().map(|machine| machine.cluster.as_str());
            return Err(names::unknown_cluster(cluster, &problem, known));
        }
        notice(&format!(
            "no machine in these states belongs to {cluster:?}; only a shard can check that name"
        ));
    }
    let search = filter.text.to_ascii_lowercase();
    let is_wanted = |machine: &Machine| {
        let host = machine.host.as_ref().map_or("", |host| &host.r#ref);
        let texts =
            [&machine.id, host, &machine.cluster, &machine.instance_type, &machine.zone, &machine.last_error];
        is_of_cluster(matches, &machine.cluster)
            && (filter.states.is_empty() || filter.states.contains(&machine.state))
            && (filter.capacity_types.is_empty() || filter.capacity_types.contains(&machine.capacity_type))
            && (filter.instance_type.is_empty() || filter.instance_type == machine.instance_type)
            && (filter.zone.is_empty() || filter.zone == machine.zone)
            && texts.iter().any(|text| text.to_ascii_lowercase().contains(&search))
    };
    let rows: Vec<Row> =
        machines.into_iter().filter(is_wanted).take(client::limit(matches)).map(row).collect();
    let mut list = List::new(context, HEADERS);
    list.page(&rows, cells)?;
    list.finish()
}

fn print_summary(context: &Context, page: ListMachinesResponse) -> Outcome {
    client::computed(page.freshness)?;
    let total = page.total.ok_or_else(|| {
        anyhow!(
            "shard {} sent a summary without a total; check that ctl and the shard have compatible versions",
            context.shard
        )
    })?;
    let mut values = vec![("total".to_owned(), total)];
    for facet in page.facets {
        let by = if facet.name == "disposition" { "why".to_owned() } else { facet.name };
        let other = facet
            .other
            .map(|other| bigfleet_proto::v1alpha1::FacetValue { value: "(other)".into(), ..other });
        values.extend(facet.values.into_iter().chain(other).map(|value| (by.clone(), value)));
    }
    let counts = values.into_iter().map(|(by, value)| Count {
        value: Disposition::from_str_name(&value.value)
            .filter(|_| by == "why")
            .map_or(value.value, names::disposition),
        by,
        machines: value.count,
        dollars_per_hour: value.dollars_per_hour,
    });
    let mut list = List::new(context, ["BY", "VALUE", "MACHINES", "$/H"]);
    list.page(&counts.collect::<Vec<_>>(), |count| {
        let dollars = format!("{:.2}", count.dollars_per_hour);
        [count.by.clone(), or_dash(&count.value), count.machines.to_string(), dollars]
    })?;
    list.finish()
}

fn cells(row: &Row) -> [String; HEADERS.len()] {
    let standing = row.standing.as_ref();
    [
        row.id.clone(),
        row.state.clone(),
        or_dash(&row.cluster),
        or_dash(row.node()),
        or_dash(&row.instance_type),
        or_dash(&row.zone),
        row.capacity_type.clone(),
        row.dollars_per_hour().to_string(),
        optional(standing.and_then(|standing| standing.age_seconds).map(time::span)),
        optional(standing.map(|standing| &standing.why)),
        or_dash(&row.last_error),
    ]
}

/// `now` is the shard's time.
pub(super) fn shard_row(machine: MachineRow, now: i64) -> Row {
    let why = names::disposition(machine.disposition());
    let need = machine.need.unwrap_or_default();
    let standing = Standing {
        since: time::timestamp(machine.since_unix_nanos),
        age_seconds: time::seconds_since(machine.since_unix_nanos, now),
        why,
        cause: machine.cause,
        remedy: machine.remedy,
        until: time::timestamp(machine.until_unix_nanos),
        need: need.profile_fingerprint,
        need_cluster: need.cluster_id,
        group: need.group,
        priority: machine.priority,
        effective_cost: machine.effective_cost.map(Cost),
        dollars_per_hour: machine.dollars_per_hour,
        interruption_penalty: machine.interruption_penalty.map(Cost),
        reclamation_penalty: machine.reclamation_penalty.map(Cost),
        node_use: machine.node_use,
        pool: machine.pool,
        node: machine.node.map(|node| Node {
            name: node.name,
            pods: node.pods,
            requested_cpu_millis: node.requested_cpu_millis,
            allocatable_cpu_millis: node.allocatable_cpu_millis,
            requested_memory_mib: node.requested_memory_mib,
            allocatable_memory_mib: node.allocatable_memory_mib,
        }),
    };
    Row { standing: Some(standing), ..row(machine.machine.unwrap_or_default()) }
}

fn row(machine: Machine) -> Row {
    Row {
        state: fleet::state(&machine),
        capacity_type: CapacityType::from_number(machine.capacity_type).unwrap_or_default().to_string(),
        id: machine.id,
        provider: machine.labels.get(bigfleet_types::keys::PROVIDER).cloned(),
        cluster: machine.cluster,
        instance_type: machine.instance_type,
        zone: machine.zone,
        price_per_hour: machine.price_per_hour,
        interruption_probability: machine.interruption_probability,
        host: machine.host.map(|host| host.r#ref).unwrap_or_default(),
        resources: machine.resources.map(|r| r.resources).unwrap_or_default(),
        allocatable: machine.allocatable.map(|r| r.resources).unwrap_or_default(),
        labels: machine.labels,
        last_error: machine.last_error,
        standing: None,
    }
}
