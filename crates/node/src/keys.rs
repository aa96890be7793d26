//! The keys of the configuration. Each is also a flag and a variable: `limits.frame_max` is `--limits-frame-max` and
//! `QUORATE_LIMITS_FRAME_MAX`.

use std::{env, path::PathBuf};

use clap::{
    Arg, ArgMatches, Args, Command, FromArgMatches,
    builder::{OsStringValueParser, TypedValueParser},
    parser::ValueSource,
};
use toml::{Table, Value};

use crate::config::{self, Config};

/// One key and what it is about. Its default and its type are those of [`Config::default`].
pub(crate) struct Key {
    /// `section.key`
    pub name: &'static str,
    /// One line.
    pub help: &'static str,
}

const fn key(name: &'static str, help: &'static str) -> Key {
    Key { name, help }
}

/// Keys whose values the help must not show.
const SECRETS: [&str; 5] = [
    "cluster.secret",
    "defaults.password",
    "management.metrics_token",
    "management.oauth_client_secret",
    "management.oauth_resource_servers",
];

/// All keys, in the order of the reference.
pub(crate) const KEYS: &[Key] = &[
    key("node.name", "This node's name in the cluster"),
    key("node.data_dir", "Directory in which the node stores its data"),
    key(
        "node.state_dir",
        "Directory for the generated cluster secret and the record of the node's cluster, on another disk than the data; empty: ~/.local/state/quorate, or the package's /var/lib/quorate-state",
    ),
    key(
        "node.zone",
        "The node's availability zone or rack. The replicas of a queue are spread over as many zones as possible",
    ),
    key(
        "node.threads",
        "Worker threads for clients and replication; 0: the number of cores minus one, at least 1. Storage and HTTP have their own threads",
    ),
    key("listen.amqp", "Addresses for AMQP clients, as comma-separated host:port"),
    key(
        "listen.amqps",
        "Addresses for AMQP clients with TLS; empty: port 5671 on the hosts of listen.amqp, if a certificate is set; off: disabled",
    ),
    key(
        "listen.stream",
        "Addresses for stream protocol clients; empty: port 5552 on the hosts where listen.amqp uses port 5672; off: disabled",
    ),
    key(
        "listen.stream_tls",
        "Addresses for stream protocol clients with TLS; empty: port 5551 on the hosts where listen.amqps uses port 5671; off: disabled",
    ),
    key(
        "listen.mqtt",
        "Addresses for MQTT clients, as comma-separated host:port, usually with port 1883; empty: disabled",
    ),
    key("listen.mqtts", "Addresses for MQTT clients with TLS, usually with port 8883; empty: disabled"),
    key("listen.stomp", "Addresses for STOMP clients, usually with port 61613; empty: disabled"),
    key("listen.stomps", "Addresses for STOMP clients with TLS, usually with port 61614; empty: disabled"),
    key("listen.zeromq", "Addresses for ZeroMQ clients, usually with port 5555; empty: disabled"),
    key(
        "listen.http",
        "Addresses for the management UI, HTTP API, health checks and metrics, as comma-separated host:port",
    ),
    key(
        "listen.https",
        "Addresses for HTTPS; empty: port 15671 on the hosts of listen.http, if a certificate is set; off: disabled",
    ),
    key(
        "listen.prometheus",
        "Address that serves only Prometheus metrics, as host:port; off: metrics are served only at listen.http",
    ),
    key(
        "listen.peer",
        "Address for connections from other nodes, as host:port; with a cluster secret, the default is all addresses if this node's own is not loopback",
    ),
    key("listen.connections_max", "Maximum number of client connections; the node closes additional ones immediately"),
    key("tls.certificate", "PEM file with the server certificate and its chain; empty: no TLS"),
    key("tls.key", "PEM file with the certificate's private key; empty: the key is in the certificate file"),
    key(
        "tls.ca",
        "PEM file with the CA certificates that verify client certificates; intermediates in it also complete the node's chain",
    ),
    key(
        "tls.client_certificates",
        "Whether clients must present a certificate: off, requested (verified if presented) or required",
    ),
    key("tls.revoked", "Certificate revocation list (CRL) files, comma-separated"),
    key(
        "tls.other_certificates",
        "PEM files with additional certificates, each with its key, selected by the host name that a client connects to (SNI)",
    ),
    key("tls.version_min", "Minimum TLS version for clients: 1.2 or 1.3"),
    key("cluster.name", "The cluster's name; a node can join only if it is configured with the same cluster name"),
    key(
        "cluster.nodes",
        "The founding nodes of the cluster, as comma-separated name=host:port; empty: a single-node cluster",
    ),
    key(
        "cluster.seeds",
        "Members of an existing cluster, as comma-separated host:port; a node that is not in cluster.nodes joins through them",
    ),
    key(
        "cluster.address",
        "Address that this node advertises to other nodes, as host:port; empty: its entry in cluster.nodes, or listen.peer",
    ),
    key(
        "cluster.secret",
        "Secret with which the nodes authenticate each other and encrypt their traffic; two lines are two secrets; empty: that of cluster.secret_file or RABBITMQ_ERLANG_COOKIE, or a generated one",
    ),
    key("cluster.secret_file", "File with the cluster secret, or with several, one per line; the node reloads it"),
    key(
        "cluster.id",
        "ID of the existing cluster; if set, a node that has lost both its data and its state directory joins that cluster and never creates a new one",
    ),
    key(
        "cluster.rejoin",
        "Whether a node that was removed from the cluster moves its old data aside at its next start and joins as a new node",
    ),
    key(
        "cluster.restored",
        "Set this to a new label, the same on all nodes, after restoring all their volumes from snapshots; each group then continues from the latest copy",
    ),
    key(
        "cluster.hold_upgrade",
        "Must be false: a node with this setting of 0.5.0 does not start; use `quorate ctl upgrade hold`",
    ),
    key(
        "cluster.shards",
        "Number of shard groups in a new cluster; 0: each founding node adds one per CPU core, at least 2 and at most 32, and groups are added when nodes join",
    ),
    key("cluster.heartbeat_ms", "Raft heartbeat interval, in milliseconds; doubled while a group is idle"),
    key("cluster.election_min_ms", "Minimum Raft election timeout, in milliseconds"),
    key("cluster.election_max_ms", "Maximum Raft election timeout, in milliseconds"),
    key(
        "cluster.peer_grace_ms",
        "How long a node may be unreachable before the others consider it down and end its sessions, in milliseconds",
    ),
    key(
        "cluster.replace_after_ms",
        "How long a node must be unreachable before a node with the same name and an empty disk may replace it, in milliseconds",
    ),
    key(
        "cluster.heal_after_ms",
        "How long a node must be unreachable before its replicas are moved to other nodes, in milliseconds; 0: never",
    ),
    key(
        "peer_tls.mode",
        "TLS between nodes: secret (from the cluster secret), required (with your own certificates) or off; secret-optional and optional also accept other nodes, while a running cluster is switched",
    ),
    key("peer_tls.certificate", "PEM file with the node's certificate for other nodes; empty: tls.certificate"),
    key("peer_tls.key", "PEM file with the private key of peer_tls.certificate; empty: tls.key"),
    key("peer_tls.ca", "PEM file with the CA certificates that verify node certificates; empty: tls.ca"),
    key("peer_tls.revoked", "Certificate revocation list (CRL) files for node certificates; empty: tls.revoked"),
    key(
        "storage.memory_mb",
        "Memory for the store's write buffers, in MiB; capped at a quarter of the memory high watermark",
    ),
    key(
        "storage.disk_free_limit_mb",
        "The node blocks publishers when free disk space falls below this limit plus the space that the store needs, in MiB",
    ),
    key(
        "storage.checkpoint_entries",
        "Number of log entries after which a group writes a checkpoint; it also writes one after 64 MiB of entries",
    ),
    key(
        "storage.lag_entries_max",
        "Log entries that a leader keeps for a lagging follower; a follower that is further behind receives a snapshot",
    ),
    key(
        "storage.recover_from_damage",
        "A node whose store is damaged keeps it aside and restores its data from the other nodes; false: it stops",
    ),
    key(
        "storage.scrub_interval_hours",
        "Hours between two checks of all stored data; 0: only after a start and on request",
    ),
    key("storage.scrub_mb_per_second", "Rate at which a check of stored data reads, in MiB per second"),
    key(
        "storage.key_file",
        "File with the keys that encrypt link passwords, signing keys and all other metadata in the store; empty: none",
    ),
    key(
        "memory.high_watermark",
        "The node blocks publishers when it uses more than this fraction of its available memory, 0 to 1",
    ),
    key("memory.high_watermark_mb", "Memory high watermark in MiB, which overrides memory.high_watermark; 0: not set"),
    key(
        "limits.message_bytes_max",
        "Maximum size of a message body, in bytes; over AMQP 1.0, of the whole message; over MQTT, of the packet",
    ),
    key("limits.frame_max", "Maximum frame size, in bytes; 0: no limit"),
    key("limits.channel_max", "Maximum number of channels, or AMQP 1.0 sessions, per connection"),
    key(
        "limits.heartbeat_s",
        "Heartbeat interval that the node suggests to clients, and its AMQP 1.0 idle timeout, of which it announces a quarter, in seconds; 0: no heartbeats",
    ),
    key(
        "limits.connections_per_node_max",
        "Maximum number of logged-in client connections on a node; additional ones get an error; 0: no limit",
    ),
    key("limits.channels_per_node_max", "Maximum number of channels per node; 0: no limit"),
    key("limits.consumers_per_channel_max", "Maximum number of consumers per channel; 0: no limit"),
    key(
        "limits.consumer_timeout_ms",
        "How long a consumer may hold a message without acknowledging it, in milliseconds; 0: no timeout",
    ),
    key("proxy_protocol.from", "Networks of the proxies that send a PROXY protocol header, comma-separated"),
    key(
        "auth.mechanisms",
        "SASL mechanisms offered to clients, comma-separated; EXTERNAL, SCRAM-SHA-256, ANONYMOUS and RABBIT-CR-DEMO are also available",
    ),
    key(
        "auth.anonymous_user",
        "User that clients are logged in as with the ANONYMOUS mechanism, and MQTT and STOMP clients without a user name",
    ),
    key(
        "auth.certificate_login_from",
        "Certificate field that gives the user name for the EXTERNAL mechanism and the certificate logins of MQTT and STOMP: distinguished_name, common_name, dns, email or uri",
    ),
    key(
        "auth.password_hashing",
        "Hash algorithm for new passwords: argon2id, rabbit_password_hashing_sha256 or rabbit_password_hashing_sha512",
    ),
    key(
        "auth.backends_file",
        "TOML file that configures login back ends: OAuth 2.0 issuers, LDAP, Keystone and HTTP services",
    ),
    key(
        "auth.default_exchange_checks_queue",
        "Whether publishing to the default exchange also requires write permission on the queue",
    ),
    key(
        "auth.one_word_names",
        "Whether a name in a topic permission is one word of the routing key in every protocol, with / for its dots",
    ),
    key("senders.record", "Whether to store the sender with each message"),
    key(
        "senders.key_days",
        "Days after which the key that signs deliveries is rotated; 0: only by quorate ctl keys rotate",
    ),
    key("amqp10.enabled", "Whether listen.amqp and listen.amqps also serve AMQP 1.0"),
    key(
        "amqp10.delivery_limit",
        "How often the durable queues that links declare redeliver a failed message before they dead-letter it; 0 sets no limit",
    ),
    key(
        "amqp10.dead_letter_queue",
        "The queue for the messages beyond that limit; {queue} stands for the name of their queue",
    ),
    key(
        "mqtt.vhost",
        "Virtual host of MQTT clients, unless the user name or a global parameter names one; empty: defaults.vhost",
    ),
    key("mqtt.exchange", "Topic exchange through which all MQTT messages go"),
    key(
        "mqtt.allow_anonymous",
        "Whether MQTT clients without a user name log in as auth.anonymous_user, if that is set",
    ),
    key(
        "mqtt.client_id_pattern",
        "Regular expression that a whole MQTT client id must match, with {username}, {vhost} and {san}; empty: any id",
    ),
    key("mqtt.certificate_login", "Whether MQTT clients without a user name log in by their TLS certificate"),
    key(
        "mqtt.ignore_colon_in_user_name",
        "Whether a colon is part of the user name; false: vhost:user also selects the virtual host",
    ),
    key(
        "mqtt.disconnect_on_unauthorized",
        "Whether a client that lacks a permission is disconnected; false: it gets an error code where MQTT has one",
    ),
    key(
        "mqtt.session_expiry_s_max",
        "Maximum time for which a session outlives its connection, in seconds; 4294967295: no limit",
    ),
    key("mqtt.keep_alive_s_max", "Maximum keep alive of MQTT 5 clients, in seconds, up to 65535; 0: no limit"),
    key("mqtt.prefetch", "Maximum number of unacknowledged deliveries per MQTT client"),
    key("mqtt.topic_aliases_max", "Maximum number of topic aliases per connection, in each direction; 0: no aliases"),
    key("mqtt.retained_max", "Maximum number of retained messages per virtual host"),
    key("mqtt.retained_bytes_max", "Maximum total size of the retained messages of a virtual host, in bytes"),
    key(
        "mqtt.session_messages_max",
        "Maximum number of waiting messages in each queue of a persistent session; the oldest are dropped; 0: no limit",
    ),
    key("mqtt.session_bytes_max", "Maximum total size of those messages, in bytes; 0: no limit"),
    key("mqtt.queue_qos0", "Store QoS 0 messages for persistent sessions that are offline"),
    key("stomp.vhost", "Virtual host of STOMP clients that name none; empty: defaults.vhost"),
    key("stomp.exchange", "Topic exchange for the destinations under /topic/"),
    key(
        "stomp.allow_anonymous",
        "Whether STOMP clients without a login header log in as auth.anonymous_user, if that is set",
    ),
    key("stomp.certificate_login", "Whether STOMP clients without a login header log in by their TLS certificate"),
    key("stomp.nack_requeue", "Whether a NACK without the header requeue returns the message to its queue"),
    key(
        "stomp.frame_bytes_max",
        "Maximum size of a STOMP frame, in bytes, if it is lower than limits.message_bytes_max; 0: that limit",
    ),
    key("zeromq.vhost", "Virtual host of ZeroMQ sockets that name none; empty: `defaults.vhost`"),
    key(
        "zeromq.queue",
        "Queue of PUSH, PULL, REQ and DEALER sockets that name no destination; empty: they are refused",
    ),
    key("zeromq.exchange", "Exchange of PUB and SUB sockets that name none"),
    key("zeromq.allow_anonymous", "Log sockets without PLAIN or CURVE in as `auth.anonymous_user`, if that is set"),
    key("zeromq.allow_plain", "Whether sockets may use PLAIN, which encrypts neither the password nor the messages"),
    key("zeromq.curve_secret_key_file", "File with the server's secret CURVE key in Z85; empty: CURVE is refused"),
    key("zeromq.prefetch", "Maximum number of unacknowledged messages per PULL or durable SUB socket"),
    key("websocket.enabled", "Whether the ports that serve AMQP 1.0, MQTT or STOMP also serve it over WebSocket"),
    key(
        "websocket.origins",
        "Origins of the web pages that may open a WebSocket, such as https://app.example, comma-separated",
    ),
    key(
        "links.hosts",
        "Hosts that shovels and federation may connect to: names with *, addresses and networks, comma-separated; empty: none",
    ),
    key("links.count_max", "Maximum number of shovels and federation links in the cluster; set it alike on all nodes"),
    key(
        "stream.advertised_host",
        "Host advertised to stream clients, such as a load balancer; empty: the host that the client connected to",
    ),
    key("stream.advertised_port", "Port advertised to stream clients; 0: the port that the client connected to"),
    key(
        "stream.advertised_tls_port",
        "Port advertised to stream clients that use TLS; 0: the port that the client connected to",
    ),
    key(
        "stream.frame_bytes_max",
        "Maximum frame size for stream clients, in bytes, which also limits their message size",
    ),
    key("defaults.vhost", "The first virtual host of a new cluster, and the one for AMQP 1.0 clients that name none"),
    key("defaults.user", "The first user of a new cluster"),
    key("defaults.password", "The first user's password"),
    key(
        "defaults.queue_type",
        "Queue type in virtual hosts without a default queue type: classic or quorum; must be the same on all nodes",
    ),
    key(
        "defaults.replicas",
        "Replicas of new durable queues and streams that ask for no count: 1, 3, 5 or 7; must be the same on all nodes",
    ),
    key(
        "defaults.loopback_users",
        "Users that may log in only from localhost, comma-separated; unless it is empty, the password guest works only from there too",
    ),
    key(
        "defaults.remote_first_user",
        "Let defaults.user log in from anywhere, even if defaults.loopback_users names it, but not with the password guest",
    ),
    key(
        "definitions.file",
        "JSON file of definitions, or a directory of such files, that the node imports when it starts",
    ),
    key(
        "definitions.skip_if_unchanged",
        "Whether to skip the import when the file has not changed since its last import",
    ),
    key("definitions.strict", "Whether the node refuses to start if an item in the definitions file is rejected"),
    key("default_limits.vhosts", "Default limits for new virtual hosts whose names match a pattern, as a TOML list"),
    key(
        "default_policies.operator",
        "Default operator policies for new virtual hosts whose names match a pattern, as a TOML list",
    ),
    key(
        "management.path_prefix",
        "Additional path prefix for the management UI and the HTTP API, for use behind a reverse proxy; empty: none",
    ),
    key(
        "management.public_metrics",
        "Serve all metrics and /quorate/v1 without a login, with their names and addresses; false: only totals, except to localhost on the Prometheus port",
    ),
    key(
        "management.metrics_token",
        "Bearer token with which a scraper gets all metrics, and nothing else; empty: none",
    ),
    key(
        "management.disable_basic_auth",
        "Whether the HTTP API and the management UI refuse passwords, and accept only bearer tokens",
    ),
    key("management.basic_auth_users", "Users whose passwords are accepted despite management.disable_basic_auth"),
    key(
        "management.oauth_enabled",
        "Whether the management UI offers single sign-on; needs an OAuth 2.0 back end in auth.backends_file",
    ),
    key(
        "management.oauth_disable_basic_auth",
        "Whether single sign-on replaces the password form of the management UI. This does not restrict the HTTP API",
    ),
    key("management.oauth_client_id", "Client id of the management UI at the OpenID provider"),
    key(
        "management.oauth_client_secret",
        "Secret of that client, which is never sent to browsers; empty: a public client",
    ),
    key(
        "management.oauth_client_auth_method",
        "How the client secret is sent: client_secret_basic or client_secret_post; empty: as the provider announces",
    ),
    key(
        "management.oauth_scopes",
        "Scopes that the management UI requests besides openid, separated by spaces; empty: profile",
    ),
    key(
        "management.oauth_provider_url",
        "Issuer URL of the OpenID provider; empty: the issuer of the first OAuth 2.0 back end",
    ),
    key(
        "management.oauth_metadata_url",
        "URL of the provider's discovery document; empty: .well-known/openid-configuration below the issuer URL",
    ),
    key(
        "management.oauth_authorization_endpoint_params",
        "Additional parameters of authorization requests, as a URL query such as audience=rabbitmq",
    ),
    key("management.oauth_token_endpoint_params", "Additional parameters of token requests, as a URL query"),
    key(
        "management.oauth_resource_servers",
        "Several OpenID providers, as a TOML list. Each has the name of its back end, a label, and its own oauth_client_id and related settings",
    ),
    key(
        "kubernetes.config_map",
        "ConfigMap in the pod's namespace to which the nodes write cluster_id once the cluster is created; empty: none",
    ),
    key(
        "kubernetes.stateful_set",
        "StatefulSet that the node's pod belongs to; nodes without a pod in it are removed from the cluster; empty: none",
    ),
    key(
        "kubernetes.remove_after_ms",
        "How long a node without a pod must be unreachable before it is removed, in milliseconds; 0: never",
    ),
    key("log.filter", "Log level, or a filter such as info,openraft=error,broker=debug"),
    key("log.json", "Whether to log in JSON format"),
    key(
        "log.audit",
        "File for the audit log of logins, denied requests and changes to users and permissions; empty: the node's log",
    ),
    key(
        "product.name",
        "The product name that the node sends to clients, some of which depend on it; unless it is set, AMQP 1.0 clients get RabbitMQ",
    ),
    key(
        "product.version",
        "The version that the node sends to clients; unless it is set, AMQP clients get product.rabbitmq_version",
    ),
    key(
        "product.rabbitmq_version",
        "The RabbitMQ version that the HTTP API, AMQP and the stream protocol report, which tools and clients use to detect features",
    ),
];

/// Flags of older habit that are shorter.
const SHORT: [(&str, &str); 6] = [
    ("node.name", "name"),
    ("node.data_dir", "data-dir"),
    ("listen.amqp", "amqp"),
    ("listen.http", "http"),
    ("listen.peer", "peer"),
    ("log.filter", "log"),
];

/// What flags and variables say.
#[derive(Clone, Debug, Default)]
pub(crate) struct Flags {
    /// The TOML file.
    pub config: Option<PathBuf>,
    /// Keys that were given.
    pub given: Vec<Given>,
    /// Names and values of variables that begin like ours.
    pub strangers: Vec<(String, String)>,
    /// Names and values of RabbitMQ's variables.
    pub rabbitmq: Vec<(String, String)>,
}

/// A key that a flag or a variable sets.
#[derive(Clone, Debug)]
pub(crate) struct Given {
    /// `section.key`
    pub name: &'static str,
    /// Its value.
    pub text: String,
    /// A variable, not a flag.
    pub is_variable: bool,
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        let file = Arg::new("config")
            .long("config")
            .env("QUORATE_CONFIG")
            .value_name("FILE")
            // An empty variable is not set.
            .value_parser(OsStringValueParser::new().map(PathBuf::from))
            .help("TOML configuration file");
        let defaults = Table::try_from(Config::default()).unwrap_or_default();
        command.arg(file).args(KEYS.iter().map(|key| argument(key, &defaults)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_variable = |name: &str| matches.value_source(name) == Some(ValueSource::EnvVariable);
        let given = KEYS.iter().filter_map(|&Key { name, .. }| {
            let text = matches.get_one::<String>(name)?.clone();
            Some(Given { name, text, is_variable: is_variable(name) })
        });
        let config = matches.get_one::<PathBuf>("config").cloned();
        let is_set = |path: &PathBuf| !(is_variable("config") && path.as_os_str().is_empty());
        // Variables that are no text are not ours: clap refuses ours.
        let variables =
            env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        let (rabbitmq, mut strangers): (Vec<_>, Vec<_>) =
            variables.partition(|(name, _)| name.starts_with(config::RABBITMQ_PREFIX));
        strangers.retain(|(name, _)| config::is_of_interest(name));
        Ok(Flags { config: config.filter(is_set), given: given.collect(), strangers, rabbitmq })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn argument(key: &Key, defaults: &Table) -> Arg {
    // A default that clap knew would override the file, so it is only part of the help.
    let default = key.name.split_once('.').and_then(|(section, name)| defaults.get(section)?.get(name)).map(shown);
    let help = match default.filter(|default| !default.is_empty()) {
        Some(default) => format!("{} [default: {default}]", key.help),
        None => key.help.to_owned(),
    };
    let argument = Arg::new(key.name).long(flag(key.name)).env(variable(key.name)).value_name("VALUE").help(help);
    let argument = argument.hide_env_values(SECRETS.contains(&key.name));
    match SHORT.iter().find(|(name, _)| *name == key.name) {
        Some((_, short)) => argument.visible_alias(*short),
        None => argument,
    }
}

/// Formats a value as it is written after a flag.
fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(shown).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

/// The flag of a key, without its dashes.
pub(crate) fn flag(name: &str) -> String {
    name.replace(['.', '_'], "-")
}

/// The variable of a key.
pub(crate) fn variable(name: &str) -> String {
    format!("QUORATE_{}", name.replace('.', "_").to_uppercase())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn defaults() -> Table {
        Table::try_from(Config::default()).unwrap()
    }

    #[test]
    fn every_setting_is_a_key_and_every_key_a_setting() {
        let settings = defaults().into_iter().flat_map(|(section, keys)| {
            let Value::Table(keys) = keys else { panic!("{section} is no section") };
            keys.into_iter().map(move |(key, _)| format!("{section}.{key}"))
        });
        let keys = KEYS.iter().map(|key| key.name.to_owned());
        assert_eq!(settings.collect::<BTreeSet<_>>(), keys.collect());
    }

    #[test]
    fn the_help_shows_defaults_and_hides_the_password() {
        let command = Flags::augment_args(Command::new("server"));
        let argument = |name: &str| command.get_arguments().find(|argument| argument.get_id() == name).unwrap();
        let help = |name: &str| argument(name).get_help().unwrap().to_string();
        assert!(help("listen.amqp").ends_with("[default: localhost:5672]"));
        assert!(help("limits.heartbeat_s").ends_with("[default: 60]"));
        assert!(help("auth.mechanisms").ends_with("[default: PLAIN,AMQPLAIN]"));
        assert!(!help("tls.key").contains("[default"));
        assert!(argument("defaults.password").is_hide_env_values_set());
    }

    #[test]
    fn an_empty_variable_for_the_file_names_none() {
        let command = || Flags::augment_args(Command::new("server"));
        let flags = |arguments: &[&str]| {
            let matches = command().try_get_matches_from([&["server"][..], arguments].concat()).unwrap();
            Flags::from_arg_matches(&matches).unwrap()
        };
        assert_eq!(flags(&["--config", "a.toml"]).config, Some(PathBuf::from("a.toml")));
        assert_eq!(flags(&["--config", ""]).config, Some(PathBuf::new()), "a flag without a file is a mistake");
        assert_eq!(flags(&[]).config, None);
    }
}
