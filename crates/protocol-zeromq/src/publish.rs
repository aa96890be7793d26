//! Publishes the messages of PUSH, PUB, REQ and DEALER sockets, and answers those that are requests.

use std::collections::BTreeMap;

use broker_core::{Client, Failure, request::Publish};
use bytes::Bytes;
use message::{Format, multipart};
use tracing::warn;
use types::{SeqRange, ShortStr};
use zmtp_codec::SocketType;

use crate::{
    end::{Cause, End},
    wire::Wire,
};

/// The number of unanswered requests at which reading pauses.
const UNANSWERED_MAX: usize = 4096;
/// The most frames of an envelope before its delimiter.
const ENVELOPE_FRAMES_MAX: usize = 8;
/// The largest size of those together. Unit: bytes.
const ENVELOPE_BYTES_MAX: usize = 1024;

const OK: &str = "OK";
const NO_ROUTE: &str = "ERROR NO_ROUTE - no queue takes the message";
const NOT_CONFIRMED: &str = "ERROR NOT_CONFIRMED - a queue is full or has no majority";

/// The core's news of publishes, by their numbers.
#[derive(Debug)]
pub(crate) enum Outcome {
    Confirmed(SeqRange, bool),
    /// Its confirm follows.
    Unroutable(u64),
    Refused(u64, Failure),
}

#[derive(Debug)]
pub(crate) struct Publisher {
    socket_type: SocketType,
    /// Empty if the key is the name of a queue.
    exchange: ShortStr,
    key: Option<ShortStr>,
    published: u64,
    concluded: u64,
    unanswered: BTreeMap<u64, Unanswered>,
    has_warned: bool,
}

#[derive(Debug)]
struct Unanswered {
    envelope: Vec<Bytes>,
    reply: Option<Bytes>,
}

impl Publisher {
    pub(crate) fn new(socket_type: SocketType, exchange: ShortStr, key: Option<ShortStr>) -> Self {
        Publisher {
            socket_type,
            exchange,
            key,
            published: 0,
            concluded: 0,
            unanswered: BTreeMap::new(),
            has_warned: false,
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.unanswered.len() >= UNANSWERED_MAX
    }

    pub(crate) fn unconfirmed(&self) -> u64 {
        self.published.saturating_sub(self.concluded)
    }

    pub(crate) fn publish(&mut self, mut frames: Vec<Bytes>) -> Result<Publish, End> {
        let envelope = self.take_envelope(&mut frames)?;
        let mandatory = envelope.is_some() || self.exchange.is_empty();
        self.published += 1;
        self.unanswered.extend(envelope.map(|envelope| (self.published, Unanswered { envelope, reply: None })));
        let (routing_key, properties) = match (&self.key, self.socket_type) {
            (None, SocketType::Pub) => multipart::take_topic(&mut frames),
            (key, _) => (key.clone().unwrap_or_default(), multipart::properties(&frames)),
        };
        Ok(Publish {
            exchange: self.exchange.clone(),
            routing_key,
            mandatory,
            format: Format::Amqp091,
            properties,
            body: frames.into(),
            confirm_seq: Some(self.published),
            transactional: false,
            forward: None,
        })
    }

    /// Answers the oldest requests, as far as their outcome is known. A sender that gets no answers is disconnected if its
    /// later messages would be lost too.
    pub(crate) fn on_outcome(&mut self, outcome: Outcome, client: &Client, wire: &mut Wire) -> Result<(), End> {
        match outcome {
            Outcome::Confirmed(numbers, is_accepted) => {
                self.concluded += numbers.last - numbers.first + 1;
                let is_answered = self.set_reply(numbers, &if is_accepted { OK } else { NOT_CONFIRMED }.into());
                if !is_accepted && !is_answered && !std::mem::replace(&mut self.has_warned, true) {
                    let (user, vhost) = (client.user_name().to_string_lossy(), client.vhost().to_string_lossy());
                    let reason = "a queue is full or has no majority";
                    warn!(user, vhost, connection = client.serial(), reason, "messages of a ZeroMQ socket not stored");
                }
            }
            Outcome::Unroutable(number) => {
                if !self.set_reply(SeqRange::one(number), &NO_ROUTE.into()) {
                    return Err(
                        Cause::Temporary.with(format!("queue '{}' was deleted", self.key.clone().unwrap_or_default()))
                    );
                }
            }
            Outcome::Refused(number, failure) => {
                self.concluded += 1;
                if !self.set_reply(SeqRange::one(number), &format!("ERROR {failure}").into()) {
                    return Err(End::from(&failure));
                }
            }
        }
        while let Some(first) = self.unanswered.first_entry().filter(|first| first.get().reply.is_some()) {
            let Unanswered { envelope, reply } = first.remove();
            wire.send(envelope.into_iter().chain(reply));
        }
        Ok(())
    }

    /// Returns whether any of these publishes is a request.
    fn set_reply(&mut self, numbers: SeqRange, reply: &Bytes) -> bool {
        let mut is_any = false;
        for (_, request) in self.unanswered.range_mut(numbers.first..=numbers.last) {
            request.reply.get_or_insert_with(|| reply.clone());
            is_any = true;
        }
        is_any
    }

    /// Takes the frames that a REP socket would send back: those up to the first empty one.
    fn take_envelope(&self, frames: &mut Vec<Bytes>) -> Result<Option<Vec<Bytes>>, End> {
        let delimiter = frames.iter().position(Bytes::is_empty).filter(|at| at + 1 < frames.len());
        let at = match (self.socket_type, delimiter) {
            (SocketType::Req | SocketType::Dealer, Some(at)) => at,
            (SocketType::Req, None) => {
                return Err(Cause::Invalid.with("a request needs an empty frame before its body"));
            }
            _ => return Ok(None),
        };
        if at > ENVELOPE_FRAMES_MAX || frames[..at].iter().map(Bytes::len).sum::<usize>() > ENVELOPE_BYTES_MAX {
            return Err(Cause::Invalid
                .with(format!("an envelope has at most {ENVELOPE_FRAMES_MAX} frames and {ENVELOPE_BYTES_MAX} bytes")));
        }
        // A slice would keep the whole input buffer alive.
        Ok(Some(frames.drain(..=at).map(|frame| Bytes::copy_from_slice(&frame)).collect()))
    }
}
