//! Which lines of the log are shown to people who look at the cluster from outside, and what they are about.

use telemetry::{
    audit,
    recent::{Kind, Recorder},
};
use tracing::{Level, Subscriber};
use tracing_subscriber::{Layer, filter::LevelFilter, registry::LookupSpan};

/// Keeps these lines in memory, whatever the filter of the node's log is.
pub(super) fn layer<S>() -> Box<dyn Layer<S> + Send + Sync>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let recorder = Recorder::new(|metadata, text| kind(metadata.target(), *metadata.level(), text));
    recorder.with_filter(LevelFilter::INFO).boxed()
}

/// What a line is about; `None`: it is not shown. Clients that come and go would drown everything else.
fn kind(target: &str, level: Level, text: &str) -> Option<Kind> {
    let (part, module) = target.split_once("::").unwrap_or((target, ""));
    let is_trouble = level <= Level::WARN;
    let trouble = |kind| is_trouble.then_some(kind);
    match part {
        audit::TARGET if text == "change" => Some(Kind::Change),
        audit::TARGET => trouble(Kind::Login),
        "replication" if module.starts_with("node::resources") => Some(Kind::Alarm),
        "replication" | "replication_core" if text.contains("leader") || text.contains("leads") => Some(Kind::Leaders),
        "replication" if module.starts_with("cluster") || module.starts_with("node") => Some(Kind::Cluster),
        "replication_core" if module.starts_with("host") => Some(Kind::Cluster),
        "broker_core" if text.starts_with("publishers are") => Some(Kind::Alarm),
        "broker_core" if module.starts_with("client") || module.starts_with("session") => trouble(Kind::Connections),
        "amqp_server" => trouble(Kind::Connections),
        "management" if text.contains("drained") => Some(Kind::Cluster),
        "management" if text.starts_with("definitions imported") || module == "definitions::file" => Some(Kind::Import),
        "management" if module == "lazy" => trouble(Kind::Connections),
        // The audit log has it, too.
        "management" if module == "api::caller" => None,
        "quorate" => Some(Kind::Node),
        "storage" | "tls" => trouble(Kind::Node),
        "replication" | "replication_core" | "broker_core" | "protocol_amqp10" | "protocol_mqtt" | "protocol_stomp"
        | "protocol_zeromq" | "protocol_stream" | "links" | "management" | "telemetry" => trouble(Kind::Other),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_shown_by_what_they_are_about() {
        for (target, level, text, expected) in [
            ("audit", Level::INFO, "change", Some(Kind::Change)),
            ("audit", Level::WARN, "change", Some(Kind::Change)),
            ("audit", Level::INFO, "login", None),
            ("audit", Level::WARN, "login", Some(Kind::Login)),
            ("replication_core::host::links", Level::WARN, "peer is down", Some(Kind::Cluster)),
            (
                "replication_core::queues::shard",
                Level::INFO,
                "this node no longer leads the group",
                Some(Kind::Leaders),
            ),
            ("replication_core::raft::state_machine", Level::INFO, "snapshot installed", None),
            ("broker_core::broker", Level::WARN, "publishers are blocked", Some(Kind::Alarm)),
            ("broker_core::client::log", Level::INFO, "client connected", None),
            ("broker_core::client::log", Level::WARN, "client refused", Some(Kind::Connections)),
            ("management::definitions::run", Level::INFO, "definitions imported", Some(Kind::Import)),
            ("storage::rocks::compactor", Level::INFO, "freed disk space", None),
            ("openraft::core", Level::ERROR, "anything", None),
        ] {
            assert_eq!(kind(target, level, text), expected, "{target}: {text}");
        }
    }
}
