//! Waits until a migration is complete, counts both clusters, and removes what the migration has added.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, bail, ensure};

use super::{
    Migration, POLL_INTERVAL, SETTLE_TIME,
    count::{Count, Tally},
    documents::Definitions,
    holds::HOLD,
    in_parallel,
    shovels::{Clients, Direction, PREFIX, Phase},
    status::Status,
};
use crate::{
    client::{Error, part},
    output::Format,
    terminal,
};

impl Migration<'_> {
    pub(super) fn finish(&self, wait: Duration, ignores_clients: bool, format: Format) -> Result<String> {
        let direction = self.direction()?;
        let status = self.drain(direction, wait, ignores_clients)?;
        let (old, new) = self.definitions()?;
        let expired = self.expired(&new)?;
        let count = Count::of(status, if direction == Direction::Back { &old } else { &new });
        self.clean_up(&old, &new, direction)?;
        let report = count.verdict(format)?;
        if let Some((vhost, queue)) = expired.first() {
            bail!(
                "the migration has ended, but queues that can expire vanished from the source ({}), first '{}' in virtual \
                 host '{}'. Any messages that they still had are lost; the other queues are moved",
                expired.len(),
                terminal::visible(queue),
                terminal::visible(vhost)
            );
        }
        Ok(report)
    }

    /// Returns the status once it has had no obstacle for a while.
    fn drain(&self, direction: Direction, wait: Duration, ignores_clients: bool) -> Result<Status> {
        let phase = if direction == Direction::Back { Phase::Back } else { Phase::Drain };
        let mut clients = if ignores_clients { Clients::Left } else { Clients::Remain };
        let mut tally = Tally::starting_with(&self.links()?, direction);
        let mut synced = self.sync(phase, clients)?;
        let begin = Instant::now();
        let mut busy_at = begin;
        let mut synced_at = begin;
        let mut connected_at = begin;
        let mut shown = String::new();
        loop {
            let asked_at = Instant::now();
            let mut status = self.status_of(direction, &synced.delays)?;
            tally.add_earlier_runs(&mut status.queues);
            // Listing many queues is work for both clusters, so it takes at most half of the time.
            let pause = asked_at.elapsed().max(POLL_INTERVAL);
            let obstacle = status.obstacle(ignores_clients);
            if let Some(obstacle) = &obstacle {
                ensure!(
                    begin.elapsed() < wait,
                    "the migration is not finished: {obstacle}. The shovels go on; run `migrate finish` again. \
                     --skip leaves a queue out"
                );
                busy_at = Instant::now();
            }
            let line =
                format!("{}: {}", status.total(), obstacle.as_deref().unwrap_or("checking that nothing more comes"));
            if line != shown {
                terminal::complain(&line);
                shown = line;
            }
            // Queues may have been declared or deleted meanwhile, and a delay queue may have got a consumer.
            let is_settled = asked_at.saturating_duration_since(busy_at) >= SETTLE_TIME;
            let may_change = obstacle.is_some() && (status.trouble().is_some() || !synced.delays.is_empty());
            if status.has_clients() {
                connected_at = Instant::now();
            }
            // RabbitMQ lists a new connection late. The decision is final, since each change restarts shovels.
            let have_left =
                clients == Clients::Remain && asked_at.saturating_duration_since(connected_at) >= SETTLE_TIME / 2;
            if have_left {
                clients = Clients::Left;
            }
            if is_settled || have_left || (may_change && synced_at.elapsed() >= SETTLE_TIME) {
                synced = self.sync(phase, clients)?;
                if is_settled && !synced.has_changed {
                    return Ok(status);
                }
                synced_at = Instant::now();
                if synced.has_changed {
                    busy_at = synced_at;
                }
            }
            thread::sleep(pause);
        }
    }

    fn clean_up(&self, old: &Definitions, new: &Definitions, direction: Direction) -> Result<()> {
        let mut streams = self.streams(old, new, false)?;
        streams.advance(&self.links()?);
        self.new.post_for("definitions", &streams.definitions())?;
        // The shovels that keep queues alive are deleted late. One stays until the end, so that the command can be repeated.
        let mut shovels = self.shovels(new)?;
        shovels.sort_by_key(|one| (one.direction == direction, one.settings.dest_keep_alive.is_some()));
        let last = shovels.pop();
        let (late, early): (Vec<_>, Vec<_>) =
            shovels.into_iter().partition(|shovel| shovel.settings.dest_keep_alive.is_some());
        in_parallel(&early, |shovel| self.delete_shovel(&shovel.key))?;
        let own = |definitions: &Definitions, prefix: &str| -> Vec<String> {
            let own =
                definitions.exchanges.iter().filter(|one| self.includes(&one.vhost) && one.name.starts_with(prefix));
            own.map(|one| format!("exchanges/{}/{}", part(&one.vhost), part(&one.name))).collect()
        };
        in_parallel(&own(old, PREFIX), |path| self.old.delete(path))?;
        in_parallel(&own(new, HOLD), |path| self.delete(path))?;
        self.restore_exchanges(if direction == Direction::Back { old } else { new }, direction)?;
        in_parallel(&late, |shovel| self.delete_shovel(&shovel.key))?;
        self.hold_old_queues(old, &[])?;
        self.release_holds(new)?;
        last.map(|shovel| self.delete_shovel(&shovel.key)).transpose()?;
        self.forget_copied(new)
    }

    /// Deletes an object of this cluster, unless it is gone already.
    pub(super) fn delete(&self, path: &str) -> Result<()> {
        match self.new.delete(path, None) {
            Ok(()) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
