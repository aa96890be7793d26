//! Bodies of requests, read as RabbitMQ reads them: whatever their content type, an empty one as an empty object, and
//! truth values and numbers also as text.

use axum::{
    body::{Bytes, HttpBody},
    extract::{FromRequest, Request},
    http::{HeaderMap, StatusCode, header},
};
use futures_util::StreamExt;
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error, Unexpected},
};
use serde_json::Value;

use crate::{app::App, json, outcome::Failure, route_table::Rule};

/// The JSON object in a request's body.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Body<T>(pub(crate) T);

/// A body that has to be declared as JSON, for routes that RabbitMQ does not have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Json<T>(pub(crate) T);

/// A truth value, or a text that says one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LenientBool(pub(crate) bool);

/// A whole number, or a text that says one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Whole(pub(crate) i64);

impl<T: DeserializeOwned> FromRequest<App> for Body<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, _app: &App) -> Result<Self, Failure> {
        read(&receive(request).await?).map(Body).map_err(Failure::bad_request)
    }
}

impl<T: DeserializeOwned> FromRequest<App> for Json<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, _app: &App) -> Result<Self, Failure> {
        if !is_json(&media_type(request.headers())) {
            let why = "Expected request with `Content-Type: application/json`";
            return Err(Failure::of(StatusCode::UNSUPPORTED_MEDIA_TYPE, "bad_request", why));
        }
        let bytes = receive(request).await?;
        json::check(&bytes).map_err(|error| match error {
            json::Error::Syntax(why) => {
                Failure::bad_request(format!("Failed to parse the request body as JSON: {why}"))
            }
            json::Error::TooLarge | json::Error::TooDeep => Failure::bad_request(error.to_string()),
        })?;
        let read = serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_slice(&bytes));
        read.map(Json).map_err(|why| {
            Failure::bad_request(format!("Failed to deserialize the JSON body into the target type: {why}"))
        })
    }
}

/// A request without a content type has no body.
impl<T: DeserializeOwned> axum::extract::OptionalFromRequest<App> for Json<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, app: &App) -> Result<Option<Self>, Failure> {
        if !request.headers().contains_key(header::CONTENT_TYPE) {
            return Ok(None);
        }
        <Self as FromRequest<App>>::from_request(request, app).await.map(Some)
    }
}

/// Reads the whole body of a request into one buffer. Keeping its chunks instead would take many times their size when
/// they are tiny.
///
/// # Errors
/// When it exceeds the route's limit, or does not arrive.
pub(super) async fn receive(request: Request) -> Result<Bytes, Failure> {
    let bytes_max = request.extensions().get::<Rule>().map_or(0, |rule| rule.body_bytes_max);
    let announced = usize::try_from(request.body().size_hint().lower()).unwrap_or(usize::MAX);
    let mut bytes = Vec::with_capacity(announced.min(bytes_max));
    let mut chunks = request.into_body().into_data_stream();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|_| not_received())?;
        if bytes.len() + chunk.len() > bytes_max {
            return Err(Failure::too_large(bytes_max));
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes.into())
}

/// Returns the error for a body that is cut short or malformed.
pub(super) fn not_received() -> Failure {
    Failure::bad_request("the request body is incomplete or malformed")
}

/// Returns the content type in lower case, without its parameters.
pub(super) fn media_type(headers: &HeaderMap) -> String {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    kind.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

/// Returns whether a [`media_type`] is JSON.
pub(super) fn is_json(kind: &str) -> bool {
    kind == "application/json" || kind.starts_with("application/") && kind.ends_with("+json")
}

/// Reads an object from JSON.
///
/// # Errors
/// What is wrong with it, in RabbitMQ's words where it has some.
pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    // Some clients send the name of their language's missing value.
    let is_nothing = matches!(bytes.trim_ascii(), b"" | b"null" | b"undefined");
    let object = if is_nothing { Value::Object(serde_json::Map::new()) } else { object(bytes)? };
    serde_json::from_value(object).map_err(|error| {
        let text = error.to_string();
        let missing = text.strip_prefix("missing field `").and_then(|rest| rest.split('`').next());
        missing.map_or_else(|| without_value(&text), |key| format!("[{{key_missing,{key}}}]"))
    })
}

/// Leaves a value of the wrong type out of an error. It may be a password, and the audit log has the error.
fn without_value(error: &str) -> String {
    let parts = error.strip_prefix("invalid type: ").and_then(|rest| rest.rsplit_once(", expected "));
    let Some((found, expected)) = parts else { return error.to_owned() };
    format!("invalid type: {}, expected {expected}", found.split(['`', '"']).next().unwrap_or_default().trim_end())
}

fn object(bytes: &[u8]) -> Result<Value, String> {
    match json::parse(bytes) {
        Ok(value @ Value::Object(_)) => Ok(value),
        Ok(Value::String(_)) => Err("invalid payload: the request body JSON-decoded to a string. Is the input \
                                     doubly-JSON-encoded?"
            .to_owned()),
        Err(error @ (json::Error::TooLarge | json::Error::TooDeep)) => Err(error.to_string()),
        Ok(_) | Err(json::Error::Syntax(_)) => Err("not_json".to_owned()),
    }
}

impl<'de> Deserialize<'de> for LenientBool {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::Bool(truth) => Ok(LenientBool(truth)),
            Value::String(text) if text == "true" => Ok(LenientBool(true)),
            Value::String(text) if text == "false" => Ok(LenientBool(false)),
            other => Err(D::Error::custom(format!("{other} is neither true nor false"))),
        }
    }
}

impl<'de> Deserialize<'de> for Whole {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let number = match &value {
            Value::Number(number) => number.as_i64(),
            Value::String(text) => text.trim().parse().ok(),
            _ => None,
        };
        number
            .map(Whole)
            .ok_or_else(|| D::Error::invalid_value(Unexpected::Other(&value.to_string()), &"a whole number"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Deserialize, PartialEq)]
    struct Sample {
        name: String,
        durable: Option<LenientBool>,
        priority: Option<Whole>,
    }

    #[test]
    fn an_error_does_not_repeat_a_value_of_the_wrong_type() {
        assert_eq!(read::<Sample>(br#"{"name": 73914682}"#).unwrap_err(), "invalid type: integer, expected a string");
    }

    #[test]
    fn truths_and_numbers_may_be_text() {
        let wanted = |durable, priority| Sample { name: "n".to_owned(), durable, priority };
        for (body, expected) in [
            (r#"{"name":"n"}"#, wanted(None, None)),
            (
                r#"{"name":"n","durable":"true","priority":"7","more":1}"#,
                wanted(Some(LenientBool(true)), Some(Whole(7))),
            ),
            (r#"{"name":"n","durable":false,"priority":-7}"#, wanted(Some(LenientBool(false)), Some(Whole(-7)))),
            (r#"{"name":"n","durable":null}"#, wanted(None, None)),
        ] {
            assert_eq!(read::<Sample>(body.as_bytes()), Ok(expected), "{body}");
        }
    }

    #[test]
    fn what_is_wrong_is_said_as_rabbitmq_says_it() {
        for (body, why) in [
            ("", "[{key_missing,name}]"),
            ("null", "[{key_missing,name}]"),
            ("{", "not_json"),
            ("[1]", "not_json"),
            (r#"{"name":"n","durable":"yes"}"#, r#""yes" is neither true nor false"#),
        ] {
            assert_eq!(read::<Sample>(body.as_bytes()), Err(why.to_owned()), "{body}");
        }
        assert!(read::<Sample>(br#""{}""#).unwrap_err().contains("doubly-JSON-encoded"));
    }
}
