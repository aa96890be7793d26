//! The end of a connection (part 2, section 2.4.3). The server's `close` waits for the broker, so that a client that
//! has got it finds its exclusive queues deleted.

use amqp10_codec::{Close, Error, Frame, FrameKind, Performative, ProtocolHeader, Symbol};

use super::{Connection, Phase};
use crate::{DetachCause, Event, input::Input};

/// The reason why a connection has ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CloseReason {
    /// The client has closed it, perhaps with an error.
    #[error("closed by the client{}", .0.as_ref().map(|error| format!(": {error}")).unwrap_or_default())]
    Client(Option<Error>),
    /// The server has closed it, because the broker asked for that or the client broke a rule.
    #[error("closed by the server: {0}")]
    Server(Error),
    /// The socket was closed without `close`.
    #[error("the connection was lost")]
    Lost,
    /// The client has not finished its handshake in time.
    #[error("the handshake timed out")]
    HandshakeTimeout,
    /// The client has sent a protocol header that is not served, or not at that point.
    #[error("unsupported protocol header '{}'; the client has to use SASL", .0.escape_ascii())]
    UnsupportedHeader([u8; ProtocolHeader::BYTES]),
    /// The client has chosen a mechanism that was not offered.
    #[error("SASL mechanism '{0}' is not offered")]
    UnsupportedMechanism(Symbol),
    /// The broker has refused the login.
    #[error("the login was refused")]
    LoginRefused,
}

impl Connection {
    /// Closes the connection with an error, which the client is told if it has logged in. All links end, and
    /// [`Event::Closed`] follows.
    pub fn close(&mut self, error: Error) {
        match self.phase {
            Phase::AwaitingOpen | Phase::Opening | Phase::Open => {
                self.begin_closing(CloseReason::Server(error), &DetachCause::Failed);
            }
            Phase::Releasing | Phase::Closing | Phase::Closed => {}
            _ => self.abort(CloseReason::Server(error)),
        }
    }

    /// Answers [`Event::Closed`]: the broker has cleaned up.
    pub fn release(&mut self) {
        if self.phase != Phase::Releasing {
            return;
        }
        self.shared.failure = None;
        if !self.is_open_sent {
            self.send_open(true);
        }
        let error = match &self.close_reason {
            Some(CloseReason::Server(error)) => Some(self.shared.fitted(error.clone())),
            _ => None,
        };
        self.shared.send(0, &Close { error });
        if self.input.is_stopped() {
            self.finish();
        } else {
            self.phase = Phase::Closing;
            self.timers.start_close(self.shared.config.close_timeout_ms);
        }
    }

    /// Returns whether the connection is over, so that the socket can be closed when the output is written.
    pub fn is_closed(&self) -> bool {
        self.phase == Phase::Closed
    }

    /// Returns why the connection ends, once that is known.
    pub fn close_reason(&self) -> Option<&CloseReason> {
        self.close_reason.as_ref()
    }

    pub(super) fn on_close(&mut self, close: Close) {
        self.begin_closing(CloseReason::Client(close.error), &DetachCause::Ended);
        self.stop_reading();
    }

    pub(super) fn on_frame_while_closing(&mut self, Frame { kind, mut body, .. }: Frame) {
        if kind == FrameKind::Amqp && matches!(Performative::decode(&mut body), Ok(Performative::Close(_))) {
            self.stop_reading();
        }
    }

    /// Acts on the end of the input. Returns whether that has changed anything.
    pub(super) fn act_on_eof(&mut self) -> bool {
        // A client that has sent all its frames at once, and closed only its own side, still gets its answers.
        if self.phase == Phase::Closed || !self.wants_input() {
            return false;
        }
        if self.phase == Phase::Releasing {
            self.stop_reading();
            return false;
        }
        self.abort(CloseReason::Lost);
        true
    }

    #[inline]
    pub(super) fn close_if_failed(&mut self) {
        if self.close_reason.is_none()
            && let Some(error) = &self.shared.failure
        {
            self.close(error.clone());
        }
    }

    /// Ends the connection without `close`.
    pub(super) fn abort(&mut self, reason: CloseReason) {
        self.report_end(reason, &DetachCause::Failed);
        self.finish();
    }

    pub(super) fn finish(&mut self) {
        self.phase = Phase::Closed;
        self.input = Input::stopped();
        self.timers.stop();
    }

    fn begin_closing(&mut self, reason: CloseReason, cause: &DetachCause) {
        self.report_end(reason, cause);
        self.phase = Phase::Releasing;
        self.timers.start_close(self.shared.config.close_timeout_ms);
    }

    /// Tells the broker, once.
    fn report_end(&mut self, reason: CloseReason, cause: &DetachCause) {
        if self.close_reason.is_some() {
            return;
        }
        self.close_reason = Some(reason);
        self.by_channel.clear();
        for mut session in std::mem::take(&mut self.sessions).into_values() {
            session.abandon(&mut self.shared, cause);
        }
        self.shared.emit(Event::Closed);
    }
}
