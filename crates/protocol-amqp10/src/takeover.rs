//! Gives a durable subscription to a second connection only if the first does not answer.
//!
//! The newcomer asks the queue again and again, and each time the queue tells the holder's connection. That asks its client for a
//! frame, and gives the subscription up once the client has been silent for too long. Most clients ignore the question, so the
//! limit leaves room for their next heartbeat, which Proton sends as late as the announced quarter of the idle timeout allows.

use std::collections::BTreeMap;

use amqp10_codec::{Error, condition};
use amqp10_connection::LinkId;
use types::{ShortStr, Timestamp};

use crate::{Amqp10Connection, link::Step, source::Receiving};

/// The time between two attempts of a newcomer. Unit: milliseconds.
const RETRY_MS: u64 = 1000;
/// The attempts beyond the limit of silence, in which the holder gives up and its messages return.
const LAST_ATTEMPTS: u64 = 2;

/// The contests in which a connection's links take part.
#[derive(Debug, Default)]
pub(crate) struct Takeovers {
    newcomers: BTreeMap<LinkId, Newcomer>,
    /// The links whose subscription another connection has just asked for.
    pub(crate) contested: Vec<LinkId>,
}

#[derive(Debug, Default)]
struct Newcomer {
    attempts: u64,
    /// The link and its queue, between two attempts.
    waiting: Option<(Receiving, ShortStr)>,
    /// Set with the first flush after a refusal.
    retry_at: Option<Timestamp>,
}

impl Takeovers {
    pub(crate) fn forget(&mut self, id: LinkId) {
        self.newcomers.remove(&id);
    }

    pub(crate) fn due_at(&self) -> Option<Timestamp> {
        self.newcomers.values().filter_map(|newcomer| newcomer.retry_at).min()
    }
}

impl Amqp10Connection {
    /// Has a link that was refused try again, until the holder has had its time to answer.
    pub(crate) fn contest_again(&mut self, link: Receiving, queue: ShortStr, refusal: Error) -> Step {
        let attempts_max = self.silence_ms_max().div_ceil(RETRY_MS) + LAST_ATTEMPTS;
        if self.links.get(&link.id).is_none_or(|link| link.ending.is_some()) {
            return Ok(());
        }
        let newcomer = self.takeovers.newcomers.entry(link.id).or_default();
        if newcomer.attempts >= attempts_max {
            return Err(refusal);
        }
        newcomer.attempts += 1;
        newcomer.waiting = Some((link, queue));
        Ok(())
    }

    /// Repeats the attempts that are due, and answers those of other connections.
    pub(crate) fn advance_takeovers(&mut self, now: Timestamp) {
        for id in std::mem::take(&mut self.takeovers.contested) {
            self.defend(id, now);
        }
        let mut due = Vec::new();
        for newcomer in self.takeovers.newcomers.values_mut().filter(|newcomer| newcomer.waiting.is_some()) {
            if *newcomer.retry_at.get_or_insert_with(|| now.plus_ms(RETRY_MS)) <= now {
                newcomer.retry_at = None;
                due.extend(newcomer.waiting.take());
            }
        }
        for (link, queue) in due {
            let id = link.id;
            let step = self.consume(link, queue);
            self.proceed(id, step);
        }
    }

    fn defend(&mut self, id: LinkId, now: Timestamp) {
        let (silence_ms, silence_ms_max) = (self.wire.conn.silence_ms(now), self.silence_ms_max());
        let Some(link) = self.links.get_mut(&id) else { return };
        if link.asked_at.is_none_or(|at| at.plus_ms(silence_ms) <= now) {
            link.asked_at = Some(now);
            return self.wire.conn.ask_for_flow(id);
        }
        // Without heartbeats, a client that is alive may be silent for ever.
        if silence_ms_max > 0 && silence_ms >= silence_ms_max {
            self.proceed(id, Err(stolen()));
            // The link's end gives the subscription up, and a silent client causes no further turn.
            self.act();
        }
    }

    /// Returns a third of the idle timeout. Unit: milliseconds.
    fn silence_ms_max(&self) -> u64 {
        u64::from(self.config.connection.idle_timeout_s) * 1000 / 3
    }
}

/// Returns the error that ends the holder's link.
pub(crate) fn stolen() -> Error {
    Error::new(condition::STOLEN, "another connection with the same client id has taken the subscription over")
}
