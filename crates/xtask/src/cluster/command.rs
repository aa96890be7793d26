//! `cargo xtask cluster ...`: the commands for a [`Cluster`], and the table that shows its nodes.

use std::path::Path;

use anyhow::{Result, ensure};
use comfy_table::{Table, presets::UTF8_BORDERS_ONLY};

use super::{Cluster, ClusterFile, ClusterSpec, NODES, certificates::CLIENT, first_build};
use crate::{cargo, paths};

/// What to do with the local cluster.
#[derive(Clone, Debug, PartialEq, Eq, clap::Subcommand)]
pub enum ClusterCommand {
    /// Installs what is missing, builds, starts three nodes on loopback and waits until they are ready
    Up {
        /// With TLS for clients, beside the usual ports, and between nodes; makes the certificates
        #[arg(long)]
        tls: bool,
        /// Also with MQTT from port 1883, STOMP from 61613 and ZeroMQ from 5555
        #[arg(long)]
        all_protocols: bool,
    },
    /// Shows the nodes
    Status,
    /// Kills nodes with SIGKILL, all at once
    Kill {
        /// Numbers of the nodes
        #[arg(required = true)]
        nodes: Vec<usize>,
    },
    /// Starts a node that does not run and waits until it is ready
    Start {
        /// Number of the node
        node: usize,
    },
    /// Stops a node gracefully and waits until it has stopped
    Stop {
        /// Number of the node
        node: usize,
    },
    /// Stops all nodes; their data stays
    Down,
    /// Stops all nodes and removes their data
    Clean,
}

/// Runs the command on the standard cluster.
///
/// # Errors
/// When the command fails, or `status` finds no cluster.
pub fn run(command: ClusterCommand) -> Result<()> {
    let root = paths::root()?;
    let cluster = Cluster::new(spec(&root, &command)?);
    match command {
        ClusterCommand::Up { tls, .. } => {
            first_build::announce(&root)?;
            let binary = cargo::build_broker(&root)?;
            if tls {
                cluster.up_secure(&binary)?
            } else {
                cluster.up(&binary)?
            }
            print_urls(&cluster, &binary);
            if cluster.is_secure()? {
                print_secure_urls(&cluster, &binary);
            }
            print_optional_listeners(&cluster)?;
            println!("\nManagement UI: http://{}", cluster.spec().node(1).http);
        }
        ClusterCommand::Status => print_status(&cluster)?,
        ClusterCommand::Kill { nodes } => {
            cluster.kill(&nodes)?;
            println!("killed");
        }
        ClusterCommand::Start { node } => cluster.start(node)?,
        ClusterCommand::Stop { node } => {
            cluster.stop(node)?;
            println!("node{node} has stopped");
        }
        ClusterCommand::Down => {
            cluster.down()?;
            println!("no node runs");
        }
        ClusterCommand::Clean => {
            cluster.clean()?;
            println!("no node runs, and their data is gone");
        }
    }
    Ok(())
}

/// Returns the standard cluster, which keeps the ports that it was started with until it is taken down.
fn spec(root: &Path, command: &ClusterCommand) -> Result<ClusterSpec> {
    let spec = ClusterSpec::standard(root);
    let wants_all = matches!(command, ClusterCommand::Up { all_protocols: true, .. });
    let has_all_protocols =
        ClusterFile::read(&spec)?.map_or(wants_all, |file| file.nodes.iter().any(|node| !node.listeners.is_empty()));
    ensure!(
        has_all_protocols || !wants_all,
        "the cluster was started without --all-protocols: stop it first, with cargo xtask cluster down"
    );
    Ok(ClusterSpec { has_all_protocols, ..spec })
}

fn print_optional_listeners(cluster: &Cluster) -> Result<()> {
    let Some(file) = ClusterFile::read(cluster.spec())?.filter(|_| cluster.spec().has_all_protocols) else {
        return Ok(());
    };
    println!("\nOther protocols:");
    for node in file.nodes {
        let addresses: Vec<_> = node.listeners.iter().map(|(key, address)| format!("{key} {address}")).collect();
        println!("  {}   {}", node.name, addresses.join("   "));
    }
    Ok(())
}

fn print_urls(cluster: &Cluster, binary: &Path) {
    println!("\nA cluster of {NODES} nodes is up (user guest, password guest, from this machine only):");
    for node in cluster.spec().nodes() {
        println!(
            "  {}   amqp://{}   http://{}/metrics   log {}",
            node.name,
            node.amqp,
            node.http,
            node.log_file().display()
        );
    }
    let node = cluster.spec().node(1);
    println!(
        "\nAdminister it: {} ctl --node http://{} --data-dir {} queues list",
        binary.display(),
        node.http,
        node.data_dir().display()
    );
    println!("See what it can take: cargo xtask demo");
}

fn print_secure_urls(cluster: &Cluster, binary: &Path) {
    let spec = cluster.spec();
    println!("\nThe same with TLS:");
    for number in 1..=NODES {
        let [amqps, https] = spec.secure_addresses(number);
        println!("  {}   amqps://{amqps}   https://{https}/metrics", spec.node(number).name);
    }
    let file = |name: &str| spec.certificates().join(name).display().to_string();
    println!("\nClients trust {}.", file("ca.pem"));
    println!(
        "To log in as {CLIENT} without a password (EXTERNAL): {} and its key {}",
        file("guest.pem"),
        file("guest.key")
    );
    let ca = file("ca.pem");
    println!(
        "Administer it: {} ctl --ca {ca} --node {} --user guest --password guest queues list",
        binary.display(),
        spec.secure_addresses(1)[1]
    );
    println!("See what it can take: cargo xtask demo --tls");
}

fn print_status(cluster: &Cluster) -> Result<()> {
    let file = ClusterFile::read(cluster.spec())?;
    ensure!(file.is_some(), "no cluster is up: cargo xtask cluster up");
    let mut table = Table::new();
    table.load_style(UTF8_BORDERS_ONLY).set_header(["node", "pid", "alive", "ready", "amqp", "http", "peer"]);
    let is_secure = cluster.is_secure()?;
    if is_secure {
        table.set_header(["node", "pid", "alive", "ready", "amqp", "http", "peer (TLS)", "amqps", "https"]);
    }
    for number in 1..=NODES {
        let (node, pid) = (cluster.spec().node(number), cluster.pid(number)?);
        let yes = |is: bool| if is { "yes" } else { "no" }.to_owned();
        let ready = pid.is_some() && cluster.is_ready(number);
        let shown = pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
        let mut row = vec![node.name, shown, yes(pid.is_some()), yes(ready), node.amqp, node.http, node.peer];
        if is_secure {
            row.extend(cluster.spec().secure_addresses(number));
        }
        table.add_row(row);
    }
    println!("{table}");
    Ok(())
}
