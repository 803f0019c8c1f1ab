//! Requests to the management cluster. Objects are plain JSON, because most kinds are known only at run time.

use std::fmt;
use std::time::Duration;

use bigfleet_provider_kit::backend;
use http::Method;
use serde_json::Value;
use tokio::sync::Semaphore;

pub(crate) const CORE: &str = "cluster.x-k8s.io/v1beta2";
const PAGE: &str = "250";
/// Each concurrent request takes a connection.
const CONCURRENT_WRITES: usize = 32;
const TIMEOUT: Duration = Duration::from_secs(20);
const CREATE_ATTEMPTS: u32 = 4;

/// A string field; empty if it is missing.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The entries of a map of strings.
pub(crate) fn entries(map: &Value) -> impl Iterator<Item = (String, String)> {
    map.as_object().into_iter().flatten().map(|(key, value)| (key.clone(), text(value).to_owned()))
}

/// An object's namespace and name.
pub(crate) fn names(object: &Value) -> (&str, &str) {
    (text(&object["metadata"]["namespace"]), text(&object["metadata"]["name"]))
}

/// A kind of object, as the API server addresses it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Resource {
    pub(crate) api_version: String,
    pub(crate) plural: String,
}

impl Resource {
    pub(crate) fn core(plural: &str) -> Self {
        Self { api_version: CORE.to_owned(), plural: plural.to_owned() }
    }

    fn collection(&self, namespace: Option<&str>) -> String {
        let scope = namespace.map(|name| format!("namespaces/{name}/")).unwrap_or_default();
        format!("/apis/{}/{scope}{}", self.api_version, self.plural)
    }

    fn object(&self, (namespace, name): (&str, &str)) -> String {
        format!("{}/{name}", self.collection(Some(namespace)))
    }
}

/// A failed request.
#[derive(Debug, Clone)]
pub(crate) struct Error {
    /// The HTTP status; 0 if there was no response.
    code: u16,
    message: String,
}

impl Error {
    /// Whether the request certainly had no effect, and repeating it would not help.
    pub(crate) fn is_rejection(&self) -> bool {
        (400..500).contains(&self.code) && ![408, 429].contains(&self.code)
    }

    /// Adds the request. A denial by RBAC is shortened, because Events have little room.
    fn during(self, verb: &str, resource: &Resource) -> Self {
        let (group, _) = resource.api_version.split_once('/').unwrap_or_default();
        let message = if self.code == 403 && self.message.contains(" cannot ") {
            format!("the provider may not {verb} {}.{group}; add that to its role", resource.plural)
        } else if self.code == 404 && verb == "list" {
            format!(
                "the cluster serves no {} in {}; use a management cluster with Cluster API 1.11 or newer",
                resource.plural, resource.api_version
            )
        } else {
            format!("cannot {verb} {}: {}", resource.plural, self.message)
        };
        Self { message, ..self }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Error> for backend::Error {
    fn from(error: Error) -> Self {
        Self::new(error.message)
    }
}

pub(crate) struct Api {
    client: kube::Client,
    writes: Semaphore,
}

impl Api {
    pub(crate) fn new(client: kube::Client) -> Self {
        Self { client, writes: Semaphore::new(CONCURRENT_WRITES) }
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, Error> {
        let unanswered = |message| Error { code: 0, message };
        let _permit = if method == Method::GET { None } else { self.writes.acquire().await.ok() };
        let format =
            if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let request = http::Request::builder().method(method).uri(path).header("content-type", format);
        let request = request.body(body.map(|body| body.to_string().into_bytes()).unwrap_or_default());
        let request = request.map_err(|error| unanswered(error.to_string()))?;
        match tokio::time::timeout(TIMEOUT, self.client.request(request)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(kube::Error::Api(status))) => Err(Error { code: status.code, message: status.message }),
            Ok(Err(error)) => Err(unanswered(format!("cannot reach the API server ({error})"))),
            Err(_) => Err(unanswered(format!("the API server did not respond within {TIMEOUT:?}"))),
        }
    }

    /// Returns `None` if the object does not exist.
    async fn send_to_object(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Option<Value>, Error> {
        match self.send(method, path, body).await {
            Err(Error { code: 404, .. }) => Ok(None),
            result => result.map(Some),
        }
    }

    /// The kinds of an API group, each with its resource. Preferred versions come first.
    pub(crate) async fn discover(&self, group: &str) -> Result<Vec<(String, Resource)>, Error> {
        let group =
            self.send_to_object(Method::GET, &format!("/apis/{group}"), None).await?.unwrap_or_default();
        let mut kinds = Vec::new();
        for version in items(&group["versions"]) {
            let api_version = text(&version["groupVersion"]);
            let list = self.send(Method::GET, &format!("/apis/{api_version}"), None).await?;
            for it in items(&list["resources"]).filter(|it| !text(&it["name"]).contains('/')) {
                let resource =
                    Resource { api_version: api_version.to_owned(), plural: text(&it["name"]).to_owned() };
                kinds.push((text(&it["kind"]).to_owned(), resource));
            }
        }
        Ok(kinds)
    }

    /// Passes each object that matches the label selector to `keep`, so that only one page is in memory at a time.
    pub(crate) async fn list<T>(
        &self,
        resource: &Resource,
        namespace: Option<&str>,
        selector: &str,
        keep: impl Fn(&Value) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        let (mut all, mut next) = (Vec::new(), String::new());
        loop {
            let query = serde_urlencoded::to_string([
                ("labelSelector", selector),
                ("limit", PAGE),
                ("continue", &next),
            ])
            .map_err(|error| Error { code: 0, message: error.to_string() })?;
            let page =
                self.send(Method::GET, &format!("{}?{query}", resource.collection(namespace)), None).await;
            let page = page.map_err(|error| error.during("list", resource))?;
            all.extend(items(&page["items"]).filter_map(&keep));
            next = text(&page["metadata"]["continue"]).to_owned();
            if next.is_empty() {
                return Ok(all);
            }
        }
    }

    pub(crate) async fn get(&self, resource: &Resource, names: (&str, &str)) -> Result<Option<Value>, Error> {
        self.send_to_object(Method::GET, &resource.object(names), None)
            .await
            .map_err(|error| error.during("get", resource))
    }

    /// Creates an object with a unique name. If it exists, an earlier attempt has made it.
    pub(crate) async fn create(&self, resource: &Resource, object: &Value) -> Result<(), Error> {
        let (path, mut attempt) = (resource.collection(Some(names(object).0)), 1);
        loop {
            match self.send(Method::POST, &path, Some(object)).await {
                Ok(_) => return Ok(()),
                // A ResourceQuota that is updated concurrently gives 409 too.
                Err(Error { code: 409, message }) if message.contains("already exists") => return Ok(()),
                Err(error) if (error.is_rejection() && error.code != 409) || attempt == CREATE_ATTEMPTS => {
                    return Err(error.during("create", resource));
                }
                Err(_) => tokio::time::sleep(Duration::from_millis(250 << attempt)).await,
            }
            attempt += 1;
        }
    }

    /// Does nothing if the object is gone.
    pub(crate) async fn patch(
        &self,
        resource: &Resource,
        names: (&str, &str),
        patch: &Value,
    ) -> Result<(), Error> {
        let result = self.send_to_object(Method::PATCH, &resource.object(names), Some(patch)).await;
        result.map(drop).map_err(|error| error.during("patch", resource))
    }

    /// Does nothing if the object is gone.
    pub(crate) async fn delete(&self, resource: &Resource, names: (&str, &str)) -> Result<(), Error> {
        let result = self.send_to_object(Method::DELETE, &resource.object(names), None).await;
        result.map(drop).map_err(|error| error.during("delete", resource))
    }
}
