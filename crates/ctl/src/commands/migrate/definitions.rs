//! Compares the exported definitions of two clusters. A migration adds what is missing, and overwrites nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{
    copied,
    documents::{Definitions, Queue},
    expiry, holds,
    shovels::{Direction, PREFIX},
    skipped::Skipped,
};
use crate::output::{items, text};

/// The sections of a document, each with the fields that identify an item.
pub(super) const SECTIONS: [(&str, &[&str]); 10] = [
    ("vhosts", &["name"]),
    ("users", &["name"]),
    ("permissions", &["vhost", "user"]),
    ("topic_permissions", &["vhost", "user", "exchange"]),
    ("global_parameters", &["name"]),
    ("parameters", &["vhost", "component", "name"]),
    ("policies", &["vhost", "name"]),
    ("exchanges", &["vhost", "name"]),
    ("queues", &["vhost", "name"]),
    ("bindings", &["vhost", "source", "destination", "destination_type", "routing_key", "arguments"]),
];
/// The global parameters that describe a cluster itself.
const OF_CLUSTER: [&str; 4] = ["cluster_name", "cluster_tags", "internal_cluster_id", "imported_definition_hash_value"];

/// The virtual host and the name of a queue, an exchange or a shovel.
pub(super) type Name = (String, String);

pub(super) fn name(item: &Value) -> Name {
    (text(&item["vhost"]), text(&item["name"]))
}

pub(super) fn by_name(queues: &[Queue]) -> BTreeMap<Name, &Queue> {
    queues.iter().map(|queue| (queue.key(), queue)).collect()
}

/// Returns why a queue and its messages stay behind; `None` if they are moved.
pub(super) fn why_left(queue: &Queue, skipped: &Skipped) -> Option<&'static str> {
    if skipped.includes(&queue.name) {
        return Some("--skip leaves it out");
    }
    if queue.exclusive || queue.auto_delete || queue.name.starts_with("amq.") {
        return Some(
            "it is exclusive, auto-delete or named by the server, so it belongs to its clients, who declare it again",
        );
    }
    queue
        .has_argument("x-internal-purpose")
        .then_some("it belongs to a shovel or a federation link, which has to empty it")
}

/// Returns the part of a document that a migration copies: of one virtual host, or of all.
pub(super) fn movable(definitions: &Definitions, vhost: Option<&str>, skipped: &Skipped) -> Value {
    let includes = |name: &Value| vhost.is_none_or(|only| name == only);
    let document = &definitions.raw;
    let moved = definitions.queues.iter().filter(|queue| why_left(queue, skipped).is_none());
    let queues: BTreeSet<Name> = moved.map(Queue::key).collect();
    let is_of_link = |exchange: &Value| [PREFIX, "federation: "].iter().any(|start| text(exchange).starts_with(start));
    let permitted = items(&document["permissions"]).iter().filter(|item| includes(&item["vhost"]));
    let users: BTreeSet<_> = permitted.map(|item| text(&item["user"])).collect();
    let is_moved = |section, item: &Value| match section {
        "vhosts" => includes(&item["name"]),
        "users" => vhost.is_none() || users.contains(&text(&item["name"])),
        "global_parameters" => {
            vhost.is_none()
                && !copied::is_record(&text(&item["name"]))
                && !OF_CLUSTER.iter().any(|own| item["name"] == *own)
        }
        _ if !includes(&item["vhost"]) => false,
        "policies" | "parameters" if text(&item["name"]).starts_with(holds::HOLD) => false,
        "parameters" => {
            Direction::of(&text(&item["component"]), &text(&item["name"])).is_none()
                && item["component"] != expiry::HOLD
        }
        "exchanges" => !is_of_link(&item["name"]),
        "queues" => queues.contains(&name(item)),
        "bindings" if item["destination_type"] == "queue" => {
            !is_of_link(&item["source"]) && queues.contains(&(text(&item["vhost"]), text(&item["destination"])))
        }
        "bindings" => !is_of_link(&item["destination"]),
        _ => true,
    };
    let section = |(section, _)| {
        (section, items(&document[section]).iter().filter(|item| is_moved(section, item)).cloned().collect::<Value>())
    };
    let mut moved: Value = SECTIONS.into_iter().map(section).collect();
    // It says how old password hashes are to be read.
    moved["rabbit_version"] = document["rabbit_version"].clone();
    moved
}

/// Returns the items of `wanted` that `present` does not have.
pub(super) fn missing(wanted: &Value, present: &Value) -> Value {
    let mut missing = wanted.clone();
    for (section, fields) in SECTIONS {
        let known: BTreeSet<_> = items(&present[section]).iter().map(|item| identity(item, fields)).collect();
        if let Some(Value::Array(list)) = missing.get_mut(section) {
            list.retain(|item| !known.contains(&identity(item, fields)));
        }
    }
    missing
}

/// Returns the items that both documents have with different settings, each with its section.
pub(super) fn differing<'a>(wanted: &'a Value, present: &Value) -> Vec<(&'static str, &'a Value)> {
    const SETTINGS: [&str; 10] = [
        "password_hash",
        "configure",
        "write",
        "read",
        "value",
        "pattern",
        "apply-to",
        "definition",
        "durable",
        "arguments",
    ];
    let settings = |item: &Value| {
        let mut item = item.clone();
        // Brokers differ in whether they write the default type.
        let is_stream = item["type"] == "stream" || item["arguments"]["x-queue-type"] == "stream";
        item.get_mut("arguments").and_then(Value::as_object_mut).map(|arguments| arguments.remove("x-queue-type"));
        (is_stream, identity(&item, &SETTINGS))
    };
    let mut differing = Vec::new();
    for (section, fields) in SECTIONS {
        let known: BTreeMap<_, _> =
            items(&present[section]).iter().map(|item| (identity(item, fields), item)).collect();
        let differs =
            |item: &&Value| known.get(&identity(item, fields)).is_some_and(|other| settings(other) != settings(item));
        differing.extend(items(&wanted[section]).iter().filter(differs).map(|item| (section, item)));
    }
    differing
}

/// Returns the sections that have items, with their numbers.
pub(super) fn counts(document: &Value) -> Vec<(&'static str, usize)> {
    SECTIONS
        .into_iter()
        .map(|(section, _)| (section, items(&document[section]).len()))
        .filter(|(_, count)| *count > 0)
        .collect()
}

pub(super) fn identity(item: &Value, fields: &[&str]) -> String {
    json!(fields.iter().map(|field| text(&item[field])).collect::<Vec<_>>()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn document() -> Value {
        let binding =
            |source, queue| json!({"vhost": "v", "source": source, "destination": queue, "destination_type": "queue"});
        json!({
            "vhosts": [{"name": "v"}, {"name": "w"}],
            "users": [{"name": "a", "password_hash": "1"}, {"name": "b"}],
            "permissions": [{"vhost": "v", "user": "a"}, {"vhost": "w", "user": "b"}],
            "global_parameters": [{"name": "cluster_name", "value": "c"}],
            "queues": [{"vhost": "v", "name": "q"}, {"vhost": "v", "name": "own", "auto_delete": true}, {"vhost": "w", "name": "q"}],
            "bindings": [binding("x", "q"), binding("x", "own"), binding("quorate-migrate.q", "q")],
        })
    }

    #[test]
    fn a_virtual_host_comes_with_its_users_and_without_the_queues_of_clients() {
        let one = ["vhosts", "users", "permissions", "queues", "bindings"].map(|section| (section, 1));
        assert_eq!(counts(&movable(&Definitions::partial(document()), Some("v"), &Skipped::default())), one);
        assert_eq!(
            movable(&Definitions::partial(document()), None, &Skipped::default())["global_parameters"],
            json!([])
        );
    }

    #[test]
    fn an_item_that_exists_is_reported_and_not_overwritten() {
        let (wanted, mut present) = (document(), document());
        present["users"] = json!([{"name": "a", "password_hash": "2"}]);
        assert_eq!(counts(&missing(&wanted, &present)), [("users", 1)]);
        assert_eq!(differing(&wanted, &present), [("users", &wanted["users"][0])]);
    }
}
