//! Takes a client's requests in order, and keeps the one that has to wait.

use stream_codec::{Answer, Call, Code, FrameError, Request};
use telemetry::audit;

use super::{StreamSession, line::Task, tracking::Named};
use crate::{connection::Context, failure::Failure, metrics, services::mailbox::Mail, turn::Turn};

/// The answers that a client may leave unread before it is served no more. Deliveries stop long before. Unit: bytes.
const UNREAD_MAX: usize = 16 * 1024 * 1024;

/// The reason why the next request is not read.
#[derive(Debug)]
pub(super) enum Wait {
    /// A task works on the last one.
    Task { _running: Task },
    /// This one needs an answer of a login back end, or the newest metadata.
    Asking(Request, Knows),
    /// This one is served next, as soon as what was sent before it allows.
    Ready(Request, Knows),
}

/// Tells whether this node has all metadata that was there before a request came; `None` before it has asked.
pub(super) type Knows = Option<bool>;

/// The reason why a request was not served.
#[derive(Debug)]
pub(super) enum Stop {
    Refused(Code),
    /// The client lacks a right, or a back end has not told yet.
    Denied(Failure),
    /// This node's metadata lacks the stream.
    Missing,
    /// The publishes and offsets before it have to be answered first.
    Behind,
}

pub(super) type Served = Result<(), Stop>;

impl From<Code> for Stop {
    fn from(code: Code) -> Self {
        Stop::Refused(code)
    }
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Stop::Denied(failure)
    }
}

impl StreamSession {
    /// Serves the next request. Returns whether another may follow now.
    pub(super) fn serve_next(&mut self, cx: &mut Context<'_>, turn: &mut Turn) -> bool {
        if cx.conn.is_ending() && !self.takes_last_offsets(cx.conn) {
            self.input.clear();
            return false;
        }
        if self.handshake.is_asking() || cx.shared.has_too_much_under_way() || self.output.bytes() >= UNREAD_MAX {
            return false;
        }
        let (request, knows) = match self.wait.take() {
            Some(Wait::Ready(request, knows)) => (request, knows),
            None => match self.next_request(cx, turn) {
                Some(request) => (request, None),
                None => return false,
            },
            waiting => {
                self.wait = waiting;
                return false;
            }
        };
        if let Err(stop) = self.serve(cx, &request, knows) {
            self.stopped(cx, request, knows, stop);
        }
        self.wait.is_none()
    }

    /// Lets the request go on that has waited for a back end or for metadata.
    pub(super) fn retry(&mut self, learnt: Knows) {
        self.wait = match self.wait.take() {
            Some(Wait::Asking(request, knows)) => Some(Wait::Ready(request, learnt.or(knows))),
            other => other,
        };
    }

    /// Reads no request until `work` is done and `then` has run.
    pub(super) fn wait_for<T: Send + 'static>(
        &mut self,
        work: impl Future<Output = T> + Send + 'static,
        then: impl FnOnce(&mut StreamSession, &mut Context<'_>, T) + Send + 'static,
    ) {
        let _running = self.line.later(work, |session, cx, result| {
            session.wait = None;
            then(session, cx, result);
        });
        self.wait = Some(Wait::Task { _running });
    }

    /// Answers a request with the outcome of `work`.
    pub(super) fn answer_later(
        &mut self,
        call: Call,
        work: impl Future<Output = Result<Answer, Code>> + Send + 'static,
    ) {
        self.wait_for(work, move |session, _, outcome| session.output.answer(call, outcome));
    }

    fn next_request(&mut self, cx: &mut Context<'_>, turn: &mut Turn) -> Option<Request> {
        if self.input.is_empty() {
            if self.is_input_over && self.check_settled(cx).is_ok() {
                cx.conn.handle_eof();
            }
            return None;
        }
        if turn.is_over() {
            self.wait_for(tokio::task::yield_now(), |_, _, ()| ());
            return None;
        }
        // A frame is only cut short here if it was too large when it came.
        let taken = Request::take(&mut self.input, self.handshake.frame_max);
        let error = match taken.and_then(|request| request.ok_or(FrameError::TooLarge)) {
            Ok(request) => return Some(request),
            Err(error) => error,
        };
        let code = if error == FrameError::TooLarge { Code::FRAME_TOO_LARGE } else { Code::UNKNOWN_FRAME };
        self.fail(cx, code, &error.to_string());
        None
    }

    fn serve(&mut self, cx: &mut Context<'_>, request: &Request, knows: Knows) -> Served {
        match request {
            _ if !cx.shared.is_open => self.shake_hands(cx, request),
            Request::StoreOffset { reference, stream, offset } => self.store_offset(cx, reference, stream, *offset),
            _ if cx.conn.is_ending() => Ok(()),
            Request::DeclarePublisher { call, id, reference, stream } => {
                self.declare_publisher(cx, *call, *id, reference, stream)
            }
            Request::Publish { publisher, entries } => self.publish(cx, *publisher, entries),
            Request::DeletePublisher { call, id } => self.delete_publisher(cx, *call, *id),
            Request::Subscribe(call, subscribe) => self.subscribe(cx, *call, subscribe),
            Request::Unsubscribe { call, id } => self.unsubscribe(*call, *id),
            Request::Credit { id, credit } => {
                self.credit(*id, *credit);
                Ok(())
            }
            Request::ConsumerUpdateResponse { correlation, offset } => {
                self.turn_answered(*correlation, *offset);
                Ok(())
            }
            Request::QueryOffset { call, reference, stream } => self.query(cx, *call, Named::Offset, reference, stream),
            Request::QueryPublisherSequence { call, reference, stream } => {
                self.query(cx, *call, Named::Publisher, reference, stream)
            }
            Request::StreamStats { call, stream } => self.stats(cx, *call, stream),
            Request::ResolveOffsetSpec { call, stream, offset } => self.resolve(cx, *call, stream, *offset),
            Request::Topology(call, topology) => self.topology(cx, *call, topology, knows),
            _ => self.shake_hands(cx, request),
        }
    }

    fn stopped(&mut self, cx: &mut Context<'_>, request: Request, knows: Knows, stop: Stop) {
        let (to, vhost) = (self.address, cx.shared.vhost.clone());
        let code = match (stop, knows) {
            (Stop::Behind, _) => return self.wait = Some(Wait::Ready(request, knows)),
            (Stop::Missing, None) => {
                cx.shared.await_knowledge(to, 0);
                return self.wait = Some(Wait::Asking(request, knows));
            }
            (Stop::Missing, Some(knows_all)) => missing(knows_all),
            (Stop::Denied(failure), _) => {
                if cx.shared.ask_unanswered(vhost, Mail::Resume { to }) {
                    return self.wait = Some(Wait::Asking(request, knows));
                }
                audit::access_refused(&cx.shared.who(), &failure.text);
                Code::ACCESS_REFUSED
            }
            (Stop::Refused(code), _) => code,
        };
        metrics::client_error();
        if let Some(call) = request.call() {
            self.output.answer(call, Err(code));
        }
    }
}

/// Returns the code for a stream that this node does not know.
pub(super) fn missing(knows_all: bool) -> Code {
    if knows_all { Code::STREAM_DOES_NOT_EXIST } else { Code::STREAM_NOT_AVAILABLE }
}
