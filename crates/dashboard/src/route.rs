//! Typed routes. One table of them gives both the router and the OpenAPI document.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequestParts as _, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{self, MethodRouter};
use futures::future::BoxFuture;
use jiff::Timestamp;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::access::header_text;
use crate::app::App;
use crate::ask::{Ask, Source, SourceState};
use crate::assets;
use crate::problem::Problem;
use crate::values::format_time;

/// A manifest of 1 MiB, with room for JSON's escapes.
const MAX_BODY_BYTES: usize = 2 << 20;

pub(crate) type Describe = fn(&mut SchemaGenerator) -> Schema;
type Handler = Arc<dyn Fn(Ask, Parts, Body) -> BoxFuture<'static, Result<Response, Problem>> + Send + Sync>;

/// What a successful response holds.
#[derive(Clone, Copy)]
pub(crate) enum Content {
    /// With the members of [`Envelope`] added.
    Json(Describe),
    /// Of this media type.
    Other(&'static str),
    Nothing,
}

/// Who is served.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    /// Without authentication.
    Anybody,
    Readers,
    /// Only readers who are not limited to some clusters.
    FleetReaders,
}

#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) path: &'static str,
    pub(crate) summary: &'static str,
    /// Those of the path and the query, as one object.
    pub(crate) parameters: Describe,
    /// A route with a JSON body takes POST.
    pub(crate) body: Option<Describe>,
    pub(crate) content: Content,
    audience: Audience,
    handler: Handler,
}

/// The parameters of a route that has none.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoParameters {}

/// The members of every JSON answer.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Envelope {
    queried_at: String,
    meta: Meta,
}

/// Where an answer comes from.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Meta {
    generated_at: String,
    sources: Vec<Source>,
    /// A source is left out, so lists and sums are incomplete.
    partial: bool,
    /// The only clusters that the reader may see; null for the whole fleet.
    clusters: Option<Vec<String>>,
}

impl Route {
    /// A route that builds its own response.
    pub(crate) fn raw<Q, F>(
        path: &'static str,
        summary: &'static str,
        content: Content,
        handler: impl Fn(Ask, Q, Parts) -> F + Copy + Send + Sync + 'static,
    ) -> Self
    where
        Q: DeserializeOwned + JsonSchema + Send,
        F: Future<Output = Result<Response, Problem>> + Send,
    {
        let handler: Handler = Arc::new(move |ask, mut request, _| {
            Box::pin(async move {
                let parameters = parameters(&mut request).await?;
                handler(ask, parameters, request).await
            })
        });
        Self {
            path,
            summary,
            parameters: Q::json_schema,
            body: None,
            content,
            audience: Audience::FleetReaders,
            handler,
        }
    }

    pub(crate) fn get<Q, T, F>(
        path: &'static str,
        summary: &'static str,
        handler: impl Fn(Ask, Q) -> F + Copy + Send + Sync + 'static,
    ) -> Self
    where
        Q: DeserializeOwned + JsonSchema + Send,
        T: Serialize + JsonSchema,
        F: Future<Output = Result<T, Problem>> + Send,
    {
        let content = Content::Json(SchemaGenerator::subschema_for::<T>);
        Self::raw(path, summary, content, move |ask: Ask, parameters, request| async move {
            json(&ask, &request, &handler(ask.clone(), parameters).await?)
        })
    }

    pub(crate) fn post<B, F>(
        path: &'static str,
        summary: &'static str,
        content: Content,
        handler: impl Fn(Ask, B, Parts) -> F + Copy + Send + Sync + 'static,
    ) -> Self
    where
        B: DeserializeOwned + JsonSchema + Send,
        F: Future<Output = Result<Response, Problem>> + Send,
    {
        let handler: Handler = Arc::new(move |ask, request, body| {
            Box::pin(async move {
                let body = serde_json::from_slice(&json_body(&request, body).await?);
                let body =
                    body.map_err(|error| Problem::bad_request(format!("the body is invalid: {error}")))?;
                handler(ask, body, request).await
            })
        });
        let body: Option<Describe> = Some(SchemaGenerator::subschema_for::<B>);
        Self {
            path,
            summary,
            parameters: NoParameters::json_schema,
            body,
            content,
            audience: Audience::FleetReaders,
            handler,
        }
    }

    pub(crate) fn public(self) -> Self {
        Self { audience: Audience::Anybody, ..self }
    }

    /// Also serves readers who are limited to some clusters. The handler must read shards through [`Ask`] only.
    pub(crate) fn scoped(self) -> Self {
        Self { audience: Audience::Readers, ..self }
    }

    pub(crate) fn service(&self) -> MethodRouter<Arc<App>> {
        let (handler, audience) = (self.handler.clone(), self.audience);
        let serve = move |State(app): State<Arc<App>>, request: Request| async move {
            let (request, body) = request.into_parts();
            app.access.check_rate(&request)?;
            let scope = if audience == Audience::Anybody {
                None
            } else {
                app.access.authenticate(&request)?;
                app.access.scope(&request)?
            };
            if scope.is_some() && audience == Audience::FleetReaders {
                let error = "this view covers the whole fleet, and you may see only some clusters";
                return Err(Problem::new(StatusCode::FORBIDDEN, error, "ask the fleet's administrator"));
            }
            handler(Ask::new(app, scope.map(Arc::new)), request, body).await
        };
        if self.body.is_some() { routing::post(serve) } else { routing::get(serve) }
    }
}

async fn parameters<Q: DeserializeOwned>(request: &mut Parts) -> Result<Q, Problem> {
    let path = Path::<Vec<(String, String)>>::from_request_parts(request, &()).await;
    let Path(path) = path.map_err(|error| Problem::bad_request(error.body_text()))?;
    let path = serde_urlencoded::to_string(path).map_err(Problem::internal)?;
    let all = format!("{path}&{}", request.uri.query().unwrap_or_default());
    serde_urlencoded::from_str(&all).map_err(|error| {
        Problem::new(
            StatusCode::BAD_REQUEST,
            format!("a parameter is invalid: {error}"),
            "api/v1/openapi.json lists the parameters",
        )
    })
}

/// Another site's page can send this content type only with a permission that the dashboard never gives.
async fn json_body(request: &Parts, body: Body) -> Result<axum::body::Bytes, Problem> {
    let media_type = header_text(request, header::CONTENT_TYPE).and_then(|value| value.split(';').next());
    if media_type.is_none_or(|media_type| !media_type.trim().eq_ignore_ascii_case("application/json")) {
        return Err(Problem::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "the body must be JSON",
            "send Content-Type: application/json",
        ));
    }
    axum::body::to_bytes(body, MAX_BODY_BYTES).await.map_err(|_| {
        Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "the body is incomplete or larger than 2 MiB",
            "send only the workloads of a manifest",
        )
    })
}

/// `data` is an object with at least one member.
pub(crate) fn json(ask: &Ask, request: &Parts, data: &impl Serialize) -> Result<Response, Problem> {
    respond(ask, request, serde_json::to_vec(data).map_err(Problem::internal)?)
}

fn respond(ask: &Ask, request: &Parts, mut body: Vec<u8>) -> Result<Response, Problem> {
    let sources = ask.sources();
    // The tag is weak: answers that differ only in their times count as equal.
    let states = String::from_iter(
        sources
            .iter()
            .filter(|source| source.stale)
            .map(|source| format!("{} {} ", source.name, source.state as u8)),
    );
    let tag = format!("W/\"{}\"", assets::fingerprint(&[&body, states.as_bytes()].concat()));
    let is_known = header_text(request, header::IF_NONE_MATCH)
        .is_some_and(|known| known.split(',').any(|known| known.trim() == tag));
    let mut response = if is_known {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        let now = format_time(Timestamp::now());
        let partial = sources.iter().any(|source| source.state > SourceState::Stale);
        let clusters = ask.scope.as_ref().map(|scope| scope.0.iter().cloned().collect());
        let envelope = Envelope {
            queried_at: now.clone(),
            meta: Meta { generated_at: now, sources, partial, clusters },
        };
        // The two objects become one.
        body.pop();
        body.push(b',');
        body.extend(&serde_json::to_vec(&envelope).map_err(Problem::internal)?[1..]);
        assets::body(request, "application/json", body)
    };
    response.headers_mut().insert(header::ETAG, HeaderValue::from_str(&tag).map_err(Problem::internal)?);
    Ok(response)
}
