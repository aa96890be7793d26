//! The files and addresses of a local cluster. Clusters with different folders and port offsets do not meet.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use super::certificates;

/// How many nodes a local cluster has.
pub const NODES: usize = 3;

/// The ports before the first node's: node N listens at each of them plus N plus the cluster's offset.
const AMQP_PORT: u16 = 5671;
const HTTP_PORT: u16 = 15671;
const PEER_PORT: u16 = 25671;
/// The same for ports with TLS, of which node N has the one plus ten times N: the first node has the usual ports, and
/// they do not meet the others.
const AMQPS_PORT: u16 = 5661;
const HTTPS_PORT: u16 = 15661;
/// Node N serves the stream protocol at this port plus N plus the cluster's offset.
const STREAM_PORT: usize = 5551;
/// The same for the listeners that are off by default, each with its key and whether it has TLS.
const OPTIONAL_PORTS: [(&str, usize, bool); 5] = [
    ("mqtt", 1882, false),
    ("mqtts", 8882, true),
    ("stomp", 61612, false),
    ("stomps", 61622, true),
    ("zeromq", 5554, false),
];
/// By default, each founding node adds one group for each of its cores, within these bounds (`cluster.shards`).
const GROUPS_PER_NODE: (usize, usize) = (2, 32);
/// The offset of the cluster of `cargo xtask bench`.
pub(crate) const BENCH_PORT_OFFSET: u16 = 3000;

/// A local cluster's folder, name and addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSpec {
    /// The folder that holds everything that the cluster writes.
    pub folder: PathBuf,
    /// The cluster's name.
    pub name: String,
    /// The number that is added to every port.
    pub port_offset: u16,
    /// Lines of every node's configuration file beside the usual ones.
    pub settings: String,
    /// Gives a cluster of tests ports for the stream protocol. Nodes of the first release do not start with them.
    pub has_stream_ports: bool,
    /// Gives the nodes ports for MQTT, STOMP and ZeroMQ. Nodes of earlier releases do not start with them.
    pub has_all_protocols: bool,
    /// Gives the nodes the workers and groups that they would choose with this many cores, instead of this machine's.
    pub cores: Option<u8>,
    /// Has the nodes reach each other at [`ClusterSpec::relay_address`], where somebody has to pass their bytes on.
    pub is_relayed: bool,
    /// Keeps the secret and the records of the nodes in the cluster's folder, instead of the user's state directory.
    pub has_own_state: bool,
}

/// One node's folder, name and addresses (`host:port`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSpec {
    /// The node's name: `node1`, ...
    pub name: String,
    /// The folder that holds the node's configuration, log and data.
    pub folder: PathBuf,
    /// The address for AMQP clients.
    pub amqp: String,
    /// The address of the HTTP API, with health and metrics.
    pub http: String,
    /// The address for the other nodes.
    pub peer: String,
}

impl ClusterSpec {
    /// The cluster of `cargo xtask cluster`: the standard ports, files under `target/cluster` of the checkout.
    pub fn standard(root: &Path) -> Self {
        ClusterSpec {
            folder: root.join("target/cluster"),
            name: "local".to_owned(),
            port_offset: 0,
            settings: String::new(),
            has_stream_ports: false,
            has_all_protocols: false,
            cores: None,
            is_relayed: false,
            has_own_state: false,
        }
    }

    /// A cluster for the task of that name, which can run beside the standard one.
    pub fn beside(root: &Path, name: &str, port_offset: u16) -> Self {
        let folder = root.join("target").join(name);
        ClusterSpec { folder, name: name.to_owned(), port_offset, has_own_state: true, ..Self::standard(root) }
    }

    /// The folder, name and addresses of one node, numbered from 1.
    pub fn node(&self, number: usize) -> NodeSpec {
        let last = u16::try_from(number).expect("a local cluster has few nodes") + self.port_offset;
        let name = format!("node{number}");
        NodeSpec {
            folder: self.folder.join(&name),
            name,
            amqp: format!("127.0.0.1:{}", AMQP_PORT + last),
            http: format!("127.0.0.1:{}", HTTP_PORT + last),
            peer: format!("127.0.0.1:{}", PEER_PORT + last),
        }
    }

    /// The address at which the others reach a node of a relayed cluster.
    pub fn relay_address(&self, number: usize) -> String {
        self.node(number + NODES).peer
    }

    /// All nodes, in order.
    pub fn nodes(&self) -> Vec<NodeSpec> {
        (1..=NODES).map(|number| self.node(number)).collect()
    }

    /// The nodes' URIs for the default user and vhost, in order.
    pub fn uris(&self) -> Vec<String> {
        self.nodes().iter().map(|node| format!("amqp://guest:guest@{}/%2F", node.amqp)).collect()
    }

    /// The same with TLS, as the load generator takes them: with the certificates of a cluster that has it.
    pub fn secure_uris(&self) -> Vec<String> {
        (1..=NODES).map(|number| certificates::uri(self, number)).collect()
    }

    /// A node's port of the stream protocol. The clusters of tests only have one if they ask for it.
    pub fn stream_port(&self, number: usize) -> Option<usize> {
        let is_served = self.has_stream_ports || matches!(self.port_offset, 0 | BENCH_PORT_OFFSET);
        is_served.then(|| STREAM_PORT + number + usize::from(self.port_offset))
    }

    /// A node's addresses for MQTT, STOMP and ZeroMQ by their keys in `[listen]`; none without `has_all_protocols`.
    pub fn optional_listeners(&self, number: usize, has_tls: bool) -> BTreeMap<String, String> {
        let address = |port: usize| format!("127.0.0.1:{}", port + number + usize::from(self.port_offset));
        OPTIONAL_PORTS
            .iter()
            .filter(|(_, _, needs_tls)| self.has_all_protocols && (has_tls || !needs_tls))
            .map(|&(key, port, _)| (key.to_owned(), address(port)))
            .collect()
    }

    fn optional_lines(&self, number: usize, has_tls: bool) -> String {
        self.optional_listeners(number, has_tls)
            .into_iter()
            .map(|(key, address)| listener(&key, Some(address)))
            .collect()
    }

    /// The path of `cluster.json`, which holds the cluster's state.
    pub fn cluster_file(&self) -> PathBuf {
        self.folder.join("cluster.json")
    }

    /// The path of the cluster's copy of the broker.
    pub fn binary(&self) -> PathBuf {
        self.folder.join("quorate")
    }

    /// The addresses with TLS of one node, for AMQP clients and of the HTTP API.
    pub fn secure_addresses(&self, number: usize) -> [String; 2] {
        let last = u16::try_from(10 * number).expect("a local cluster has few nodes") + self.port_offset;
        [AMQPS_PORT, HTTPS_PORT].map(|port| format!("127.0.0.1:{}", port + last))
    }

    /// The folder with the certificates of a cluster with TLS.
    pub fn certificates(&self) -> PathBuf {
        self.folder.join("certs")
    }

    /// The text of a node's configuration file.
    pub fn config(&self, number: usize) -> String {
        self.config_with(number, &self.optional_lines(number, false), "")
    }

    /// The text of a node's configuration file, for a cluster with TLS: for clients beside the ports without, and between
    /// nodes. The certificate of the client `guest` logs in as that user.
    pub fn secure_config(&self, number: usize) -> String {
        let [amqps, https] = self.secure_addresses(number);
        let file = |name: String| self.certificates().join(name).to_string_lossy().into_owned();
        let (certificate, key) = (file(format!("node{number}.pem")), file(format!("node{number}.key")));
        let sections = format!(
            "\n[tls]\ncertificate = {certificate:?}\nkey = {key:?}\nca = {:?}\nclient_certificates = \"requested\"\n\n[peer_tls]\nmode = \
             \"required\"\n\n[auth]\nmechanisms = [\"PLAIN\", \"AMQPLAIN\", \"EXTERNAL\"]\ncertificate_login_from = \"common_name\"\n",
            file("ca.pem".to_owned()),
        );
        let optional = self.optional_lines(number, true);
        self.config_with(number, &format!("amqps = {amqps:?}\nhttps = {https:?}\n{optional}"), &sections)
    }

    fn config_with(&self, number: usize, listen: &str, sections: &str) -> String {
        let node = self.node(number);
        let peer = |number| {
            let NodeSpec { name, peer, .. } = self.node(number);
            let peer = if self.is_relayed { self.relay_address(number) } else { peer };
            format!("  {{ name = {name:?}, peer = {peer:?} }},\n")
        };
        let peers: String = (1..=NODES).map(peer).collect();
        let stream = listener("stream", self.stream_port(number).map(|port| format!("127.0.0.1:{port}")));
        let listen = stream + listen;
        let [threads, shards] = self.cores.map(sized_for).unwrap_or_default();
        format!(
            "[node]\nname = {:?}\ndata_dir = {:?}\n{threads}\n[listen]\namqp = {:?}\nhttp = {:?}\npeer = {:?}\n{listen}\n[cluster]\nname = {:?}\n{shards}nodes = [\n{peers}]\n{sections}{}",
            node.name,
            node.data_dir().to_string_lossy(),
            node.amqp,
            node.http,
            node.peer,
            self.name,
            self.settings,
        )
    }
}

/// Returns the lines of `[node]` and of `[cluster]` with the defaults of a node that has this many cores.
fn sized_for(cores: u8) -> [String; 2] {
    let shards = NODES * usize::from(cores).clamp(GROUPS_PER_NODE.0, GROUPS_PER_NODE.1);
    [format!("threads = {}\n", cores.saturating_sub(1).max(1)), format!("shards = {shards}\n")]
}

/// Returns the line of `[listen]` for an address, if there is one.
fn listener(key: &str, address: Option<String>) -> String {
    address.map(|address| format!("{key} = {address:?}\n")).unwrap_or_default()
}

impl NodeSpec {
    /// The broker's data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// The path of the node's own copy of the broker, which is there only if the node runs another one than the
    /// cluster.
    pub fn own_binary(&self) -> PathBuf {
        self.folder.join("quorate")
    }

    /// The broker's configuration file.
    pub fn config_file(&self) -> PathBuf {
        self.folder.join("quorate.toml")
    }

    /// The file with what the broker writes to its standard output and error.
    pub fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_standard_cluster_has_the_documented_ports() {
        let node = ClusterSpec::standard(Path::new("/x")).node(3);
        assert_eq!([node.amqp, node.http, node.peer], ["127.0.0.1:5674", "127.0.0.1:15674", "127.0.0.1:25674"]);
    }

    #[test]
    fn with_tls_the_first_node_has_the_usual_ports() {
        let spec = ClusterSpec::standard(Path::new("/x"));
        assert_eq!(spec.secure_addresses(1), ["127.0.0.1:5671", "127.0.0.1:15671"]);
        assert_eq!(spec.secure_addresses(3), ["127.0.0.1:5691", "127.0.0.1:15691"]);
        let config = spec.secure_config(2);
        for line in ["amqps = \"127.0.0.1:5681\"", "key = \"/x/target/cluster/certs/node2.key\"", "mode = \"required\""]
        {
            assert!(config.lines().any(|found| found == line), "{line}\n{config}");
        }
    }

    #[test]
    fn mqtt_has_a_port_with_tls_only_in_a_cluster_with_tls() {
        let spec = ClusterSpec { has_all_protocols: true, ..ClusterSpec::standard(Path::new("/x")) };
        assert!(spec.config(1).contains("mqtt = \"127.0.0.1:1883\"\nstomp = "));
        assert!(spec.secure_config(3).contains("mqtts = \"127.0.0.1:8885\"\n"));
    }

    #[test]
    fn nodes_can_have_the_defaults_of_another_number_of_cores() {
        for (cores, threads, shards) in [(1, 1, 6), (8, 7, 24), (64, 63, 96)] {
            let config = ClusterSpec { cores: Some(cores), ..ClusterSpec::standard(Path::new("/x")) }.config(1);
            assert!(config.contains(&format!("/data\"\nthreads = {threads}\n\n[listen]")), "{config}");
            assert!(config.contains(&format!("[cluster]\nname = \"local\"\nshards = {shards}\n")), "{config}");
        }
    }

    #[test]
    fn the_configuration_names_the_node_and_all_peers() {
        let config = ClusterSpec::beside(Path::new("/x"), "bench", 1000).config(2);
        let expected = r#"[node]
name = "node2"
data_dir = "/x/target/bench/node2/data"

[listen]
amqp = "127.0.0.1:6673"
http = "127.0.0.1:16673"
peer = "127.0.0.1:26673"

[cluster]
name = "bench"
nodes = [
  { name = "node1", peer = "127.0.0.1:26672" },
  { name = "node2", peer = "127.0.0.1:26673" },
  { name = "node3", peer = "127.0.0.1:26674" },
]
"#;
        assert_eq!(config, expected);
    }
}
