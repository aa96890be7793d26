//! Runtime parameters, and what RabbitMQ keeps among them: limits of vhosts, and policies.

use metadata::{Machine, Policy, Vhost, VhostLimit};
use serde_json::{Map, Value, json};
use types::ShortStr;

use crate::fields;

/// The component of the limits of a vhost, which are one parameter.
pub(crate) const VHOST_LIMITS: &str = "vhost-limits";
/// The name of that parameter.
pub(crate) const LIMITS: &str = "limits";
/// The component of policies, which are listed only when it is asked for.
pub(crate) const POLICY: &str = "policy";
/// The component of operator policies.
pub(crate) const OPERATOR_POLICY: &str = "operator_policy";

/// A parameter. A stored value is parsed only when it is shown, since its tree is many times larger than its text.
#[derive(Debug)]
pub(crate) struct Parameter {
    pub(crate) vhost: ShortStr,
    component: ShortStr,
    pub(crate) name: ShortStr,
    value: Content,
}

#[derive(Debug)]
enum Content {
    Text(String),
    Tree(Value),
}

impl Parameter {
    /// Returns the parameter without the passwords in its URIs.
    pub(crate) fn show(&self) -> Value {
        let mut view = self.export();
        links::secrets::hide(&mut view["value"]);
        view
    }

    /// Returns the whole parameter, in RabbitMQ's form.
    pub(crate) fn export(&self) -> Value {
        let Parameter { vhost, component, name, value } = self;
        let mut view =
            json!({"vhost": vhost.to_string(), "component": component.to_string(), "name": name.to_string()});
        view["value"] = match value {
            Content::Text(json) => parsed(json),
            Content::Tree(value) => value.clone(),
        };
        view
    }
}

/// Returns the parameters of those vhosts that are wanted: all, or those of a component.
pub(crate) fn list(
    machine: &Machine,
    component: Option<&str>,
    is_wanted: impl Fn(&ShortStr) -> bool,
) -> Vec<Parameter> {
    let is_asked = |name: &str| component.is_none_or(|component| component == name);
    let plain = machine.parameters().filter(|one| is_wanted(one.vhost) && !metadata::senders::is_hidden(one.component));
    let plain = plain.filter(|one| component.is_none_or(|component| one.component == component));
    let mut found: Vec<Parameter> = plain
        .map(|one| parameter(one.vhost, one.component.clone(), one.name, Content::Text(one.value.to_owned())))
        .collect();
    for vhost in machine.vhosts().filter(|vhost| is_wanted(&vhost.name)) {
        if is_asked(VHOST_LIMITS) {
            found.extend(limits(vhost));
        }
        let policies = |operator| machine.policies(vhost.name.as_bytes(), operator);
        if is_asked(OPERATOR_POLICY) {
            found.extend(policies(true).map(|one| policy(OPERATOR_POLICY, one)));
        }
        if component == Some(POLICY) {
            found.extend(policies(false).map(|one| policy(POLICY, one)));
        }
    }
    found
}

/// Returns the limits that are set for a vhost, by their names.
pub(crate) fn limits_of(vhost: &Vhost) -> Map<String, Value> {
    let set = VhostLimit::all().filter_map(|limit| Some((limit, vhost.limits.get(limit)?)));
    set.map(|(limit, value)| (limit.as_str().to_owned(), value.into())).collect()
}

/// Reads a value that was checked to be JSON when it was set.
pub(crate) fn parsed(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_else(|_| Value::String(json.to_owned()))
}

fn limits(vhost: &Vhost) -> Option<Parameter> {
    let set = limits_of(vhost);
    let (component, name) = (ShortStr::from_static(VHOST_LIMITS), ShortStr::from_static(LIMITS));
    (!set.is_empty()).then(|| parameter(&vhost.name, component, &name, Content::Tree(set.into())))
}

fn policy(component: &'static str, policy: &Policy) -> Parameter {
    let value = json!({
        "pattern": policy.pattern.text(), "apply-to": policy.apply_to.as_str(), "priority": policy.priority,
        "definition": fields::to_json(&policy.definition),
    });
    parameter(&policy.vhost, ShortStr::from_static(component), &policy.name, Content::Tree(value))
}

fn parameter(vhost: &ShortStr, component: ShortStr, name: &ShortStr, value: Content) -> Parameter {
    Parameter { vhost: vhost.clone(), component, name: name.clone(), value }
}
