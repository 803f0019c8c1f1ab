//! Machines and gangs by the values of a topology label.

use std::collections::BTreeSet;

use bigfleet_proto::v1alpha1::{DomainRow, ListDomainsRequest, ListDomainsResponse};
use bigfleet_types::keys;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::machines::MachinesQuery;
use crate::ask::{Ask, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::values::{self, Amounts, amounts};

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct DomainsQuery {
    /// The label; the zone by default.
    key: String,
    shard: String,
    /// Counts only machines of this zone.
    zone: String,
    /// Counts only machines of this instance type.
    r#type: String,
    /// 1 to 2000; 100 by default.
    limit: Option<u32>,
    /// The `nextPage` of the page before.
    page: String,
}

/// One shard's machines in one domain.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Domain {
    value: String,
    shard: String,
    idle: i64,
    speculative: i64,
    /// Configuring, Configured or Draining.
    bound: i64,
    /// Creating, Deleting or Failed.
    other: i64,
    dollars_per_hour: f64,
    gangs_placed: i64,
    gangs_unsatisfied: i64,
    /// What the unsatisfied gangs lack.
    deficit: Amounts,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Domains {
    key: String,
    domains: Vec<Domain>,
    next_page: Option<String>,
    /// Machines without a value for the key.
    unlabelled_machines: Option<i64>,
    /// Unsatisfied gangs of this key for which no domain was chosen.
    gangs_without_domain: Option<i64>,
    /// The labels on which gangs must agree.
    gang_keys: BTreeSet<String>,
}

impl Paged for ListDomainsRequest {
    type Row = DomainRow;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &ListDomainsResponse) -> (&[DomainRow], &str) {
        (&answer.domains, &answer.next_page_token)
    }

    fn sort_key(&self, row: &DomainRow) -> SortKey {
        (0, 0, [row.value.clone(), String::new(), String::new()])
    }
}

pub(super) async fn list(ask: Ask, query: DomainsQuery) -> Result<Domains, Problem> {
    let key = values::text(&query.key).unwrap_or_else(|| keys::ZONE.to_owned());
    let filter =
        MachinesQuery { zone: query.zone, r#type: query.r#type, ..MachinesQuery::default() }.filter()?;
    let page_size = values::page_size(query.limit)?;
    let request = ListDomainsRequest {
        page_size,
        topology_key: key.clone(),
        filter: Some(filter),
        page_token: String::new(),
    };
    let members = ask.shards(&query.shard).await?;
    let page = merge::page(&ask, &members, request.clone(), page_size, &query.page).await?;
    let firsts = ask.each(&members, request).await?;
    let domain = |(shard, row): (String, DomainRow)| Domain {
        value: row.value,
        shard,
        idle: row.idle,
        speculative: row.speculative,
        bound: row.bound,
        other: row.other,
        dollars_per_hour: row.dollars_per_hour,
        gangs_placed: row.gangs_placed,
        gangs_unsatisfied: row.gangs_unsatisfied,
        deficit: amounts(row.deficit.as_ref()),
    };
    Ok(Domains {
        key,
        domains: page.rows.into_iter().map(domain).collect(),
        next_page: page.next,
        unlabelled_machines: sum(&firsts, |answer| answer.unlabelled_machines),
        gangs_without_domain: sum(&firsts, |answer| answer.gangs_without_domain),
        gang_keys: firsts.iter().flat_map(|(_, answer)| answer.gang_keys.clone()).collect(),
    })
}
