//! The listener's calls, for every protocol with a single session.

use std::io;

use bytes::{Bytes, BytesMut};
use types::Timestamp;

use super::{Drain, Driver, SingleSession};
use crate::{Client, ProtocolConnection, TimeSlice, UNREAD_MAX};

/// How much input is read ahead while it has to wait. Unit: bytes.
const READ_AHEAD: usize = 64 * 1024;

/// The number of steps between two readings of the clock.
const STEPS_PER_READING: usize = 16;

/// Does all that can be done without waiting, for one time slice.
fn advance<P: SingleSession>(protocol: &mut P, slice: &mut TimeSlice) {
    let mut steps = 0_usize;
    while !protocol.driver().is_closed && protocol.step(slice) {
        if steps.is_multiple_of(STEPS_PER_READING) && slice.is_over() {
            let driver = protocol.driver_mut();
            driver.is_behind = !driver.is_closed;
        }
        steps += 1;
    }
    protocol.driver_mut().inbox.output_bytes = protocol.output_bytes();
}

impl<P: SingleSession> Driver<P> {
    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(self.now, now);
        self.now = now;
    }

    fn end_input(&mut self) {
        self.has_ended = true;
        self.core.client_mut().note_gone();
    }

    /// Starts the timer of [`SingleSession::reassure`] if a ping may be waiting unread.
    fn watch_unread_input(&mut self) {
        let is_unread = !self.is_reading || (!self.input.is_empty() && self.core.client().is_held_back());
        if is_unread && self.reassure_at.is_none() {
            self.reassure_at = self.reassure_ms.map(|ms| self.now.plus_ms(ms));
        }
    }
}

impl<P: SingleSession> ProtocolConnection for P {
    fn client(&self) -> &Client {
        self.driver().core.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.driver_mut().core.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        let driver = self.driver_mut();
        driver.tick(now);
        driver.timers.received(now);
        if is_end {
            driver.end_input();
        }
        if driver.skips_input {
            return bytes.clear();
        }
        driver.input.unsplit(bytes.split());
        advance(self, &mut TimeSlice::default());
    }

    fn on_mail(&mut self) {
        let Driver { core, inbox, .. } = self.driver_mut();
        core.on_mail(inbox);
        advance(self, &mut TimeSlice::default());
    }

    fn on_timeout(&mut self, now: Timestamp) {
        let driver = self.driver_mut();
        driver.tick(now);
        let is_due = driver.reassure_at.take_if(|at| *at <= now).is_some() && !driver.is_closed;
        let is_paused = !driver.is_reading || driver.core.client().is_held_back();
        driver.watch_unread_input();
        // A write to a closed socket would reset it, and lose its unread input.
        if is_due && is_paused && !self.client().is_gone() && self.output_bytes() == 0 {
            self.reassure();
        }
        if let Some(due) = self.driver().timers.due(now) {
            self.on_timer(due);
        }
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        let driver = self.driver();
        let own = self.next_step_at().filter(|_| !driver.is_closed);
        [driver.timers.next(driver.now), driver.reassure_at, own].into_iter().flatten().min()
    }

    fn is_behind(&self) -> bool {
        self.driver().is_behind
    }

    fn resume(&mut self) {
        self.driver_mut().is_behind = false;
        advance(self, &mut TimeSlice::default());
    }

    fn flush(&mut self, now: Timestamp) {
        self.driver_mut().tick(now);
        let mut slice = TimeSlice::default();
        loop {
            advance(self, &mut slice);
            let (stats, was_stalled) = (self.stats(), self.is_stalled());
            let Driver { core, inbox, .. } = self.driver_mut();
            inbox.stats = stats;
            let deliveries = inbox.delivery_count();
            core.flush(inbox);
            let has_results = inbox.has_events() || inbox.delivery_count() != deliveries;
            let has_work = has_results || (was_stalled && !self.is_stalled()) || self.flushed();
            if !has_work || self.driver().is_closed {
                break;
            }
        }
        let driver = self.driver_mut();
        if let Some((interval_ms, silence_ms)) = driver.heartbeats.take() {
            driver.timers.start_uneven_heartbeats(now, interval_ms, silence_ms);
        }
        driver.watch_unread_input();
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        if self.output_bytes() > 0 {
            self.take_output(pieces);
            let driver = self.driver_mut();
            driver.timers.sent(driver.now);
            driver.inbox.output_bytes = 0;
        }
    }

    fn unsent_bytes(&self) -> usize {
        self.output_bytes()
    }

    fn unfinished_bytes(&self) -> usize {
        self.driver().input.len() + self.decoder_bytes()
    }

    fn wants_input(&self) -> bool {
        let (driver, client) = (self.driver(), self.client());
        let read_ahead = if client.is_open() { READ_AHEAD } else { driver.login_bytes_max };
        let has_room = (!self.is_stalled() || driver.input.len() < read_ahead) && self.output_bytes() < UNREAD_MAX;
        driver.is_closed || (has_room && !driver.is_behind && client.may_read())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        let driver = self.driver_mut();
        driver.tick(now);
        driver.is_reading = is_reading;
        driver.timers.set_reading(now, is_reading);
        driver.watch_unread_input();
    }

    fn awaits_socket_drain(&self) -> bool {
        self.driver().drain == Drain::Awaited
    }

    fn socket_drained(&mut self) {
        self.driver_mut().drain = Drain::Done;
    }

    fn shut_down(&mut self, reason: &str) {
        self.force_close(reason);
    }

    fn is_closed(&self) -> bool {
        let driver = self.driver();
        driver.is_closed && (!driver.keeps_socket || driver.has_ended)
    }

    fn log_end(&self, error: Option<&io::Error>) {
        match (self.ending(), error) {
            (Some((reason, is_fault)), _) => self.client().log_end(reason, is_fault),
            (None, Some(error)) => self.client().log_end(&format!("the connection failed: {error}"), false),
            (None, None) => self.client().log_end("the connection was lost", false),
        }
    }

    fn disconnect(&mut self) {
        self.driver_mut().end_input();
        advance(self, &mut TimeSlice::default());
    }

    fn wants_last_input(&self) -> bool {
        false
    }

    fn is_finished(&self) -> bool {
        self.driver().core.is_finished()
    }

    fn trim(&mut self) {
        self.shrink();
        let driver = self.driver_mut();
        if driver.input.is_empty() {
            driver.input = BytesMut::new();
        }
        driver.inbox.trim();
        driver.core.trim();
    }
}
