//! Reports the settings that were not converted, with what to do instead. A report never has a secret's value.

use super::conversion::Conversion;
use crate::config::rabbitmq_variables;

/// Reasons why settings are not needed, each with the starts of their keys.
const NOT_NEEDED: &[(&str, &[&str])] = &[
    ("only the side with a majority confirms and delivers", &["cluster_partition_handling"]),
    ("all durable queues are replicated with Raft", &["mirroring_", "classic_queue.", "queue_index_", "mnesia_"]),
    ("a node waits until it finds its cluster", &["cluster_formation.discovery_retry", "cluster_formation.randomized"]),
    (
        "statistics are always collected",
        &["collect_statistics", "management.rates_mode", "management.sample_retention"],
    ),
    (
        "persistent MQTT sessions and retained messages are always replicated",
        &["mqtt.durable_queue_type", "mqtt.retained_message_store"],
    ),
    ("dots in MQTT topics are always kept", &["mqtt.sparkplug"]),
    ("WebSocket is served at any path", &["web_mqtt.ws_path", "web_stomp.ws_path"]),
    ("a STOMP frame is sent as text if it is UTF-8, and as binary if not", &["web_stomp.ws_frame"]),
    ("there are no plugins", &["PLUGINS_", "ENABLED_PLUGINS"]),
    ("the node logs to standard error", &["log.console", "log.file", "log.dir", "log.journald", "LOG_BASE", "LOGS"]),
    ("the back end manages its connections", &["auth_ldap.connection_pool_size", "auth_ldap.idle_timeout"]),
    (
        "it tunes Erlang or RabbitMQ's internals",
        &[
            "background_gc",
            "delegate_count",
            "distribution.",
            "erlang.",
            "hipe_compile",
            "memory_monitor_interval",
            "mqtt.mailbox_soft_limit",
            "mqtt.num_acceptors.",
            "stomp.num_acceptors.",
            "num_acceptors.",
            "raft.",
            "socket_writer.",
            "stream.num_acceptors.",
            "sysmon_handler.",
            "vm_memory_calculation_strategy",
            "vm_memory_high_watermark_paging_ratio",
            "ERL_",
            "SERVER_ADDITIONAL_ERL_ARGS",
            "SERVER_ERL_ARGS",
            "CTL_ERL_ARGS",
            "USE_LONGNAME",
        ],
    ),
];

/// Advice for settings without an equivalent, each with the starts of their keys.
const ADVICE: &[(&str, &[&str])] = &[
    (
        "the key must not be encrypted: decrypt it with openssl pkey",
        &["ssl_options.password", "management.ssl.password"],
    ),
    ("list the CRL files in tls.revoked", &["ssl_options.crl_"]),
    ("cipher suites are fixed, and all have forward secrecy", &["ssl_options.ciphers", "management.ssl.ciphers"]),
    ("scrape /metrics at listen.https", &["prometheus.ssl."]),
    ("list the founding nodes in cluster.nodes", &["cluster_formation."]),
    ("set storage.disk_free_limit_mb", &["disk_free_limit."]),
    ("set listen.connections_max", &["ranch_connection_max"]),
    ("set cluster.peer_grace_ms", &["net_ticktime", "consumer_disconnected_timeout"]),
    ("set the policy queue-leader-locator", &["queue_leader_locator", "queue_master_locator"]),
    ("set it with quorate ctl parameters set-global", &["cluster_queue_limit", "cluster_exchange_limit", "vhost_max"]),
    ("the first user is an administrator with all permissions", &["default_permissions.", "default_user_tags."]),
    ("create these users in definitions.file", &["default_users."]),
    ("download the definitions, and set definitions.file", &["definitions."]),
    ("ANONYMOUS logs in as auth.anonymous_user without checking a password", &["anonymous_login_pass"]),
    ("write it as [[ldap.rule]] in the back ends' file", &["auth_ldap.queries."]),
    ("set jwks_uri in the back ends' file, and management.oauth_metadata_url", &["auth_oauth2.discovery_endpoint"]),
    (
        "the endpoints come from the provider's discovery document",
        &["auth_oauth2.authorization_endpoint", "auth_oauth2.token_endpoint", "auth_oauth2.end_session_endpoint"],
    ),
    ("no equivalent, or single sign-on is not enabled for its resource server", &["management.oauth_"]),
    ("the UI's content security policy is fixed, and works with single sign-on", &["management.csp."]),
    ("set log.filter; the node logs to standard error", &["log."]),
    ("STOMP clients without a login log in as auth.anonymous_user", &["stomp.default_user", "stomp.default_pass"]),
    ("STOMP clients must log in with CONNECT", &["stomp.implicit_connect", "web_stomp.use_http_auth"]),
    ("MQTT clients without a user name log in as auth.anonymous_user", &["mqtt.default_user", "mqtt.default_pass"]),
    ("limits.message_bytes_max also limits MQTT packets", &["mqtt.max_packet_size_authenticated"]),
    ("set mqtt.client_id_pattern to {username} or {san}", &["mqtt.ssl_cert_client_id_from", "mqtt.ssl_cert_login_san"]),
    ("all listeners share the certificate and the checks of clients in [tls]", &["web_mqtt.ssl.", "web_stomp.ssl."]),
    ("proxy_protocol.from applies to all protocols", &["web_mqtt.proxy_protocol", "web_stomp.proxy_protocol"]),
    ("AMQP 1.0 clients that name no virtual host get defaults.vhost", &["amqp1_0.default_vhost"]),
    ("add ANONYMOUS to auth.mechanisms, and set auth.anonymous_user", &["amqp1_0.default_user"]),
    ("limits.channel_max also limits AMQP 1.0 sessions", &["session_max_per_connection"]),
    (
        "listen.amqp and listen.amqps serve WebSocket; list the origins of web pages in websocket.origins",
        &["web_amqp."],
    ),
];

/// Returns the report for people; it is empty if there is nothing to report.
pub(super) fn report(conversion: &Conversion) -> String {
    let (mut left_out, mut not_needed) = (Vec::new(), Vec::new());
    for (key, rejection) in conversion.source.leftovers() {
        match (rejection, find(NOT_NEEDED, key)) {
            (_, Some(reason)) => not_needed.push(format!("{}: {reason}", without_index(key))),
            (Some(reason), None) => left_out.push(format!("{key}: {reason}")),
            (None, None) => left_out.push(format!("{}: {}", without_index(key), advice(key))),
        }
    }
    let parts = [
        ("Check before the first start", conversion.checks.clone()),
        ("Not converted", left_out),
        ("Not needed", not_needed),
    ];
    let mut lines = Vec::new();
    for (heading, mut items) in parts.into_iter().filter(|(_, items)| !items.is_empty()) {
        items.dedup();
        lines.push(format!("\n{heading}:\n"));
        // The report becomes a comment, which a line break in a value would end.
        lines.extend(items.iter().map(|item| format!("- {}\n", item.replace(char::is_control, " "))));
    }
    lines.concat()
}

fn find(table: &[(&'static str, &[&str])], key: &str) -> Option<&'static str> {
    table.iter().find(|(_, starts)| starts.iter().any(|start| key.starts_with(start))).map(|(text, _)| *text)
}

fn advice(key: &str) -> String {
    if let Some(setting) = rabbitmq_variables::replacement(key) {
        return format!("see {setting}");
    }
    let is_of_backend =
        ["auth_oauth2.", "auth_ldap.", "auth_http.", "auth_cache."].iter().any(|start| key.starts_with(start));
    let otherwise = if is_of_backend { "no equivalent, or auth_backends does not use it" } else { "no equivalent" };
    find(ADVICE, key).unwrap_or(otherwise).to_owned()
}

/// Replaces the number of a list's item by `*`, so that a list is reported once.
fn without_index(key: &str) -> String {
    match key.rsplit_once('.') {
        Some((list, index)) if index.parse::<u32>().is_ok() => format!("{list}.*"),
        _ => key.to_owned(),
    }
}
