//! The state that all sessions of a connection use: its output, its events and its totals.

use std::{collections::VecDeque, sync::Arc};

use amqp10_codec::{Encode, Error, FRAME_BYTES_MIN, FrameKind, FrameTooLarge, Map, Output, condition};

use crate::{Config, Event};

/// The room for the fields around a description in any frame with an error. Unit: bytes.
const ERROR_OVERHEAD_BYTES: usize = 160;

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) config: Arc<Config>,
    pub(crate) output: Output,
    pub(crate) events: VecDeque<Event>,
    /// The largest frame that is sent. Unit: bytes.
    pub(crate) frame_bytes_max: usize,
    /// The number of links, with those that only one end has detached.
    pub(crate) links: usize,
    /// The size of all incomplete messages. Unit: bytes.
    pub(crate) unfinished_bytes: u64,
    pub(crate) withholds_credit: bool,
    /// The error with which the connection has to close, because a frame could not be sent. No frame follows that one.
    pub(crate) failure: Option<Error>,
}

impl Shared {
    pub(crate) fn new(config: Arc<Config>) -> Self {
        Shared {
            config,
            output: Output::default(),
            events: VecDeque::new(),
            frame_bytes_max: frame_len(FRAME_BYTES_MIN),
            links: 0,
            unfinished_bytes: 0,
            withholds_credit: false,
            failure: None,
        }
    }

    pub(crate) fn emit(&mut self, event: Event) {
        self.events.push_back(event);
    }

    pub(crate) fn send(&mut self, channel: u16, performative: &impl Encode) {
        if self.failure.is_none() {
            let sent = self.output.put_frame(FrameKind::Amqp, channel, performative, self.frame_bytes_max);
            self.note(sent);
        }
    }

    pub(crate) fn note(&mut self, sent: Result<(), FrameTooLarge>) {
        if let Err(error) = sent {
            let description = format!("{error}; raise the client's max-frame-size");
            self.failure.get_or_insert_with(|| Error::new(condition::FRAME_SIZE_TOO_SMALL, description));
        }
    }

    /// Shortens an error so that it fits a frame. Its condition matters more than its details.
    pub(crate) fn fitted(&self, mut error: Error) -> Error {
        let mut encoded = bytes::BytesMut::new();
        error.encode(&mut encoded);
        let room = self.frame_bytes_max - ERROR_OVERHEAD_BYTES;
        if encoded.len() > room {
            error.info = Map::default();
            if let Some(text) = &mut error.description {
                text.truncate((0..=room).rfind(|len| text.is_char_boundary(*len)).unwrap_or_default());
            }
        }
        error
    }
}

pub(crate) fn frame_len(size: u32) -> usize {
    usize::try_from(size).unwrap_or(usize::MAX)
}

pub(crate) fn byte_count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}
