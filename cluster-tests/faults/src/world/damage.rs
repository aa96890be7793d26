//! Unreadable files, the traces that damage leaves in a data directory, and the reuse of a world for another fault.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::Duration,
};

use anyhow::{Context, Result};

use super::{Variables, World, disk::Disk, node};

impl World {
    /// Makes all reads of one file by a node fail with EIO, until [`World::reset`].
    pub(crate) fn fail_reads(&mut self, number: usize, path: &Path) -> Result<()> {
        self.nodes[number - 1].shim.as_mut().context("the node runs without the shim")?.fail_reads(path)
    }

    /// Ends [`World::fail_reads`].
    pub(crate) fn allow_reads(&mut self, number: usize) -> Result<()> {
        self.nodes[number - 1].shim.as_mut().context("the node runs without the shim")?.allow_reads()
    }

    /// Moves the data of all nodes, which must not run, to disks of their own.
    pub(crate) fn move_to_disks(&mut self, mib: u64) -> Result<()> {
        for node in &mut self.nodes {
            let before = node.data_dir();
            node.disk = Some(Disk::create(&node.folder, mib)?);
            node::copy(&before, &node.data_dir())?;
            let config = fs::read_to_string(node.config_file())?;
            fs::write(
                node.config_file(),
                config.replace(&*before.to_string_lossy(), &node.data_dir().to_string_lossy()),
            )?;
        }
        Ok(())
    }

    /// Returns whether a node has noted damage from which it has not recovered.
    pub(crate) fn is_marked_damaged(&self, number: usize) -> bool {
        self.data_dir(number).join("DAMAGED").exists()
    }

    /// Returns the stores that a node has set aside.
    pub(crate) fn stores_set_aside(&self, number: usize) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.data_dir(number)).into_iter().flatten().flatten();
        let stores = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("store.damaged"));
        stores.map(|entry| entry.path()).collect()
    }

    /// Returns whether a node has found damage that it could not repair in place.
    pub(crate) fn has_found_damage(&self, number: usize) -> bool {
        self.is_marked_damaged(number) || !self.stores_set_aside(number).is_empty()
    }

    /// Removes the stores that a node has set aside, and the record that would delay its next recovery.
    pub(crate) fn forget_recoveries(&self, number: usize) -> Result<()> {
        self.stores_set_aside(number).iter().try_for_each(fs::remove_dir_all)?;
        let record = self.data_dir(number).join("recoveries");
        if record.exists() {
            fs::remove_file(record)?;
        }
        Ok(())
    }

    /// Returns the status with which a node's last process has ended; `None` while it runs.
    pub(crate) fn exit_status(&self, number: usize) -> Option<ExitStatus> {
        self.node(number).exit_status()
    }

    /// Returns a node's whole log.
    pub(crate) fn log(&self, number: usize) -> String {
        self.node(number).log()
    }

    /// Replaces the further settings of all nodes, from their next start on.
    pub(crate) fn set_variables(&mut self, variables: Variables) {
        self.nodes.iter_mut().for_each(|node| node.variables = variables);
    }

    /// Kills all nodes that run.
    pub(crate) fn kill_running(&mut self) -> Result<()> {
        let running: Vec<usize> = self.all().into_iter().filter(|node| self.is_running(*node)).collect();
        if running.is_empty() { Ok(()) } else { self.kill(&running) }
    }

    /// Kills all nodes, empties their logs, and gives them the data that [`World::save`] has copied.
    pub(crate) fn reset(&mut self) -> Result<()> {
        self.kill_running()?;
        for number in self.all() {
            let node = &mut self.nodes[number - 1];
            fs::write(node.log_file(), "")?;
            if let Some(shim) = &mut node.shim {
                shim.allow_reads()?;
                shim.slow_syncs(Duration::ZERO)?;
            }
            self.put_back(number)?;
        }
        Ok(())
    }
}
