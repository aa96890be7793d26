//! Draws the shovels and the federation of a run, from random numbers of its own, so that other seeds' plans stay the same.

use std::time::Duration;

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};

use super::{Fault, Plan};

/// Makes these random numbers differ from the others of the same seed.
const LINKS: u64 = 0x7368_6f76_656c_7321;

/// The links of a run. Their queues are moved, and the leadership of their groups is transferred.
#[derive(Clone, Debug)]
pub(crate) struct LinksPlan {
    pub(crate) routes: Vec<Route>,
    /// Set if nothing fails, so that messages have to keep their order. Such a run has no other clients.
    pub(crate) is_ordered: bool,
}

/// One link. Its source and its destination have its name, each in its own virtual host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(crate) name: &'static str,
    pub(crate) source: Source,
    pub(crate) is_source_remote: bool,
    pub(crate) is_destination_remote: bool,
    pub(crate) prefetch: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Queue,
    Stream,
    FederatedExchange,
}

impl Route {
    pub(crate) fn is_exactly_once(&self) -> bool {
        self.source != Source::FederatedExchange && !self.is_source_remote && !self.is_destination_remote
    }
}

impl Plan {
    /// Adds links to two of sixteen seeds, which have neither a fan-out nor expectations about disks.
    pub(super) fn draw_links(&mut self) {
        let is_ordered = match self.seed % 16 {
            _ if self.has_backups => return,
            12 => false,
            14 => true,
            _ => return,
        };
        let mut random = SmallRng::seed_from_u64(self.seed ^ LINKS);
        self.links = Some(LinksPlan { routes: draw_routes(&mut random), is_ordered });
        self.has_moves = true;
        self.shards = self.shards.max(2);
        if is_ordered {
            // More nodes would only make the run slower.
            self.founders = 3;
            self.nodes = self.founders;
            self.streams = None;
            self.work = Duration::from_secs(25);
            // Slow commits prolong moves, and the time that a link needs to stop.
            let by = Duration::from_millis(*[0, 50, 150, 300].choose(&mut random).unwrap_or(&0));
            self.faults = vec![(Duration::from_secs(5), Fault::SlowSyncs { by })];
        }
    }
}

fn draw_routes(random: &mut SmallRng) -> Vec<Route> {
    let remote_ends = [(true, false), (false, true), (true, true)];
    let kinds: [(_, _, &[(bool, bool)]); 5] = [
        ("local-queue", Source::Queue, &[(false, false)]),
        ("local-stream", Source::Stream, &[(false, false)]),
        ("remote-queue", Source::Queue, &remote_ends),
        ("remote-stream", Source::Stream, &remote_ends),
        ("federated", Source::FederatedExchange, &[(true, false), (false, false)]),
    ];
    let mut routes = Vec::new();
    for (name, source, ends) in kinds {
        let (is_source_remote, is_destination_remote) = ends[random.random_range(0..ends.len())];
        let prefetch = *[10, 50, 1000].choose(random).unwrap_or(&10);
        routes.push(Route { name, source, is_source_remote, is_destination_remote, prefetch });
    }
    routes
}
