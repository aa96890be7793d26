//! Damages message bodies on several nodes at once, and remembers where.
//!
//! Each damaged entry is committed, and keeps a durable copy on one voter of its group, its keeper. From then on it is up to
//! the cluster not to lose that copy.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use storage::{
    LogStore,
    sim::{BlobDamage, SimStore},
};
use types::GroupId;

use crate::{
    plan::Plan,
    world::{World, name},
};

/// The most entries that one fault hits. Each costs a copy of the store of each node that it is damaged on.
const ENTRIES_MAX: usize = 10;
/// The number of its last applied entries that the keeper of an outage is not chosen for. After its crash it may not know that
/// they are committed, and the others cannot tell either once a later leader has purged them.
const OUTAGE_MARGIN: u64 = 20;

/// The damage of one run.
#[derive(Debug, Default)]
pub(crate) struct Damage {
    entries: BTreeMap<(GroupId, u64), Entry>,
    /// The time of the first damage.
    pub(crate) since: Option<Duration>,
    pub(crate) counts: Counts,
}

/// The numbers of copies of log entries' bodies. Those that are not repaired were consumed or removed first.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) damaged: u64,
    pub(crate) repaired: u64,
}

#[derive(Debug, Default)]
struct Entry {
    /// The nodes on which it was ever damaged. A crash may undo a repair.
    victims: BTreeSet<usize>,
    /// Those on which it was not seen repaired since.
    unrepaired: Vec<usize>,
    /// Set if a victim had not applied the entry, or has restarted. Until it applies it, it cannot know that bodies are missing.
    may_spread: bool,
}

/// A replica that has applied some live entries, and is to stay.
struct Candidate {
    at: usize,
    live: Vec<u64>,
    durable: SimStore,
}

impl Damage {
    /// Damages neighbouring entries of one group. Without `keeper` each may have another, so that no replica stays whole.
    pub(crate) fn strike(
        &mut self,
        world: &World,
        plan: &Plan,
        stores: &[Arc<SimStore>],
        seed: u64,
        keeper: Option<usize>,
    ) {
        let mut random = SmallRng::seed_from_u64(seed);
        let may_keep = |at: &usize| keeper.map_or_else(|| plan.may_keep_last_copy(*at), |keeper| keeper == *at);
        let margin = if keeper.is_some() { OUTAGE_MARGIN } else { 0 };
        let groups = Vec::from_iter(candidates(world, stores, (0..plan.nodes).filter(may_keep), margin));
        let Some((group, candidates)) = groups.choose(&mut random) else { return };
        let Some(Candidate { live, .. }) = candidates.choose(&mut random) else { return };
        let count = random.random_range(1..=ENTRIES_MAX).min(live.len());
        // Consumers are about to read the oldest, and followers may still need the newest.
        let newest = live.len() - count;
        let first = *[0, newest, random.random_range(0..=newest)].choose(&mut random).unwrap_or(&0);
        for index in &live[first..first + count] {
            let keepers: Vec<_> = candidates.iter().filter(|one| one.has_copy(stores, *group, *index)).collect();
            let Some(kept_by) = keepers.choose(&mut random).map(|keeper| keeper.at) else { continue };
            let share = if keeper.is_some() || random.random_bool(0.7) { 1.0 } else { 0.5 };
            for (at, store) in stores.iter().enumerate().filter(|(at, _)| *at != kept_by) {
                let kind = if random.random_bool(0.5) { BlobDamage::Missing } else { BlobDamage::Unreadable };
                let is_hit = random.random_bool(share) && has_body(store, *group, *index);
                if is_hit && store.damage_blob(*group, *index, kind) && !has_body(store, *group, *index) {
                    let kept_by = name(kept_by);
                    world
                        .trace
                        .event(&name(at), format_args!("bodies of {group}/{index}: {kind:?}, kept by {kept_by}"));
                    self.note(world, at, *group, *index);
                }
            }
        }
    }

    fn note(&mut self, world: &World, at: usize, group: GroupId, index: u64) {
        let entry = self.entries.entry((group, index)).or_default();
        entry.victims.insert(at);
        entry.unrepaired.push(at);
        let views = world.running(at).map(|running| running.replication.inspect()).unwrap_or_default();
        entry.may_spread |= !views.iter().any(|view| view.group == group && view.live.contains(&index));
        self.since.get_or_insert(world.trace.elapsed());
        self.counts.damaged += 1;
    }

    /// Notes that a node's process is over.
    pub(crate) fn ended(&mut self, at: usize) {
        for entry in self.entries.values_mut() {
            entry.may_spread |= entry.victims.contains(&at);
        }
    }

    /// Counts the copies that are readable again.
    pub(crate) fn look(&mut self, world: &World, stores: &[Arc<SimStore>]) {
        for ((group, index), entry) in &mut self.entries {
            for at in entry.unrepaired.extract_if(.., |at| has_body(&stores[*at], *group, *index)) {
                world.trace.event(&name(at), format_args!("bodies of {group}/{index} are repaired"));
                self.counts.repaired += 1;
            }
        }
    }

    /// Returns whether the damage explains that a node lacks the bodies of an entry.
    pub(crate) fn explains(&self, at: usize, group: GroupId, index: u64) -> bool {
        self.entries.get(&(group, index)).is_some_and(|entry| entry.may_spread || entry.victims.contains(&at))
    }

    /// Returns whether a node has the only good copy of a damaged entry. It may have got it with a replica that has moved there.
    pub(crate) fn has_last_copy(&self, world: &World, stores: &[Arc<SimStore>], at: usize) -> bool {
        let left = world.left();
        let others = (0..stores.len()).filter(|other| *other != at && !left.contains(other));
        let others: Vec<SimStore> = others.map(|other| stores[other].backup()).collect();
        self.entries.keys().any(|(group, index)| {
            has_body(&stores[at], *group, *index) && !others.iter().any(|other| has_body(other, *group, *index))
        })
    }
}

impl Counts {
    /// Reads the counts from the line of a seed's summary that has them.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let (_, counts) = line.strip_suffix(" repaired")?.split_once(": ")?;
        let (damaged, repaired) = counts.split_once(" bodies damaged, ")?;
        Some(Counts { damaged: damaged.parse().ok()?, repaired: repaired.parse().ok()? })
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bodies damaged, {} repaired", self.damaged, self.repaired)
    }
}

impl Candidate {
    fn has_copy(&self, stores: &[Arc<SimStore>], group: GroupId, index: u64) -> bool {
        // Until a sync, the disk may have the entry of an earlier leader at that index.
        let read = |store: &SimStore| store.read_blob(group, index).ok().flatten();
        let durable = read(&self.durable);
        self.live.binary_search(&index).is_ok() && durable.is_some() && durable == read(&stores[self.at])
    }
}

/// Returns whether a store can read the bodies of an entry.
pub(crate) fn has_body(store: &SimStore, group: GroupId, index: u64) -> bool {
    store.read_blob(group, index).is_ok_and(|blob| blob.is_some())
}

/// Returns the replicas on these nodes that have messages, and that all running nodes know as voters which are to stay.
/// Their last `margin` entries do not count.
fn candidates(
    world: &World,
    stores: &[Arc<SimStore>],
    nodes: impl Iterator<Item = usize>,
    margin: u64,
) -> BTreeMap<GroupId, Vec<Candidate>> {
    let all = (0..stores.len()).filter_map(|at| world.running(at));
    let placements: Vec<_> = all.flat_map(|running| running.replication.status()).collect();
    let mut found = BTreeMap::<GroupId, Vec<Candidate>>::new();
    for at in nodes.filter(|at| !stores[*at].has_failed()) {
        let Some(running) = world.running(at) else { continue };
        let node = running.replication.node();
        for mut view in running.replication.inspect() {
            let applied = view.applied.map_or(0, |entry| entry.index);
            view.live.retain(|index| index + margin <= applied);
            let mut known = placements.iter().filter(|status| status.group == view.group);
            if !view.live.is_empty()
                && known.all(|status| status.members.contains(&node) && status.wanted.contains(&node))
            {
                found.entry(view.group).or_default().push(Candidate {
                    at,
                    live: view.live,
                    durable: stores[at].backup(),
                });
            }
        }
    }
    found
}
