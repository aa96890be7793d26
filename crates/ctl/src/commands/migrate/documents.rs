//! The answers of both clusters, as far as a migration decides by them.
//!
//! A name or a section that is missing is an error, since an empty list would mean that all queues are gone. Statistics
//! are optional: RabbitMQ leaves them out, or writes an empty list, while it has none. That is also why queues are not
//! read as [`api_documents::Queue`].

use anyhow::{Context, Result};
use api_documents::Exchange;
use serde::{Deserialize, Deserializer, de::DeserializeOwned};
use serde_json::Value;

use super::{definitions::Name, shovels::Direction};

/// Reads an answer, which `what` names in the error.
pub(super) fn read<T: DeserializeOwned>(what: &str, answer: &Value) -> Result<T> {
    T::deserialize(answer).with_context(|| format!("cannot understand the {what}, so the command stops here"))
}

/// The exported definitions of a cluster.
#[derive(Debug, Deserialize)]
pub(super) struct Definitions {
    /// The whole document. Items are copied from it, so that they keep the fields that are unknown here.
    #[serde(skip)]
    pub(super) raw: Value,
    /// The parameters that are shovels of a migration.
    #[serde(skip)]
    pub(super) shovels: Vec<Shovel>,
    pub(super) vhosts: Vec<Vhost>,
    pub(super) queues: Vec<Queue>,
    pub(super) exchanges: Vec<Exchange>,
    pub(super) policies: Vec<Policy>,
    pub(super) parameters: Vec<Parameter>,
    pub(super) global_parameters: Vec<GlobalParameter>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Vhost {
    pub(super) name: String,
}

/// A queue or a stream, in definitions or in the list of queues.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Queue {
    pub(super) vhost: String,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) kind: Option<String>,
    #[serde(default)]
    pub(super) exclusive: bool,
    #[serde(default)]
    pub(super) auto_delete: bool,
    #[serde(default)]
    pub(super) arguments: Value,
    #[serde(default, deserialize_with = "count")]
    pub(super) messages: Option<u64>,
    #[serde(default, deserialize_with = "count")]
    pub(super) message_bytes: Option<u64>,
    #[serde(default, deserialize_with = "count")]
    pub(super) consumers: Option<u64>,
    #[serde(default, rename = "message_stats", deserialize_with = "deliveries")]
    pub(super) delivered: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Policy {
    pub(super) vhost: String,
    pub(super) name: String,
    pub(super) definition: Value,
}

#[derive(Debug, Deserialize)]
pub(super) struct Parameter {
    pub(super) vhost: String,
    pub(super) component: String,
    pub(super) name: String,
    pub(super) value: Value,
}

#[derive(Debug, Deserialize)]
pub(super) struct GlobalParameter {
    pub(super) name: String,
    pub(super) value: Value,
}

/// The parameter of one of the migration's shovels.
#[derive(Debug)]
pub(super) struct Shovel {
    pub(super) key: Name,
    pub(super) direction: Direction,
    pub(super) settings: ShovelSettings,
    /// All settings, to compare them with the wanted ones.
    pub(super) value: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(super) struct ShovelSettings {
    pub(super) src_queue: String,
    pub(super) src_expires: Option<u64>,
    /// Only the shovel of a stream has one.
    pub(super) dest_mark: Option<String>,
    pub(super) dest_keep_alive: Option<String>,
    src_protocol: String,
    dest_protocol: String,
    src_uri: Value,
    dest_uri: Value,
}

/// An item of `/api/quorate/links`, which may be reduced to its first four fields.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Link {
    pub(super) vhost: String,
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) state: String,
    pub(super) reason: Option<String>,
    pub(super) source: Option<LinkEnd>,
    #[serde(default)]
    pub(super) forwarded: u64,
    #[serde(default)]
    pub(super) drained: bool,
    pub(super) backlog: Option<u64>,
    pub(super) next_offset: Option<u64>,
    pub(super) shared_connection: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct LinkEnd {
    pub(super) protocol: String,
    pub(super) queue: Option<String>,
}

/// An item of `/api/connections`. One that is still opening has only its name.
#[derive(Debug, Deserialize)]
pub(super) struct Connection {
    pub(super) name: Option<String>,
    pub(super) vhost: Option<String>,
    pub(super) user: Option<String>,
    #[serde(default)]
    pub(super) protocol: Value,
    #[serde(default)]
    pub(super) client_properties: Value,
}

impl Definitions {
    pub(super) fn of(raw: Value) -> Result<Self> {
        let mut definitions: Definitions = read("definitions", &raw)?;
        for Parameter { vhost, component, name, value } in &definitions.parameters {
            if let Some(direction) = Direction::of(component, name) {
                let settings = read(&format!("shovel '{name}'"), value)?;
                definitions.shovels.push(Shovel {
                    key: (vhost.clone(), name.clone()),
                    direction,
                    settings,
                    value: value.clone(),
                });
            }
        }
        Ok(Definitions { raw, ..definitions })
    }

    /// Reads a document that has only some sections.
    #[cfg(test)]
    pub(super) fn partial(mut raw: Value) -> Self {
        for (section, _) in super::definitions::SECTIONS {
            raw.as_object_mut().unwrap().entry(section).or_insert_with(|| Value::Array(Vec::new()));
        }
        Definitions::of(raw).unwrap()
    }
}

impl Queue {
    pub(super) fn key(&self) -> Name {
        (self.vhost.clone(), self.name.clone())
    }

    pub(super) fn queue_type(&self) -> &str {
        self.arguments["x-queue-type"].as_str().or(self.kind.as_deref()).unwrap_or("classic")
    }

    pub(super) fn is_stream(&self) -> bool {
        self.kind.as_deref() == Some("stream") || self.queue_type() == "stream"
    }

    pub(super) fn has_argument(&self, name: &str) -> bool {
        self.arguments.get(name).is_some()
    }

    /// Returns a queue in the virtual host `v`.
    #[cfg(test)]
    pub(super) fn example(name: &str, kind: &str, arguments: Value) -> Self {
        Queue {
            vhost: "v".to_owned(),
            name: name.to_owned(),
            kind: Some(kind.to_owned()),
            arguments,
            ..Queue::default()
        }
    }
}

impl Parameter {
    pub(super) fn key(&self) -> Name {
        (self.vhost.clone(), self.name.clone())
    }
}

impl ShovelSettings {
    pub(super) fn uses_stream_protocol(&self) -> bool {
        self.src_protocol == "stream" || self.dest_protocol == "stream"
    }

    /// Only a shovel's remote end has a list of URIs.
    pub(super) fn remote_uris(&self) -> Vec<String> {
        [&self.src_uri, &self.dest_uri].into_iter().flat_map(crate::output::items).map(crate::output::text).collect()
    }
}

impl Link {
    pub(super) fn key(&self) -> Name {
        (self.vhost.clone(), self.name.clone())
    }

    /// Returns its direction, if it belongs to a migration.
    pub(super) fn direction(&self) -> Option<Direction> {
        Direction::of(&self.kind, &self.name)
    }

    /// Returns the queue that it reads; `None` if its definition is not valid.
    pub(super) fn queue(&self) -> Option<Name> {
        Some((self.vhost.clone(), self.source.as_ref()?.queue.clone()?))
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state == "stopped"
    }
}

fn count<'de, D: Deserializer<'de>>(field: D) -> Result<Option<u64>, D::Error> {
    Ok(Value::deserialize(field)?.as_u64())
}

fn deliveries<'de, D: Deserializer<'de>>(statistics: D) -> Result<Option<u64>, D::Error> {
    Ok(Value::deserialize(statistics)?["deliver_get"].as_u64())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn statistics_may_be_missing_but_no_name_and_no_section() {
        let queue: Queue =
            read("queue", &json!({"vhost": "v", "name": "q", "message_stats": [], "consumers": ""})).unwrap();
        assert_eq!([queue.messages, queue.consumers, queue.delivered], [None; 3]);
        read::<Queue>("queue", &json!({"vhost": "v"})).unwrap_err();
        // As for an answer that is not JSON, such as a proxy's page.
        read::<Vec<Queue>>("queues", &Value::Null).unwrap_err();
        let mut document = Definitions::partial(json!({})).raw;
        document.as_object_mut().unwrap().remove("queues");
        assert!(format!("{:#}", Definitions::of(document).unwrap_err()).contains("missing field `queues`"));
    }
}
