//! Commands for the consumer groups, stored offsets and publishing ids of streams.

use std::collections::{BTreeMap, btree_map::Entry};

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{
    client::{Error, part},
    compat::{call::Call, table::key},
    output::text,
    tracking::{self, OFFSETS, PUBLISHING_IDS},
};

/// Counts the single active consumers of each group.
pub(crate) fn groups(context: &Context<'_>, consumers: Vec<Value>) -> Result<Vec<Value>> {
    let mut groups: BTreeMap<(String, String), (usize, Value)> = BTreeMap::new();
    for consumer in consumers {
        let (stream, properties) = (text(&consumer["queue"]["name"]), &consumer["properties"]);
        let group = groups.entry((stream, text(&properties["name"])));
        group.or_insert_with(|| (0, properties["super-stream"].clone())).0 += 1;
    }
    let (mut super_streams, mut rows) = (BTreeMap::new(), Vec::new());
    for ((stream, reference), (consumers, super_stream)) in groups {
        let mut index = None;
        if let Value::String(name) = super_stream {
            let partitions = match super_streams.entry(name) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    let partitions = partitions(context, new.key())?;
                    new.insert(partitions)
                }
            };
            index = partitions.iter().position(|partition| *partition == *stream);
        }
        let index = index.map_or_else(|| json!(-1), Value::from);
        rows.push(json!({"stream": stream, "reference": reference, "partition_index": index, "consumers": consumers}));
    }
    Ok(rows)
}

/// Returns none if the super stream that a consumer has named does not exist.
fn partitions(context: &Context<'_>, name: &str) -> Result<Vec<Value>> {
    match context.client.get(&format!("stream/super-streams/{}/{}", part(context.call.vhost()), part(name))) {
        Ok(found) => Ok(found["partitions"].as_array().cloned().unwrap_or_default()),
        Err(Error::NotFound(_)) => Ok(Vec::new()),
        Err(other) => Err(other.into()),
    }
}

/// Selects the single active consumers of one group.
pub(crate) fn members(context: &Context<'_>, mut consumers: Vec<Value>) -> Result<Vec<Value>> {
    let (stream, reference) = stream_and_reference(context.call)?;
    consumers.retain(|consumer| consumer["queue"]["name"] == stream && consumer["properties"]["name"] == reference);
    if consumers.is_empty() {
        return Err(Failure::unavailable("The group does not exist"));
    }
    for consumer in &mut consumers {
        let state = if consumer["active"] == true { "active (connected)" } else { "waiting (connected)" };
        consumer["state"] = state.into();
    }
    Ok(consumers)
}

pub(crate) fn tracking(context: &Context<'_>) -> Result<Output> {
    let call = context.call;
    if ["all", "offset", "writer"].into_iter().filter(|flag| call.flag(flag)).count() > 1 {
        return Err(Failure::usage("Specify only one of --all, --offset, --writer."));
    }
    let kinds = [("writer", PUBLISHING_IDS, call.flag("offset")), ("offset", OFFSETS, call.flag("writer"))];
    let kinds = kinds.into_iter().filter(|(_, _, is_left_out)| !is_left_out).map(|(word, list, _)| (word, list));
    let rows = tracked(context, call.argument(0), kinds)?;
    Ok(Output::Rows(["type", "name", "tracking_value"].map(key).to_vec(), rows))
}

/// Returns the entries of some lists, each under the word for its type. An entry that has only a hash is in every list,
/// so it is shown once, with the type `unknown`.
pub(super) fn tracked(
    context: &Context<'_>,
    stream: &str,
    kinds: impl IntoIterator<Item = (&'static str, tracking::List)>,
) -> Result<Vec<Value>> {
    let (mut rows, mut unnamed) = (Vec::new(), Vec::new());
    for (word, list) in kinds {
        let entries = match list.read(context.client, context.call.vhost(), stream) {
            Err(Error::NotFound(_)) => return Err(Failure::unavailable("The stream does not exist.")),
            entries => entries?,
        };
        let row = |word: &str, name: &Value, entry: &Value| json!({"type": word, "name": name, "tracking_value": entry[list.field]});
        let (named, hashed): (Vec<&Value>, Vec<&Value>) = entries.iter().partition(|entry| entry["name"].is_string());
        rows.extend(named.into_iter().map(|entry| row(word, &entry["name"], entry)));
        unnamed = hashed.into_iter().map(|entry| row("unknown", &entry["hash"], entry)).collect();
    }
    rows.append(&mut unnamed);
    Ok(rows)
}

/// Sets a stored offset to 0, as RabbitMQ does.
pub(crate) fn reset_offset(context: &Context<'_>) -> Result<Output> {
    let (stream, reference) = stream_and_reference(context.call)?;
    // An entry that has only a hash may be the one.
    let is_there = |row: &Value| row["name"] == reference || row["type"] == "unknown";
    if !tracked(context, stream, [("offset", OFFSETS)])?.iter().any(is_there) {
        return Err(Failure::unavailable("There is no offset for the given reference."));
    }
    let path = format!("{}/{}", OFFSETS.path(context.call.vhost(), stream), part(reference));
    context.client.put(&path, &json!({"offset": 0}))?;
    Ok(Output::Nothing)
}

fn stream_and_reference(call: &Call) -> Result<(&str, &str)> {
    call.option("stream")
        .zip(call.option("reference"))
        .ok_or_else(|| Failure::usage("Specify --stream and --reference."))
}
