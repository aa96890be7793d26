//! The layer that refuses a request with a condition that its route would ignore, such as `dry_run` in the wrong place. The
//! request would destroy what it was meant to spare. Other unknown parameters are ignored, as in RabbitMQ.

use std::collections::BTreeMap;

use axum::{
    body::Body,
    extract::{Query, Request, State},
    middleware::Next,
};
use serde::{
    Deserialize, Deserializer,
    de::{Error, IgnoredAny},
};

use super::body::receive;
use crate::{
    body_limits::REQUEST_BODY_BYTES_MAX,
    outcome::{Failure, Outcome},
    route_table::Rule,
};

/// The parameters that limit what a request does, in lower case and without `-` and `_`.
const CONDITIONS: [&str; 11] =
    ["dryrun", "ifempty", "ifunused", "selector", "parked", "filter", "id", "count", "limit", "cursor", "after"];

/// A condition in a query. A value that is neither true nor false is refused.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flag(pub(crate) bool);

impl<'de> Deserialize<'de> for Flag {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match String::deserialize(deserializer)?.to_ascii_lowercase().as_str() {
            "true" | "1" | "yes" | "" => Ok(Flag(true)),
            "false" | "0" | "no" => Ok(Flag(false)),
            _ => Err(D::Error::custom("it must be true or false")),
        }
    }
}

pub(super) async fn around(State(rule): State<Rule>, request: Request, next: Next) -> Outcome {
    let query = Query::<Vec<(String, String)>>::try_from_uri(request.uri());
    let Query(query) = query.map_err(|rejection| Failure::bad_request(rejection.body_text()))?;
    check(query.iter().map(|(name, _)| name), "query", rule.query_conditions, rule.body_conditions)?;
    // A large body is a document with fields of its own.
    if rule.body_bytes_max != REQUEST_BODY_BYTES_MAX {
        return Ok(next.run(request).await);
    }
    let (parts, body) = request.into_parts();
    let bytes = receive(Request::from_parts(parts.clone(), body)).await?;
    // What is no JSON object is left to the handler.
    if let Ok(fields) = serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(&bytes) {
        check(fields.keys(), "body", rule.body_conditions, rule.query_conditions)?;
    }
    Ok(next.run(Request::from_parts(parts, Body::from(bytes))).await)
}

/// Checks the names in one `place` of a request. The route reads the conditions `here` from there, and `elsewhere` from the other.
fn check<'a>(
    names: impl Iterator<Item = &'a String>,
    place: &str,
    here: &[&str],
    elsewhere: &[&str],
) -> Result<(), Failure> {
    for name in names.filter(|name| !here.contains(&name.as_str())) {
        let plain = plain_form(name);
        if !CONDITIONS.contains(&plain.as_str()) {
            continue;
        }
        let find = |known: &[&str]| known.iter().find(|one| plain_form(one) == plain).map(|one| (*one).to_owned());
        let advice = if let Some(spelling) = find(here) {
            format!("write it as {spelling}")
        } else if let Some(spelling) = find(elsewhere) {
            format!("pass {spelling} in the {}", if place == "body" { "query" } else { "JSON body" })
        } else {
            "this route has no such condition".to_owned()
        };
        return Err(Failure::bad_request(format!(
            "nothing was done, since {name} in the {place} would be ignored: {advice}"
        )));
    }
    Ok(())
}

fn plain_form(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}
