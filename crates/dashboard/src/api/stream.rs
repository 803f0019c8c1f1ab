//! Server-sent notices. One is sent at each tick of the cache, so viewers that ask on a notice get fresh, shared answers.

use std::convert::Infallible;

use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use bigfleet_proto::v1alpha1::{CoordinatorStatusRequest, Freshness, GetStatusResponse};
use prost::Message as _;
use tokio::time::Instant;

use crate::access::header_text;
use crate::app::STREAMS;
use crate::ask::Ask;
use crate::assets::fingerprint;
use crate::cache::TICK;
use crate::problem::Problem;
use crate::route::NoParameters;

const TOPICS: [&str; 2] = ["shards", "coordinator"];

/// One fingerprint for each topic, joined by dots. It is the id of a notice, so a client can resume on any replica.
async fn versions(ask: &Ask) -> String {
    let mut shards = Vec::new();
    for member in ask.shards("").await.unwrap_or_default() {
        shards.push(ask.source("shard", &member.id).map_or(0, |source| source.state as u8));
        let Some((status, _)) = member.status else { continue };
        let freshness = status.freshness.map(|freshness| Freshness { now_unix_nanos: 0, ..freshness });
        shards.extend(GetStatusResponse { freshness, ..(*status).clone() }.encode_to_vec());
    }
    let coordinator = ask.coordinator(CoordinatorStatusRequest {}).await.ok().flatten();
    let mut progress =
        Vec::from_iter(coordinator.iter().flat_map(|status| status.applied_index.to_be_bytes()));
    progress.extend(ask.source("coordinator", "coordinator").map(|source| source.state as u8));
    format!("{}.{}", fingerprint(&shards), fingerprint(&progress))
}

pub(super) async fn notices(
    Ask { app, scope, .. }: Ask,
    _: NoParameters,
    request: Parts,
) -> Result<Response, Problem> {
    let place = app.streams.clone().try_acquire_owned().map_err(|_| {
        Problem::new(
            StatusCode::TOO_MANY_REQUESTS,
            format!("{STREAMS} streams are open already"),
            "poll instead, or add a replica",
        )
    })?;
    let last = header_text(&request, "last-event-id").unwrap_or_default().to_owned();
    let notices = futures::stream::unfold(
        (app, scope, place, last, Instant::now()),
        async |(app, scope, place, last, due)| {
            tokio::time::sleep_until(due).await;
            let due = app.fleet.cache.tick_after(Instant::now());
            let id = versions(&Ask::new(app.clone(), scope.clone())).await;
            let has_changed = |at: &usize| id.split('.').nth(*at) != last.split('.').nth(*at);
            let topics = Vec::from_iter((0..TOPICS.len()).filter(has_changed).map(|at| TOPICS[at]));
            let notice = Event::default()
                .id(&id)
                .retry(TICK)
                .data(serde_json::json!({ "topics": topics }).to_string());
            Some((Ok::<_, Infallible>(notice), (app, scope, place, id, due)))
        },
    );
    // Without this header, nginx holds the notices back.
    Ok(([("x-accel-buffering", "no")], Sse::new(notices)).into_response())
}
