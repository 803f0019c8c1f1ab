//! Requests to a cluster. Objects are plain JSON, because a node class has a kind of its cloud.

use std::fmt;
use std::time::Duration;

use bigfleet_catalogue::karpenter::Service;
use futures::stream::{BoxStream, StreamExt as _};
use http::Method;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher;
use serde_json::Value;

pub(crate) const NODE_POOLS: &str = "/apis/karpenter.sh/v1/nodepools";
pub(crate) const NODE_CLAIMS: &str = "/apis/karpenter.sh/v1/nodeclaims";
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// A string field; empty if it is missing.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A failed request.
#[derive(Debug, Clone)]
pub(crate) struct Error {
    /// The HTTP status; 0 if there was no response.
    pub(crate) code: u16,
    message: String,
}

impl Error {
    pub(crate) fn unanswered(message: impl fmt::Display) -> Self {
        Self { code: 0, message: format!("cannot reach the API server ({message})") }
    }

    pub(crate) fn of(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self { code: status.code, message: status.message },
            other => Self::unanswered(other),
        }
    }

    pub(crate) fn of_watch(error: watcher::Error) -> Self {
        match error {
            watcher::Error::InitialListFailed(error)
            | watcher::Error::WatchStartFailed(error)
            | watcher::Error::WatchFailed(error) => Self::of(error),
            other => Self::unanswered(other),
        }
    }

    /// Whether the request certainly had no effect, and repeating it would not help.
    pub(crate) fn is_rejection(&self) -> bool {
        matches!(self.code, 400..=407 | 410..=428)
    }

    /// Adds what was tried, such as `list nodepools`. A denial by RBAC is shortened, because Events have little room.
    pub(crate) fn during(self, action: &str) -> Self {
        let message = match self.code {
            403 if self.message.contains(" cannot ") => denial(action),
            _ => format!("cannot {action}: {}", self.message),
        };
        Self { message, ..self }
    }
}

pub(crate) fn denial(action: &str) -> String {
    format!("the provider may not {action}; add that to its role, or with a tunnel to that of the operator")
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) client: kube::Client,
    pub(crate) karpenter: Service,
}

impl Api {
    pub(crate) async fn send_text(&self, method: Method, path: &str, body: &Value) -> Result<String, Error> {
        let format = if method == Method::PATCH { "merge-patch+json" } else { "json" };
        self.request(method, path, format, body).await
    }

    /// Creates or replaces an object by server-side apply.
    pub(crate) async fn apply(&self, path: &str, object: &Value) -> Result<(), Error> {
        let path = format!("{path}?fieldManager=bigfleet-provider-karpenter&force=true");
        self.request(Method::PATCH, &path, "apply-patch+yaml", object).await.map(drop)
    }

    async fn request(&self, method: Method, path: &str, format: &str, body: &Value) -> Result<String, Error> {
        let request = http::Request::builder().method(method).uri(path);
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let request = request.header("content-type", format!("application/{format}")).body(body);
        let response = self.client.request_text(request.map_err(Error::unanswered)?);
        let response = tokio::time::timeout(TIMEOUT, response).await;
        response.map_err(|_| Error::unanswered("it does not respond"))?.map_err(Error::of)
    }

    /// Returns `None` if the object does not exist.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<Option<Value>, Error> {
        match self.send_text(method, path, body).await {
            Ok(text) => serde_json::from_str(&text).map_err(Error::unanswered),
            Err(Error { code: 404, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Option<Value>, Error> {
        self.send(Method::GET, path, &Value::Null).await
    }

    /// Lists and then watches a kind of `karpenter.sh/v1`.
    pub(crate) fn watch(
        &self,
        kind: &str,
    ) -> BoxStream<'static, Result<watcher::Event<DynamicObject>, Error>> {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("karpenter.sh", "v1", kind));
        let action = format!("list and watch {}", resource.plural);
        let api = kube::Api::<DynamicObject>::all_with(self.client.clone(), &resource);
        let explain = move |error| match Error::of_watch(error) {
            Error { code: 404, .. } => {
                let message = "it does not serve karpenter.sh/v1; install Karpenter 1.0 or newer".to_owned();
                Error { code: 404, message }
            }
            error => error.during(&action),
        };
        watcher(api, watcher::Config::default()).map(move |event| event.map_err(&explain)).boxed()
    }
}
