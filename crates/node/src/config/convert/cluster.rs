//! Converts the node's name and the list of nodes. A node is named after its host: `rabbit@mq1` becomes `mq1`.

use std::collections::BTreeSet;

use super::{conversion::Conversion, listeners};

const BACKEND: &str = "cluster_formation.peer_discovery_backend";
const PEER_PORT: u16 = 25672;

/// Sets `[node]`, the founding nodes, and the address for other nodes.
pub(super) fn convert(conversion: &mut Conversion, name: Option<&str>) {
    let source = &mut conversion.source;
    let port_key = if source.has("DIST_PORT") { "DIST_PORT" } else { "distribution.listener.port_range.min" };
    let peer = listeners::endpoint(source, "distribution.listener.interface", port_key, PEER_PORT);
    let port = source.get(port_key).and_then(|port| port.parse().ok()).unwrap_or(PEER_PORT);
    let own = source.take("NODENAME").and_then(|node| Some(node.split_once('@')?.1.to_owned()));
    let mut name = name.map(str::to_owned).or(own).filter(|name| !name.is_empty());

    let nodes = founders(conversion, port);
    if let Some((first, _)) = nodes.first() {
        let entries: Vec<_> = nodes.iter().map(|(host, address)| format!("{host}={address}")).collect();
        conversion.set("cluster.nodes", entries);
        conversion.set("listen.peer", peer.unwrap_or_else(|| format!("*:{port}")));
        conversion.check("cluster.nodes names RabbitMQ's hosts: change it if the nodes run on other servers");
        conversion.check("all nodes need the same secret, in place of the Erlang cookie: set cluster.secret_file");
        match &name {
            Some(name) if nodes.iter().any(|(host, _)| host == name) => {}
            Some(name) => conversion.check(format!("node.name is {name}, which is not in cluster.nodes")),
            None => {
                conversion.check(format!("node.name is {first}: change it on the other nodes, or convert with --name"));
                name = Some(first.clone());
            }
        }
    } else {
        conversion.set("listen.peer", format!("127.0.0.1:{port}"));
        conversion.check(
            "the result is a single node: for a cluster, set cluster.nodes and listen.peer before the first start",
        );
    }
    conversion.set("node.name", name.as_deref().unwrap_or("node1"));
    conversion.set("node.data_dir", "/var/lib/quorate");
}

/// Returns the host and the address of each node of a static list.
fn founders(conversion: &mut Conversion, port: u16) -> Vec<(String, String)> {
    let source = &mut conversion.source;
    let backend = source.take(BACKEND).unwrap_or_default();
    match backend.trim_start_matches("rabbit_peer_discovery_") {
        "" | "classic_config" | "classic" | "config" => {}
        "k8s" | "kubernetes" => source.reject(BACKEND, "on Kubernetes, the Helm chart forms the cluster"),
        _ => source.reject(BACKEND, "list the founding nodes in cluster.nodes; later nodes join through cluster.seeds"),
    }
    let (mut nodes, mut seen) = (Vec::new(), BTreeSet::new());
    for (key, node) in source.list("cluster_formation.classic_config.nodes") {
        let host = node.split_once('@').map(|(_, host)| host);
        match host.and_then(|host| Some((host.to_owned(), listeners::join(host, port)?))) {
            Some(found) if seen.insert(found.1.clone()) => nodes.push(found),
            Some(_) => source.reject(&key, "another node has the same host: add it to cluster.nodes with its own port"),
            None => source.reject(&key, "it must be of the form rabbit@HOST"),
        }
    }
    nodes
}
