//! Reads and checks the runtime parameters that define links. Their keys are RabbitMQ's.

mod keys;
pub(crate) mod shovel;
pub(crate) mod upstream;

use serde_json::Value;
use types::ShortStr;

use self::{keys::Keys, upstream::Upstream};

/// A kind of runtime parameter that defines links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Component {
    /// `shovel`
    Shovel,
    /// `federation-upstream`
    Upstream,
    /// `federation-upstream-set`
    UpstreamSet,
}

/// The findings about a valid definition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// Its settings that have no effect, or not the one that they have in RabbitMQ.
    pub warnings: Vec<String>,
    /// The virtual hosts of this cluster that its URIs name.
    pub local_vhosts: Vec<ShortStr>,
}

impl Component {
    /// Returns the component with this name.
    pub fn parse(name: &[u8]) -> Option<Self> {
        [Component::Shovel, Component::Upstream, Component::UpstreamSet]
            .into_iter()
            .find(|one| one.name().as_bytes() == name)
    }

    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Component::Shovel => "shovel",
            Component::Upstream => "federation-upstream",
            Component::UpstreamSet => "federation-upstream-set",
        }
    }

    /// Checks the value of the parameter with this name.
    ///
    /// # Errors
    /// The first problem, in words that show no password.
    pub fn check(self, name: &str, value: &Value) -> Result<Checked, String> {
        match self {
            Component::Shovel => shovel::read(name, value).map(|(_, checked)| checked),
            Component::Upstream => Upstream::read(name, value).map(|(_, checked)| checked),
            Component::UpstreamSet => upstream::read_set(name, value).map(|_| Checked::default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn shovel(changes: &Value) -> Result<Checked, String> {
        let mut value =
            json!({"src-uri": "amqp:///v", "src-queue": "a", "dest-uri": ["amqp://u:secret@h"], "dest-queue": "b"});
        value.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        Component::Shovel.check("p", &value)
    }

    #[test]
    fn each_mistake_in_a_shovel_is_named() {
        for (changes, expected) in [
            (json!({"src-queue": null}), "Must specify 'src-exchange' or 'src-queue'"),
            (json!({"src-exchange": "x"}), "Cannot specify 'src-exchange' and 'src-queue'"),
            (json!({"dest-exchange": "x"}), "Cannot specify 'dest-exchange' and 'dest-queue'"),
            (json!({"dest-uri": []}), "Key \"dest-uri\" not found in p"),
            (json!({"dest-uri": "amqp://u:secret@h:x"}), "dest-uri is not a valid URI: its host or port"),
            (json!({"dest-uri": ["amqp://h", "amqp://"]}), "dest-uri mixes"),
            (json!({"ack-mode": "often"}), "ack-mode has to be one of on-confirm, on-publish, no-ack"),
            (json!({"ack-mode": "no-ack", "src-delete-after": 5}), "Cannot specify 'no-ack'"),
            (json!({"src-prefetch-count": 65_536}), "src-prefetch-count has to be a whole number from 0 to 65535"),
            (json!({"src-queue": "q".repeat(256)}), "src-queue has to be a text of at most 255 bytes"),
            (json!({"dest-publish-properties": {"colour": "red"}}), "Unrecognised terms \"colour\""),
            (json!({"src-protocol": "amqp10"}), "src-uri needs a host"),
            (json!({"src-on-demand": true}), "src-on-demand needs a dest-queue in this cluster, or dest-keep-alive"),
            (json!({"dest-keep-routing": true}), "dest-keep-routing needs a dest-queue in this cluster"),
            (json!({"src-skip-mark": "m"}), "src-skip-mark needs"),
            (json!({"dest-queu": "b"}), "Unrecognised terms \"dest-queu\" in p"),
        ] {
            let error = shovel(&changes).unwrap_err();
            assert!(error.starts_with(expected) && !error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn empty_fields_and_old_names_are_accepted_and_idle_settings_are_named() {
        let checked =
            shovel(&json!({"dest-exchange": "", "src-address": "", "prefetch-count": 0, "delete-after": "7"}));
        assert_eq!(checked, Ok(Checked { warnings: vec![], local_vhosts: vec![ShortStr::from_static("v")] }));
        let checked = shovel(&json!({"dest-uri": "amqp://h?verify=verify_peer", "dest-properties": {"to": "x"}}));
        assert_eq!(checked.unwrap().warnings, ["'verify' in dest-uri has no effect", "dest-properties has no effect"]);
    }

    #[test]
    fn upstreams_and_their_sets_are_checked() {
        assert!(Component::Upstream.check("p", &json!({"uri": "amqp://", "max-hops": 2, "expires": 0})).is_ok());
        assert!([json!({}), json!(1)].iter().all(|value| Component::Upstream.check("p", value).is_err()));
        let set = |value| Component::UpstreamSet.check("p", &value).is_ok();
        assert!(set(json!([])) && set(json!({})) && set(json!([{"upstream": "u", "exchange": "x"}])));
        assert!(!set(json!([{}])) && !set(json!([{"upstream": "u", "uri": "amqp://"}])));
    }
}
