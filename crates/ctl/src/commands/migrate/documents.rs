//! The answers of both clusters, as far as a migration decides by them.
//!
//! Those that `api_documents` lacks, or that RabbitMQ writes in a form which its types do not take, are here.

use anyhow::{Context, Result};
use api_documents::Listener;
pub(super) use api_documents::definitions::{Definitions, GlobalParameter, Parameter, Queue};
use serde::{Deserialize, Deserializer, de::DeserializeOwned};
use serde_json::Value;

use super::{definitions::Name, shovels::Direction};

/// Reads an answer, which `what` names in the error.
pub(super) fn read<T: DeserializeOwned>(what: &str, answer: &Value) -> Result<T> {
    T::deserialize(answer).with_context(|| not_understood(what))
}

pub(super) fn read_definitions(answer: &Value) -> Result<Definitions> {
    Definitions::from_json(answer).with_context(|| not_understood("definitions"))
}

fn not_understood(what: &str) -> String {
    format!("cannot understand the {what}, so the command stops here")
}

/// `/api/overview`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Overview {
    pub(super) node: String,
    pub(super) rabbitmq_version: String,
    pub(super) disable_stats: bool,
    pub(super) listeners: Vec<Listener>,
}

/// An item of `/api/vhost-limits` or `/api/user-limits`.
#[derive(Debug, Deserialize)]
pub(super) struct Limits {
    #[serde(alias = "vhost", alias = "user")]
    pub(super) owner: String,
    pub(super) value: Value,
}

/// The answer of `/api/definitions-check`.
#[derive(Debug, Deserialize)]
pub(super) struct Checked {
    pub(super) refused: Vec<Refused>,
    pub(super) warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Refused {
    pub(super) item: String,
    pub(super) reason: String,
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
    #[serde(default, rename = "client_properties", deserialize_with = "connection_name")]
    pub(super) given_name: String,
}

impl Shovel {
    /// Returns `None` for a parameter that is not a shovel of a migration.
    pub(super) fn of(parameter: &Parameter) -> Option<Result<Self>> {
        let direction = Direction::of(&parameter.component, &parameter.name)?;
        let settings = read(&format!("shovel '{}'", parameter.name), &parameter.value);
        Some(settings.map(|settings| Shovel {
            key: parameter.key(),
            direction,
            settings,
            value: parameter.value.clone(),
        }))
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

/// RabbitMQ writes an empty list for a client without properties.
fn connection_name<'de, D: Deserializer<'de>>(properties: D) -> Result<String, D::Error> {
    Ok(crate::output::text(&Value::deserialize(properties)?["connection_name"]))
}

/// Documents for tests.
#[cfg(test)]
pub(super) mod examples {
    use serde_json::{Map, json};

    use super::*;

    /// Reads definitions that have only some sections.
    pub(in super::super) fn partial(sections: Value) -> Definitions {
        let mut document = Definitions::default().to_json();
        document.as_object_mut().unwrap().extend(serde_json::from_value::<Map<_, _>>(sections).unwrap());
        read_definitions(&document).unwrap()
    }

    /// Returns a queue in the virtual host `v`.
    pub(in super::super) fn queue(name: &str, kind: &str, arguments: Value) -> Queue {
        let arguments = serde_json::from_value(arguments).unwrap();
        Queue { arguments, ..read("queue", &json!({"vhost": "v", "name": name, "type": kind})).unwrap() }
    }
}
