//! A separate cluster of one node, restored from a backup while the world's own nodes run.

use std::{fs, net::SocketAddr, process::Command};

use anyhow::Result;
use harness::STATE_HOME;
use xtask::shell;

use super::{Delay, Faults, Node, Shape, World};
use crate::host::Need;

impl World {
    /// Restores an archive, passes the AMQP address of the restored node to `read`, and kills that node.
    pub(crate) fn with_restored<T>(&self, archive: &[u8], read: impl FnOnce(SocketAddr) -> Result<T>) -> Result<T> {
        let folder = self.node(1).folder.with_file_name("restored");
        let shape = Shape { nodes: 1, members: 1, need: Need::Processes, ..self.shape.clone() };
        let node = Node::new(&folder, &self.binary, 1, &shape);
        fs::create_dir_all(&node.folder)?;
        node.write_config(&[(node.name(), node.peer.clone())], shape.settings)?;
        let file = folder.join("backup");
        fs::write(&file, archive)?;
        let mut restore = Command::new(&self.binary);
        shell::quiet(
            restore.env(STATE_HOME, &node.folder).arg("restore").arg(file).arg("--config").arg(node.config_file()),
        )?;
        let mut restored = World {
            shape,
            nodes: vec![node],
            binary: self.binary.clone(),
            links: Faults::new(),
            detours: Vec::new(),
            delay: Delay::default(),
            freezes: Vec::new(),
        };
        let result = restored.restart(&[1]).and_then(|()| read(restored.amqp(1)));
        restored.kill_running()?;
        fs::remove_dir_all(folder)?;
        result
    }
}
