//! The router: checks and headers for every request, the API, and the pages.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use tokio::sync::Semaphore;

use crate::access::Access;
use crate::fleet::Fleet;
use crate::problem::Problem;
use crate::{Error, Options, api, assets};

pub(crate) const STREAMS: usize = 64;

/// What all requests share.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) access: Access,
    /// Empty, or with a slash at the start and none at the end.
    pub(crate) base_path: String,
    pub(crate) auth: &'static str,
    pub(crate) grafana_url: String,
    pub(crate) what_if_max_machines: u32,
    pub(crate) streams: Arc<Semaphore>,
    /// A what-if or a CSV file holds much of a fleet in memory, so one of each is made at a time.
    pub(crate) what_if: Arc<Semaphore>,
    pub(crate) csv: Semaphore,
    security_policy: HeaderValue,
}

/// The prefix without its last slash. `None` if it has characters that HTML, a cookie or a route would interpret.
pub(crate) fn path_prefix(path: &str) -> Option<&str> {
    let path = path.strip_suffix('/').unwrap_or(path);
    let is_plain = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    (path.is_empty() || path.strip_prefix('/')?.split('/').all(is_plain)).then_some(path)
}

impl App {
    pub(crate) fn new(options: Options) -> Result<Self, Error> {
        let refuse = |flag: &str, value: &str, wanted: &str| {
            Error::Setting(format!("--{flag}: {value:?} is not {wanted}"))
        };
        let base_path = path_prefix(&options.base_path).ok_or_else(|| {
            refuse("base-path", &options.base_path, "a path such as /bigfleet, of letters, digits and -._~")
        })?;
        let ancestors = &options.frame_ancestors;
        let policy =
            format!("default-src 'self'; base-uri 'self'; form-action 'self'; frame-ancestors {ancestors}");
        let security_policy = HeaderValue::from_str(&policy)
            .ok()
            .filter(|_| !ancestors.is_empty() && !ancestors.contains([';', ',']));
        let url = &options.grafana_url;
        if !(url.is_empty() || url.starts_with("https://") || url.starts_with("http://")) {
            return Err(refuse("grafana-url", url, "an http or https URL"));
        }
        Ok(Self {
            fleet: Arc::new(Fleet::new(&options)?),
            access: Access::new(&options)?,
            base_path: base_path.to_owned(),
            auth: options.auth.name(),
            grafana_url: url.clone(),
            what_if_max_machines: options.what_if_max_machines,
            streams: Arc::new(Semaphore::new(STREAMS)),
            what_if: Arc::new(Semaphore::new(1)),
            csv: Semaphore::new(1),
            security_policy: security_policy.ok_or_else(|| {
                refuse("frame-ancestors", ancestors, "a list of origins with spaces between them")
            })?,
        })
    }

    /// The base path as the browser sees it.
    pub(crate) fn public_path(&self, request: &axum::http::request::Parts) -> String {
        let forwarded = self.access.forwarded(request, "x-forwarded-prefix").and_then(path_prefix);
        format!("{}{}/", forwarded.unwrap_or_default(), self.base_path)
    }
}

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
