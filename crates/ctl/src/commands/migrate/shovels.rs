//! Aligns the definitions and the shovels of a migration with the queues that there are.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::{
    Migration,
    definitions::{Name, by_name},
    documents::{Definitions, Link, Parameter, Queue, Shovel},
    expiry::Expiring,
    in_parallel,
    old::Addresses,
    parameter::Setting,
    policies::Policies,
    scope,
};
use crate::{
    client::part,
    terminal::{self, visible},
};

pub(super) const CLUSTER_ID: &str = "global-parameters/internal_cluster_id";
/// The start of the names of the exchanges, policies and parameters that a migration adds.
pub(super) const PREFIX: &str = "quorate-migrate.";
/// The most shovels in one import, which is limited in size and time.
const IMPORT_SHOVELS: usize = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Forward,
    Back,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// A queue's messages come while it has a consumer here.
    OnDemand,
    Drain,
    Back,
}

/// Tells whether the cluster that is being left may still have consumers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clients {
    /// Messages that could expire at the destination stay until it has a consumer.
    Remain,
    Left,
}

pub(super) struct Synced {
    /// The queues and streams that are being moved.
    pub(super) queues: BTreeSet<Name>,
    /// Those of them whose messages stay until they are due.
    pub(super) delays: BTreeSet<Name>,
    pub(super) has_changed: bool,
}

impl Direction {
    pub(super) const ALL: [Direction; 2] = [Direction::Forward, Direction::Back];

    /// Returns the start of the names of its shovels.
    pub(super) fn prefix(self) -> &'static str {
        match self {
            Direction::Forward => "migrate: ",
            Direction::Back => "migrate back: ",
        }
    }

    /// Returns the direction of a parameter or a link that belongs to a migration.
    pub(super) fn of(component: &str, name: &str) -> Option<Self> {
        Direction::ALL.into_iter().find(|direction| component == "shovel" && name.starts_with(direction.prefix()))
    }
}

impl Phase {
    pub(super) fn direction(self) -> Direction {
        if self == Phase::Back { Direction::Back } else { Direction::Forward }
    }
}

impl Migration<'_> {
    /// Returns the direction of the migration that is running.
    pub(super) fn direction(&self) -> Result<Direction> {
        let links = scope::running_links(self.new)?;
        let running = links.iter().filter(|link| self.includes(&link.vhost));
        match Vec::from_iter(running.filter_map(Link::direction).collect::<BTreeSet<_>>())[..] {
            [direction] => Ok(direction),
            [] => bail!("no migration is running: `quorate ctl migrate start` begins one"),
            _ => bail!("virtual hosts are being moved in both directions: name one with --vhost"),
        }
    }

    /// Copies the definitions that are missing, and gives each queue its shovel for a phase.
    pub(super) fn sync(&self, phase: Phase, clients: Clients) -> Result<Synced> {
        self.skipped.store(self.new)?;
        let (old, new) = self.definitions()?;
        let shovels = self.shovels(&new)?;
        let mut present: BTreeMap<Name, &Shovel> = shovels.iter().map(|shovel| (shovel.key.clone(), shovel)).collect();
        if present.is_empty() {
            self.old.report_guess();
        }
        let addresses = self.addresses(&shovels);
        let mut streams = self.streams(&old, &new, self.old.offers_streams(&addresses))?;
        let links = self.links()?;
        // A shovel that gets another address forgets its offset.
        if present.iter().any(|((vhost, _), Shovel { settings, .. })| {
            !settings.uses_stream_protocol() && settings.remote_uris() != self.old.uris(vhost, &addresses.amqp)
        }) {
            streams.advance(&links);
        }
        // This comes before the missing streams are declared, since nothing shows afterwards that they were missing.
        for (shovel, Shovel { settings, .. }) in present.clone() {
            if settings.dest_mark.is_some() && streams.is_fresh(&(shovel.0.clone(), settings.src_queue.clone())) {
                self.delete_shovel(&shovel)?;
                present.remove(&shovel);
            }
        }
        self.new.post_for("definitions", &streams.definitions())?;
        let expiring = Expiring::of([&old, &new]);
        let source = if phase == Phase::Back { &new } else { &old };
        let delays = self.delay_queues(phase.direction(), source)?;
        let moved = Vec::from_iter(source.queues.iter().filter(|queue| self.moves(queue)));
        let old_expiries = self.hold_old_queues(&old, &moved)?;
        let (queues, destination) = match phase.direction() {
            Direction::Forward => (self.copy_forward(&old, &new, &expiring)?, &self.new_definitions()?),
            Direction::Back => (self.copy_back(&new, &old, &expiring)?, &old),
        };
        let declared = by_name(&destination.queues);
        let mut expired = self.report_deleted(&links, source, phase.direction());
        expired.retain(|key| {
            let shovel = present.get(&(key.0.clone(), prefixed(phase.direction().prefix(), &key.1)));
            shovel.is_some_and(|shovel| shovel.settings.src_expires.is_some())
                || declared.get(key).is_some_and(|queue| queue.has_argument("x-expires"))
        });
        // Their shovels, which are the only sign of them, are deleted next.
        self.record_expired(&expired)?;
        let policies = Policies::of(destination);
        let setting = Setting { phase, clients, addresses, streams, expiring, old_expiries, delays, policies };
        // A queue that the destination had before keeps its own arguments.
        let mut wanted = BTreeMap::new();
        for queue in &queues {
            let target = declared.get(&queue.key()).copied().unwrap_or(queue);
            wanted.extend(self.shovel(&setting, queue, target)?.map(|shovel| (shovel.key(), shovel)));
        }
        let has_changed = self.replace_shovels(&present, wanted, &links, phase.direction())?;
        Ok(Synced { queues: queues.iter().map(Queue::key).collect(), delays: setting.delays, has_changed })
    }

    /// Returns whether a shovel was added, changed or started.
    fn replace_shovels(
        &self,
        present: &BTreeMap<Name, &Shovel>,
        mut wanted: BTreeMap<Name, Parameter>,
        links: &[Link],
        direction: Direction,
    ) -> Result<bool> {
        let unwanted: Vec<_> = present.keys().filter(|name| !wanted.contains_key(name)).collect();
        in_parallel(&unwanted, |shovel| {
            let (vhost, name) = shovel;
            // A stream's shovel keeps its offset, in case the direction changes again.
            if present[shovel].settings.dest_mark.is_some() && !name.starts_with(direction.prefix()) {
                self.new.post_for(&format!("quorate/links/shovel/{}/{}/stop", part(vhost), part(name)), &json!({}))?;
                return Ok(());
            }
            self.delete_shovel(shovel)
        })?;
        let stopped: BTreeSet<_> = links.iter().filter(|link| link.is_stopped()).map(Link::key).collect();
        wanted.retain(|name, shovel| {
            stopped.contains(name) || present.get(name).is_none_or(|there| there.value != shovel.value)
        });
        let mut changed: Vec<Shovel> = wanted.values().filter_map(Shovel::of).collect::<Result<_>>()?;
        // Those that keep a queue from expiring must not wait for thousands of others.
        changed.sort_by_key(|shovel| shovel.settings.dest_keep_alive.is_none());
        for batch in changed.chunks(IMPORT_SHOVELS) {
            let parameters = Vec::from_iter(batch.iter().map(|shovel| &wanted[&shovel.key]));
            self.new.post_for("definitions?links=started", &json!({"parameters": parameters}))?;
        }
        Ok(!changed.is_empty())
    }

    /// Warns of the queues that have a shovel but are missing from the source, and returns them.
    pub(super) fn report_deleted(&self, links: &[Link], source: &Definitions, direction: Direction) -> BTreeSet<Name> {
        let mut deleted = BTreeSet::new();
        let queues = by_name(&source.queues);
        let own = links.iter().filter(|link| self.includes(&link.vhost) && link.direction() == Some(direction));
        for name in own.filter_map(Link::queue) {
            if !queues.contains_key(&name) {
                warn_of_deleted(&name);
                deleted.insert(name);
            }
        }
        deleted
    }

    pub(super) fn addresses(&self, shovels: &[Shovel]) -> Addresses {
        let mut in_use = Addresses::default();
        for Shovel { settings, .. } in shovels {
            let list = if settings.uses_stream_protocol() { &mut in_use.stream } else { &mut in_use.amqp };
            if list.is_empty() {
                *list = settings.remote_uris();
            }
        }
        self.old.addresses(in_use)
    }

    pub(super) fn delete_shovel(&self, (vhost, name): &Name) -> Result<()> {
        self.delete(&format!("parameters/shovel/{}/{}", part(vhost), part(name)))
    }

    /// Returns the shovels of this migration.
    pub(super) fn shovels(&self, new: &Definitions) -> Result<Vec<Shovel>> {
        new.parameters.iter().filter(|one| self.includes(&one.vhost)).filter_map(Shovel::of).collect()
    }
}

pub(super) fn warn_of_deleted((vhost, queue): &Name) {
    terminal::complain(&visible(&format!(
        "Warning: queue '{queue}' in virtual host '{vhost}' has expired or was deleted in the source, with any messages \
         that were not moved yet."
    )));
}

/// Returns a name of at most 255 bytes that no other queue gets.
pub(super) fn prefixed(prefix: &str, queue: &str) -> String {
    if prefix.len() + queue.len() <= 255 {
        format!("{prefix}{queue}")
    } else {
        format!("{prefix}{queue:.40} {}", hex::encode(Sha256::digest(queue)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_stay_apart_and_fit() {
        let [one, other] = ["a", "b"].map(|last| prefixed(PREFIX, &("𝄞".repeat(63) + last)));
        assert!(one != other && one.len() <= 255);
    }
}
