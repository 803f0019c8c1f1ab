//! About the dashboard itself.

use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::header_text;
use crate::app::App;
use crate::ask::Ask;
use crate::assets;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::session::{COOKIE, LIFETIME_SECONDS};

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Health {
    status: &'static str,
}

pub(super) async fn health(_: Ask, _: NoParameters) -> Result<Health, Problem> {
    Ok(Health { status: "ok" })
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Config {
    version: &'static str,
    /// `none`, `token`, `proxy` or `mtls`.
    auth: &'static str,
    /// Empty for none.
    grafana_url: String,
    coordinator_wired: bool,
    /// Always false: history comes from the shards.
    prometheus_wired: bool,
    /// Always false: what is known of clusters comes from the shards.
    kubeconfig_wired: bool,
}

pub(super) async fn config(Ask { app, .. }: Ask, _: NoParameters) -> Result<Config, Problem> {
    Ok(Config {
        version: env!("CARGO_PKG_VERSION"),
        auth: app.auth,
        grafana_url: app.grafana_url.clone(),
        coordinator_wired: app.fleet.coordinator.is_some(),
        prometheus_wired: false,
        kubeconfig_wired: false,
    })
}

pub(super) async fn openapi(_: Ask, _: NoParameters, request: Parts) -> Result<Response, Problem> {
    Ok(assets::body(&request, "application/json", crate::openapi::document(&super::routes()).into_bytes()))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Login {
    token: String,
}

pub(super) async fn login(Ask { app, .. }: Ask, login: Login, request: Parts) -> Result<Response, Problem> {
    let token =
        app.access.token().ok_or_else(|| Problem::not_found("there is no login without --auth=token"))?;
    if !token.matches(login.token.trim()) {
        let hint = "use the content of the dashboard's --auth-token-file";
        return Err(Problem::new(StatusCode::UNAUTHORIZED, "this is not the token", hint));
    }
    Ok(set_cookie(&app, &request, &token.session(Timestamp::now().as_second()), LIFETIME_SECONDS))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Logout {}

pub(super) async fn logout(Ask { app, .. }: Ask, _: Logout, request: Parts) -> Result<Response, Problem> {
    Ok(set_cookie(&app, &request, "", 0))
}

fn set_cookie(app: &App, request: &Parts, session: &str, seconds: i64) -> Response {
    // Whoever sends this header falsely only loses the use of their own cookie.
    let secure = if header_text(request, "x-forwarded-proto") == Some("https") { "; Secure" } else { "" };
    let path = app.public_path(request);
    let cookie =
        format!("{COOKIE}={session}; Path={path}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
    (StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie)]).into_response()
}
