//! Three nodes with a low memory watermark, the bystander's virtual host, and the tenant of the current cell.

use std::{
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::{
    cell::Protocol,
    client::{DURABLE, Role, Spec},
    memory,
};
use crate::{
    api::{Api, tenants::Held},
    disk_sweep::eventually,
    host::Need,
    scenario::upgrades::DATA_FORMAT,
    stage::Setting,
    world::{Listeners, Shape, Variables, World},
};

/// The node of the bystander and the offender. It leads their queues.
pub(super) const HOME: usize = 1;
/// The node that is frozen or killed.
pub(super) const VICTIM: usize = 3;
/// The bystander's virtual host, queue and routing key.
pub(super) const BYSTANDER: &str = "bystander";
/// The memory watermark that [`SETTINGS`] has.
pub(super) const WATERMARK_MIB: usize = 300;
/// The resident memory from which a node is not used for another cell. A new node has about 120 MiB.
const REUSE_MIB_MAX: usize = 180;
const SETTINGS: Variables = &[
    ("QUORATE_MEMORY_HIGH_WATERMARK_MB", "300"),
    ("QUORATE_LISTEN_PROMETHEUS", "off"),
    ("QUORATE_CLUSTER_SHARDS", "6"),
    // In AMQP 1.0 only the server decides how long a client may be silent.
    ("QUORATE_LIMITS_HEARTBEAT_S", "2"),
];
/// The heartbeat interval of clients that do not vanish: longer than any cell. Unit: seconds.
const LONG_HEARTBEAT_S: u16 = 60;
/// The time in which a client's resources must be released. Missed heartbeats take up to 6 s of it.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause between two checks for the release.
const POLL: Duration = Duration::from_millis(100);

/// A cluster whose nodes are killed when it is dropped.
pub(super) struct Rig {
    pub(super) world: World,
    /// The virtual host and the user of the current cell.
    pub(super) tenant: String,
}

impl Rig {
    pub(super) fn build(setting: &Setting) -> Result<Self> {
        let shape = Shape {
            nodes: 3,
            members: 3,
            need: Need::Processes,
            detours: false,
            listeners: Listeners::All,
            shim: None,
            settings: "",
            variables: SETTINGS,
            old_binary: None,
        };
        let world = World::build(&setting.world.join("isolation"), &setting.binary, shape, setting.seed)?;
        let rig = Rig { world, tenant: String::new() };
        rig.api().create_tenant(BYSTANDER)?;
        Ok(rig)
    }

    pub(super) fn api(&self) -> Api {
        self.world.api(HOME)
    }

    /// Creates the tenant of a cell, and the bystander's queue if it is missing.
    pub(super) fn prepare(&mut self, tenant: &str) -> Result<()> {
        tenant.clone_into(&mut self.tenant);
        self.api().create_tenant(tenant)?;
        eventually(|| self.spread_leaders())?;
        self.world.all().into_iter().try_for_each(|node| eventually(|| self.check_ready(node)))?;
        let definition = json!({"durable": true, "arguments": {"x-max-length": 10}});
        self.api().declare_bound(BYSTANDER, BYSTANDER, &definition, BYSTANDER)?;
        self.wait_for_leader(BYSTANDER, BYSTANDER, HOME)
    }

    /// Gives each node its share of the leaders, which the cluster itself would do only after some seconds.
    fn spread_leaders(&self) -> Result<()> {
        let api = self.api();
        let mut pairs = api.shards()?.into_iter().zip(self.world.all().into_iter().cycle());
        pairs.try_for_each(|(group, node)| api.transfer_leader(group.id, node))
    }

    /// Checks that a node serves all protocols, and that it would lead a queue that is declared through it.
    fn check_ready(&self, node: usize) -> Result<()> {
        let api = self.world.api(node);
        ensure!(api.data_format()? == DATA_FORMAT, "node{node} has an old data format");
        ensure!(api.linked()?.len() == self.world.all().len(), "node{node} lacks a link");
        ensure!(api.shards()?.iter().any(|group| group.leader() == Some(node)), "node{node} leads no group");
        Ok(())
    }

    fn wait_for_leader(&self, vhost: &str, queue: &str, node: usize) -> Result<()> {
        eventually(|| {
            ensure!(self.api().leader_in(vhost, queue)? == Some(node), "node{node} does not lead {queue}");
            Ok(())
        })
    }

    /// Declares and binds the tenant's replicated queue, which is a stream for the stream protocol.
    pub(super) fn declare_durable(&self, protocol: Protocol, leader: usize, key: &str) -> Result<()> {
        let kind = if protocol == Protocol::Stream { "stream" } else { "quorum" };
        let definition = json!({"durable": true, "arguments": {"x-queue-type": kind}});
        self.world.api(leader).declare_bound(&self.tenant, DURABLE, &definition, key)?;
        self.wait_for_leader(&self.tenant, DURABLE, leader)
    }

    /// Returns the number of messages in the tenant's replicated queue.
    pub(super) fn stored(&self) -> Result<usize> {
        self.api().messages_in(&self.tenant, DURABLE)
    }

    /// Describes a client of the tenant.
    pub(super) fn spec(&self, protocol: Protocol, node: usize, role: Role, number: usize) -> Spec {
        let address = match protocol {
            Protocol::Amqp091 | Protocol::Amqp10 => Some(self.world.amqp(node)),
            Protocol::Stream => self.world.stream(node),
            Protocol::Mqtt => self.world.mqtt(node),
            Protocol::Stomp => self.world.stomp(node),
            Protocol::ZeroMq => self.world.zeromq(node),
        };
        let address = address.expect("the nodes listen for all protocols");
        Spec { protocol, address, tenant: self.tenant.clone(), role, number, heartbeat_s: LONG_HEARTBEAT_S }
    }

    /// Waits until no node lists a resource of the tenant's clients, and returns the time that this took.
    pub(super) fn wait_for_release(&self) -> Result<Duration> {
        let began = Instant::now();
        let check = |node| {
            let held = self.world.api(node).held(&self.tenant)?;
            ensure!(held == Held::default(), "{held:?}");
            Ok(())
        };
        while let Err(error) = self.world.all().into_iter().try_for_each(check) {
            ensure!(began.elapsed() < RELEASE_TIMEOUT, "not released within {RELEASE_TIMEOUT:?}: {error:#}");
            thread::sleep(POLL);
        }
        Ok(began.elapsed())
    }

    /// Checks that all nodes answer, and that none has an alarm.
    pub(super) fn check_nodes(&self) -> Result<()> {
        for node in self.world.all() {
            let blocked = self.world.api(node).metric("quorate_publishers_blocked");
            ensure!(blocked.with_context(|| format!("node{node} does not answer"))? == 0, "an alarm remains");
        }
        Ok(())
    }

    /// Returns whether the nodes have so little memory that the next cell would not be blamed for this one.
    pub(super) fn is_reusable(&self) -> bool {
        let resident = |node| self.world.pid(node).and_then(memory::resident_mib);
        self.world.all().into_iter().all(|node| resident(node).is_some_and(|mib| mib < REUSE_MIB_MAX))
    }

    pub(super) fn keep_logs(&self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        for node in self.world.all() {
            fs::write(folder.join(format!("node{node}.log")), self.world.log(node))?;
        }
        Ok(())
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        // The next world, or the end of the run, removes nodes that survive this.
        self.world.kill_running().ok();
    }
}
