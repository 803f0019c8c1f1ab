//! The checked settings and the state that all requests share.

use std::sync::Arc;

use axum::http::HeaderValue;
use tokio::sync::Semaphore;

use crate::access::Access;
use crate::fleet::Fleet;
use crate::{Error, Options};

pub(crate) const STREAMS: usize = 64;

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
    pub(crate) security_policy: HeaderValue,
}

/// The prefix without its last slash. `None` if it has characters that HTML, a cookie or a route would interpret.
pub(crate) fn path_prefix(path: &str) -> Option<&str> {
    let path = path.trim_suffix('/');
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
