//! `?columns=name,message_stats.publish`: an answer with the chosen fields alone.

use std::collections::BTreeMap;

use axum::{
    body::{Body, to_bytes},
    extract::{Query, Request},
    http::StatusCode,
    middleware::Next,
    response::{IntoResponse, Response},
};
use serde::Deserialize;
use serde_json::Value;

use crate::outcome::{Failure, document};

/// Most names in `columns`, counting each part of each path.
const NAMES_MAX: usize = 1024;
/// Most names in the path to a field. It bounds the depth of [`Columns`], which is walked and dropped recursively.
const PATH_NAMES_MAX: usize = 32;

/// The fields that an answer is to have, by name: all of a field, or some fields in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Columns(BTreeMap<String, Columns>);

/// Marks an answer whose fields were chosen as it was made.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Chosen;

#[derive(Debug, Deserialize)]
struct Asked {
    columns: Option<String>,
}

impl Columns {
    /// Reads names that are separated by commas; dots lead to inner fields. No name stands for all fields.
    ///
    /// # Errors
    /// 400 when there are too many names, or the path to one is too long.
    pub(crate) fn parse(text: &str) -> Result<Option<Self>, Failure> {
        if text.split([',', '.']).filter(|name| !name.is_empty()).nth(NAMES_MAX).is_some() {
            return Err(Failure::bad_request(format!("columns: it has more than {NAMES_MAX} names")));
        }
        let mut columns = Columns::default();
        for path in text.split(',') {
            let mut inner = &mut columns;
            for name in field_path("columns", path)? {
                inner = inner.0.entry(name).or_default();
            }
        }
        Ok((!columns.0.is_empty()).then_some(columns))
    }

    /// Returns whether anything of that field is chosen.
    pub(crate) fn have(&self, field: &str) -> bool {
        self.0.contains_key(field)
    }

    /// Returns the value with the chosen fields alone. Of a list, each item is treated so. The time that it takes depends
    /// on the value, not on the number of columns.
    pub(crate) fn choose(&self, value: Value) -> Value {
        match value {
            value if self.0.is_empty() => value,
            Value::Array(items) => items.into_iter().map(|item| self.choose(item)).collect(),
            Value::Object(fields) => {
                let chosen =
                    |(name, value): (String, Value)| self.0.get(&name).map(|inner| (name, inner.choose(value)));
                fields.into_iter().filter_map(chosen).collect()
            }
            value => value,
        }
    }
}

/// Splits the path to a field at its dots. `parameter` is the part of the query that it comes from.
///
/// # Errors
/// 400 when the path is too long.
pub(super) fn field_path(parameter: &str, text: &str) -> Result<Vec<String>, Failure> {
    let names = || text.split('.').filter(|name| !name.is_empty());
    if names().nth(PATH_NAMES_MAX).is_some() {
        return Err(Failure::bad_request(format!("{parameter}: a field has more than {PATH_NAMES_MAX} parts")));
    }
    Ok(names().map(str::to_owned).collect())
}

/// Leaves those fields out of a document that were not asked for, unless its handler has done so.
pub(crate) async fn around(request: Request, next: Next) -> Response {
    let asked = Query::<Asked>::try_from_uri(request.uri()).ok();
    let columns = match Columns::parse(&asked.and_then(|Query(asked)| asked.columns).unwrap_or_default()) {
        Ok(columns) => columns,
        Err(failure) => return failure.into_response(),
    };
    let response = next.run(request).await;
    let Some(columns) = columns else { return response };
    if response.status() != StatusCode::OK || response.extensions().get::<Chosen>().is_some() {
        return response;
    }
    let (parts, body) = response.into_parts();
    // The whole document is in memory already.
    let Ok(bytes) = to_bytes(body, usize::MAX).await else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    match serde_json::from_slice::<Value>(&bytes) {
        Ok(value) => document(StatusCode::OK, &columns.choose(value)),
        Err(_) => Response::from_parts(parts, Body::from(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn chosen_fields_keep_their_place() {
        let queue = json!({"name": "q", "vhost": "/", "stats": {"publish": 1, "ack": 2, "details": {"rate": 0.5}}});
        let choose = |columns: &str| Columns::parse(columns).unwrap().unwrap().choose(queue.clone());
        assert_eq!(choose("name,nothing"), json!({"name": "q"}));
        assert_eq!(choose("stats.ack"), json!({"stats": {"ack": 2}}));
        assert_eq!(
            choose("stats.details.rate,stats.publish"),
            json!({"stats": {"publish": 1, "details": {"rate": 0.5}}})
        );
        assert_eq!(Columns::parse("name").unwrap().unwrap().choose(json!([{"name": 1, "a": 2}])), json!([{"name": 1}]));
        assert_eq!(Columns::parse(","), Ok(None));
    }
}
