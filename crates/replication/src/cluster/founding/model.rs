//! Founders under everything that can happen to them at once: answers that do not come, restarts, and disks that are
//! replaced, with and without a note of the cluster outside of the disks.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng, rngs::StdRng};
use storage::sim::{SimStore, SyncMode};

use super::{
    tests::{NAMES, config},
    *,
};

const RUNS: u64 = 400;
const STEPS: usize = 80;

/// A node: its disk, and its process.
struct Founder3 {
    name: &'static str,
    disk: Arc<dyn LogStore>,
    process: Founding,
}

impl Founder3 {
    fn new(name: &'static str, noted: &str) -> Self {
        let disk: Arc<dyn LogStore> = Arc::new(SimStore::new(SyncMode::Immediate));
        Founder3 { name, process: start(name, &disk, noted), disk }
    }

    fn cluster(&self) -> Option<Bytes> {
        self.process.record.read().as_ref().map(|record| record.cluster_id.clone())
    }
}

fn start(name: &str, disk: &Arc<dyn LogStore>, noted: &str) -> Founding {
    Founding::open(&config(name), disk).unwrap().knowing(noted)
}

/// One node asks those that it reaches, and does what follows.
fn ask(nodes: &[Founder3], asking: usize, reached: [bool; 3]) {
    let node = &nodes[asking];
    if node.cluster().is_some() {
        return;
    }
    let (mut answered, mut missing) = (node.process.own_answer(), Vec::new());
    for founder in node.process.others() {
        let at = nodes.iter().position(|other| other.name == founder.name).unwrap();
        let reply = reached[at].then(|| nodes[at].process.answer(&node.process.request()));
        match node.process.hear(founder, reply, &mut answered, &mut missing) {
            Heard::Nothing => {}
            Heard::Record(record) => return take(node, *record),
            // It would be let in as a new member of that cluster, and found none.
            Heard::Cluster(_) => return,
        }
    }
    if let Some(record) = node.process.agreed(&answered, &mut missing) {
        take(node, record);
    }
}

fn take(node: &Founder3, record: FoundReply) {
    node.disk.write_node_value(CLUSTER, record.encode_to_vec().into()).unwrap();
    *node.process.record.write() = Some(record);
}

/// The cluster that can serve clients: two of three nodes have its record.
fn at_work(nodes: &[Founder3]) -> Option<Bytes> {
    let clusters = nodes.iter().filter_map(Founder3::cluster);
    clusters.into_iter().find(|id| nodes.iter().filter(|node| node.cluster().as_ref() == Some(id)).count() >= 2)
}

/// Runs one history. Returns how many clusters there were, one after the other.
fn run(seed: u64, is_noted: bool) -> usize {
    let mut random = StdRng::seed_from_u64(seed);
    let mut noted = String::new();
    let mut nodes = NAMES.map(|name| Founder3::new(name, ""));
    let mut founded = BTreeSet::new();
    for _ in 0..STEPS {
        let at = random.random_range(0..NAMES.len());
        let before: BTreeSet<_> = nodes.iter().filter_map(Founder3::cluster).collect();
        match random.random_range(0..20) {
            0 => nodes[at].process = start(NAMES[at], &nodes[at].disk, &noted),
            1 => nodes[at] = Founder3::new(NAMES[at], &noted),
            2 => nodes = NAMES.map(|name| Founder3::new(name, &noted)),
            _ => ask(&nodes, at, std::array::from_fn(|_| random.random_bool(0.8))),
        }
        let after: BTreeSet<_> = nodes.iter().filter_map(Founder3::cluster).collect();
        assert!(after.len() <= 1, "seed {seed}: two clusters at a time");
        assert!(before.is_empty() || after.is_subset(&before), "seed {seed}: a second cluster beside the first");
        let is_other = |id: &Bytes| !noted.is_empty() && format!("{id:x}") != noted;
        assert!(!after.iter().any(is_other), "seed {seed}: another cluster than the one that was noted");
        founded.extend(after);
        if let Some(id) = at_work(&nodes).filter(|_| is_noted && noted.is_empty()) {
            noted = format!("{id:x}");
        }
    }
    founded.len()
}

#[test]
fn there_is_one_cluster_at_a_time_and_none_after_one_that_was_noted() {
    let counts = |is_noted| (0..RUNS).map(|seed| run(seed, is_noted)).collect::<Vec<_>>();
    let (with, without): (usize, usize) = (counts(true).iter().sum(), counts(false).iter().sum());
    assert!(without > with + with / 4, "the histories are too tame to show anything: {with} and {without} clusters");
}
