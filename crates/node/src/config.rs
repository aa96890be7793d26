//! Settings of a node: defaults, then the TOML file, then `QUORATE_*` variables, then flags.

mod address;
mod amqp10;
mod convert;
mod defaults;
mod file;
mod links;
mod load;
mod management_ui;
mod mqtt;
mod names;
mod nesting;
mod ports;
mod quantity;
mod rabbitmq;
mod rabbitmq_variables;
mod secret;
mod security;
mod spelling;
mod stomp;
mod stream;
mod text;
mod tls;
mod values;
mod variables;
mod vhosts;
mod zeromq;

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

use amqp_server::IpNet;
use anyhow::{Context, bail};
use auth::{Algorithm, Mechanism};
use broker_core::VhostTemplates;
use management::DefinitionsFile;
use metadata::QueueType;
use replication::{Amount, ResourceLimits};
use serde::{Deserialize, Serialize};

use self::vhosts::{DefaultLimitsSection, DefaultPoliciesSection};
pub(crate) use self::{
    address::NOWHERE,
    amqp10::{Amqp10Section, WebSocketSection},
    convert::Command,
    links::LinksSection,
    management_ui::ManagementSection,
    mqtt::MqttSection,
    ports::Port,
    rabbitmq_variables::PREFIX as RABBITMQ_PREFIX,
    secret::{read_secrets, split_secrets, weakness},
    security::SendersSection,
    security::read_seal_keys,
    spelling::is_slip,
    stomp::StompSection,
    stream::StreamSection,
    tls::PeerMode,
    variables::is_of_interest,
    zeromq::ZeroMqSection,
};
use crate::addresses;

const MIB: u64 = 1024 * 1024;

/// All settings.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Config {
    pub node: NodeSection,
    pub listen: ListenSection,
    pub tls: TlsSection,
    pub cluster: ClusterSection,
    pub peer_tls: PeerTlsSection,
    pub storage: StorageSection,
    pub memory: MemorySection,
    pub limits: LimitsSection,
    pub proxy_protocol: ProxyProtocolSection,
    pub auth: AuthSection,
    pub senders: SendersSection,
    pub amqp10: Amqp10Section,
    pub mqtt: MqttSection,
    pub stomp: StompSection,
    pub zeromq: ZeroMqSection,
    pub websocket: WebSocketSection,
    pub links: LinksSection,
    pub stream: StreamSection,
    pub defaults: DefaultsSection,
    pub definitions: DefinitionsSection,
    pub default_limits: DefaultLimitsSection,
    pub default_policies: DefaultPoliciesSection,
    pub management: ManagementSection,
    pub kubernetes: KubernetesSection,
    pub log: LogSection,
    pub product: ProductSection,
    /// What is to be told about variables, once there is a log.
    #[serde(skip)]
    pub notes: Vec<String>,
    /// Warnings about settings, for the log.
    #[serde(skip)]
    pub warnings: Vec<String>,
    /// Mistakes that stop a node without data; see [`Config::check_first_start`].
    #[serde(skip)]
    pub first_start_errors: Vec<String>,
    /// Set if neither `cluster.nodes` nor `cluster.seeds` is given.
    #[serde(skip)]
    pub is_unclustered: bool,
}

/// `[node]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct NodeSection {
    pub name: String,
    pub data_dir: PathBuf,
    /// Empty: the user's.
    pub state_dir: PathBuf,
    /// Where the node stands; empty: nobody has said.
    pub zone: String,
    /// Threads for clients and replication; 0: one less than there are cores.
    pub threads: u8,
}

/// `[listen]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ListenSection {
    pub amqp: String,
    /// Empty: where `amqp` is, at the usual port, if there is a certificate.
    pub amqps: String,
    /// These two may be empty: see [`Config::stream_ports`].
    pub stream: String,
    pub stream_tls: String,
    /// The listeners of MQTT, STOMP and ZeroMQ are off if empty.
    pub mqtt: String,
    pub mqtts: String,
    pub stomp: String,
    pub stomps: String,
    pub zeromq: String,
    pub http: String,
    /// Empty: where `http` is, at the usual port, if there is a certificate.
    pub https: String,
    /// The metrics alone. Empty: nowhere.
    pub prometheus: String,
    pub peer: String,
    pub connections_max: usize,
}

/// `[tls]`: for clients and tools.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct TlsSection {
    /// Empty: no TLS.
    pub certificate: PathBuf,
    /// Empty: the key is in the certificate's file.
    pub key: PathBuf,
    pub ca: PathBuf,
    pub client_certificates: String,
    pub revoked: Vec<String>,
    pub other_certificates: Vec<String>,
    pub version_min: String,
}

/// `[peer_tls]`: between nodes. Files that are not named are those of `[tls]`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct PeerTlsSection {
    pub mode: String,
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub ca: PathBuf,
    pub revoked: Vec<String>,
}

/// `[cluster]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ClusterSection {
    pub name: String,
    /// All founding nodes; none means a cluster of this node alone.
    pub nodes: Vec<NodeEntry>,
    /// Addresses where members of a cluster may be found.
    pub seeds: Vec<String>,
    /// Where other nodes reach this one; empty: as in `nodes`, or where it listens.
    pub address: String,
    /// The cluster that was founded. Empty: none, as far as is known.
    pub id: String,
    /// One secret on each line. Empty: those of the file.
    pub secret: String,
    /// Empty: the secret is generated.
    pub secret_file: PathBuf,
    /// Further seeds, from the state directory.
    #[serde(skip)]
    pub remembered_peers: Vec<String>,
    pub rejoin: bool,
    /// Names a restore of all volumes. Empty: none.
    pub restored: String,
    /// Only known in order to be refused: if it were ignored, a cluster that it holds would switch for good.
    pub hold_upgrade: bool,
    /// Shard groups of a new cluster; zero chooses by the number of cores.
    pub shards: u32,
    pub heartbeat_ms: u64,
    pub election_min_ms: u64,
    pub election_max_ms: u64,
    pub peer_grace_ms: u64,
    pub replace_after_ms: u64,
    pub heal_after_ms: u64,
}

/// One entry of `[cluster] nodes`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeEntry {
    pub name: String,
    pub peer: String,
}

/// `[storage]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct StorageSection {
    /// Memory for data that is not in table files yet.
    pub memory_mb: usize,
    /// Publishers are blocked below this much free disk.
    pub disk_free_limit_mb: u64,
    /// A group's state is written down after so many entries.
    pub checkpoint_entries: u64,
    /// So many entries are kept for a follower that is behind.
    pub lag_entries_max: u64,
    /// A damaged store is rebuilt or replaced without an operator.
    pub recover_from_damage: bool,
    /// The time between the starts of two scrubs. Zero: only after a start, and on request.
    pub scrub_interval_hours: u32,
    /// The rate of a scrub. Unit: MiB per second.
    pub scrub_mb_per_second: u32,
    /// The keys that seal the metadata. Empty: none.
    pub key_file: PathBuf,
}

/// `[memory]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct MemorySection {
    /// Publishers are blocked when the process uses more than this part of the memory that the machine, or its control group,
    /// has.
    pub high_watermark: f64,
    /// The same as a number of MiB, which then counts alone. Zero: not set.
    pub high_watermark_mb: u64,
}

/// `[limits]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LimitsSection {
    pub message_bytes_max: u64,
    pub frame_max: u32,
    pub channel_max: u16,
    pub heartbeat_s: u16,
    /// Zero: no limit.
    pub connections_per_node_max: u64,
    /// Zero: no limit.
    pub channels_per_node_max: u64,
    /// Zero: no limit.
    pub consumers_per_channel_max: usize,
    /// Zero: for ever.
    pub consumer_timeout_ms: u64,
}

/// `[proxy_protocol]`
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ProxyProtocolSection {
    /// Networks (`10.0.0.0/8`) or addresses. What connects from there must say with a PROXY header who the client is.
    pub from: Vec<String>,
}

impl ProxyProtocolSection {
    /// The networks; an address alone is a network of one.
    pub(crate) fn networks(&self) -> anyhow::Result<Vec<IpNet>> {
        let network = |text: &String| match text.parse::<IpAddr>() {
            Ok(address) => Ok(IpNet::from(address)),
            Err(_) => text.parse().with_context(|| format!("proxy_protocol.from: '{text}' is not a network")),
        };
        self.from.iter().map(network).collect()
    }
}

/// `[auth]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AuthSection {
    /// The SASL mechanisms that AMQP clients are offered.
    pub mechanisms: Vec<String>,
    /// Whom clients log in as with the mechanism ANONYMOUS.
    pub anonymous_user: String,
    /// The part of a client's certificate that names its user, with the mechanism EXTERNAL.
    pub certificate_login_from: String,
    /// How new passwords are stored.
    pub password_hashing: String,
    /// Empty: only the cluster's own users log in.
    pub backends_file: PathBuf,
    pub default_exchange_checks_queue: bool,
    /// A name in a topic permission is always one word of the routing key.
    pub one_word_names: bool,
}

impl AuthSection {
    /// How new passwords are stored.
    pub(crate) fn hashing(&self) -> anyhow::Result<Algorithm> {
        let known = [Algorithm::Argon2id, Algorithm::Sha256, Algorithm::Sha512];
        let found = known.into_iter().find(|algorithm| algorithm.as_str() == self.password_hashing);
        found.with_context(|| {
            let names = known.map(Algorithm::as_str).join(", ");
            format!("auth.password_hashing = '{}': it must be one of {names}", self.password_hashing)
        })
    }

    /// What clients are offered.
    pub(crate) fn offered(&self) -> anyhow::Result<String> {
        let offered = Mechanism::offered(&self.mechanisms).context("auth.mechanisms")?;
        if offered.is_empty() {
            bail!("auth.mechanisms is empty: no client could log in");
        }
        let is_anonymous = self.mechanisms.iter().any(|name| name == Mechanism::Anonymous.as_str());
        if is_anonymous && self.anonymous_user.is_empty() {
            bail!("auth.mechanisms: ANONYMOUS needs auth.anonymous_user");
        }
        Ok(offered)
    }
}

/// `[defaults]`: what a new cluster starts with.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DefaultsSection {
    pub vhost: String,
    pub user: String,
    pub password: String,
    /// Not only at the start: the type of queues whose vhost has no default. Empty: none.
    pub queue_type: String,
    /// Not only at the start: the replica count of new queues that ask for none.
    pub replicas: u32,
    /// Not only at the start: users that may log in from this machine only.
    pub loopback_users: Vec<String>,
    /// Exempts `user` from that list, for a deployment that takes its name from a secret.
    pub remote_first_user: bool,
}

/// `[definitions]`: what is imported at the start.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DefinitionsSection {
    /// Empty: none.
    pub file: PathBuf,
    pub skip_if_unchanged: bool,
    pub strict: bool,
}

/// `[kubernetes]`: the release that the node's pod belongs to.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct KubernetesSection {
    /// Empty: the node writes nothing.
    pub config_map: String,
    /// Empty: the node does not know how many pods there are to be.
    pub stateful_set: String,
    /// Zero: never.
    pub remove_after_ms: u64,
}

/// `[log]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LogSection {
    pub filter: String,
    pub json: bool,
    /// Empty: the audit log is part of the log.
    pub audit: PathBuf,
}

/// `[product]`: what clients are told, since some branch on it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ProductSection {
    pub name: String,
    pub version: String,
    pub rabbitmq_version: String,
    /// Set if the operator has given `name`, even as its default. Only then do clients of AMQP 1.0 get it.
    #[serde(skip)]
    pub is_name_set: bool,
    /// The same for `version`.
    #[serde(skip)]
    pub is_version_set: bool,
}

impl ProductSection {
    /// Returns the version that AMQP clients get. Some refuse a number below those of RabbitMQ, whatever the product is.
    pub(crate) fn announced_version(&self) -> &str {
        if self.is_version_set { &self.version } else { &self.rabbitmq_version }
    }
}

/// Largest value of `limits.message_bytes_max`: what one message between nodes can carry, with room for the rest.
const MESSAGE_BYTES_MAX: u64 = 32 * 1024 * 1024;

impl MemorySection {
    /// The limit that counts.
    fn limit(&self) -> Amount {
        match self.high_watermark_mb {
            0 => Amount::OfMemory(self.high_watermark),
            mb => Amount::Bytes(mb.saturating_mul(MIB)),
        }
    }
}

impl DefaultsSection {
    pub(crate) fn replicas(&self) -> anyhow::Result<metadata::Replicas> {
        metadata::Replicas::new(self.replicas)
            .with_context(|| format!("defaults.replicas is {}: use 1, 3, 5 or 7", self.replicas))
    }

    /// The default queue type, if there is one.
    pub(crate) fn queue_type(&self) -> anyhow::Result<Option<QueueType>> {
        if self.queue_type.is_empty() {
            return Ok(None);
        }
        let known = QueueType::parse(self.queue_type.as_bytes());
        let known = known.with_context(|| format!("defaults.queue_type: unknown queue type '{}'", self.queue_type))?;
        Ok(Some(known))
    }
}

impl DefinitionsSection {
    /// The file to import, if one is named.
    pub(crate) fn to_import(&self) -> Option<DefinitionsFile> {
        let DefinitionsSection { file: path, skip_if_unchanged, strict } = self.clone();
        (!path.as_os_str().is_empty()).then_some(DefinitionsFile { path, skip_if_unchanged, strict })
    }
}

impl Config {
    /// What follows from other settings.
    fn fill_in(&mut self) {
        self.is_unclustered = self.cluster.nodes.is_empty() && self.cluster.seeds.is_empty();
        if self.is_unclustered {
            self.cluster.nodes = vec![NodeEntry { name: self.node.name.clone(), peer: self.listen.peer.clone() }];
        }
        self.listen.fill_in(!self.tls.certificate.as_os_str().is_empty());
    }

    /// From where on publishers are blocked.
    pub(crate) fn resource_limits(&self) -> ResourceLimits {
        let disk_free = Amount::Bytes(self.storage.disk_free_limit_mb.saturating_mul(MIB));
        ResourceLimits { disk_free: Some(disk_free), memory: Some(self.memory.limit()) }
    }

    /// What new virtual hosts start with.
    pub(crate) fn vhost_templates(&self) -> anyhow::Result<VhostTemplates> {
        vhosts::templates(&self.default_limits, &self.default_policies)
    }

    /// Where other nodes reach this one, as far as that is known.
    pub(crate) fn peer_address(&self) -> Option<String> {
        let is_everywhere =
            || self.listen.peer.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
        let named = self.cluster.nodes.iter().find(|node| node.name == self.node.name);
        match (&*self.cluster.address, named) {
            ("", Some(node)) => Some(node.peer.clone()),
            ("", None) if is_everywhere() => None,
            ("", None) => Some(self.listen.peer.clone()),
            (address, _) => Some(address.to_owned()),
        }
    }

    /// Logs the warnings about variables and settings.
    pub(crate) fn tell_notes(&self) {
        for note in &self.notes {
            tracing::warn!(note, "environment variables may not do what was intended");
        }
        for note in &self.warnings {
            tracing::warn!(note, "settings may not do what was intended");
        }
    }

    fn check(&self) -> anyhow::Result<()> {
        self.check_tls()?;
        self.check_secret()?;
        anyhow::ensure!(
            !self.cluster.hold_upgrade,
            "cluster.hold_upgrade no longer holds an upgrade: remove it. To keep a downgrade to 0.5.0 possible, and only while all nodes run 0.5.0, run \
             `quorate ctl upgrade finish` and then `quorate ctl upgrade hold`"
        );
        self.check_ports()?;
        self.check_stream()?;
        self.check_mqtt()?;
        self.check_stomp()?;
        self.check_amqp10()?;
        self.check_websocket()?;
        self.links.hosts()?;
        self.proxy_protocol.networks()?;
        self.defaults.queue_type()?;
        self.defaults.replicas()?;
        self.vhost_templates()?;
        self.auth.offered()?;
        self.auth.hashing()?;
        if self.limits.message_bytes_max > MESSAGE_BYTES_MAX {
            bail!(
                "limits.message_bytes_max can be at most {MESSAGE_BYTES_MAX}, nodes cannot send each other larger messages"
            );
        }
        if self.storage.checkpoint_entries == 0 {
            bail!("storage.checkpoint_entries must be at least 1");
        }
        if self.storage.scrub_mb_per_second == 0 {
            bail!("storage.scrub_mb_per_second must be at least 1");
        }
        if !(self.memory.high_watermark > 0.0 && self.memory.high_watermark <= 1.0) {
            bail!(
                "memory.high_watermark must be a fraction above 0 and at most 1, or a percentage; for an absolute amount use memory.high_watermark_mb"
            );
        }
        if self.limits.frame_max != 0 && self.limits.frame_max < 4096 {
            bail!("limits.frame_max must be at least 4096, or 0 for no limit");
        }
        if self
            .defaults
            .loopback_users
            .iter()
            .chain([&self.defaults.user, &self.defaults.vhost, &self.auth.anonymous_user])
            .any(|name| name.len() > 255)
        {
            bail!("names in [defaults] and [auth] can have at most 255 bytes");
        }
        for (index, node) in self.cluster.nodes.iter().enumerate() {
            if self.cluster.nodes[..index].iter().any(|other| other.name == node.name) {
                bail!("cluster.nodes names '{}' twice", node.name);
            }
            if let Some(other) = self.cluster.nodes[..index].iter().find(|other| other.peer == node.peer) {
                bail!("cluster.nodes lists both '{}' and '{}' at {}", other.name, node.name, node.peer);
            }
        }
        Ok(())
    }
}

/// The first address that a setting stands for.
pub(crate) fn resolve(what: &str, setting: &str) -> anyhow::Result<SocketAddr> {
    addresses::all(what, setting)?
        .into_iter()
        .next()
        .with_context(|| format!("{what} = '{setting}' does not resolve to an address: check the name in DNS"))
}

#[cfg(test)]
mod tests {
    //! What the file, the flags and the defaults make of each other.

    use super::*;

    #[test]
    fn networks_of_proxies_are_networks_or_addresses() {
        let section = |text: &str| ProxyProtocolSection { from: vec![text.to_owned()] };
        assert_eq!(section("10.0.0.0/8").networks().unwrap()[0].to_string(), "10.0.0.0/8");
        assert_eq!(section("::1").networks().unwrap()[0].to_string(), "::1/128");
        let error = section("proxy.example").networks().unwrap_err();
        assert!(error.to_string().contains("proxy.example"), "{error}");
    }

    #[test]
    fn mechanisms_are_those_that_there_are_and_anonymous_ones_need_a_user() {
        let section = |names: &[&str], user: &str| AuthSection {
            mechanisms: names.iter().map(|name| (*name).to_owned()).collect(),
            anonymous_user: user.to_owned(),
            ..AuthSection::default()
        };
        assert_eq!(AuthSection::default().offered().unwrap(), "PLAIN AMQPLAIN");
        assert_eq!(section(&["PLAIN", "ANONYMOUS"], "guest").offered().unwrap(), "PLAIN ANONYMOUS");
        for (names, user) in [(&["PLAIN", "ANONYMOUS"][..], ""), (&["GSSAPI"], ""), (&[], "")] {
            assert!(section(names, user).offered().is_err(), "{names:?}");
        }
    }

    #[test]
    fn without_a_file_there_is_nothing_to_import() {
        assert!(DefinitionsSection::default().to_import().is_none());
        let named = DefinitionsSection { file: PathBuf::from("a.json"), ..DefinitionsSection::default() };
        assert!(named.to_import().is_some_and(|file| file.skip_if_unchanged && !file.strict));
    }

    #[test]
    fn an_unknown_setting_is_refused_by_name() {
        let error = toml::from_str::<Config>("[node]\nnmae = \"a\"\n").unwrap_err();
        assert!(error.to_string().contains("nmae"), "{error}");
    }
}
