//! Variables that begin like ours and are none: a setting that was misspelt must not be passed over, and what other programs set must not
//! keep a node from starting.

use super::spelling;
use crate::keys;

/// What all our variables begin with.
const PREFIX: &str = "QUORATE_";
/// Variables that are no settings of a node.
const OTHERS: [&str; 8] = [
    "QUORATE_CONFIG",
    "QUORATE_CTL_MIGRATE_FROM",
    "QUORATE_CTL_NODE",
    "QUORATE_CTL_USER",
    "QUORATE_CTL_PASSWORD",
    // Tests of the project set these.
    "QUORATE_FAULTS_SHIM",
    "QUORATE_STORAGE_CRASH_TEST_FOLDER",
    "QUORATE_WRITE_GOLDEN",
];

/// What is to be said about variables that are none of ours.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Judged {
    /// Misspelt settings, each with its right name: the node must not start as if they were not there.
    pub refused: Vec<(String, String)>,
    /// Others, which are passed over.
    pub unknown: Vec<String>,
}

/// Judges variables by their names and values. A misspelt one does no harm when `is_moot` says so of the setting that was meant and this value:
/// scripts have variables of their own, from which they make flags.
pub(super) fn judge(variables: &[(String, String)], is_moot: impl Fn(&str, &str) -> bool) -> Judged {
    let settings: Vec<_> = keys::KEYS.iter().map(|key| (keys::variable(key.name), Some(key.name))).collect();
    let known = || settings.iter().map(|(name, key)| (name.as_str(), *key)).chain(OTHERS.map(|name| (name, None)));
    let mut judged = Judged::default();
    for (name, value) in variables {
        if known().any(|(known, _)| known == name) || value.trim().is_empty() || is_service_link(name, value) {
            continue;
        }
        match known().find(|(known, _)| spelling::is_slip(name, known)) {
            Some((known, key)) if !key.is_some_and(|key| is_moot(key, value)) => {
                judged.refused.push((name.clone(), known.to_owned()));
            }
            _ => judged.unknown.push(name.clone()),
        }
    }
    judged
}

/// Whether a variable begins like ours.
pub(crate) fn is_of_interest(name: &str) -> bool {
    name.get(..PREFIX.len()).is_some_and(|start| start.eq_ignore_ascii_case(PREFIX))
}

/// Returns `true` for a service link variable, such as `RABBITMQ_SERVICE_HOST`. Kubernetes and Docker set these to the
/// addresses of other services.
pub(super) fn is_service_link(name: &str, value: &str) -> bool {
    let is_port = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
    let is_of_port = |rest: &str| {
        let mut words = rest.split('_');
        words.next().is_some_and(is_port) && matches!(words.next(), Some("TCP" | "UDP" | "SCTP"))
    };
    name.ends_with("_SERVICE_HOST")
        || name.ends_with("_SERVICE_PORT")
        || name.contains("_SERVICE_PORT_")
        || (name.ends_with("_PORT") && value.contains("://"))
        || name.split_once("_PORT_").is_some_and(|(_, rest)| is_of_port(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judge_one(name: &str) -> Judged {
        judge(&[(name.to_owned(), "tcp://10.0.0.1:5672".to_owned())], |_, _| false)
    }

    #[test]
    fn a_misspelt_setting_is_refused_with_its_right_name() {
        for (name, right) in [
            ("QUORATE_NODENAME", "QUORATE_NODE_NAME"),
            ("QUORATE_CLUSTER_NODE", "QUORATE_CLUSTER_NODES"),
            ("QUORATE_DEFAULT_PASSWORD", "QUORATE_DEFAULTS_PASSWORD"),
            ("quorate_listen_amqp", "QUORATE_LISTEN_AMQP"),
            ("QUORATE_CONFG", "QUORATE_CONFIG"),
            ("QUORATE_CTL_NODES", "QUORATE_CTL_NODE"),
        ] {
            assert_eq!(judge_one(name).refused, [(name.to_owned(), right.to_owned())]);
        }
    }

    #[test]
    fn variables_of_other_programs_keep_no_node_from_starting() {
        for name in [
            "QUORATE_SERVICE_HOST",
            "QUORATE_SERVICE_PORT_AMQP",
            "QUORATE_PORT",
            "QUORATE_PORT_5672_TCP",
            "QUORATE_PORT_5672_TCP_ADDR",
            "QUORATE_NODE_PORT_25672_TCP_PROTO",
            "QUORATE_NODE_NAME",
            "QUORATE_CTL_USER",
            "QUORATE_WRITE_GOLDEN",
        ] {
            assert_eq!(judge_one(name), Judged::default(), "{name}");
        }
        let port = judge(&[("QUORATE_HTTP_PORT".to_owned(), "8080".to_owned())], |_, _| false);
        assert_eq!(port.unknown, ["QUORATE_HTTP_PORT"], "somebody set it");
        for name in ["QUORATE_VERSION", "QUORATE_HOME", "QUORATE_URL", "QUORATE_LOG_FILE", "QUORATE_DATA_DIR"] {
            assert_eq!(judge_one(name), Judged { refused: Vec::new(), unknown: vec![name.to_owned()] });
        }
    }

    #[test]
    fn a_script_may_have_a_variable_from_which_it_makes_the_flag() {
        let judged =
            judge(&[("QUORATE_NODENAME".to_owned(), "a".to_owned())], |key, value| (key, value) == ("node.name", "a"));
        assert_eq!(judged, Judged { refused: Vec::new(), unknown: vec!["QUORATE_NODENAME".to_owned()] });
    }
}
