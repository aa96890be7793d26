//! The metadata of senders (ADR 0048): the two settings of policies, and the global parameters that nodes keep for themselves.

use types::{FieldValue, ShortStr};

use crate::{Command, Machine, PutPolicy};

/// The setting that says in which form the consumers of a queue get the sender.
pub const VIEW: &str = "sender-identity";
/// The setting that says from whom an exchange or a queue takes messages.
pub const REQUIRED: &str = "require-origin";

/// The names of the parameters with signing keys begin so. As soon as there is one, nodes record senders.
pub const KEY_PREFIX: &[u8] = b"\xffsigning-key/";
/// The parameter by which a node tells all others which logins to check again.
pub const DOUBTS: &[u8] = b"\xffdoubts";

/// Returns whether a global parameter or a component is for nodes only. Its name is not UTF-8, so that no request can
/// name it.
pub fn is_hidden(name: &ShortStr) -> bool {
    name.as_bytes().first() == Some(&0xff)
}

/// Returns the rules of [`REQUIRED`]: each a pattern of routing keys, and the senders who may use these. A list alone
/// holds for all keys. `None` when the value has neither form.
pub fn rules(value: &FieldValue) -> Option<Vec<(&str, Vec<&str>)>> {
    match value {
        FieldValue::Table(rules) => rules.0.iter().map(|(keys, list)| Some((keys.as_str()?, texts(list)?))).collect(),
        list => Some(vec![(".*", texts(list)?)]),
    }
}

fn texts(list: &FieldValue) -> Option<Vec<&str>> {
    let FieldValue::Array(items) = list else { return None };
    items.iter().map(FieldValue::as_str).collect()
}

impl Command {
    /// Returns the policies of the command that have settings of senders, which older versions would refuse.
    pub fn policies_of_senders(&self) -> impl Iterator<Item = &PutPolicy> {
        let policies = match self {
            Command::PutPolicy(c) => std::slice::from_ref(c),
            Command::PutVhost(c) => &c.defaults.operator_policies[..],
            Command::Bootstrap(c) => &c.defaults.operator_policies[..],
            _ => &[],
        };
        policies.iter().filter(|policy| [VIEW, REQUIRED].iter().any(|key| policy.definition.get(key).is_some()))
    }
}

impl Machine {
    /// Returns the signing keys, each as JSON.
    pub fn signing_keys(&self) -> impl Iterator<Item = &str> {
        self.global_parameters_with_prefix(KEY_PREFIX)
    }

    /// Returns whether any policy has this setting.
    pub fn has_policy_with(&self, key: &str) -> bool {
        let policies = |operator| self.vhosts().flat_map(move |vhost| self.policies(vhost.name.as_bytes(), operator));
        policies(false).chain(policies(true)).any(|policy| policy.value(key).is_some())
    }

    /// Returns whether the cluster has anything that a version without senders cannot read.
    pub(crate) fn uses_senders(&self) -> bool {
        self.signing_keys().next().is_some() || self.has_policy_with(VIEW) || self.has_policy_with(REQUIRED)
    }
}
