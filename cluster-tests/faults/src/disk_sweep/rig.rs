//! A cluster whose data directories are filled once, and put back before each cell.
//!
//! Each rig fills its own, because they contain the cluster's id and addresses. Nodes with copies of one set would take
//! the nodes of another rig for their peers.

use amqp_codec::{Method, methods::basic};
use anyhow::{Context, Result, bail, ensure};
use rand::rngs::StdRng;
use types::FieldTable;

use super::{
    cell::Disks,
    files::{Family, Files, Kind},
    harm::Harm,
    messages::Stock,
    wait::{eventually, require},
};
use crate::{
    amqp::{Client, Incoming},
    api::{self, Replica},
    check::replicas,
    host::Need,
    numbered::PADDING,
    scenario::{SMALL, upgrades::DATA_FORMAT},
    stage::Setting,
    world::{Listeners, Shape, Variables, World},
};

/// The setting with which a node that has set its store aside soon replaces its old member.
pub(crate) const QUICK_REPLACEMENT: (&str, &str) = ("QUORATE_CLUSTER_REPLACE_AFTER_MS", "500");
const NO_METRICS_PORT: (&str, &str) = ("QUORATE_LISTEN_PROMETHEUS", "off");
const TWO_GROUPS: (&str, &str) = ("QUORATE_CLUSTER_SHARDS", "2");
const CHECKPOINT_ENTRIES: &str = "8";
/// The settings while a rig is filled: groups write checkpoints and purge their logs. The other memory size makes these
/// `OPTIONS` differ from later ones.
const FILLING: Variables = &[
    NO_METRICS_PORT,
    TWO_GROUPS,
    ("QUORATE_STORAGE_CHECKPOINT_ENTRIES", CHECKPOINT_ENTRIES),
    ("QUORATE_STORAGE_MEMORY_MB", "40"),
];
/// The settings afterwards: no new checkpoint makes the tables with checkpoints and log entries obsolete.
const FILLED: Variables = &[NO_METRICS_PORT, TWO_GROUPS, QUICK_REPLACEMENT];
/// The same on tight disks, whose free space would otherwise raise the alarm.
const FILLED_TIGHT: Variables = &[
    NO_METRICS_PORT,
    TWO_GROUPS,
    QUICK_REPLACEMENT,
    ("QUORATE_STORAGE_SCRUB_MB_PER_SECOND", "500"),
    ("QUORATE_STORAGE_DISK_FREE_LIMIT_MB", "5"),
];
/// The size of a tight disk, and of the backlog that lies on it. Unit: MiB.
const TIGHT_MIB: u64 = 600;
const BACKLOG_MIB: u64 = 130;
/// The portions of messages in each of the two generations of files. The small ones fill several blocks of a table.
const PORTIONS: usize = 10;

/// A cluster with known messages.
#[derive(Debug)]
pub(super) struct Rig {
    pub(super) world: World,
    pub(super) stock: Stock,
    /// The events of the current cell, for its line in the output.
    pub(super) notes: Vec<String>,
    saved_stock: Stock,
    /// Earlier copies of each node's data directory, the oldest first.
    histories: Vec<Vec<Files>>,
    saved_history_length: usize,
}

impl Rig {
    /// Founds a cluster and fills it. Each restart writes the WAL to tables and blob files.
    pub(super) fn build(number: u16, nodes: usize, disks: Disks, setting: &Setting) -> Result<Self> {
        let shape = Shape {
            nodes,
            members: nodes,
            need: Need::Processes,
            detours: false,
            listeners: Listeners::Amqp,
            shim: Some(setting.shim.clone()),
            settings: SMALL,
            variables: FILLING,
            old_binary: None,
        };
        let world = World::build(&setting.world.join(format!("rig{number:02}")), &setting.binary, shape, setting.seed)?;
        for node in world.all() {
            eventually(|| {
                ensure!(world.api(node).data_format()? == DATA_FORMAT, "node{node} has an old data format");
                Ok(())
            })?;
        }
        let (stock, histories) = (Stock::declare(world.amqp(1))?, vec![Vec::new(); nodes]);
        let mut rig = Rig { world, stock, notes: Vec::new(), saved_stock: stock, histories, saved_history_length: 0 };
        if disks == Disks::Tight {
            rig.add_backlog()?;
        }
        rig.add_generation(FILLING)?;
        if disks == Disks::Tight {
            rig.shorten_backlog()?;
        }
        rig.add_generation(if disks == Disks::Tight { FILLED_TIGHT } else { FILLED })?;
        rig.stock.consume_batch(rig.world.amqp(1))?;
        rig.wait_until_level()?;
        rig.wait_for_compaction()?;
        rig.world.kill_running()?;
        rig.record_files()?;
        rig.world.all().into_iter().try_for_each(|node| rig.world.save(node).map(drop))?;
        (rig.saved_stock, rig.saved_history_length) = (rig.stock, rig.histories[0].len());
        Ok(rig)
    }

    /// Gives each node a disk of its own, and a backlog that is larger than a fifth of it.
    fn add_backlog(&mut self) -> Result<()> {
        self.world.kill_running()?;
        self.world.move_to_disks(TIGHT_MIB)?;
        self.world.restart(&self.world.all())?;
        let mut client = Client::open(self.world.amqp(1), "backlog")?;
        client.declare("backlog", FieldTable::default(), false)?;
        client.confirm_select()?;
        for _ in 0..BACKLOG_MIB * 4 {
            client.publish("backlog", true, None, &PADDING[..256 * 1024])?;
            client.wait_for_confirm()?;
        }
        client.close()?;
        self.wait_until_level()?;
        self.world.kill_running()?;
        self.world.restart(&self.world.all())
    }

    /// Deletes the backlog's first message. The next table then overlaps all of the backlog's, so that RocksDB merges them.
    fn shorten_backlog(&self) -> Result<()> {
        let mut client = Client::open(self.world.amqp(1), "backlog")?;
        client.tx_select()?;
        let Some(Incoming::Content { method: Method::BasicGetOk(ok), .. }) = client.get("backlog")? else {
            bail!("the backlog is empty");
        };
        client.push(&basic::Ack { delivery_tag: ok.delivery_tag, multiple: false });
        client.fence()?;
        client.close()
    }

    fn add_generation(&mut self, next_settings: Variables) -> Result<()> {
        self.stock.publish(self.world.amqp(1), PORTIONS)?;
        self.wait_until_level()?;
        self.world.all().into_iter().try_for_each(|node| eventually(|| self.check_checkpoints(node)))?;
        self.world.kill_running()?;
        self.record_files()?;
        self.world.set_variables(next_settings);
        self.world.restart(&self.world.all())
    }

    /// Checks that a node has written the checkpoints of the shard groups that are due.
    fn check_checkpoints(&self, node: usize) -> Result<()> {
        let api = self.world.api(node);
        for Replica { group, applied, .. } in api.replicas()?.into_iter().filter(|replica| replica.group > 0) {
            let metric = format!("rabbitmq_raft_snapshot_index{{ra_system=\"quorum_queues\",group=\"{group}\"}}");
            let is_recent = applied < api.metric(&metric)? + CHECKPOINT_ENTRIES.parse::<u64>()?;
            ensure!(is_recent, "node{node} writes no checkpoint of group {group}");
        }
        Ok(())
    }

    /// Starts the nodes with the saved data, and waits until their first scrubs are over.
    pub(super) fn reset(&mut self) -> Result<()> {
        self.notes.clear();
        self.stock = self.saved_stock;
        self.histories.iter_mut().for_each(|history| history.truncate(self.saved_history_length));
        self.world.reset()?;
        self.world.restart(&self.world.all())?;
        self.scrub_all()?;
        let mut disks = self.world.all().into_iter().filter_map(|node| self.world.disk(node).ok());
        disks.try_for_each(|disk| disk.fill(TIGHT_MIB / 5))
    }

    /// Scrubs all nodes, which must be undamaged. Afterwards no scrub runs that would find new damage first.
    pub(super) fn scrub_all(&self) -> Result<()> {
        for node in self.world.all() {
            let disks = eventually(|| scrub(&self.world, node))?;
            let is_sound = disks.of(node)?.damaged == 0 && !self.world.has_found_damage(node);
            ensure!(is_sound, "node{node} finds damage before there is any");
        }
        Ok(())
    }

    /// Publishes messages that are only in the WALs, and checks that each node has all kinds of files.
    pub(super) fn fill_wal(&mut self) -> Result<()> {
        self.record_files()?;
        self.stock.publish(self.world.amqp(1), 2)?;
        self.wait_until_level()?;
        self.world.all().into_iter().try_for_each(|node| eventually(|| self.files(node)?.check_kinds()))
    }

    /// Damages a node's file, and returns its path in the data directory.
    pub(super) fn damage(&mut self, node: usize, kind: Kind, harm: Harm, rng: &mut StdRng) -> Result<String> {
        let done = harm.apply(&mut self.world, node, kind, &self.histories[node - 1], rng)?;
        self.notes.push(done.description);
        Ok(done.path)
    }

    /// Checks that the node has tried to read its unreadable file.
    pub(super) fn check_failed_reads(&mut self, node: usize, reader: &str) -> Result<()> {
        let count = self.world.shim(node)?.failed_reads()?;
        self.notes.push(format!("{count} reads have failed after the {reader}"));
        ensure!(count > 0, "the {reader} has not read the file");
        Ok(())
    }

    /// Makes a node the leader of all groups.
    pub(super) fn lead(&self, node: usize) -> Result<()> {
        let api = self.world.api(node);
        for group in api.groups()? {
            api.transfer_leader(group.id, node)?;
        }
        self.check_leader(node)
    }

    pub(super) fn check_leader(&self, node: usize) -> Result<()> {
        let groups = self.world.api(node).groups()?;
        ensure!(groups.iter().all(|group| group.leader() == Some(node)), "node{node} does not lead: {groups:?}");
        Ok(())
    }

    /// Waits until all replicas have applied the same entries, and have the same state.
    pub(super) fn wait_until_level(&self) -> Result<()> {
        eventually(|| {
            let replicas = |node| Ok((node, self.world.api(node).replicas()?));
            let nodes = self.world.all().into_iter().map(replicas).collect::<Result<Vec<_>>>()?;
            let is_level = replicas::are_level(&nodes) && replicas::compare(&nodes).is_empty();
            ensure!(is_level, "the replicas differ: {nodes:?}");
            Ok(())
        })
    }

    /// Waits until the tables of bodies are merged, so that no compaction replaces a file that a cell has chosen.
    fn wait_for_compaction(&mut self) -> Result<()> {
        for node in self.world.all() {
            if self.wait_for_one_table(node).is_err() {
                // Two new tables start a compaction. After an odd number of flushes, the last one waits for the next.
                self.stock.publish(self.world.amqp(1), 1)?;
                self.wait_until_level()?;
                self.world.kill(&[node])?;
                self.world.restart(&[node])?;
                self.wait_until_level()?;
                self.wait_for_one_table(node)?;
            }
        }
        Ok(())
    }

    fn wait_for_one_table(&self, node: usize) -> Result<()> {
        eventually(|| {
            let tables = self.files(node)?.of(Kind::Table(Family::Bodies)).len();
            ensure!(tables == 1, "node{node} has {tables} tables of bodies");
            Ok(())
        })
    }

    pub(super) fn files(&self, node: usize) -> Result<Files> {
        Files::read(&self.world.data_dir(node))
    }

    fn record_files(&mut self) -> Result<()> {
        for node in self.world.all() {
            let files = self.files(node)?;
            self.histories[node - 1].push(files);
        }
        Ok(())
    }

    /// Checks that a node has ended for damage, and has kept its store.
    pub(super) fn check_refusal(&self, node: usize) -> Result<()> {
        let status = self.world.exit_status(node).with_context(|| format!("node{node} still runs"))?;
        require(status.code() == Some(1), || format!("node{node} ends with {status}"))?;
        require(self.world.is_marked_damaged(node), || format!("node{node} ends without the file DAMAGED"))
    }
}

/// Has a node scrub its disk, in place of the weekly scrub, and returns the state of the disks afterwards.
pub(super) fn scrub(world: &World, node: usize) -> Result<api::disks::Disks> {
    let api = world.api(node);
    api.start_scrub(node)?;
    // A request that fails ends the wait: the node restarts, or has ended.
    eventually(|| match api.disks() {
        Ok(disks) => {
            ensure!(disks.of(node)?.is_scrubbed(), "the scrub of node{node} does not end: {disks:?}");
            Ok(Ok(disks))
        }
        Err(error) => Ok(Err(error)),
    })?
}
