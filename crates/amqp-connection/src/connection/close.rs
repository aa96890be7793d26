//! How a connection ends: the client closes it, the server does, both do at once, or it breaks off.

use std::fmt;

use amqp_codec::{
    ReplyCode,
    frame::{FrameKind, RawFrame},
    methods::{Method, connection},
    protocol_header::Guess,
};
use bytes::BytesMut;
use types::ShortStr;

use super::Connection;
use crate::{Event, channel::Channel, fault::Fault, phase::Phase};

/// Why a connection is over, for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// The client closed the connection.
    Client {
        /// The reply code that the client gave, 200 as a rule.
        code: u16,
        /// The reply text that the client gave.
        text: ShortStr,
    },
    /// The server closed the connection, because of an error or because the broker wished it.
    Server {
        /// The reply code.
        code: ReplyCode,
        /// The reply text. The client got it too, except for most errors before `connection.tune-ok`, see
        /// [`Connection::hard_error`].
        text: ShortStr,
    },
    /// The client's socket ended without `connection.close`.
    Lost,
    /// The handshake took too long.
    HandshakeTimeout,
    /// The client sent nothing for three heartbeat intervals.
    HeartbeatTimeout,
    /// The client does not speak AMQP 0-9-1. Holds the protocol that it seems to speak.
    Protocol(Guess),
}

impl fmt::Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CloseReason::Client { code, text } => write!(f, "the client closed it: {code} {text}"),
            CloseReason::Server { text, .. } => write!(f, "{text}"),
            CloseReason::Lost => f.write_str("the client closed its socket without connection.close"),
            CloseReason::HandshakeTimeout => f.write_str("the client did not log in in time"),
            CloseReason::HeartbeatTimeout => f.write_str("the client sent nothing for three heartbeat intervals"),
            CloseReason::Protocol(guess) => write!(f, "the client speaks {}, not AMQP 0-9-1", guess.description()),
        }
    }
}

impl Connection {
    /// Why the connection is closed or being closed; `None` while it is neither.
    pub fn close_reason(&self) -> Option<&CloseReason> {
        self.close_reason.as_ref()
    }

    /// Closes the connection because of an error that the broker found. On the wire `text` follows the code's name.
    /// `class_id` and `method_id` are those of the method that caused the error, or zero. Does nothing when the
    /// connection is closed or being closed.
    ///
    /// Before `connection.tune-ok` a client is told only that its login is refused (if it announced
    /// `authentication_failure_close`) or that its limits are. After any other error it just finds the socket closed.
    pub fn hard_error(&mut self, code: ReplyCode, text: &str, class_id: u16, method_id: u16) {
        self.fail(Fault::new(code, text).of_ids(class_id, method_id));
    }

    /// Closes the connection without an error of the client, for example with 320 (`CONNECTION_FORCED`) when the node
    /// stops.
    pub fn close(&mut self, code: ReplyCode, text: &str) {
        self.fail(Fault::new(code, text));
    }

    /// Lets the client know that the connection is closed. The broker calls this after [`Event::Closed`], when it has
    /// removed what belonged to the connection, so that a client that comes back at once finds nothing left of what was
    /// exclusive to it. Without this call the client is told after the close timeout.
    pub fn release(&mut self) {
        if self.phase != Phase::Leaving {
            return;
        }
        match self.farewell.take() {
            Some(close) => {
                self.write(0, &*close);
                if self.client_close.take().is_some() {
                    self.write(0, &connection::CloseOk {});
                }
                self.phase = Phase::Closing;
                self.timers.start_close(self.config.close_timeout_ms);
            }
            None => {
                self.write(0, &connection::CloseOk {});
                self.finish();
            }
        }
    }

    /// Ends the connection because of an error. [`Connection::hard_error`] says when the client is told.
    pub(super) fn fail(&mut self, fault: Fault) {
        // As RabbitMQ does: whoever is not logged in is told no more than necessary.
        let is_told = match self.phase {
            Phase::Header => false,
            Phase::Starting | Phase::LoggingIn | Phase::Challenged => {
                self.capabilities.has("authentication_failure_close") && fault.code == ReplyCode::AccessRefused
            }
            Phase::Tuning => fault.code == ReplyCode::NotAllowed,
            Phase::Opening | Phase::VhostOpening | Phase::SecretUpdating | Phase::Running => true,
            Phase::Leaving | Phase::Closing | Phase::Closed => return,
        };
        let text = fault.code.reply_text(&fault.text);
        self.close_reason = Some(CloseReason::Server { code: fault.code, text: text.clone() });
        self.end_channels();
        if is_told {
            let (class_id, method_id) = (fault.class_id, fault.method_id);
            let close = connection::Close { reply_code: fault.code.code(), reply_text: text, class_id, method_id };
            self.farewell = Some(Box::new(close));
            self.phase = Phase::Leaving;
            self.timers.start_close(self.config.close_timeout_ms);
        } else {
            self.finish();
        }
    }

    /// Ends the connection because the client closes it.
    pub(super) fn leave(&mut self, close: &connection::Close) {
        self.close_reason = Some(CloseReason::Client { code: close.reply_code, text: close.reply_text.clone() });
        self.end_channels();
        self.phase = Phase::Leaving;
        self.timers.start_close(self.config.close_timeout_ms);
    }

    /// Acts on a frame that comes after the server has decided to close the connection.
    pub(super) fn closing_frame(&mut self, frame: RawFrame) {
        if frame.channel != 0 || frame.kind != FrameKind::Method {
            return;
        }
        match Method::decode(frame.payload) {
            // Defer `close-ok` until the server's close is sent, or the client would not see the error.
            Ok(Method::ConnectionClose(close)) if self.drains && self.farewell.is_some() => {
                self.client_close = Some(Box::new(close));
            }
            // Both sides closed at once: each answers the other, and the answer to ours is still to come.
            Ok(Method::ConnectionClose(_)) => self.write(0, &connection::CloseOk {}),
            Ok(Method::ConnectionCloseOk(_)) => self.finish(),
            Ok(_) | Err(_) => {}
        }
    }

    /// Ends the connection without telling the client.
    pub(super) fn close_at_once(&mut self, reason: CloseReason) {
        self.close_reason.get_or_insert(reason);
        self.end_channels();
        self.finish();
    }

    /// Goes on when the broker has not released the connection in time, or the client has not sent
    /// `connection.close-ok`.
    pub(super) fn close_timed_out(&mut self) {
        if self.phase == Phase::Leaving {
            self.release();
        } else {
            self.finish();
        }
    }

    /// Ends the connection for good: stops its timers and drops unread input.
    pub(super) fn finish(&mut self) {
        self.phase = Phase::Closed;
        self.timers.stop();
        self.input = BytesMut::new();
    }

    /// Tells the broker that all channels and the connection are over; only the first call does.
    fn end_channels(&mut self) {
        if self.phase.is_over() {
            return;
        }
        self.flush_confirms();
        self.draining.clear();
        for (number, channel) in std::mem::take(&mut self.channels) {
            if let Channel::Open(open) = channel {
                self.end_channel(number, &open);
            }
        }
        self.events.push(Event::Closed);
    }
}
