//! The files and addresses of a local cluster. The standard one has fixed ports, and all others free ones.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use harness::Node;

use super::certificates;

/// How many nodes a local cluster has.
pub const NODES: usize = 3;

/// The ports before the first node's: node N listens at each of them plus N.
const AMQP_PORT: usize = 5671;
const HTTP_PORT: usize = 15671;
const PEER_PORT: usize = 25671;
/// The same for ports with TLS, of which node N has the one plus ten times N: the first node has the usual ports, and
/// they do not meet the others.
const AMQPS_PORT: usize = 5661;
const HTTPS_PORT: usize = 15661;
/// Node N serves the stream protocol at this port plus N.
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

/// A local cluster's folder, name and addresses.
#[derive(Clone, Debug)]
pub struct ClusterSpec {
    /// The folder that holds everything that the cluster writes.
    pub folder: PathBuf,
    /// The cluster's name.
    pub name: String,
    /// The ports that stand in for the standard ones, each taken at its first use; `None` in the standard cluster.
    pub free_ports: Option<Arc<Mutex<BTreeMap<usize, u16>>>>,
    /// Lines of every node's configuration file beside the usual ones.
    pub settings: String,
    /// Gives the nodes ports for the stream protocol.
    pub has_stream_ports: bool,
    /// Gives the nodes ports for MQTT, STOMP and ZeroMQ. Nodes of earlier releases do not start with them.
    pub has_all_protocols: bool,
    /// Gives the nodes the workers and groups that they would choose with this many cores, instead of this machine's.
    pub cores: Option<u8>,
    /// Has the nodes reach each other at [`ClusterSpec::relay_address`], where somebody has to pass their bytes on.
    pub is_relayed: bool,
}

impl ClusterSpec {
    /// The cluster of `cargo xtask cluster`: the standard ports, files under `target/cluster` of the checkout.
    pub fn standard(root: &Path) -> Self {
        ClusterSpec {
            folder: root.join("target/cluster"),
            name: "local".to_owned(),
            free_ports: None,
            settings: String::new(),
            has_stream_ports: true,
            has_all_protocols: false,
            cores: None,
            is_relayed: false,
        }
    }

    /// A cluster for the task of that name, with free ports and a secret of its own.
    pub fn beside(root: &Path, name: &str) -> Self {
        let (folder, free_ports) = (root.join("target").join(name), Some(Arc::default()));
        ClusterSpec { folder, name: name.to_owned(), free_ports, has_stream_ports: false, ..Self::standard(root) }
    }

    /// The folder, name and addresses of one node, numbered from 1.
    pub fn node(&self, number: usize) -> Node {
        let name = format!("node{number}");
        let [amqp, http, peer] = [AMQP_PORT, HTTP_PORT, PEER_PORT].map(|port| self.address(port + number));
        let state_home = self.free_ports.is_some().then(|| self.folder.join("state"));
        Node { folder: self.folder.join(&name), name, state_home, amqp, http, peer }
    }

    fn port(&self, standard: usize) -> usize {
        let Some(ports) = &self.free_ports else { return standard };
        (*ports.lock().unwrap_or_else(PoisonError::into_inner).entry(standard).or_insert_with(harness::free_port))
            .into()
    }

    fn address(&self, standard_port: usize) -> String {
        format!("127.0.0.1:{}", self.port(standard_port))
    }

    /// The address at which the others reach a node of a relayed cluster.
    pub fn relay_address(&self, number: usize) -> String {
        self.node(number + NODES).peer
    }

    /// All nodes, in order.
    pub fn nodes(&self) -> Vec<Node> {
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

    /// A node's port of the stream protocol, if it has one.
    pub fn stream_port(&self, number: usize) -> Option<usize> {
        self.has_stream_ports.then(|| self.port(STREAM_PORT + number))
    }

    /// A node's addresses for MQTT, STOMP and ZeroMQ by their keys in `[listen]`; none without `has_all_protocols`.
    pub fn optional_listeners(&self, number: usize, has_tls: bool) -> BTreeMap<String, String> {
        OPTIONAL_PORTS
            .iter()
            .filter(|(_, _, needs_tls)| self.has_all_protocols && (has_tls || !needs_tls))
            .map(|&(key, port, _)| (key.to_owned(), self.address(port + number)))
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

    /// The path of a node's own copy of the broker, which is there only if the node runs another one than the cluster.
    pub fn own_binary(&self, number: usize) -> PathBuf {
        self.node(number).folder.join("quorate")
    }

    /// The addresses with TLS of one node, for AMQP clients and of the HTTP API.
    pub fn secure_addresses(&self, number: usize) -> [String; 2] {
        [AMQPS_PORT, HTTPS_PORT].map(|port| self.address(port + 10 * number))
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
        let mut founders = self.nodes();
        if self.is_relayed {
            founders.iter_mut().zip(1..).for_each(|(node, number)| node.peer = self.relay_address(number));
        }
        let stream = listener("stream", self.stream_port(number).map(|port| format!("127.0.0.1:{port}")));
        let [threads, shards] = self.cores.map(sized_for).unwrap_or_default();
        let cluster = format!("{}name = {:?}\n{shards}", Node::founders(&founders), self.name);
        self.node(number).config(&threads, &format!("{stream}{listen}{cluster}{sections}{}", self.settings))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_standard_cluster_has_the_documented_ports() {
        let node = ClusterSpec::standard(Path::new("/x")).node(3);
        assert_eq!([node.amqp, node.http, node.peer], ["127.0.0.1:5674", "127.0.0.1:15674", "127.0.0.1:25674"]);
    }

    #[test]
    fn another_cluster_keeps_its_free_ports_and_shares_none() {
        let [first, second] = [(); 2].map(|()| ClusterSpec::beside(Path::new("/x"), "tests"));
        let uris = first.uris();
        assert_eq!(ClusterSpec { cores: Some(1), ..first }.uris(), uris);
        assert!(second.uris().iter().all(|uri| !uris.contains(uri)));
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
            assert!(config.contains(&format!("]\nname = \"local\"\nshards = {shards}\n")), "{config}");
        }
    }

    #[test]
    fn the_configuration_names_the_node_and_all_peers() {
        let config = ClusterSpec::standard(Path::new("/x")).config(2);
        let expected = r#"[node]
name = "node2"
data_dir = "/x/target/cluster/node2/data"

[listen]
amqp = "127.0.0.1:5673"
http = "127.0.0.1:15673"
peer = "127.0.0.1:25673"
stream = "127.0.0.1:5553"

[cluster]
nodes = [
  { name = "node1", peer = "127.0.0.1:25672" },
  { name = "node2", peer = "127.0.0.1:25673" },
  { name = "node3", peer = "127.0.0.1:25674" },
]
name = "local"
"#;
        assert_eq!(config, expected);
    }
}
