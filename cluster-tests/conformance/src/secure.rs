//! Tests stock clients over TLS: pika, amqplib, amqp091-go, the Java client and lapin, each with a password and with a
//! client certificate alone; which certificates both sides refuse, and how they say so; and that certificates are
//! replaced under load.
//!
//! The nodes are single ones beside the cluster of the other tests, since each shows and asks for other certificates.

mod certificates;
mod client;
mod https;
mod node;
mod refusals;
mod replacement;
mod rust_client;

use std::path::Path;

use anyhow::{Context, Result};

use self::{
    certificates::{Certificates, Login},
    client::{Client, Request, What},
    node::Node,
};
use crate::{
    report::Report,
    suites::{self, over_tls::Listener},
};

/// The nodes of this part.
#[derive(Debug)]
struct Nodes {
    /// Asks for client certificates, and serves clients without one, too.
    open: Node,
    /// Serves nobody without a certificate.
    strict: Node,
    /// Has a certificate that has expired.
    stale: Node,
}

/// Runs all clients against nodes of their own.
///
/// # Errors
/// When the certificates cannot be made, a node does not start, or a client's packages cannot be had.
pub fn run(root: &Path, broker: &Path, report: &mut Report) -> Result<()> {
    let folder = root.join("target/conformance-secure");
    let mut certificates = Certificates::new(&folder)?;
    let nodes = Nodes::start(&folder, broker, &certificates).context("the nodes with TLS")?;
    let mut clients = Vec::new();
    for (title, command) in crate::stock::secure(root)? {
        match command {
            Ok(command) => clients.push(Client::program(title, command)?),
            Err(missing) => {
                report.heading(&format!("{title}, over TLS"));
                report.skipped(&format!("no {missing}"));
            }
        }
    }
    clients.push(Client::lapin());
    for client in &mut clients {
        report.heading(&format!("{}, over TLS", client.title()));
        logins(client, &nodes, &certificates, report);
        refusals::run(client, &nodes, &certificates, report);
    }
    suites::over_tls::run(root, &listener(&nodes.open, &certificates), report)?;
    replacement::run(&mut clients, &nodes.open, &mut certificates, report);
    https::run(root, &nodes.open, &certificates, report);
    Ok(())
}

fn logins(client: &mut Client, nodes: &Nodes, certificates: &Certificates, report: &mut Report) {
    let ways = [
        ("a client with a password sends and gets messages of 0 bytes to 16 MiB", Login::Password),
        ("a client with nothing but a certificate does the same", Login::Client),
    ];
    for (behaviour, login) in ways {
        let request = Request::new(What::Messages, &nodes.open, certificates, login);
        report.record(behaviour, client.ask(&request).map(drop));
    }
}

/// Names the addresses and files that the clients' own suites read.
fn listener(node: &Node, certificates: &Certificates) -> Listener {
    Listener {
        address: format!("{}:{}", certificates::HOST, node.port()),
        authority: certificates.authority(),
        certificate: ["client.pem", "client.key"].map(|name| certificates.file(name)),
        other_key: certificates.file("other.key"),
    }
}

impl Nodes {
    fn start(folder: &Path, broker: &Path, certificates: &Certificates) -> Result<Self> {
        let settings = |certificate: &str, asked: &str| certificates.settings(certificate, asked);
        let open = Node::spawn(folder, "node1", broker, &settings("node", "requested"))?;
        let strict = Node::spawn(folder, "node2", broker, &settings("node", "required"))?;
        let stale = Node::spawn(folder, "node3", broker, &settings("stale", "requested"))?;
        for node in [&open, &strict, &stale] {
            node.wait()?;
        }
        for user in certificates.users() {
            open.add_user(user)?;
        }
        Ok(Nodes { open, strict, stale })
    }
}
