//! `/api/definitions`, as Quorate and RabbitMQ export it.
//!
//! Unlike the other documents, it requires its sections and names, since an empty list would mean that all queues are gone.
//! Each item keeps the fields that are unknown here, so that it can be imported elsewhere.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::{Map, Number, Value, json};

/// The component of the parameters that are operator policies.
pub const OPERATOR_POLICY: &str = "operator_policy";

/// The definitions of a cluster, or some of them.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Definitions {
    /// It says how old password hashes are to be read.
    pub rabbit_version: Option<String>,
    /// The virtual hosts.
    pub vhosts: Vec<Vhost>,
    /// The users.
    pub users: Vec<User>,
    /// Their permissions in virtual hosts.
    pub permissions: Vec<Permission>,
    /// Their permissions on routing keys.
    #[serde(default)]
    pub topic_permissions: Vec<Permission>,
    /// The global parameters.
    pub global_parameters: Vec<GlobalParameter>,
    /// The parameters of virtual hosts.
    pub parameters: Vec<Parameter>,
    /// The operator policies. In JSON they are among the parameters, from where [`Definitions::from_json`] takes them.
    #[serde(skip)]
    pub operator_policies: Vec<Policy>,
    /// The ordinary policies.
    pub policies: Vec<Policy>,
    /// The exchanges.
    pub exchanges: Vec<Exchange>,
    /// The queues and streams.
    pub queues: Vec<Queue>,
    /// The bindings.
    pub bindings: Vec<Binding>,
}

/// A virtual host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Vhost {
    /// Its name.
    pub name: String,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct User {
    /// Its name.
    pub name: String,
    /// The hash of its password, in Base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// The permissions of a user in a virtual host, or on the routing keys of one of its exchanges.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Permission {
    /// The virtual host.
    pub vhost: String,
    /// The user.
    pub user: String,
    /// The exchange of a topic permission.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exchange: Option<String>,
    /// The pattern of what the user may declare; `None` in a topic permission.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configure: Option<String>,
    /// The pattern of what the user may publish to.
    pub write: String,
    /// The pattern of what the user may consume or bind to.
    pub read: String,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A global parameter.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GlobalParameter {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: Value,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A parameter of a virtual host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Parameter {
    /// The virtual host.
    pub vhost: String,
    /// Its kind, such as `shovel`.
    pub component: String,
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: Value,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A policy or an operator policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Policy {
    /// The virtual host.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// The policy's pattern, priority and settings.
    #[serde(flatten)]
    pub rule: Rule,
}

/// The settings of a policy, and the objects to which they apply.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// The names to which it applies.
    pub pattern: String,
    /// The kind of objects to which it applies; `None` for all.
    #[serde(rename = "apply-to", skip_serializing_if = "Option::is_none")]
    pub apply_to: Option<String>,
    /// The highest applies. RabbitMQ also takes fractions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<Number>,
    /// Its keys, with their values.
    #[serde(deserialize_with = "object")]
    pub definition: Map<String, Value>,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// An exchange.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Exchange {
    /// The virtual host.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// Its type, such as `topic`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether the exchange is durable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub durable: Option<bool>,
    /// Whether the broker deletes the exchange with its last binding.
    #[serde(default)]
    pub auto_delete: bool,
    /// Whether the exchange takes messages only from other exchanges.
    #[serde(default)]
    pub internal: bool,
    /// The arguments of its declaration.
    #[serde(default, deserialize_with = "object")]
    pub arguments: Map<String, Value>,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A queue or a stream. It can also be read from the list of queues of either broker, which adds its statistics. RabbitMQ leaves
/// those out, or writes an empty list, while it has none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Queue {
    /// The virtual host.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// Its type, if that is not only in its arguments.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Whether the queue survives a restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub durable: Option<bool>,
    /// Whether it belongs to one connection.
    #[serde(default, skip_serializing)]
    pub exclusive: bool,
    /// Whether it is deleted after its last consumer.
    #[serde(default)]
    pub auto_delete: bool,
    /// The arguments of its declaration.
    #[serde(default, deserialize_with = "object")]
    pub arguments: Map<String, Value>,
    /// The number of its messages.
    #[serde(default, skip_serializing, deserialize_with = "count")]
    pub messages: Option<u64>,
    /// Their size.
    #[serde(default, skip_serializing, deserialize_with = "count")]
    pub message_bytes: Option<u64>,
    /// The number of its consumers.
    #[serde(default, skip_serializing, deserialize_with = "count")]
    pub consumers: Option<u64>,
    /// The number of its deliveries.
    #[serde(default, skip_serializing, rename = "message_stats", deserialize_with = "deliveries")]
    pub delivered: Option<u64>,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// A binding.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Binding {
    /// The virtual host.
    pub vhost: String,
    /// The exchange that routes by it.
    pub source: String,
    /// The queue or exchange that receives the messages.
    pub destination: String,
    /// `queue` or `exchange`.
    pub destination_type: String,
    /// The key or pattern.
    #[serde(default)]
    pub routing_key: String,
    /// Its arguments.
    #[serde(default, deserialize_with = "object")]
    pub arguments: Map<String, Value>,
    /// The other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

impl Definitions {
    /// Reads an export.
    ///
    /// # Errors
    /// When a section or a name is missing, or a field has another type.
    pub fn from_json(document: &Value) -> Result<Self, serde_json::Error> {
        let mut all = Definitions::deserialize(document)?;
        for Parameter { vhost, name, value, .. } in
            all.parameters.extract_if(.., |one| one.component == OPERATOR_POLICY)
        {
            let rule = Rule::deserialize(Value::Object(object(value)?))?;
            all.operator_policies.push(Policy { vhost, name, rule });
        }
        Ok(all)
    }

    /// Writes a document to import.
    pub fn to_json(&self) -> Value {
        let operators = self
            .operator_policies
            .iter()
            .map(|one| Parameter::new(&one.vhost, OPERATOR_POLICY, &one.name, json!(one.rule)));
        let parameters = Vec::from_iter(self.parameters.iter().cloned().chain(operators));
        json!({
            "rabbit_version": self.rabbit_version, "vhosts": self.vhosts, "users": self.users, "permissions": self.permissions,
            "topic_permissions": self.topic_permissions, "global_parameters": self.global_parameters, "parameters": parameters,
            "policies": self.policies, "exchanges": self.exchanges, "queues": self.queues, "bindings": self.bindings,
        })
    }
}

impl GlobalParameter {
    /// Makes one without other fields.
    pub fn new(name: String, value: Value) -> Self {
        GlobalParameter { name, value, rest: Map::new() }
    }
}

impl Parameter {
    /// Makes one without other fields.
    pub fn new(vhost: &str, component: &str, name: &str, value: Value) -> Self {
        Parameter {
            vhost: vhost.to_owned(),
            component: component.to_owned(),
            name: name.to_owned(),
            value,
            rest: Map::new(),
        }
    }

    /// Returns its virtual host and its name.
    pub fn key(&self) -> (String, String) {
        (self.vhost.clone(), self.name.clone())
    }
}

impl Policy {
    /// Returns its virtual host and its name.
    pub fn key(&self) -> (String, String) {
        (self.vhost.clone(), self.name.clone())
    }
}

impl Rule {
    /// Returns the kind of objects to which it applies, such as `queues` or `all`.
    pub fn target(&self) -> &str {
        self.apply_to.as_deref().unwrap_or("all")
    }

    /// Returns its priority; 0 unless that is a whole number.
    pub fn rank(&self) -> i64 {
        self.priority.as_ref().and_then(Number::as_i64).unwrap_or(0)
    }
}

impl Queue {
    /// Returns its virtual host and its name.
    pub fn key(&self) -> (String, String) {
        (self.vhost.clone(), self.name.clone())
    }

    /// Returns `classic`, `quorum` or `stream`.
    pub fn queue_type(&self) -> &str {
        self.arguments.get("x-queue-type").and_then(Value::as_str).or(self.kind.as_deref()).unwrap_or("classic")
    }

    /// Returns whether it is a stream.
    pub fn is_stream(&self) -> bool {
        self.kind.as_deref() == Some("stream") || self.queue_type() == "stream"
    }

    /// Returns whether it was declared with that argument.
    pub fn has_argument(&self, name: &str) -> bool {
        self.arguments.contains_key(name)
    }
}

impl Binding {
    /// Returns the virtual host and the name of its destination, if that is a queue.
    pub fn queue(&self) -> Option<(String, String)> {
        (self.destination_type == "queue").then(|| (self.vhost.clone(), self.destination.clone()))
    }
}

/// Some versions of RabbitMQ export an object as a list of pairs.
fn object<'de, D: Deserializer<'de>>(field: D) -> Result<Map<String, Value>, D::Error> {
    match Value::deserialize(field)? {
        Value::Object(fields) => Ok(fields),
        other => Option::<Vec<(String, Value)>>::deserialize(other)
            .map(|pairs| pairs.into_iter().flatten().collect())
            .map_err(D::Error::custom),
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
    use super::*;

    fn export() -> Value {
        let rule = json!({"pattern": "", "apply-to": "queues", "priority": 1.5, "definition": {"max-length": 5}});
        json!({
            "rabbit_version": "4.2.5",
            "vhosts": [{"name": "v", "metadata": {"tags": []}}],
            "users": [{"name": "u", "password_hash": "", "tags": ["management"]}],
            "permissions": [{"vhost": "v", "user": "u", "configure": "", "write": "w", "read": "r"}],
            "topic_permissions": [{"vhost": "v", "user": "u", "exchange": "x", "write": "w", "read": "r"}],
            "global_parameters": [{"name": "g", "value": [1]}],
            "parameters": [{"vhost": "v", "component": "operator_policy", "name": "o", "value": rule}],
            "policies": [{"vhost": "v", "name": "p", "pattern": "", "definition": {"expires": 1}, "later": 1}],
            "exchanges": [
                {"vhost": "v", "name": "x", "type": "topic", "durable": true, "auto_delete": false, "internal": true, "arguments": {}},
            ],
            "queues": [{"vhost": "v", "name": "q", "durable": true, "auto_delete": false, "arguments": {"a": null}, "later": 1}],
            "bindings": [
                {"vhost": "v", "source": "x", "destination": "q", "destination_type": "queue", "routing_key": "", "arguments": {}},
            ],
        })
    }

    #[test]
    fn an_export_is_written_as_it_was_read() {
        assert_eq!(Definitions::from_json(&export()).unwrap().to_json(), export());
    }

    #[test]
    fn an_operator_policy_may_be_lists_of_pairs() {
        let mut document = export();
        document["parameters"][0]["value"] =
            json!([["pattern", ""], ["apply-to", "queues"], ["priority", 1.5], ["definition", [["max-length", 5]]]]);
        assert_eq!(Definitions::from_json(&document).unwrap().to_json(), export());
    }

    #[test]
    fn statistics_may_be_missing_but_no_name_and_no_section() {
        let queue =
            Queue::deserialize(json!({"vhost": "v", "name": "q", "message_stats": [], "consumers": ""})).unwrap();
        assert_eq!([queue.messages, queue.consumers, queue.delivered], [None; 3]);
        Queue::deserialize(json!({"vhost": "v"})).unwrap_err();
        let mut document = export();
        document.as_object_mut().unwrap().remove("queues");
        assert!(Definitions::from_json(&document).unwrap_err().to_string().contains("missing field `queues`"));
    }
}
