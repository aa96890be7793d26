//! Certificates that the nodes of one cluster show each other, by two authorities. They can be changed while nodes run.

use std::{fs, path::PathBuf, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use xtask::shell;

use super::{World, net, node::signal_all};
use crate::secure;

/// How long a node may take to use new files after it is told to look.
const LOOK_TIME_MAX: Duration = Duration::from_secs(10);
/// The part of each log line about the certificates for other nodes, whatever the node has found.
const LOOKED: &str = "whose=\"peers\"";

/// One of the two authorities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Authority {
    /// The one that the cluster begins with.
    Old,
    /// The one that takes its place.
    New,
}

/// The folders with all that the two authorities have signed.
#[derive(Debug)]
pub(crate) struct Authorities {
    folder: PathBuf,
}

impl Authorities {
    /// Lets the broker make both authorities and their certificates, and gives each node those of the old one.
    pub(crate) fn make(world: &World) -> Result<Self> {
        let folder = world.nodes[0].folder.join("../authorities");
        let authorities = Authorities { folder };
        // Where everything has TLS, the cluster has begun with the run's own authority.
        let made = if secure::folder().is_some() { &[Authority::New][..] } else { &[Authority::Old, Authority::New] };
        for authority in made {
            let folder = authorities.folder(*authority);
            let make = |what: &[&str]| {
                let done =
                    shell::capture(Command::new(&world.binary).arg("certs").arg("--dir").arg(&folder).args(what));
                done.map(drop).context("the broker cannot make certificates")
            };
            make(&["ca"])?;
            for node in world.all() {
                make(&["node", &format!("node{node}"), &net::address(node)])?;
            }
        }
        for node in world.all() {
            authorities.copy(world, node, Authority::Old)?;
            fs::copy(authorities.folder(Authority::Old).join("ca.pem"), own(world, node, "ca.pem"))?;
        }
        Ok(authorities)
    }

    fn folder(&self, authority: Authority) -> PathBuf {
        match (authority, secure::folder()) {
            (Authority::Old, Some(folder)) => folder.to_owned(),
            (Authority::Old, None) => self.folder.join("old"),
            (Authority::New, _) => self.folder.join("new"),
        }
    }

    /// Writes into a node's configuration how it speaks with the others from its next start on.
    pub(crate) fn configure(&self, world: &World, node: usize, mode: &str) -> Result<()> {
        let path = world.nodes[node - 1].config_file();
        let text = fs::read_to_string(&path)?;
        // Each section begins on a line of its own.
        let sections = text.split("\n[").filter(|section| !section.starts_with("peer_tls]"));
        let file = |name: &str| own(world, node, name).to_string_lossy().into_owned();
        let section = format!(
            "\n[peer_tls]\nmode = {mode:?}\ncertificate = {:?}\nkey = {:?}\nca = {:?}\n",
            file("peer.pem"),
            file("peer.key"),
            file("ca.pem"),
        );
        fs::write(path, sections.collect::<Vec<_>>().join("\n[") + &section).context("cannot write a configuration")
    }

    /// Gives nodes the authorities that they believe from now on.
    pub(crate) fn believe(&self, world: &World, nodes: &[usize], believed: &[Authority]) -> Result<()> {
        let texts = believed.iter().map(|authority| fs::read_to_string(self.folder(*authority).join("ca.pem")));
        let text = texts.collect::<Result<Vec<_>, _>>()?.concat();
        for node in nodes {
            fs::write(own(world, *node, "ca.pem"), &text)?;
        }
        look(world, nodes)
    }

    /// Gives a node a certificate of that authority, which it shows from now on.
    pub(crate) fn give(&self, world: &World, node: usize, authority: Authority) -> Result<()> {
        self.copy(world, node, authority)?;
        look(world, &[node])
    }

    fn copy(&self, world: &World, node: usize, authority: Authority) -> Result<()> {
        for kind in ["pem", "key"] {
            let from = self.folder(authority).join(format!("node{node}.{kind}"));
            fs::copy(from, own(world, node, &format!("peer.{kind}"))).context("cannot copy a certificate")?;
        }
        Ok(())
    }
}

fn own(world: &World, node: usize, name: &str) -> PathBuf {
    world.nodes[node - 1].folder.join(name)
}

/// Tells nodes to look at their files, and waits until each has written to its log that it did.
fn look(world: &World, nodes: &[usize]) -> Result<()> {
    let looks = |node: &usize| world.nodes[node - 1].log().matches(LOOKED).count();
    let before: Vec<usize> = nodes.iter().map(looks).collect();
    let pids: Vec<u32> = nodes.iter().filter_map(|node| world.nodes[node - 1].pid()).collect();
    signal_all("HUP", &pids)?;
    nodes.iter().zip(before).try_for_each(|(node, before)| {
        harness::until(LOOK_TIME_MAX, || {
            ensure!(looks(node) != before, "node{node} does not look at its certificates");
            Ok(())
        })
    })
}
