//! `bigfleet ctl domains`.

use std::collections::BTreeMap;

use anyhow::anyhow;
use bigfleet_inspect::describe;
use bigfleet_proto::v1alpha1::ListDomainsRequest;
use clap::ArgMatches;
use serde::Serialize;

use super::client::{self, Shard};
use super::output::{List, or_dash};
use super::{Context, text};
use crate::outcome::Outcome;

const HEADERS: [&str; 9] =
    ["DOMAIN", "IDLE", "SPECULATIVE", "BOUND", "OTHER", "$/H", "GANGS", "UNSATISFIED", "MISSING"];

/// One domain as JSON or YAML.
#[derive(Serialize)]
struct Row {
    domain: String,
    idle: i64,
    speculative: i64,
    bound: i64,
    other: i64,
    dollars_per_hour: f64,
    gangs_placed: i64,
    gangs_unsatisfied: i64,
    deficit: BTreeMap<String, String>,
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, mut list) = (Shard::new(context)?, List::new(context, HEADERS));
    let page_size = client::page_size(usize::MAX);
    let mut request =
        ListDomainsRequest { page_size, topology_key: text(matches, "key"), ..Default::default() };
    loop {
        let page =
            shard.ask("its domains", "", async |client| client.list_domains(request.clone()).await).await?;
        client::computed(page.freshness)?;
        if page.domains.is_empty() && request.page_token.is_empty() && page.unlabelled_machines > 0 {
            let hint = "`bigfleet ctl machines --output yaml --limit 1` shows a machine's labels";
            return Err(anyhow!("--key: no machine has the label {:?}; {hint}", page.topology_key).into());
        }
        let rows = page.domains.into_iter().map(|domain| Row {
            domain: domain.value,
            idle: domain.idle,
            speculative: domain.speculative,
            bound: domain.bound,
            other: domain.other,
            dollars_per_hour: domain.dollars_per_hour,
            gangs_placed: domain.gangs_placed,
            gangs_unsatisfied: domain.gangs_unsatisfied,
            deficit: domain.deficit.unwrap_or_default().resources,
        });
        list.page(&rows.collect::<Vec<_>>(), cells)?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return list.finish();
        }
    }
}

fn cells(row: &Row) -> [String; HEADERS.len()] {
    [
        row.domain.clone(),
        row.idle.to_string(),
        row.speculative.to_string(),
        row.bound.to_string(),
        row.other.to_string(),
        format!("{:.2}", row.dollars_per_hour),
        row.gangs_placed.to_string(),
        row.gangs_unsatisfied.to_string(),
        or_dash(&describe::vector(&row.deficit)),
    ]
}
