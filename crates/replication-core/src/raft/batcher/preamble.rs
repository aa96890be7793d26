//! The commands that a shard's leader puts ahead of an entry's chunks, without an entry of their own.

use std::sync::Arc;

use capabilities::DataFormat;
use parking_lot::Mutex;
use queue::Command;

use super::Batcher;
use crate::clock::ClusterTime;

/// The cluster's data format, as this node has applied it.
pub(crate) type ClusterFormat = Arc<Mutex<DataFormat>>;

/// What one leadership has to tell its machine.
#[derive(Debug)]
pub(crate) struct Preamble {
    cluster: ClusterFormat,
    /// The group's format after the entries that were proposed.
    format: DataFormat,
    /// Set if the group may have been unavailable since the last entry.
    has_lapsed: bool,
    /// The count of this node's pauses at the last entry.
    pauses: u32,
}

impl Preamble {
    pub(crate) fn new(cluster: ClusterFormat, format: DataFormat) -> Self {
        Preamble { cluster, format, has_lapsed: true, pauses: 0 }
    }

    /// Returns the commands for the next entry.
    pub(super) fn take(&mut self, time: ClusterTime) -> Vec<Command> {
        // After a restart the metadata can show an old format for a moment, but a node leads only once the cluster has switched.
        let cluster = self.cluster.lock().at_least(DataFormat::PREVIOUS);
        let mut commands = Vec::from_iter(queue::switch_command(self.format, cluster));
        self.format = self.format.at_least(cluster);
        if std::mem::take(&mut self.has_lapsed) {
            commands.push(Command::Resume);
        }
        commands.extend(time.doubt());
        commands
    }
}

impl Batcher {
    /// Notes the count of this node's pauses. The group was unavailable during a new one.
    pub(crate) fn note_pauses(&self, count: u32) {
        if let Some(preamble) = &mut self.state.lock().preamble {
            preamble.has_lapsed |= std::mem::replace(&mut preamble.pauses, count) != count;
        }
    }

    /// Notes that no majority answers this leader.
    pub(crate) fn note_lapse(&self) {
        if let Some(preamble) = &mut self.state.lock().preamble {
            preamble.has_lapsed = true;
        }
    }
}
