//! Reads all objects of a kind once, page by page.

use kube::Client;
use kube::api::ListParams;
use kube::core::Request;
use serde::Deserialize;

use crate::api_error;

/// Objects in one page, as with kubectl.
const PAGE: u32 = 500;

/// Why a list was not read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The user may not list the kind.
    #[error("{0}")]
    Forbidden(String),
    /// The API server failed, or the caller refused a page.
    #[error("{0}")]
    Other(String),
}

#[derive(Deserialize)]
struct Page {
    metadata: k8s_openapi::apimachinery::pkg::apis::meta::v1::ListMeta,
}

/// Calls `read` with the JSON of each page of the collection at `path`, such as `/api/v1/pods`.
///
/// # Errors
/// Every variant of [`Error`].
pub async fn pages(
    client: &Client,
    path: &str,
    mut read: impl FnMut(&str) -> Result<(), String>,
) -> Result<(), Error> {
    let mut params = ListParams::default().limit(PAGE);
    loop {
        let request = Request::new(path).list(&params).map_err(|error| Error::Other(error.to_string()))?;
        let text = client.request_text(request).await.map_err(|error| match &error {
            kube::Error::Api(status) if status.code == 403 => Error::Forbidden(api_error::describe(&error)),
            _ => Error::Other(api_error::describe(&error)),
        })?;
        let page: Page = serde_json::from_str(&text)
            .map_err(|error| Error::Other(format!("cannot parse the API server's response: {error}")))?;
        read(&text).map_err(Error::Other)?;
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            return Ok(());
        }
    }
}
