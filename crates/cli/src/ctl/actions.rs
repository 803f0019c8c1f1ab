//! `bigfleet ctl actions`, and what `audit` shares with it: filters and columns.

use std::time::Duration;

use anyhow::anyhow;
use bigfleet_inspect::names::{RECORD_KINDS, RECORD_OUTCOMES, outcome};
use bigfleet_proto::v1alpha1::{ActionFilter, FollowActionsRequest, ListActionsRequest};
use bigfleet_shard::audit::Line;
use bigfleet_types::duration;
use clap::ArgMatches;

use super::client::{self, NOT_COMPUTED, Shard};
use super::output::{self, Format, List, notice, optional, or_dash};
use super::{Context, names, text, time};
use crate::outcome::{Failure, Outcome};

const WHAT: &str = "its actions";
/// COST is the effective cost for the Need, NEXT that of the cheapest alternative.
pub(super) const HEADERS: [&str; 13] = [
    "TIME", "KIND", "MACHINE", "TYPE", "CLUSTER", "NEED", "PRIORITY", "OUTCOME", "$/H", "COST", "NEXT",
    "TOOK", "DETAIL",
];
/// The columns that only `--wide` shows.
pub(super) const WIDE_ONLY: [&str; 5] = ["NEED", "PRIORITY", "COST", "NEXT", "TOOK"];

pub(super) fn filter(matches: &ArgMatches) -> Result<ActionFilter, Failure> {
    let kinds = RECORD_KINDS.iter().copied().map(str::to_owned);
    // An outcome is accepted as the table shows it, and as the audit log has it.
    let codes = RECORD_OUTCOMES.iter().copied();
    let renamed = codes.clone().filter(|code| outcome(code) != *code).map(|code| (code, code));
    let outcomes = codes.map(|code| (outcome(code), code)).chain(renamed);
    let outcomes = names::choices(matches, "outcome", outcomes, |(name, _)| name.to_owned())?;
    Ok(ActionFilter {
        cluster_id: text(matches, "cluster"),
        machine_id: text(matches, "machine"),
        kinds: names::choices(matches, "kind", kinds, |kind| kind)?,
        outcomes: outcomes.into_iter().map(|(_, code)| code.to_owned()).collect(),
        fingerprint_prefix: names::fingerprint_prefix(matches)?,
        since_unix_nanos: time::flag(matches, "since")?,
        until_unix_nanos: time::flag(matches, "until")?,
        text: matches.try_get_one::<String>("search").ok().flatten().cloned().unwrap_or_default(),
    })
}

/// The time of a record, to the second.
pub(super) fn clock(line: &Line) -> String {
    or_dash(&time::parse(&line.time).and_then(time::timestamp).unwrap_or_default())
}

pub(super) fn cells(line: &Line) -> [String; HEADERS.len()] {
    // The detail of an accepted action only says that it has not completed yet.
    let detail = Some(&*line.detail).filter(|detail| *detail != bigfleet_proto::ACCEPTED_DETAIL);
    let details =
        Vec::from_iter([&*line.purpose, &line.why].into_iter().chain(detail).filter(|text| !text.is_empty()));
    [
        clock(line),
        line.kind.clone(),
        or_dash(&line.machine),
        or_dash(&line.instance_type),
        or_dash(&line.cluster),
        or_dash(&line.need.chars().take(8).collect::<String>()),
        optional(line.priority),
        or_dash(outcome(&line.outcome)),
        optional(line.price),
        optional(line.effective_cost),
        optional(line.alternatives.first().and_then(|next| next.effective_cost)),
        optional(line.duration_ms.map(|took| duration::print(Duration::from_millis(took)))),
        or_dash(&details.join("; ")),
    ]
}

/// The newest `limit` records that match, oldest first, and the sequence number to follow from.
pub(super) async fn newest(
    shard: &Shard<'_>,
    filter: &ActionFilter,
    limit: usize,
) -> Result<(Vec<Line>, u64), Failure> {
    let mut request = ListActionsRequest { filter: Some(filter.clone()), ..ListActionsRequest::default() };
    let (mut lines, mut last_sequence) = (Vec::new(), None);
    loop {
        request.page_size = client::page_size(limit - lines.len());
        let page = shard
            .ask(WHAT, &filter.cluster_id, async |client| client.list_actions(request.clone()).await)
            .await?;
        if !page.freshness.is_some_and(|freshness| freshness.computed) {
            notice(NOT_COMPUTED);
        }
        let last_sequence = *last_sequence.get_or_insert(page.last_sequence);
        lines.extend(page.actions.into_iter().map(Line::from));
        request.page_token = page.next_page_token;
        if lines.len() >= limit || request.page_token.is_empty() {
            lines.reverse();
            return Ok((lines, last_sequence));
        }
    }
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (filter, shard) = (filter(matches)?, Shard::new(context)?);
    let (lines, last_sequence) = newest(&shard, &filter, client::limit(matches)).await?;
    let mut list = List::new(context, HEADERS).narrow(&WIDE_ONLY);
    if !matches.get_flag("follow") {
        list.page(&lines, cells)?;
        return list.finish();
    }
    let mut show = |lines: &[Line]| match context.format {
        Format::Table => list.page(lines, cells),
        format => lines.iter().try_for_each(|line| output::event(format, line)),
    };
    show(&lines)?;
    let request = FollowActionsRequest { filter: Some(filter), after_sequence: Some(last_sequence) };
    let mut frames = shard.ask(WHAT, "", async |client| client.follow_actions(request.clone()).await).await?;
    while let Some(frame) = frames.message().await.map_err(|status| shard.error(WHAT, status))? {
        if frame.missed > 0 {
            notice(&format!(
                "{} records were missed because this reader fell behind; see the audit log",
                frame.missed
            ));
        }
        show(&frame.actions.into_iter().map(Line::from).collect::<Vec<_>>())?;
    }
    Err(anyhow!(
        "shard {} stopped sending actions; check that it is running, then run the command again",
        context.shard
    )
    .into())
}
