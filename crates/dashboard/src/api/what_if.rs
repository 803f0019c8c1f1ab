//! A prediction on a copy of one shard's state. The shard is only read.

use std::time::{Duration, Instant};

use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use bigfleet_decide::State;
use bigfleet_inspect::failure;
use bigfleet_proto::v1alpha1::ExportStateRequest;
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;
use bigfleet_what_if::{Change, Error, Prediction};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tonic::{Code, Status};

use crate::ask::{Ask, Member};
use crate::problem::Problem;
use crate::{route, values};

/// What an export may take for each machine that is allowed, which limits its demand too.
const BYTES_PER_MACHINE: usize = 1024;
const TIME_LIMIT: Duration = Duration::from_secs(30);
const OFFLINE: &str =
    "save the shard with `bigfleet ctl export` and run `bigfleet what-if`, which has no such limit";

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WhatIfRequest {
    /// May be left out if there is only one.
    #[serde(default)]
    shard: String,
    /// 1 to 20, applied together.
    changes: Vec<Change>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct WhatIf {
    shard: String,
    /// The moment of the copy.
    as_of: Option<String>,
    prediction: Prediction,
}

fn too_large(what: String) -> Problem {
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, what, OFFLINE)
}

fn too_slow() -> Problem {
    Problem::new(
        StatusCode::UNPROCESSABLE_ENTITY,
        format!("the prediction takes more than {} s", TIME_LIMIT.as_secs()),
        OFFLINE,
    )
}

fn busy(what: &str) -> Problem {
    Problem::new(StatusCode::TOO_MANY_REQUESTS, what, "try again in a few seconds")
}

async fn export(member: &Member, max_machines: u32) -> Result<Vec<u8>, Problem> {
    let failed = |status: Status| match status.code() {
        Code::ResourceExhausted => busy("the shard is making another export"),
        _ => Problem::upstream(format!("shard {} cannot be copied: {}", member.id, failure::plain(&status))),
    };
    let totals = member.status.as_ref().and_then(|(status, _)| status.totals.as_ref());
    let machines: i64 = totals.iter().flat_map(|totals| &totals.machines).map(|cell| cell.count).sum();
    if machines > max_machines.into() {
        return Err(too_large(format!(
            "shard {} has {machines} machines and slots; --what-if-max-machines is {max_machines}",
            member.id
        )));
    }
    let mut client = ShardInspectClient::new(member.shard.channel.clone().map_err(failed)?);
    let (mut chunks, mut file) =
        (client.export_state(ExportStateRequest {}).await.map_err(failed)?.into_inner(), Vec::new());
    while let Some(chunk) = chunks.message().await.map_err(failed)? {
        if file.len() + chunk.data.len() > max_machines as usize * BYTES_PER_MACHINE {
            return Err(too_large(format!(
                "the demand of shard {} is too large for --what-if-max-machines",
                member.id
            )));
        }
        file.extend(chunk.data);
    }
    Ok(file)
}

pub(super) async fn predict(
    ask: Ask,
    WhatIfRequest { shard, changes }: WhatIfRequest,
    request: Parts,
) -> Result<Response, Problem> {
    let member = match &ask.shards(&shard).await?[..] {
        [] => return Err(ask.absent("there is no shard yet".to_owned())),
        [member] => member.clone(),
        _ => return Err(Problem::bad_request("shard: there are several; name the one to ask")),
    };
    let turn =
        ask.app.what_if.clone().try_acquire_owned().map_err(|_| busy("another prediction is running"))?;
    let deadline = Instant::now() + TIME_LIMIT;
    let file = tokio::time::timeout(TIME_LIMIT, Box::pin(export(&member, ask.app.what_if_max_machines)))
        .await
        .map_err(|_| too_slow())??;
    let work = tokio::task::spawn_blocking(move || {
        // Held here, because the work goes on when its client hangs up.
        let _turn = turn;
        let mut state = State::read(&file)
            .map_err(|error| Problem::upstream(format!("the shard's export cannot be read: {error}")))?;
        drop(file);
        state.shard = Some(member.id.clone());
        let prediction =
            bigfleet_what_if::predict(&state, &changes, Some(deadline)).map_err(|error| match error {
                Error::Timeout => too_slow(),
                Error::Change { index, problem } => {
                    Problem::bad_request(format!("change {}: {problem}", index + 1))
                }
                Error::Restless(_) => Problem::new(StatusCode::UNPROCESSABLE_ENTITY, error, ""),
                _ => Problem::bad_request(error),
            })?;
        Ok(WhatIf { shard: member.id, as_of: values::time(state.input.now.0), prediction })
    });
    let answer: Result<WhatIf, Problem> = work.await.map_err(Problem::internal)?;
    route::json(&ask, &request, &answer?)
}
