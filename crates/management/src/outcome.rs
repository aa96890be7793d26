//! The answer to a request: a document, a bare status, or an error in the words of RabbitMQ's API.

use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use broker_core::AdminError;
use bytes::Bytes;
use metadata::{Change, Reply};
use serde::Serialize;
use serde_json::json;
use types::ShortStr;

use crate::name_filter::TooSlow;

/// AMQP's reply code for something in a vhost that does not exist.
const NOT_ALLOWED: u16 = 530;

/// What a handler returns.
pub(crate) type Outcome = Result<Response, Failure>;

/// The reason why a request is refused, and its status.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    error: &'static str,
    reason: String,
    /// What the caller is not told, and the audit log is.
    cause: Option<String>,
    /// Whether a browser is to ask for name and password.
    asks_for_login: bool,
}

/// Why a request was refused, beside its answer.
#[derive(Clone, Debug)]
pub(crate) struct Reason(pub(crate) String);

impl Failure {
    /// Refuses a request with this status, and this word for the kind of error.
    pub(crate) fn of(status: StatusCode, error: &'static str, reason: impl Into<String>) -> Self {
        Failure { status, error, reason: reason.into(), cause: None, asks_for_login: false }
    }

    /// Refuses a body that is larger than the route's limit. Every 413 is made here. The reason starts with RabbitMQ's.
    pub(crate) fn too_large(bytes_max: usize) -> Self {
        let reason = format!("Exceeded HTTP request body size limit of {bytes_max} bytes");
        Self::of(StatusCode::PAYLOAD_TOO_LARGE, "bad_request", reason)
    }

    pub(crate) fn bad_request(reason: impl Into<String>) -> Self {
        Self::of(StatusCode::BAD_REQUEST, "bad_request", reason)
    }

    /// Refuses a valid request because the present state does not allow it.
    pub(crate) fn precondition_failed(reason: impl Into<String>) -> Self {
        Self::of(StatusCode::PRECONDITION_FAILED, "precondition_failed", reason)
    }

    pub(crate) fn unsupported_media_type(reason: impl Into<String>) -> Self {
        Self::of(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type", reason)
    }

    pub(crate) fn not_found() -> Self {
        Self::of(StatusCode::NOT_FOUND, "Object Not Found", "Not Found")
    }

    /// Refuses what the caller has no right to.
    pub(crate) fn not_authorized(reason: impl Into<String>) -> Self {
        Self::of(StatusCode::UNAUTHORIZED, "not_authorised", reason)
    }

    /// Refuses a caller whose name and password are wrong.
    pub(crate) fn login_refused() -> Self {
        Self::of(StatusCode::UNAUTHORIZED, "not_authorized", "Not_Authorized")
    }

    /// Refuses a caller who has shown neither.
    pub(crate) fn not_logged_in() -> Self {
        Failure { asks_for_login: true, ..Self::login_refused() }
    }

    /// Refuses a change in a vhost that does not exist.
    pub(crate) fn no_vhost() -> Self {
        Self::of(StatusCode::NOT_FOUND, "not_found", "vhost_not_found")
    }

    /// Refuses what the caller's permissions do not allow. As in RabbitMQ, which of them is missing is only logged.
    pub(crate) fn access_refused(cause: String) -> Self {
        Failure { cause: Some(cause), ..Self::not_authorized("Access refused.") }
    }

    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self::of(StatusCode::SERVICE_UNAVAILABLE, "service_unavailable", reason)
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Refused { code: 404, .. } => Failure::not_found(),
            AdminError::Refused { code: NOT_ALLOWED, .. } => Failure::no_vhost(),
            AdminError::Refused { text, .. } => Failure::bad_request(text),
            AdminError::Unavailable => Failure::unavailable(format!(
                "{error}: start the nodes that `quorate ctl cluster status` shows as down, and check whether the request took effect"
            )),
            AdminError::NoMajority => Failure::unavailable(format!(
                "{error}: start the nodes that `quorate ctl cluster status` shows as down, and try again"
            )),
            AdminError::Unrepaired => Failure::unavailable(error.to_string()),
        }
    }
}

impl From<TooSlow> for Failure {
    fn from(error: TooSlow) -> Self {
        Failure::bad_request(error.to_string())
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = document(self.status, &json!({ "error": self.error, "reason": self.reason }));
        if self.asks_for_login {
            let realm = HeaderValue::from_static("basic realm=\"RabbitMQ Management\"");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, realm);
        }
        response.extensions_mut().insert(Reason(self.cause.unwrap_or(self.reason)));
        response
    }
}

/// Answers 200 with a document.
pub(crate) fn found(body: &impl Serialize) -> Outcome {
    Ok(document(StatusCode::OK, body))
}

/// Answers 200 with a document, or 404 when there is none.
pub(crate) fn found_or_not(body: Option<impl Serialize>) -> Outcome {
    body.map(|body| document(StatusCode::OK, &body)).ok_or_else(Failure::not_found)
}

/// Answers 201 when something was created, else 204.
pub(crate) fn put(reply: &Reply) -> Outcome {
    let created = matches!(reply, Reply::Done(Change::Created) | Reply::Queue { created: true, .. });
    Ok(if created { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response())
}

/// Answers 204 when something was deleted, and 404 when it did not exist.
pub(crate) fn gone(reply: &Reply) -> Outcome {
    match reply {
        Reply::Done(Change::Unchanged) | Reply::Deleted { existed: false, .. } => Err(Failure::not_found()),
        Reply::Done(_) | Reply::Deleted { .. } | Reply::Queue { .. } | Reply::Admitted { .. } | Reply::Refused(_) => {
            no_content()
        }
    }
}

/// Answers 204.
pub(crate) fn no_content() -> Outcome {
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns a name from a path or a body.
///
/// # Errors
/// 400 when the name is longer than 255 bytes.
pub(crate) fn short(what: &str, text: &str) -> Result<ShortStr, Failure> {
    ShortStr::copy_from(text).map_err(|_| Failure::bad_request(format!("{what} is longer than 255 bytes")))
}

/// Answers with a document and that status.
pub(crate) fn document(status: StatusCode, body: &impl Serialize) -> Response {
    match serde_json::to_vec(body) {
        Ok(body) => json_text(status, body.into()),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Answers with a document that is JSON text already.
pub(crate) fn json_text(status: StatusCode, body: Bytes) -> Response {
    (status, [(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], body).into_response()
}

/// Answers with an error in the form of the routes outside `/api`.
pub(crate) fn failure(status: StatusCode, text: &str) -> Response {
    document(status, &json!({ "error": text }))
}
