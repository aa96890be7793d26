//! Loses nodes for good, decides from the other disks which messages have to survive, and follows the operator's remedy.

use std::{collections::BTreeMap, io::Read, sync::Arc, time::Duration};

use anyhow::{Context, Result};
use replication::{
    EntryId,
    restore::{self, Contents},
};
use storage::{
    LogStore,
    sim::{SimStore, SyncMode},
};
use types::{Blob, GroupId};

use super::{CONVERGE, Run};
use crate::{
    agents::disaster::BACKLOGS,
    disaster::{Numbers, Stage, numbers_in},
    invariants::Raft,
    node,
    plan::{DisasterPlan, Fault, Remedy},
    world::name,
};

/// How long clients go on after the recovery.
const AFTERWARDS: Duration = Duration::from_secs(4);

impl Run {
    pub(super) fn disaster(&mut self, plan: &DisasterPlan) -> Result<()> {
        self.begin(Fault::Mend);
        self.wait_for("the setup", |run| {
            let ledger = run.world.disaster.lock();
            ledger.stage == Stage::Before && (plan.remedy != Remedy::Restore || ledger.backup.is_some())
        })?;
        if let Some((node, down, up)) = plan.laggard {
            self.kill(node, false);
            self.pass(down)?;
            self.start(node);
            self.pass(up)?;
        }
        self.strike(plan);
        match plan.remedy {
            Remedy::Online | Remedy::Offline => self.recover(plan),
            Remedy::Restore | Remedy::PartialRestore => self.restore(plan),
        }
    }

    fn strike(&mut self, plan: &DisasterPlan) {
        self.world.trace.event("faults", format_args!("{plan:?}"));
        let committed = self.world.raft.lock().ends();
        let reach: BTreeMap<GroupId, u64> = committed.keys().map(|group| (*group, self.reach(plan, *group))).collect();
        let beyond = self.messages_beyond(&reach, &committed);
        let is_lossless = reach == committed;
        let mut ledger = self.world.disaster.lock();
        let confirmed = ledger.confirmed.clone();
        ledger.excuse(|number, queue| {
            plan.remedy == Remedy::Restore
                || is_lossless
                || (BACKLOGS.contains(&queue) && confirmed.contains(&number) && !beyond.contains(&number))
        });
        ledger.stage = Stage::Struck;
        drop(ledger);
        for &node in &plan.lost {
            self.kill(node, plan.is_silent);
            self.leaves(node);
        }
        self.world.raft.lock().rewind(&reach);
    }

    /// Returns the last committed entry of a group that is durable in the log of a survivor.
    fn reach(&self, plan: &DisasterPlan, group: GroupId) -> u64 {
        let mut reach = 0;
        for node in plan.survivors.iter().filter(|node| !self.may_delete(**node, group)) {
            let store = self.stores[*node].backup();
            let Some((first, last)) = store.log_bounds(group) else { continue };
            let heads = store.read_heads(group, first..last + 1, usize::MAX).expect("no log is damaged");
            let mut entries = heads.iter().rev().filter_map(|head| EntryId::of(head).ok());
            let found = entries.find(|entry| self.world.raft.lock().is_committed(group, *entry));
            reach = reach.max(found.map_or(0, |entry| entry.index));
        }
        reach
    }

    /// Returns whether a node may delete its replica before it notices the loss of the others.
    fn may_delete(&self, node: usize, group: GroupId) -> bool {
        let running = (0..self.plan.nodes).filter_map(|at| self.world.running(at));
        let mut clusters = running.map(|running| running.broker.read_metadata().cluster().clone());
        clusters.any(|cluster| match (cluster.by_name(name(node).as_bytes()), cluster.placements.get(&group)) {
            (Some(member), Some(placement)) => group != GroupId::META && !placement.concerns(member.node),
            _ => false,
        })
    }

    fn messages_beyond(&self, reach: &BTreeMap<GroupId, u64>, committed: &BTreeMap<GroupId, u64>) -> Numbers {
        let mut numbers = Numbers::new();
        for store in self.stores.iter().map(|store| store.backup()) {
            for (group, last) in committed {
                for index in reach[group] + 1..=*last {
                    let blob = store.read_blob(*group, index).expect("no blob is damaged");
                    let blob = blob.and_then(|bytes| Blob::from_bytes(bytes).ok()).unwrap_or_default();
                    numbers.extend(numbers_in(&blob));
                }
            }
        }
        numbers
    }

    fn recover(&mut self, plan: &DisasterPlan) -> Result<()> {
        let (first, others) = plan.survivors.split_first().context("no node survives")?;
        if plan.remedy == Remedy::Offline {
            self.kill(*first, false);
            let store: Arc<dyn LogStore> = self.stores[*first].clone();
            replication::recover_with_survivors(&store, &Vec::from_iter(others.iter().copied().map(name)))?;
        }
        plan.survivors.iter().for_each(|node| self.start(*node));
        if let Some((node, after)) = plan.interruption {
            self.pass(after)?;
            self.kill(node, false);
        }
        self.wait_for("the recovery", |run| run.world.disaster.lock().stage == Stage::Recovered)?;
        // The nodes that were shut out return with their disks.
        let has_restarted =
            self.world.running(*first).is_some_and(|node| node.broker.read_metadata().cluster().generation > 0);
        for &node in plan.lost.iter().filter(|_| has_restarted) {
            self.power_on(node);
        }
        self.pass(AFTERWARDS)?;
        plan.lost.iter().for_each(|node| self.kill(*node, false));
        Ok(())
    }

    fn restore(&mut self, plan: &DisasterPlan) -> Result<()> {
        self.wait_for("a backup", |run| run.world.disaster.lock().backup.is_some())?;
        let Some((archive, kept)) = self.world.disaster.lock().backup.take() else { return Ok(()) };
        plan.survivors.iter().for_each(|node| self.wipe(*node));
        *self.world.raft.lock() = Raft::default();
        self.world.disaster.lock().excuse(|number, _| kept.contains(&number));
        self.world.disaster.lock().stage = Stage::Recovered;

        let first = plan.survivors[0];
        let restored = Arc::new(SimStore::new(SyncMode::Immediate));
        let store: Arc<dyn LogStore> = restored.clone();
        let config = node::config(&self.world, &self.plan, &self.disks[first], first);
        restore::into_store(&mut Contents::<&mut dyn Read>::open(&mut &archive[..])?, &config, &store)?;
        self.stores[first].restore(&restored);
        self.wait_for("the restored node", |run| run.world.running(first).is_some())?;
        self.pass(AFTERWARDS)
    }

    fn pass(&mut self, time: Duration) -> Result<()> {
        let end = self.sim.elapsed() + time;
        while self.sim.elapsed() < end && self.world.violations().is_empty() {
            self.step()?;
        }
        Ok(())
    }

    /// Keeps all nodes running that are not lost, until a condition holds.
    fn wait_for(&mut self, what: &str, is_so: impl Fn(&Self) -> bool) -> Result<()> {
        let deadline = self.sim.elapsed() + CONVERGE;
        while self.world.violations().is_empty() {
            (0..self.plan.nodes).for_each(|node| self.start(node));
            if is_so(self) {
                break;
            }
            if self.sim.elapsed() > deadline {
                self.world.violation(format!("waited in vain for {what}"));
            }
            self.step()?;
        }
        Ok(())
    }
}
