//! Converts the default limits and operator policies of new virtual hosts.

use toml::{Table, Value};

use super::{
    conversion::Conversion,
    source::{Source, unescaped},
};
use crate::config::quantity;

/// Keys of a policy's definition, each with one of our settings whose unit it shares.
const DEFINITION: [(&str, &str); 5] = [
    ("expires", "limits.consumer_timeout_ms"),
    ("message_ttl", "limits.consumer_timeout_ms"),
    ("max_length", "limits.channel_max"),
    ("max_length_bytes", "limits.message_bytes_max"),
    ("delivery_limit", "limits.channel_max"),
];

/// Converts both lists, whose names are the same in RabbitMQ.
pub(super) fn convert(conversion: &mut Conversion) {
    convert_list(conversion, "default_limits.vhosts", limits);
    convert_list(conversion, "default_policies.operator", policy);
}

fn convert_list(conversion: &mut Conversion, name: &'static str, entry: fn(&mut Source, &str, &str) -> Option<Table>) {
    let mut entries = Vec::new();
    for id in conversion.source.children(name) {
        let prefix = format!("{name}.{id}");
        let Some(entry) = entry(&mut conversion.source, &prefix, &id) else { continue };
        match conversion.try_set(name, vec![entry.clone()]) {
            Ok(()) => entries.push(entry),
            Err(error) => conversion.check(format!("{prefix} was not converted: {}", error.root_cause())),
        }
    }
    if !entries.is_empty() {
        conversion.set(name, entries);
    }
}

fn limits(source: &mut Source, prefix: &str, _id: &str) -> Option<Table> {
    let mut entry = texts(source, prefix, &["pattern"])?;
    for key in ["max_connections", "max_queues"] {
        if let Some(number) = source.parse::<i64>(&format!("{prefix}.{key}"), "a whole number") {
            entry.insert(key.to_owned(), Value::from(number));
        }
    }
    Some(entry)
}

fn policy(source: &mut Source, prefix: &str, id: &str) -> Option<Table> {
    let mut entry = texts(source, prefix, &["vhost_pattern", "queue_pattern", "apply_to"])?;
    let mut definition = Table::new();
    for (key, same_unit) in DEFINITION {
        let theirs = format!("{prefix}.{key}");
        match source.take(&theirs).map(|text| quantity::whole(same_unit, &text)) {
            Some(Ok(number)) => drop(definition.insert(key.replace('_', "-"), Value::from(number))),
            Some(Err(error)) => source.reject(&theirs, error.to_string()),
            None => {}
        }
    }
    if definition.is_empty() {
        return None;
    }
    entry.insert("name".to_owned(), Value::from(unescaped(id)));
    entry.insert("definition".to_owned(), Value::from(definition));
    Some(entry)
}

/// Takes the keys that are set. Returns `None` if one cannot be used: without its pattern, an entry matches everything.
fn texts(source: &mut Source, prefix: &str, keys: &[&str]) -> Option<Table> {
    let mut table = Table::new();
    for key in keys {
        let theirs = format!("{prefix}.{key}");
        if source.has(&theirs) {
            table.insert((*key).to_owned(), Value::from(source.take(&theirs)?));
        }
    }
    Some(table)
}
