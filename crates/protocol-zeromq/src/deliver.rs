//! Sends messages to PULL and SUB sockets. A PING follows each one, and its PONG is the acknowledgement.

use std::collections::VecDeque;

use broker_core::{
    OUTPUT_HIGH,
    driver::Inbox,
    request::{Disposition, Request, Settled, SettledList},
};
use message::multipart;
use types::SeqRange;
use zmtp_codec::Version;

use crate::{ZeroMqConnection, prefixes::Prefixes, wire::Wire};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Pull,
    /// Messages without a matching prefix are dropped.
    TemporarySub,
    /// Messages wait for the first prefix, and the client filters them. Nothing marks the last of its prefixes, so a
    /// filter here would drop backlog that it is about to ask for.
    DurableSub,
}

#[derive(Debug)]
pub(crate) struct Consumer {
    pub(crate) prefixes: Prefixes,
    mode: Mode,
    /// The number of the last PING.
    sent: u64,
    /// The deliveries before the unanswered PINGs, each with that number.
    held: VecDeque<(u64, Settled)>,
    arrived: SettledList,
}

impl Consumer {
    pub(crate) fn new(mode: Mode) -> Self {
        Consumer { prefixes: Prefixes::default(), mode, sent: 0, held: VecDeque::new(), arrived: SettledList::new() }
    }

    /// Sends or drops the next delivery. Returns `false` if there is none, or it has to wait.
    pub(crate) fn send_next(&mut self, inbox: &mut Inbox<ZeroMqConnection>, wire: &mut Wire) -> bool {
        if wire.output.bytes() >= OUTPUT_HIGH || (self.mode == Mode::DurableSub && self.prefixes.is_empty()) {
            return false;
        }
        let Some((_, delivery)) = inbox.next_delivery() else { return false };
        let frames = match self.mode {
            Mode::Pull => multipart::frames(&delivery.message),
            Mode::TemporarySub | Mode::DurableSub => multipart::frames_with_topic(&delivery.message),
        };
        if self.mode != Mode::TemporarySub || self.prefixes.matches(&frames[0]) {
            wire.send(frames);
        }
        if !delivery.no_ack {
            self.sent += 1;
            let settled =
                Settled { consumer: delivery.consumer, queue: delivery.queue, range: SeqRange::one(delivery.seq) };
            self.held.push_back((self.sent, settled));
            match wire.server.version() {
                Some(Version::V30) => self.note_arrived(self.sent),
                _ => wire.server.ping(self.sent, wire.output.buffer()),
            }
        }
        true
    }

    /// Notes that the client has all messages before this PING. libzmq may skip the answers to earlier ones.
    pub(crate) fn note_arrived(&mut self, ping: u64) {
        let count = self.held.partition_point(|(number, _)| *number <= ping);
        for (_, one) in self.held.drain(..count) {
            match self.arrived.last_mut() {
                Some(run) if run.queue == one.queue && run.range.last + 1 == one.range.first => run.range.last += 1,
                _ => self.arrived.push(one),
            }
        }
    }

    pub(crate) fn take_acks(&mut self) -> Option<Request> {
        let deliveries = std::mem::take(&mut self.arrived);
        (!deliveries.is_empty()).then_some(Request::Settle {
            disposition: Disposition::Ack,
            deliveries,
            transactional: false,
        })
    }

    pub(crate) fn unacknowledged(&self) -> u64 {
        self.held.len().try_into().unwrap_or(u64::MAX)
    }
}
