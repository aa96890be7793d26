//! The keys of the configuration. Each is also a flag and a variable: `limits.frame_max` is `--limits-frame-max` and
//! `QUORATE_LIMITS_FRAME_MAX`.

use std::{env, path::PathBuf};

use clap::{
    Arg, ArgMatches, Args, Command, FromArgMatches,
    builder::{OsStringValueParser, TypedValueParser},
    parser::ValueSource,
};

use crate::config;

/// One key and what it is about. Its default and its type are those of [`Config::default`](crate::config::Config).
pub(crate) struct Key {
    /// `section.key`
    pub name: &'static str,
    /// One line.
    pub help: &'static str,
}

const fn key(name: &'static str, help: &'static str) -> Key {
    Key { name, help }
}

/// All keys, in the order of the reference.
pub(crate) const KEYS: &[Key] = &[
    key("node.name", "This node's name in the cluster"),
    key("node.data_dir", "Where the node keeps its data"),
    key(
        "node.zone",
        "Where the node stands: its availability zone or rack. What is in one zone may fail together; queues are replicated over as many zones as there are",
    ),
    key(
        "node.threads",
        "Threads for clients and replication; 0: one less than there are cores, and at least one. The store and HTTP have their own",
    ),
    key("listen.amqp", "Where AMQP clients connect, host:port; several with commas between"),
    key(
        "listen.amqps",
        "Where AMQP clients connect with TLS; empty: at the hosts of listen.amqp, port 5671, if there is a certificate; off: nowhere",
    ),
    key(
        "listen.stream",
        "Where clients of the stream protocol connect; empty: at port 5552 of the hosts where listen.amqp has port 5672; off: nowhere",
    ),
    key(
        "listen.stream_tls",
        "The same with TLS; empty: at port 5551 of the hosts where listen.amqps has port 5671; off: nowhere",
    ),
    key("listen.http", "Where health, metrics and administration are served, host:port; several with commas between"),
    key(
        "listen.https",
        "The same with TLS; empty: at the hosts of listen.http, port 15671, if there is a certificate; off: nowhere",
    ),
    key(
        "listen.prometheus",
        "Where Prometheus fetches metrics, without a login: a port that has nothing else, host:port; off: only at listen.http",
    ),
    key("listen.peer", "Where other nodes connect, host:port"),
    key("listen.connections_max", "Maximum number of client connections; the node closes further ones at once"),
    key("tls.certificate", "PEM file with the certificate that clients see, and its chain; empty: no TLS"),
    key("tls.key", "PEM file with the certificate's private key; empty: the key is in the certificate's file"),
    key("tls.ca", "PEM file with the authorities that sign client certificates"),
    key(
        "tls.client_certificates",
        "Whether clients have to show a certificate: off, requested (one that is shown must be valid), required",
    ),
    key("tls.revoked", "Files with lists of revoked certificates (CRL), with commas between"),
    key(
        "tls.other_certificates",
        "PEM files with further certificates, each with its key, for clients that connect to other names of the node",
    ),
    key("tls.version_min", "Oldest version of TLS that clients may use: 1.2 or 1.3"),
    key("cluster.name", "The cluster's name; only nodes with the same name can join"),
    key(
        "cluster.nodes",
        "All nodes that found the cluster, as name=host:port with commas between; empty: this node is a cluster of its own",
    ),
    key(
        "cluster.seeds",
        "Addresses of members of an existing cluster, host:port with commas between; a node that is not in cluster.nodes joins them",
    ),
    key("cluster.address", "Where other nodes reach this one, host:port; empty: as in cluster.nodes, or listen.peer"),
    key(
        "cluster.id",
        "Id of the cluster, once it was founded: a node with an empty disk joins it then, and never founds another",
    ),
    key(
        "cluster.rejoin",
        "Whether a node that was removed from the cluster moves its old data aside at its next start, and joins as a new one",
    ),
    key("cluster.shards", "Shard groups of a new cluster; 0: as many as its nodes have cores, from 2 to 8 of each"),
    key(
        "cluster.heartbeat_ms",
        "Interval of a leader's heartbeats, in milliseconds; twice as long while its group has no traffic",
    ),
    key("cluster.election_min_ms", "Shortest time without a leader before an election, in milliseconds"),
    key("cluster.election_max_ms", "Longest time without a leader before an election, in milliseconds"),
    key(
        "cluster.peer_grace_ms",
        "How long a node may be silent before the others take it for dead and end its sessions, in milliseconds",
    ),
    key(
        "cluster.replace_after_ms",
        "How long a node must be silent before a node with the same name and an empty disk may replace it, in milliseconds",
    ),
    key(
        "cluster.heal_after_ms",
        "How long a node must be silent before other nodes get its replicas, in milliseconds; 0: never",
    ),
    key(
        "peer_tls.mode",
        "TLS between nodes: off, required, or optional, with which a cluster is changed from one to the other",
    ),
    key("peer_tls.certificate", "PEM file with the node's certificate for other nodes; empty: tls.certificate"),
    key("peer_tls.key", "PEM file with that certificate's private key; empty: tls.key"),
    key("peer_tls.ca", "PEM file with the authorities that sign the certificates of nodes; empty: tls.ca"),
    key("peer_tls.revoked", "Files with lists of revoked certificates of nodes; empty: tls.revoked"),
    key(
        "storage.memory_mb",
        "Memory for data that is not in table files yet, in MiB; at most half of the memory high watermark is used",
    ),
    key(
        "storage.disk_free_limit_mb",
        "The node blocks publishers when less disk space is free than this and what its store needs, in MiB",
    ),
    key(
        "storage.checkpoint_entries",
        "A group writes a checkpoint of its state after so many log entries, or 64 MiB of them",
    ),
    key(
        "storage.lag_entries_max",
        "Log entries that a leader keeps for a follower that is behind; one that needs more gets a snapshot instead",
    ),
    key(
        "memory.high_watermark",
        "The node blocks publishers when it uses more than this part of the memory that it may use, 0 to 1",
    ),
    key("memory.high_watermark_mb", "The same limit in MiB, used instead of memory.high_watermark; 0: not set"),
    key("limits.message_bytes_max", "Largest message body, in bytes"),
    key("limits.frame_max", "Largest frame, in bytes; 0: no limit"),
    key("limits.channel_max", "Maximum number of channels of a connection"),
    key("limits.heartbeat_s", "Heartbeat interval that the node suggests to clients, in seconds; 0: no heartbeats"),
    key(
        "limits.connections_per_node_max",
        "Maximum number of connections that have opened a virtual host; further ones get an error; 0: no limit",
    ),
    key("limits.channels_per_node_max", "Maximum number of channels of all connections together; 0: no limit"),
    key("limits.consumers_per_channel_max", "Maximum number of consumers of a channel; 0: no limit"),
    key(
        "limits.consumer_timeout_ms",
        "How long a consumer may keep a message without acknowledging it, in milliseconds; 0: for ever",
    ),
    key(
        "proxy_protocol.from",
        "Networks of proxies that send a PROXY header with the client's address, with commas between",
    ),
    key(
        "auth.mechanisms",
        "SASL mechanisms that clients can choose from, with commas between; also EXTERNAL, SCRAM-SHA-256, ANONYMOUS, RABBIT-CR-DEMO",
    ),
    key("auth.anonymous_user", "User of clients that log in with the mechanism ANONYMOUS"),
    key(
        "auth.certificate_login_from",
        "What names the user in a client's certificate, for the mechanism EXTERNAL: distinguished_name, common_name, dns, email, uri",
    ),
    key(
        "auth.password_hashing",
        "How new passwords are stored: argon2id, rabbit_password_hashing_sha256 or rabbit_password_hashing_sha512",
    ),
    key("auth.backends_file", "A TOML file of login back ends: OAuth 2.0 issuers, Keystone, HTTP services"),
    key(
        "auth.default_exchange_checks_queue",
        "A publisher to the default exchange also needs the permission to write to the queue",
    ),
    key(
        "senders.record",
        "Stores the sender with each message once all nodes can read it; from then on no node can go back to an older version",
    ),
    key("senders.key_days", "A new key signs deliveries after so many days; 0: only after quorate ctl keys rotate"),
    key(
        "stream.advertised_host",
        "The host at which stream clients are told to find streams, such as a load balancer; empty: the one that they have reached",
    ),
    key("stream.advertised_port", "The port that they are told; 0: the one that they have reached"),
    key("stream.advertised_tls_port", "The same for clients with TLS"),
    key("stream.frame_bytes_max", "Largest frame of a stream client, and so its largest message, in bytes"),
    key("defaults.vhost", "The first virtual host of a new cluster"),
    key("defaults.user", "The first user of a new cluster"),
    key("defaults.password", "The first user's password"),
    key(
        "defaults.queue_type",
        "Type of queues in virtual hosts without a default queue type: classic or quorum; the same on all nodes",
    ),
    key("defaults.loopback_users", "Users that may log in from this machine only, with commas between"),
    key("definitions.file", "JSON file of definitions that the node imports when it starts"),
    key(
        "definitions.skip_if_unchanged",
        "Whether to skip the import when the file has not changed since its last import",
    ),
    key("definitions.strict", "Whether the node refuses to start when an item of the file is refused"),
    key("default_limits.vhosts", "Limits of new virtual hosts by the pattern of their names; as a TOML list"),
    key(
        "default_policies.operator",
        "Operator policies of new virtual hosts by the pattern of their names; as a TOML list",
    ),
    key(
        "management.path_prefix",
        "Path below which the management page and the API are served besides the root, for proxies; empty: at the root only",
    ),
    key(
        "kubernetes.config_map",
        "ConfigMap of the pod's namespace in which the nodes write cluster_id, once the cluster was founded; empty: none",
    ),
    key(
        "kubernetes.stateful_set",
        "StatefulSet that the node's pod belongs to; nodes for which it has no pods any more are removed; empty: none",
    ),
    key(
        "kubernetes.remove_after_ms",
        "How long such a node must be silent before the others remove it, in milliseconds; 0: never",
    ),
    key("log.filter", "What the node logs: a level, or a filter such as info,openraft=error,broker=debug"),
    key("log.json", "Whether log lines are JSON"),
    key(
        "log.audit",
        "File for the audit log of logins, refusals and changes of users and rights; empty: the node's log has it",
    ),
    key("product.name", "The product name that the node sends to clients, some of which depend on it"),
    key("product.version", "The version that the node sends to clients"),
    key(
        "product.rabbitmq_version",
        "The version of RabbitMQ that the HTTP API names, by which tools choose what they ask",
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
            .help("TOML file with settings");
        command.arg(file).args(KEYS.iter().map(argument))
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
        Ok(Flags {
            config: config.filter(is_set),
            given: given.collect(),
            strangers: variables.filter(|(name, _)| config::is_of_interest(name)).collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn argument(key: &Key) -> Arg {
    let argument = Arg::new(key.name).long(flag(key.name)).env(variable(key.name)).value_name("VALUE").help(key.help);
    match SHORT.iter().find(|(name, _)| *name == key.name) {
        Some((_, short)) => argument.visible_alias(*short),
        None => argument,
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

    use toml::{Table, Value};

    use super::*;
    use crate::config::Config;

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
    fn every_key_stands_in_the_reference_with_its_variable_and_default() {
        let page = include_str!("../../../docs/reference/configuration.md");
        for Key { name, help } in KEYS {
            let (section, key) = name.split_once('.').unwrap();
            let default = &defaults()[section][key];
            // The release's number, which changes.
            let default =
                if *name == "product.version" { "that of the release".to_owned() } else { default.to_string() };
            let row = format!("| `{name}` | {default} | {help} |");
            assert!(page.contains(&row), "the page has no line {row}");
        }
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
