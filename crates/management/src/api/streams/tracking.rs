//! A stream's stored offsets and publishing ids: RabbitMQ's `tracking` document, and lists whose entries can be changed.

use auth::{Access, Kind};
use axum::{
    extract::{FromRequestParts, Query, State},
    http::request::Parts,
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use broker_core::stream_admin::{Entry, EntryKind, Key, Name, NameHash};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use types::QueueId;

use super::{HEADING, find};
use crate::{
    api::{
        audit::with_detail,
        body::Json,
        caller::Caller,
        path::{self, Names},
    },
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Permitted, Vhost},
        Routes,
    },
    statistics::lag,
};

/// The most entries on a page, and the default.
const PAGE_ENTRIES_MAX: usize = 1000;

#[derive(Debug, Deserialize)]
struct TrackingQuery {
    #[serde(rename = "type")]
    kind: Option<String>,
}

#[derive(Debug, Deserialize)]
struct PageQuery {
    /// The field `next` of the page before.
    after: Option<String>,
    limit: Option<usize>,
}

#[derive(Debug, Deserialize)]
struct EntryQuery {
    /// The path names the entry by its hash.
    #[serde(default)]
    hash: bool,
}

#[derive(Debug, Deserialize)]
struct NewOffset {
    offset: u64,
}

pub(super) fn routes() -> Routes {
    Routes::new(HEADING)
        .with_binary_names()
        .at("/stream/{vhost}/{name}/tracking")
        .get(
            Vhost,
            "Shows a stream's stored offsets and publishing ids; `?type=offset` or `writer` selects one",
            tracking,
        )
        .at("/quorate/streams/{vhost}/{name}/offsets")
        .get(Vhost, "Lists a stream's stored offsets with their lag; takes `limit` and `after`", offsets)
        .at("/quorate/streams/{vhost}/{name}/offsets/{reference}")
        .put(Permitted, "Stores the `offset` of the body for a consumer name", store_offset)
        .delete(Permitted, "Deletes a stored offset", |target: Target| target.delete(EntryKind::Offset))
        .at("/quorate/streams/{vhost}/{name}/publishing-ids")
        .get(Vhost, "Lists the last publishing id of each named publisher; takes `limit` and `after`", publishing_ids)
        .at("/quorate/streams/{vhost}/{name}/publishing-ids/{reference}")
        .delete(Permitted, "Deletes a publishing id", |target: Target| target.delete(EntryKind::PublishingId))
}

/// Answers with all entries. The stream limits their number.
async fn tracking(
    State(app): State<App>,
    Names([vhost, name]): Names<2>,
    Query(query): Query<TrackingQuery>,
) -> Outcome {
    let stream = find(&app, &vhost, &name)?;
    let mut document = Map::new();
    for (field, kind, other) in
        [("offsets", EntryKind::Offset, "writer"), ("writers", EntryKind::PublishingId, "offset")]
    {
        if query.kind.as_deref() == Some(other) {
            continue;
        }
        let (mut values, mut after) = (Map::new(), None);
        loop {
            let page = app.broker.stream_entries(stream, kind, after, PAGE_ENTRIES_MAX).await?;
            for Entry { key, value } in page.entries {
                if let Key::Name(name) = key {
                    values.insert(name.to_string(), value.into());
                }
            }
            // Only entries without a name follow the first of those.
            after = page.next.filter(|next| matches!(next, Key::Name(_)));
            if after.is_none() {
                break;
            }
        }
        document.insert(field.to_owned(), Value::Object(values));
    }
    found(&document)
}

async fn offsets(State(app): State<App>, Names([vhost, name]): Names<2>, Query(query): Query<PageQuery>) -> Outcome {
    let stream = find(&app, &vhost, &name)?;
    let state = app.broker.stream_state(stream).await?;
    page(&app, stream, EntryKind::Offset, query, |entry, item| {
        item["offset"] = json!(entry.value);
        // An entry without a name may be a publishing id. A consumer stores the last offset that it has processed.
        if matches!(entry.key, Key::Name(_)) {
            let retained = lag::Retained::of(&state);
            item["offset_lag"] = json!(lag::behind(&retained, entry.value.saturating_add(1)));
        }
    })
    .await
}

async fn publishing_ids(
    State(app): State<App>,
    Names([vhost, name]): Names<2>,
    Query(query): Query<PageQuery>,
) -> Outcome {
    let stream = find(&app, &vhost, &name)?;
    page(&app, stream, EntryKind::PublishingId, query, |entry, item| item["publishing_id"] = json!(entry.value)).await
}

async fn page(
    app: &App,
    stream: QueueId,
    kind: EntryKind,
    query: PageQuery,
    add_value: impl Fn(&Entry, &mut Value),
) -> Outcome {
    let invalid = || Failure::bad_request("after must be the field next of the page before");
    let after = query.after.map(|after| read_cursor(&after).ok_or_else(invalid)).transpose()?;
    let page = app.broker.stream_entries(stream, kind, after, query.limit.unwrap_or(PAGE_ENTRIES_MAX)).await?;
    let item = |entry: &Entry| {
        let mut item = match &entry.key {
            Key::Name(name) => json!({"name": name.to_string()}),
            Key::Hash(hash) => json!({"name": null, "hash": hash.to_string()}),
        };
        add_value(entry, &mut item);
        item
    };
    found(&json!({"items": page.entries.iter().map(item).collect::<Vec<_>>(), "next": page.next.as_ref().map(cursor)}))
}

async fn store_offset(Target { app, stream, key }: Target, Json(NewOffset { offset }): Json<NewOffset>) -> Outcome {
    let Key::Name(name) = key else { return Err(Failure::bad_request("an offset is stored under a name, not a hash")) };
    app.broker.store_stream_offset(stream, name, offset).await?;
    with_detail(no_content(), format!("offset {offset}"))
}

/// The entry that a request changes. Its caller may configure the stream.
struct Target {
    app: App,
    stream: QueueId,
    key: Key,
}

impl FromRequestParts<App> for Target {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Failure> {
        let caller = Caller::from_request_parts(parts, app).await?;
        // A reference may be one byte longer than other names.
        let Ok([vhost, name, reference]) = <[_; 3]>::try_from(path::open_parts(parts)) else {
            return Err(Failure::not_found());
        };
        let (vhost, name) = (path::name(vhost)?, path::name(name)?);
        caller.may(app, Access::Configure, Kind::Queue, (&vhost, &name)).await?;
        let query =
            Query::<EntryQuery>::try_from_uri(&parts.uri).map_err(|error| Failure::bad_request(error.body_text()))?;
        let key = if query.hash {
            read_hash(&reference).ok_or_else(|| Failure::bad_request("a hash has 16 hexadecimal digits"))?
        } else {
            Key::Name(Name::new(&reference).map_err(|error| Failure::bad_request(error.to_string()))?)
        };
        Ok(Target { app: app.clone(), stream: find(app, &vhost, &name)?, key })
    }
}

impl Target {
    async fn delete(self, kind: EntryKind) -> Outcome {
        let existed = self.app.broker.delete_stream_entry(self.stream, kind, self.key).await?;
        if existed { no_content() } else { Err(Failure::not_found()) }
    }
}

/// Returns a key as text that needs no escaping in a query.
fn cursor(key: &Key) -> String {
    match key {
        Key::Name(name) => format!("n{}", URL_SAFE_NO_PAD.encode(name.as_bytes())),
        Key::Hash(hash) => format!("h{hash}"),
    }
}

fn read_cursor(text: &str) -> Option<Key> {
    match text.as_bytes().split_first()? {
        (b'n', name) => Name::new(&URL_SAFE_NO_PAD.decode(name).ok()?).ok().map(Key::Name),
        (b'h', hash) => read_hash(hash),
        _ => None,
    }
}

fn read_hash(digits: &[u8]) -> Option<Key> {
    let digits = str::from_utf8(digits).ok().filter(|digits| digits.len() == 16)?;
    u64::from_str_radix(digits, 16).ok().map(|bits| Key::Hash(NameHash::new(bits)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_names_any_key() {
        let name = |bytes: &[u8]| Key::Name(Name::new(bytes).unwrap());
        for key in [name(b"app"), name(b"\xff&?"), name(&[b'n'; Name::BYTES_MAX]), Key::Hash(NameHash::new(15))] {
            assert_eq!(read_cursor(&cursor(&key)), Some(key));
        }
        for invalid in ["", "x", "n!", "h0f", "é"] {
            assert_eq!(read_cursor(invalid), None, "{invalid}");
        }
    }
}
