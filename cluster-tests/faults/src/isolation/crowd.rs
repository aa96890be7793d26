//! The connections of a tenant, all driven by one thread so that they leave CPU time to the nodes.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, bail, ensure};

use super::{KIB, client::Spec, connection::Connection, verdict::Verdict};

/// The time in which the broker must do what a cell waits for.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);
/// The pause after a round in which no connection has transferred anything.
const IDLE_PAUSE: Duration = Duration::from_millis(1);
/// The most bytes that one read takes.
const READ_BYTES: usize = 256 * KIB;
/// The most handshakes at once, which is less than a listener's backlog.
const HANDSHAKES_MAX: usize = 50;

/// Connections that read and write only while one of the methods runs.
pub(super) struct Crowd {
    pub(super) connections: Vec<Connection>,
    buffer: Vec<u8>,
}

impl Crowd {
    /// Connects clients, and waits until all are ready for their roles.
    pub(super) fn open(specs: impl IntoIterator<Item = Spec>) -> Result<Self> {
        let mut crowd = Crowd { connections: Vec::new(), buffer: vec![0; READ_BYTES] };
        for batch in Vec::from_iter(specs).chunks(HANDSHAKES_MAX) {
            for spec in batch {
                crowd.connections.push(Connection::open(spec.clone())?);
            }
            crowd.wait_for_all("ready", |one| one.progress.is_ready)?;
        }
        Ok(crowd)
    }

    /// Sets the number of messages or declarations that each client is to send in all.
    pub(super) fn set_target(&mut self, target: usize) {
        self.connections.iter_mut().for_each(|one| one.target = target);
    }

    pub(super) fn sum(&self, count: impl Fn(&Connection) -> usize) -> usize {
        self.connections.iter().map(count).sum()
    }

    pub(super) fn all(&self, holds: impl Fn(&Connection) -> bool) -> bool {
        self.connections.iter().all(holds)
    }

    /// Lets each connection read and write once.
    pub(super) fn poll(&mut self) {
        if self.connections.iter_mut().map(|one| one.poll(&mut self.buffer)).sum::<usize>() == 0 {
            thread::sleep(IDLE_PAUSE);
        }
    }

    /// Runs until the condition holds or the time is over, and returns whether it holds.
    pub(super) fn run_until(&mut self, limit: Duration, holds: impl Fn(&Self) -> bool) -> bool {
        let began = Instant::now();
        while !holds(self) && began.elapsed() < limit {
            self.poll();
        }
        holds(self)
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    /// Runs until `is_done` holds, or until a count has not changed for `quiet`, and at most for [`TIMEOUT`].
    pub(super) fn run_while_growing(
        &mut self,
        quiet: Duration,
        count: impl Fn(&Self) -> usize,
        is_done: impl Fn(&Self) -> bool,
    ) {
        let began = Instant::now();
        while !is_done(self) && began.elapsed() < TIMEOUT {
            let before = count(self);
            if !self.run_until(quiet, |crowd| count(crowd) != before || is_done(crowd)) {
                return;
            }
        }
    }

    /// Runs until all connections are in a state. Fails if one ends.
    pub(super) fn wait_for_all(&mut self, state: &str, holds: impl Fn(&Connection) -> bool) -> Result<()> {
        let is_in_time = self.run_until(TIMEOUT, |crowd| crowd.all(|one| holds(one) || one.ended.is_some()));
        self.check_connected()?;
        ensure!(is_in_time, "a client is not {state} within {TIMEOUT:?}");
        Ok(())
    }

    pub(super) fn check_connected(&self) -> Result<()> {
        match self.connections.iter().find_map(|one| one.ended.as_ref()) {
            Some(reason) => bail!("a client is disconnected: {reason}"),
            None => Ok(()),
        }
    }

    /// Notes how many connections have ended, with the reason of one.
    pub(super) fn note_ended(&self, verdict: &mut Verdict) {
        let reasons: Vec<_> = self.connections.iter().filter_map(|one| one.ended.as_ref()).collect();
        if let Some(reason) = reasons.first() {
            verdict.note(format!("{} disconnected ({reason})", reasons.len()));
        }
    }
}
