//! The items of definitions, whatever their section: what identifies one, and which of its settings are compared.

use api_documents::definitions::{
    Binding, Definitions, Exchange, GlobalParameter, OPERATOR_POLICY, Parameter, Permission, Policy, Queue, User, Vhost,
};
use serde_json::{Value, json};

use crate::output::text;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Item<'a> {
    Vhost(&'a Vhost),
    User(&'a User),
    Permission(&'a Permission),
    TopicPermission(&'a Permission),
    GlobalParameter(&'a GlobalParameter),
    Parameter(&'a Parameter),
    OperatorPolicy(&'a Policy),
    Policy(&'a Policy),
    Exchange(&'a Exchange),
    Queue(&'a Queue),
    Binding(&'a Binding),
}

/// Returns all items, section by section.
pub(super) fn items(all: &Definitions) -> impl Iterator<Item = Item<'_>> {
    (all.vhosts.iter().map(Item::Vhost))
        .chain(all.users.iter().map(Item::User))
        .chain(all.permissions.iter().map(Item::Permission))
        .chain(all.topic_permissions.iter().map(Item::TopicPermission))
        .chain(all.global_parameters.iter().map(Item::GlobalParameter))
        .chain(all.parameters.iter().map(Item::Parameter))
        .chain(all.operator_policies.iter().map(Item::OperatorPolicy))
        .chain(all.policies.iter().map(Item::Policy))
        .chain(all.exchanges.iter().map(Item::Exchange))
        .chain(all.queues.iter().map(Item::Queue))
        .chain(all.bindings.iter().map(Item::Binding))
}

/// Returns the definitions with only the items that pass.
pub(super) fn filtered(all: &Definitions, passes: impl Fn(Item<'_>) -> bool) -> Definitions {
    let mut kept = Definitions { rabbit_version: all.rabbit_version.clone(), ..Definitions::default() };
    for item in items(all).filter(|item| passes(*item)) {
        match item {
            Item::Vhost(one) => kept.vhosts.push(one.clone()),
            Item::User(one) => kept.users.push(one.clone()),
            Item::Permission(one) => kept.permissions.push(one.clone()),
            Item::TopicPermission(one) => kept.topic_permissions.push(one.clone()),
            Item::GlobalParameter(one) => kept.global_parameters.push(one.clone()),
            Item::Parameter(one) => kept.parameters.push(one.clone()),
            Item::OperatorPolicy(one) => kept.operator_policies.push(one.clone()),
            Item::Policy(one) => kept.policies.push(one.clone()),
            Item::Exchange(one) => kept.exchanges.push(one.clone()),
            Item::Queue(one) => kept.queues.push(one.clone()),
            Item::Binding(one) => kept.bindings.push(one.clone()),
        }
    }
    kept
}

impl<'a> Item<'a> {
    /// Returns its section in JSON.
    pub(super) fn section(self) -> &'static str {
        match self {
            Item::Vhost(_) => "vhosts",
            Item::User(_) => "users",
            Item::Permission(_) => "permissions",
            Item::TopicPermission(_) => "topic_permissions",
            Item::GlobalParameter(_) => "global_parameters",
            Item::Parameter(_) | Item::OperatorPolicy(_) => "parameters",
            Item::Policy(_) => "policies",
            Item::Exchange(_) => "exchanges",
            Item::Queue(_) => "queues",
            Item::Binding(_) => "bindings",
        }
    }

    /// Returns the virtual host that it is in, and the name by which people know it.
    pub(super) fn place(self) -> (Option<&'a str>, &'a str) {
        match self {
            Item::Vhost(Vhost { name, .. })
            | Item::User(User { name, .. })
            | Item::GlobalParameter(GlobalParameter { name, .. }) => (None, name),
            Item::Permission(Permission { vhost, user: name, .. })
            | Item::TopicPermission(Permission { vhost, user: name, .. })
            | Item::Parameter(Parameter { vhost, name, .. })
            | Item::OperatorPolicy(Policy { vhost, name, .. })
            | Item::Policy(Policy { vhost, name, .. })
            | Item::Exchange(Exchange { vhost, name, .. })
            | Item::Queue(Queue { vhost, name, .. })
            | Item::Binding(Binding { vhost, source: name, .. }) => (Some(vhost), name),
        }
    }

    /// Returns a text that no other item has. A running migration has stored hashes of it, so it must not change.
    pub(super) fn identity(self) -> String {
        let fields = match (self, self.place()) {
            (Item::TopicPermission(one), (vhost, user)) => json!([vhost, user, one.exchange]),
            (Item::Parameter(one), (vhost, name)) => json!([vhost, one.component, name]),
            (Item::OperatorPolicy(_), (vhost, name)) => json!([vhost, OPERATOR_POLICY, name]),
            (Item::Binding(one), (vhost, source)) => {
                let arguments = text(&json!(one.arguments));
                json!([vhost, source, one.destination, one.destination_type, one.routing_key, arguments])
            }
            (_, (Some(vhost), name)) => json!([vhost, name]),
            (_, (None, name)) => json!([name]),
        };
        format!("{}{fields}", self.section())
    }

    /// Returns the settings in which two items of one identity can differ.
    pub(super) fn settings(self) -> Value {
        match self {
            Item::Vhost(_) | Item::Binding(_) => Value::Null,
            Item::User(one) => json!(one.password_hash.as_deref().unwrap_or_default()),
            Item::Permission(one) | Item::TopicPermission(one) => json!([one.configure, one.write, one.read]),
            Item::GlobalParameter(GlobalParameter { value, .. }) | Item::Parameter(Parameter { value, .. }) => {
                value.clone()
            }
            Item::OperatorPolicy(Policy { rule, .. }) | Item::Policy(Policy { rule, .. }) => {
                json!([rule.pattern, rule.target(), rule.rank(), rule.definition])
            }
            Item::Exchange(one) => json!([one.durable, one.arguments]),
            Item::Queue(one) => {
                // Brokers differ in whether they write the default type.
                let mut arguments = one.arguments.clone();
                arguments.remove("x-queue-type");
                json!([one.is_stream(), one.durable, arguments])
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::documents::examples::partial, *};

    #[test]
    fn identities_are_those_that_earlier_versions_have_recorded() {
        let binding = |arguments| json!({"vhost": "v", "source": "x", "destination": "q", "destination_type": "queue", "arguments": arguments});
        let operator = json!({"pattern": "", "definition": {}});
        let all = partial(json!({
            "users": [{"name": "u"}],
            "topic_permissions": [{"vhost": "v", "user": "u", "exchange": "x", "write": "", "read": ""}],
            "parameters": [{"vhost": "v", "component": "operator_policy", "name": "o", "value": operator}],
            "exchanges": [{"vhost": "v", "name": "x", "type": "topic"}],
            "bindings": [binding(json!({})), binding(json!({"a": 1}))],
        }));
        let expected = [
            r#"users["u"]"#,
            r#"topic_permissions["v","u","x"]"#,
            r#"parameters["v","operator_policy","o"]"#,
            r#"exchanges["v","x"]"#,
            r#"bindings["v","x","q","queue","",""]"#,
            r#"bindings["v","x","q","queue","","{\"a\":1}"]"#,
        ];
        assert_eq!(Vec::from_iter(items(&all).map(Item::identity)), expected);
    }
}
