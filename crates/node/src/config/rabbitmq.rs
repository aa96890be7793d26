//! Recognises a configuration of RabbitMQ, whose settings have other names here.

/// Settings of RabbitMQ that begin with these words, and what they are called here. No setting here begins with them.
const NAMES: &[(&str, &str)] = &[
    ("listeners.ssl", "listen.amqps"),
    ("listeners", "listen.amqp"),
    ("stream.listeners.ssl", "listen.stream_tls"),
    ("stream.listeners", "listen.stream"),
    ("mqtt.listeners.ssl", "listen.mqtts"),
    ("mqtt.listeners", "listen.mqtt"),
    ("web_mqtt", "listen.mqtt"),
    ("stomp.listeners.ssl", "listen.stomps"),
    ("stomp.listeners", "listen.stomp"),
    ("web_stomp", "listen.stomp"),
    ("ssl_options.cacertfile", "tls.ca"),
    ("ssl_options.keyfile", "tls.key"),
    ("ssl_options.verify", "tls.client_certificates"),
    ("ssl_options.fail_if_no_peer_cert", "tls.client_certificates"),
    ("ssl_options.versions", "tls.version_min"),
    ("ssl_options", "tls.certificate"),
    ("management.tcp", "listen.http"),
    ("management.listener", "listen.http"),
    ("management.ssl", "listen.https"),
    ("management.load_definitions", "definitions.file"),
    ("prometheus.tcp", "listen.prometheus"),
    ("cluster_name", "cluster.name"),
    ("cluster_formation", "cluster.nodes"),
    ("default_vhost", "defaults.vhost"),
    ("default_user", "defaults.user"),
    ("default_pass", "defaults.password"),
    ("default_queue_type", "defaults.queue_type"),
    ("default_permissions", "definitions.file"),
    ("loopback_users", "defaults.loopback_users"),
    ("load_definitions", "definitions.file"),
    ("vm_memory_high_watermark", "memory.high_watermark"),
    ("total_memory_available_override_value", "memory.high_watermark_mb"),
    ("disk_free_limit", "storage.disk_free_limit_mb"),
    ("max_message_size", "limits.message_bytes_max"),
    ("heartbeat", "limits.heartbeat_s"),
    ("connection_max", "limits.connections_per_node_max"),
    ("channel_max_per_node", "limits.channels_per_node_max"),
    ("consumer_max_per_channel", "limits.consumers_per_channel_max"),
    ("consumer_timeout", "limits.consumer_timeout_ms"),
    ("auth_mechanisms", "auth.mechanisms"),
    ("auth_backends", "auth.backends_file"),
    ("auth_oauth2", "auth.backends_file"),
    ("auth_ldap", "auth.backends_file"),
    ("auth_http", "auth.backends_file"),
    ("anonymous_login_user", "auth.anonymous_user"),
];

/// What to tell somebody whose file is one of RabbitMQ; `None` for other files.
pub(super) fn recognise(text: &str) -> Option<String> {
    let lines =
        text.lines().map(str::trim).enumerate().filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', '%']));
    // What stands in a section is a setting of that section.
    for (at, line) in lines.take_while(|(_, line)| !line.starts_with('[') || line.contains('{')) {
        if line.starts_with('[') {
            return Some("this is a RabbitMQ configuration file in Erlang format; Quorate uses TOML".to_owned());
        }
        let name = line.split('=').next().unwrap_or_default().trim();
        let begins =
            |theirs: &str| name.strip_prefix(theirs).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        if let Some((_, ours)) = NAMES.iter().find(|(theirs, _)| begins(theirs)) {
            return Some(format!(
                "this is a RabbitMQ configuration file; convert it with 'quorate config convert'. '{name}' in line {} corresponds to {ours}",
                at + 1
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::KEYS;

    #[test]
    fn a_configuration_of_rabbitmq_is_recognised_by_its_first_setting() {
        let told = recognise("# broker\nlisteners.tcp.default = 5672\ndefault_user = guest\n").unwrap();
        assert!(told.contains("'listeners.tcp.default' in line 2 corresponds to listen.amqp"), "{told}");
        assert!(recognise("ssl_options.keyfile = /etc/key.pem\n").unwrap().ends_with("to tls.key"));
        assert!(recognise("listeners.ssl.default = 5671\n").unwrap().ends_with("to listen.amqps"));
        assert!(recognise("%% old\n[{rabbit, [{tcp_listeners, [5672]}]}].\n").unwrap().contains("Erlang"));
        assert_eq!(recognise("[limits]\nframe_max = 4096\n"), None);
        assert_eq!(recognise("limits.frame_max = 4096\n"), None);
    }

    #[test]
    fn settings_of_rabbitmq_are_told_settings_that_there_are() {
        for &(theirs, ours) in NAMES {
            assert!(KEYS.iter().any(|key| key.name == ours), "{theirs} is told {ours}");
            let section = format!("{theirs}.");
            assert!(!KEYS.iter().any(|key| key.name.starts_with(&section)), "{theirs} is a section here");
        }
    }
}
