//! `bigfleet ctl policy`.

mod rows;

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use bigfleet_decide::policy::PolicyFile;
use bigfleet_input::Limits;
use bigfleet_inspect::policy;
use bigfleet_proto::v1alpha1::{GetStatusRequest, GetStatusResponse, PolicyStatus, ShardStatusEntry};
use clap::ArgMatches;
use futures::future::join_all;
use serde::Serialize;
use serde_json::json;

use super::client::Shard;
use super::output::{self, Format, List, fields};
use super::{Context, coordinator, names, sessions, text};
use crate::outcome::{Failure, Outcome, one_line};
use rows::{ClusterRow, ShardRow};

/// A shard that has sent its status.
pub(super) struct Answer<'a> {
    shard: Shard<'a>,
    pub(super) status: GetStatusResponse,
}

#[derive(Default, Serialize)]
struct Report {
    shards: Vec<ShardRow>,
    clusters: Vec<ClusterRow>,
    /// Named in the file, and seen by none of `shards`.
    unknown_clusters: Vec<String>,
    /// Those that concern several shards.
    problems: Vec<String>,
}

impl<'a> Answer<'a> {
    async fn of(shard: anyhow::Result<Shard<'a>>) -> anyhow::Result<Self> {
        let shard = shard?;
        let status = shard.call(async |client| client.get_status(GetStatusRequest {}).await).await;
        Ok(Self { status: status.map_err(|status| shard.error("its policy", status))?, shard })
    }
}

/// Asks the shards at the addresses that they have registered. Returns the answers, and the errors of the others.
pub(super) async fn ask_each<'a>(
    context: &'a Context,
    shards: &[ShardStatusEntry],
) -> (Vec<Answer<'a>>, Vec<String>) {
    let ask = |ShardStatusEntry { shard_id, address, .. }: &ShardStatusEntry| {
        let shard = Shard::at(context, address, format!("{shard_id} at {address}"));
        Answer::of(shard.map_err(|error| error.context(format!("the address of shard {shard_id}"))))
    };
    let (mut answers, mut errors) = (Vec::new(), Vec::new());
    for answer in join_all(shards.iter().map(ask)).await {
        match answer {
            Ok(answer) => answers.push(answer),
            Err(error) => errors.push(one_line(&error)),
        }
    }
    (answers, errors)
}

/// Each shard's id and policy. A shard that is too old for a policy counts as one without a file.
pub(super) fn policies<'a>(
    answers: &'a [Answer<'_>],
    none: &'a PolicyStatus,
) -> Vec<(&'a str, &'a PolicyStatus)> {
    let statuses = answers.iter().map(|answer| &answer.status);
    statuses.map(|status| (status.shard_id.as_str(), status.policy.as_ref().unwrap_or(none))).collect()
}

/// Without `asks_shard`, asks every shard that the coordinator knows.
pub(super) async fn run(context: &Context, matches: &ArgMatches, asks_shard: bool) -> Outcome {
    if let Some(path) = matches.get_one::<PathBuf>("check") {
        return check(context, path);
    }
    let (answers, mut errors) = match asks_shard {
        true => (vec![Answer::of(Shard::new(context)).await?], Vec::new()),
        false => ask_each(context, &coordinator::registered_shards(context).await?).await,
    };
    let mut report = Report::default();
    let none = PolicyStatus::default();
    let policies = policies(&answers, &none);
    report.problems.extend(policy::differing_files(&policies).map(|finding| finding.message));
    // A shard that did not answer may serve any of the clusters.
    if errors.is_empty() {
        report.unknown_clusters.extend(policy::unseen_clusters(&policies).into_iter().map(str::to_owned));
        report
            .problems
            .extend(policy::misspelt_clusters(&policies, !asks_shard).map(|finding| finding.message));
    }
    for Answer { shard, status } in &answers {
        let id = &status.shard_id;
        let Some(policy) = &status.policy else {
            errors.push(format!("shard {id} is too old for a fleet policy; upgrade it"));
            continue;
        };
        report.shards.push(ShardRow::new(status, policy));
        match shard.sessions().await {
            Ok(rows) => report.clusters.extend(rows.into_iter().filter_map(|row| ClusterRow::new(id, row))),
            Err(status) => errors.push(one_line(&shard.error(sessions::WHAT, status))),
        }
    }
    report.select(&text(matches, "cluster"), errors.is_empty())?;
    if !report.shards.is_empty() || errors.is_empty() {
        report.print(context)?;
    }
    if errors.is_empty() { Ok(()) } else { Err(anyhow!(errors.join("; ")).into()) }
}

impl Report {
    fn select(&mut self, cluster: &str, is_complete: bool) -> Outcome {
        if cluster.is_empty() {
            return Ok(());
        }
        let has_policy = self.shards.iter().any(ShardRow::has_file);
        if is_complete && has_policy && self.clusters.iter().all(|row| row.cluster != cluster) {
            let known = self.clusters.iter().map(|row| row.cluster.as_str());
            return Err(names::unknown_cluster(cluster, "has no session, demand or machine", known));
        }
        self.clusters.retain(|row| row.cluster == cluster);
        Ok(())
    }

    fn print(&self, context: &Context) -> Outcome {
        output::document(context.format, self, || if context.headers { self.lines() } else { Vec::new() })?;
        if context.format != Format::Table || self.clusters.is_empty() {
            return Ok(());
        }
        let mut list = List::new(context, rows::HEADERS).narrow(&rows::WIDE_ONLY);
        list.page(&self.clusters, ClusterRow::cells)?;
        list.finish()
    }

    /// The paragraphs above the table of clusters.
    fn lines(&self) -> Vec<String> {
        let mut paragraphs = Vec::from_iter(self.shards.iter().map(ShardRow::lines));
        paragraphs.extend(self.shards.is_empty().then(|| vec!["no shard is registered".to_owned()]));
        paragraphs.extend((!self.problems.is_empty()).then(|| fields("Problem", self.problems.clone())));
        paragraphs.extend((!self.clusters.is_empty()).then(Vec::new));
        paragraphs.join(&String::new())
    }
}

fn check(context: &Context, path: &Path) -> Outcome {
    let name = path.display().to_string();
    let refused = |problem: String| Failure::Refused(output::printable(&problem));
    let content = bigfleet_input::read_bytes(path, Limits::of_bytes(PolicyFile::MAX_BYTES))
        .map_err(|error| refused(format!("{name}: cannot be read: {error}")))?;
    let file = PolicyFile::parse(&name, &content).map_err(|error| refused(error.to_string()))?;
    file.check_resources().map_err(|error| refused(format!("{name}: {error}")))?;
    let is_limited = file.is_limited();
    output::document(context.format, &json!({ "file": name, "limited": is_limited }), || {
        vec![format!("{name} is valid")]
    })?;
    if !is_limited {
        output::notice(&format!("{name} lets a cluster take every machine; {}", policy::SET_A_LIMIT));
    }
    Ok(())
}
