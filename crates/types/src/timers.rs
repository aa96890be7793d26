//! The timers of a connection: its handshake, heartbeats in both directions, and its closing.

use crate::Timestamp;

/// The number of heartbeat intervals without a byte after which a peer is dead. AMQP 0-9-1 says two, but RabbitMQ
/// checks once per interval and so closes after two to three. Clients rely on that: some are silent for a little more
/// than two.
const SILENT_INTERVALS: u64 = 3;
/// A timer that is looked at so much too late shows that the process stood still; a busy process is late by
/// milliseconds. Even with the shortest heartbeats, of a second, a shorter standstill cannot make a healthy client seem
/// silent.
const STANDSTILL_MS: u64 = 500;
/// How long the process may take after a standstill to read what has arrived meanwhile.
const CATCH_UP_MS: u64 = 1000;

/// What has to be dealt with because a timer has run out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// The handshake took too long.
    Handshake,
    /// The peer sent nothing for three heartbeat intervals.
    PeerSilent,
    /// Closing took too long.
    Close,
    /// Nothing was sent for half an interval.
    SendHeartbeat,
}

/// The timers of one connection.
#[derive(Clone, Debug)]
pub struct Timers {
    handshake: Countdown,
    /// Zero without heartbeats.
    interval_ms: u64,
    /// The silence after which the peer is dead; zero: never.
    silence_ms: u64,
    received: Timestamp,
    sent: Timestamp,
    reading: bool,
    close: Countdown,
}

#[derive(Clone, Copy, Debug)]
enum Countdown {
    Off,
    /// Runs from the next moment that is known: the broker's calls carry no time.
    Requested(u64),
    At(Timestamp),
}

impl Countdown {
    /// Gives it more time.
    fn extend(&mut self, more_ms: u64) {
        if let Countdown::At(at) = self {
            *at = at.plus_ms(more_ms);
        }
    }

    /// Lets it run from `now` on, if it was requested.
    fn begin(&mut self, now: Timestamp) {
        if let Countdown::Requested(ms) = *self {
            *self = Countdown::At(now.plus_ms(ms));
        }
    }

    /// When it runs out, if it runs.
    fn at(self) -> Option<Timestamp> {
        match self {
            Countdown::At(at) => Some(at),
            Countdown::Off | Countdown::Requested(_) => None,
        }
    }

    /// When it wants to be looked at: at once when it does not run yet.
    fn next(self, now: Timestamp) -> Option<Timestamp> {
        match self {
            Countdown::Requested(_) => Some(now),
            Countdown::Off | Countdown::At(_) => self.at(),
        }
    }
}

impl Timers {
    /// Starts the timer of the handshake.
    pub fn new(now: Timestamp, handshake_timeout_ms: u64) -> Self {
        let handshake = Countdown::At(now.plus_ms(handshake_timeout_ms));
        Timers {
            handshake,
            interval_ms: 0,
            silence_ms: 0,
            received: now,
            sent: now,
            reading: true,
            close: Countdown::Off,
        }
    }

    /// Notes that it is `now`; `before` is the last time that was known.
    ///
    /// When a timer ran out in between and nobody looked for long, the process stood still: it was stopped, or its
    /// machine was. What the client has sent since lies unread, so that time does not count against it.
    pub fn tick(&mut self, before: Timestamp, now: Timestamp) {
        let due = self.next(before).unwrap_or(now).max(before);
        let late_ms = now.0.saturating_sub(due.0);
        if late_ms >= STANDSTILL_MS {
            let more_ms = late_ms + CATCH_UP_MS;
            self.received = self.received.plus_ms(more_ms);
            self.handshake.extend(more_ms);
            self.close.extend(more_ms);
        }
        self.handshake.begin(now);
        self.close.begin(now);
    }

    /// Holds the timer of the handshake while the broker checks a login: the client is not to blame for that time.
    pub fn hold_handshake(&mut self) {
        self.handshake = Countdown::Off;
    }

    /// Starts the timer of the handshake anew.
    pub fn resume_handshake(&mut self, handshake_timeout_ms: u64) {
        self.handshake = Countdown::Requested(handshake_timeout_ms);
    }

    /// Stops the timer of the handshake.
    pub fn opened(&mut self) {
        self.handshake = Countdown::Off;
    }

    /// Starts heartbeats at the interval that both sides agreed on; zero means none.
    pub fn start_heartbeats(&mut self, now: Timestamp, interval_s: u16) {
        let interval_ms = u64::from(interval_s) * 1000;
        self.start_uneven_heartbeats(now, interval_ms, SILENT_INTERVALS * interval_ms);
    }

    /// Starts to send two heartbeats in each `interval_ms`, and takes a peer for dead after `silence_ms`. Zero turns either off.
    pub fn start_uneven_heartbeats(&mut self, now: Timestamp, interval_ms: u64, silence_ms: u64) {
        (self.interval_ms, self.silence_ms) = (interval_ms, silence_ms);
        self.received = now;
        self.sent = now;
    }

    /// Stops all timers but that of closing, which starts to run.
    pub fn start_close(&mut self, timeout_ms: u64) {
        self.handshake = Countdown::Off;
        (self.interval_ms, self.silence_ms) = (0, 0);
        self.close = Countdown::Requested(timeout_ms);
    }

    /// Stops all timers.
    pub fn stop(&mut self) {
        self.handshake = Countdown::Off;
        (self.interval_ms, self.silence_ms) = (0, 0);
        self.close = Countdown::Off;
    }

    /// Notes that bytes have come from the peer.
    pub fn received(&mut self, now: Timestamp) {
        self.received = now;
    }

    /// Returns how long no bytes have come; zero while they are not read. Unit: milliseconds.
    pub fn silent_for_ms(&self, now: Timestamp) -> u64 {
        if self.reading { now.0.saturating_sub(self.received.0) } else { 0 }
    }

    /// Notes that bytes have been sent to the peer.
    pub fn sent(&mut self, now: Timestamp) {
        self.sent = now;
    }

    /// Notes whether the peer's bytes are read. While they are not, the peer is not taken for silent.
    pub fn set_reading(&mut self, now: Timestamp, reading: bool) {
        if reading && !self.reading {
            self.received = now;
        }
        self.reading = reading;
    }

    /// When the next timer runs out. `now` is the last time that was known.
    pub fn next(&self, now: Timestamp) -> Option<Timestamp> {
        [self.handshake.next(now), self.close.next(now), self.silent_at(), self.heartbeat_at()]
            .into_iter()
            .flatten()
            .min()
    }

    /// The gravest matter that is due at `now`.
    pub fn due(&self, now: Timestamp) -> Option<Due> {
        let by_gravity = [
            (self.close.at(), Due::Close),
            (self.handshake.at(), Due::Handshake),
            (self.silent_at(), Due::PeerSilent),
            (self.heartbeat_at(), Due::SendHeartbeat),
        ];
        by_gravity.into_iter().find(|(at, _)| at.is_some_and(|at| at <= now)).map(|(_, due)| due)
    }

    fn silent_at(&self) -> Option<Timestamp> {
        (self.silence_ms > 0 && self.reading).then(|| self.received.plus_ms(self.silence_ms))
    }

    fn heartbeat_at(&self) -> Option<Timestamp> {
        (self.interval_ms > 0).then(|| self.sent.plus_ms(self.interval_ms / 2))
    }
}
