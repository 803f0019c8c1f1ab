//! The body of every error response.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::Serialize;

/// Why a request was not answered.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct Problem {
    #[serde(skip)]
    status: StatusCode,
    /// What is wrong.
    error: String,
    /// A stable name, such as `bad_request`.
    code: String,
    /// What to do; empty when `error` says it.
    hint: String,
}

impl Problem {
    pub(crate) fn new(status: StatusCode, error: impl ToString, hint: &str) -> Self {
        let code = status.canonical_reason().unwrap_or("error").to_ascii_lowercase().replace(' ', "_");
        Self { status, error: error.to_string(), code, hint: hint.to_owned() }
    }

    pub(crate) fn bad_request(error: impl ToString) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error, "")
    }

    pub(crate) fn not_found(error: impl ToString) -> Self {
        Self::new(StatusCode::NOT_FOUND, error, "")
    }

    /// A source did not answer.
    pub(crate) fn upstream(error: impl ToString) -> Self {
        Self::new(StatusCode::BAD_GATEWAY, error, "check it with `bigfleet ctl doctor`")
    }

    pub(crate) fn internal(error: impl ToString) -> Self {
        Self::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            error,
            "this is a defect of the dashboard; please report it",
        )
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let body = serde_json::to_vec(&self).unwrap_or_default();
        let mut response = (self.status, [(header::CONTENT_TYPE, "application/json")], body).into_response();
        if self.status == StatusCode::TOO_MANY_REQUESTS {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(1));
        }
        response
    }
}
