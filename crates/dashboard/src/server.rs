//! The router: checks and headers for every request, the API, and the pages.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};

use crate::app::App;
use crate::problem::Problem;
use crate::{api, assets};

pub(crate) fn router(app: Arc<App>) -> Router {
    let mut router = Router::new();
    for route in api::routes() {
        for prefix in ["/api/v1", "/api"] {
            router = router.route(&format!("{}{prefix}{}", app.base_path, route.path), route.service());
        }
    }
    router
        .method_not_allowed_fallback(async || wrong_method())
        .fallback(page)
        .layer(middleware::from_fn_with_state(app.clone(), guard))
        .with_state(app)
}

fn wrong_method() -> Problem {
    Problem::new(
        StatusCode::METHOD_NOT_ALLOWED,
        "this method is not allowed here",
        "the dashboard only reads; use `bigfleet ctl` to change the fleet",
    )
}

async fn guard(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let (request, body) = request.into_parts();
    let mut response = match app.access.check_host(&request) {
        Ok(()) => next.run(Request::from_parts(request, body)).await,
        Err(problem) => problem.into_response(),
    };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, app.security_policy.clone());
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Pages and assets hold no data of the fleet, so they need no authentication.
async fn page(State(app): State<Arc<App>>, request: Request) -> Result<Response, Problem> {
    let (request, _) = request.into_parts();
    if request.method != Method::GET && request.method != Method::HEAD {
        return Err(wrong_method());
    }
    let rest = request
        .uri
        .path()
        .strip_prefix(&app.base_path)
        .filter(|rest| rest.is_empty() || rest.starts_with('/'));
    let path = rest.ok_or_else(|| Problem::not_found(format!("the dashboard is at {}/", app.base_path)))?;
    match path.trim_start_matches('/') {
        path if path.starts_with("assets/") => assets::file(&request, path)
            .ok_or_else(|| Problem::not_found("there is no such file; reload the page")),
        path if path.starts_with("api/") => {
            Err(Problem::not_found("there is no such path; api/v1/openapi.json lists them"))
        }
        _ => Ok(assets::page(&request, &app.public_path(&request))),
    }
}
