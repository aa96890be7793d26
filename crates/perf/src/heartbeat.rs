//! Heartbeats, if the command line asks for them: one is sent twice per interval, and a broker that is silent for two
//! intervals counts as lost. Over AMQP 1.0 the broker may also demand them.

use std::{future::pending, time::Duration};

use anyhow::{Result, bail};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use crate::client::Client;

/// The heartbeat of one connection.
#[derive(Debug)]
pub(crate) struct Heartbeat {
    ticks: Option<Interval>,
    /// The silence after which the connection is lost; zero if it never is.
    silence_max: Duration,
    reads: u64,
    silence: Duration,
}

impl Heartbeat {
    /// Makes the heartbeat of a connection. It never beats if neither side wants it to.
    pub(crate) fn new(client: &Client) -> Self {
        let interval = Duration::from_secs(client.heartbeat_s.into());
        let demanded = client.amqp10.as_ref().and_then(|amqp10| amqp10.client.heartbeat_interval());
        let period = (!interval.is_zero()).then(|| interval / 2).into_iter().chain(demanded).min();
        let ticks = period.map(|period| {
            let mut ticks = interval_at(Instant::now() + period, period);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            ticks
        });
        Heartbeat { ticks, silence_max: 2 * interval, reads: 0, silence: Duration::ZERO }
    }

    /// Waits for the next beat; for ever without heartbeats. May be dropped and called again.
    pub(crate) async fn due(&mut self) {
        match &mut self.ticks {
            Some(ticks) => {
                ticks.tick().await;
            }
            None => pending().await,
        }
    }

    /// Sends a heartbeat unless other output waits, and checks that the broker has sent something.
    ///
    /// # Errors
    /// When the broker was silent for two intervals.
    pub(crate) fn beat(&mut self, client: &mut Client) -> Result<()> {
        let (period, reads) = (self.ticks.as_ref().map_or(Duration::ZERO, Interval::period), client.link.reads());
        self.silence = if reads == self.reads { self.silence + period } else { Duration::ZERO };
        self.reads = reads;
        if !self.silence_max.is_zero() && self.silence >= self.silence_max {
            bail!("the broker was silent for {} s", self.silence_max.as_secs());
        }
        if !client.link.has_output() {
            client.push_heartbeat();
        }
        Ok(())
    }
}
