//! `list-domain-assignments`, `assign-domain` and `unassign-domain`.

use std::path::PathBuf;

use bigfleet_proto::v1alpha1::{
    AssignDomainsRequest, DomainStatusEntry, ListDomainStatusesRequest, TopologyDomain,
    UnassignDomainsRequest,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, PAGE_ROWS, Purpose, SEE_SHARDS, admin};
use super::domain_file;
use crate::ctl::flags::is_wide;
use crate::ctl::output::{notice, or_dash};
use crate::ctl::{names, text};
use crate::outcome::{Failure, Outcome};

/// The maximum number of domains in one call.
const BATCH: usize = 1000;
const SEE_WAITING: &str = "see `bigfleet ctl list-domain-assignments --waiting`";

/// The field order determines the sort order of rows.
#[derive(Serialize, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    /// Empty while the domain is being released.
    shard: String,
    key: String,
    value: String,
    state: String,
    waiting_for: Vec<String>,
    reason: String,
}

impl From<DomainStatusEntry> for Row {
    fn from(entry: DomainStatusEntry) -> Self {
        let state = names::of_enum(entry.state().as_str_name(), "STATE_");
        let DomainStatusEntry { shard_id, key, value, waiting_for, reason, .. } = entry;
        Self { shard: shard_id, key, value, state, waiting_for, reason }
    }
}

pub(super) async fn list(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let mut request = ListDomainStatusesRequest {
        shard_id: coordinator.shard_filter(matches).await?,
        waiting_only: matches.get_flag("waiting"),
        page_size: PAGE_ROWS,
        page_token: String::new(),
    };
    let mut rows = Vec::new();
    loop {
        let list = async |channel| admin(channel).list_domain_statuses(request.clone()).await;
        let page = coordinator.call(Purpose::read("list domains"), list).await?;
        rows.extend(page.domains.into_iter().map(Row::from));
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    rows.sort_unstable();
    let headers = ["TOPOLOGY_KEY", "TOPOLOGY_VALUE", "SHARD", "STATE", "WAITING_FOR", "REASON"];
    let cells = |row: &Row| {
        [&row.key, &row.value, &row.shard, &row.state, &row.waiting_for.join(","), &row.reason]
            .map(|cell| or_dash(cell))
    };
    if request.waiting_only || is_wide(matches) {
        return coordinator.print(headers, &rows, cells);
    }
    coordinator.print_first::<3, _, _>(headers, &rows, cells)?;
    let waiting = rows.iter().filter(|row| row.state != "active").count();
    if waiting > 0 {
        notice(&format!("domains that are still being handed over: {waiting}; {SEE_WAITING}"));
    }
    Ok(())
}

/// The domains of `--key` and `--value`, or of `--file`.
fn chosen(matches: &ArgMatches) -> Result<Vec<TopologyDomain>, Failure> {
    let domains = match matches.get_one::<PathBuf>("file") {
        Some(path) => domain_file::read(path, matches.get_one::<String>("key").map(String::as_str))?,
        None => [(text(matches, "key"), text(matches, "value"))].into(),
    };
    Ok(domains.into_iter().map(|(key, value)| TopologyDomain { key, value }).collect())
}

/// Formats one domain as `KEY=VALUE`, and several as their count.
fn describe(domains: &[TopologyDomain]) -> String {
    match domains {
        [domain] => format!("{}={}", domain.key, domain.value),
        _ => format!("{} domains", domains.len()),
    }
}

/// Describes batch number `batch` for an error message, including how many domains earlier batches have
/// changed.
fn progress(verb: &str, domains: &[TopologyDomain], batch: usize) -> String {
    match batch * BATCH {
        0 => format!("{verb} {}", describe(domains)),
        done => {
            format!("{verb} {} (the first {done} are done; the command can be repeated)", describe(domains))
        }
    }
}

pub(super) async fn assign(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let (domains, shard, force) = (chosen(matches)?, text(matches, "shard"), matches.get_flag("force"));
    let mut waiting = Vec::new();
    for (number, batch) in domains.chunks(BATCH).enumerate() {
        let request = AssignDomainsRequest { shard_id: shard.clone(), domains: batch.to_vec(), force };
        let what = progress("assign", &domains, number);
        let purpose = Purpose::write(&what).if_not_found(SEE_SHARDS);
        let assign = async |channel| admin(channel).assign_domains(request.clone()).await;
        waiting.extend(coordinator.call(purpose, assign).await?.waiting.into_iter().map(Row::from));
    }
    let result = json!({ "shard": shard, "domains": domains.len(), "waiting": waiting });
    coordinator.done(format!("assigned {} \u{2192} {shard}", describe(&domains)), &result)?;
    if let [first, others @ ..] = waiting.as_slice() {
        let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        notice(&format!(
            "{shard} does not get {}={}{others} yet: {}; {SEE_WAITING}",
            first.key, first.value, first.reason
        ));
    }
    Ok(())
}

pub(super) async fn unassign(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let domains = chosen(matches)?;
    for (number, batch) in domains.chunks(BATCH).enumerate() {
        let request = UnassignDomainsRequest { domains: batch.to_vec(), force: matches.get_flag("force") };
        let unassign = async |channel| admin(channel).unassign_domains(request.clone()).await;
        coordinator.call(Purpose::write(&progress("unassign", &domains, number)), unassign).await?;
    }
    coordinator.done(format!("unassigned {}", describe(&domains)), &json!({ "domains": domains.len() }))
}
