//! Executes the requests of one session in order, and keeps those that must wait in a backlog.

use std::collections::VecDeque;

use telemetry::audit;
use tracing::debug;
use types::SessionId;

use super::{
    FlowResponse, Protocol, Response,
    caller::Caller,
    consuming::Consuming,
    declaring::Declaring,
    endpoint::Endpoint,
    publishing::{Publishing, Taken, Until},
    request::{Call, Publish, Request},
    retry::{self, REQUEST_BYTES, Retry},
    shared::{Context, Shared},
};
use crate::{
    Gate,
    failure::Failure,
    metrics,
    services::mailbox::Mail,
    statistics::{Activity, Count},
};

/// The maximum number of login back end queries for one request. A publish needs two, plus one for each key in `CC` and
/// `BCC`.
const QUESTIONS_MAX: u8 = 64;

/// A client's ordered requests, such as those of an AMQP 0-9-1 channel or an AMQP 1.0 link.
///
/// A call that needs a reply from a Raft group starts an [operation](super::declaring), and later requests wait in
/// `backlog` until it completes. The exception is consecutive declarations, which are
/// [pipelined](super::declaring::pipeline). Publishes and settlements do not wait for their results: they are submitted,
/// and the results arrive later.
#[derive(Debug)]
pub(crate) struct Session {
    /// The connection to the client on one side, and to the Raft groups on the other.
    pub(crate) endpoint: Endpoint,
    /// Publishes in flight, confirms and the open transaction.
    pub(crate) publishing: Publishing,
    /// The commit in progress.
    pub(super) committing: Option<Box<super::commit::Commit>>,
    /// Consumers and their deliveries.
    pub(crate) consuming: Consuming,
    /// Declarations and other operations in flight.
    pub(crate) declaring: Declaring,
    /// The state queue in which the session has claimed a client id.
    pub(super) state_queue: Option<super::declaring::Place>,
    /// `None` until a change of that id's connection has made the session wait.
    pub(super) waits: Option<Box<super::state::Waits>>,
    /// Counters of the client's requests, for statistics.
    pub(crate) activity: Activity,
    /// Whether the session's entry in the management listings must be updated after this batch.
    pub(super) is_touched: bool,
    /// Set while the backlog waits for the next time slice, for in-flight capacity, or for a login back end.
    is_paused: bool,
    /// The number of login back end queries for the current request.
    questions: u8,
    /// The requests that an alarm or a quota holds back. They come after those of the backlog.
    pub(super) gate: Gate<Request>,
    backlog: VecDeque<Request>,
    backlog_bytes: usize,
}

impl Session {
    /// Creates a newly opened session.
    pub(crate) fn new(number: u16, session: SessionId) -> Self {
        Session {
            endpoint: Endpoint::new(number, session),
            publishing: Publishing::default(),
            consuming: Consuming::default(),
            declaring: Declaring::default(),
            committing: None,
            state_queue: None,
            waits: None,
            activity: Activity::default(),
            is_touched: false,
            is_paused: false,
            questions: 0,
            gate: Gate::default(),
            backlog: VecDeque::new(),
            backlog_bytes: 0,
        }
    }

    /// Returns whether the client has published on this session.
    pub(crate) fn has_published(&self) -> bool {
        self.activity.get(Count::Publish) > 0
    }

    /// Executes a request, or adds it to the backlog if earlier ones are unfinished.
    pub(crate) fn accept(&mut self, cx: &mut Context<'_, impl Protocol>, request: Request) {
        if self.endpoint.has_failed {
            return;
        }
        if matches!(request, Request::Drain) {
            self.endpoint.is_draining = true;
            self.close_if_drained(cx);
        } else if let Request::PauseDeliveries(is_paused) = request {
            self.endpoint.pauses_deliveries = is_paused;
        } else if self.declaring.operations.is_empty() && self.backlog.is_empty() {
            self.act(cx, request);
        } else if !self.backlog.is_empty() || !self.declaring.begin_ahead(cx, &mut self.endpoint, &request) {
            self.wait_with(cx.shared, request_bytes(&request));
            self.backlog.push_back(request);
        }
    }

    /// Executes requests from the backlog until one must wait, or the connection's time slice is over.
    pub(crate) fn resume(&mut self, cx: &mut Context<'_, impl Protocol>) {
        if self.is_paused || self.backlog.is_empty() {
            return;
        }
        while !self.is_paused
            && let Some(request) = self.backlog.pop_front()
        {
            if cx.shared.time_slices.current.is_over() {
                self.backlog.push_front(request);
                self.yield_slice(cx.shared);
                return;
            }
            let bytes = request_bytes(&request);
            if self.declaring.operations.is_empty() {
                self.waits_no_more(cx.shared, bytes);
                self.act(cx, request);
            } else if self.declaring.begin_ahead(cx, &mut self.endpoint, &request) {
                self.waits_no_more(cx.shared, bytes);
            } else {
                self.backlog.push_front(request);
                return;
            }
        }
    }

    /// Lets other tasks run before the session continues.
    fn yield_slice(&mut self, shared: &mut Shared) {
        if !std::mem::replace(&mut self.is_paused, true) {
            shared.await_slice(self.endpoint.address());
        }
    }

    /// Returns an unfinished publish to the front of the backlog, and pauses the session until it can continue.
    pub(super) fn go_on_later(&mut self, shared: &mut Shared, publish: Publish, until: Until) {
        self.wait_with(shared, retry::publish_bytes(&publish));
        self.backlog.push_front(Request::Publish(publish));
        match until {
            Until::NextSlice => self.yield_slice(shared),
            Until::Room if std::mem::replace(&mut self.is_paused, true) => {}
            Until::Room => shared.flow.waiting.push_back(self.endpoint.address()),
        }
    }

    /// Continues after a pause.
    pub(crate) fn unpause(&mut self, cx: &mut Context<'_, impl Protocol>) {
        self.is_paused = false;
        self.resume(cx);
    }

    /// Returns whether the session has no operation in flight, and no request waits.
    pub(crate) fn is_idle(&self) -> bool {
        self.declaring.operations.is_empty()
            && self.backlog.is_empty()
            && self.gate.is_empty()
            && self.committing.is_none()
    }

    /// Replies to completed operations in order, then continues with the backlog.
    pub(crate) fn advance(&mut self, cx: &mut Context<'_, impl Protocol>) {
        if let Err((caller, failure)) = self.declaring.answer_in_order(cx, &mut self.endpoint) {
            self.fail(cx, &failure, caller);
        }
        self.resume(cx);
    }

    /// Sends the deliveries that were held back for a slow client, and grants its consumers credit.
    pub(crate) fn serve_consumers(&mut self, cx: &mut Context<'_, impl Protocol>) {
        if let Err(failure) = self.consuming.send_all_waiting(cx, &self.endpoint) {
            self.fail(cx, &failure, Caller::default());
        }
        if self.endpoint.serves_link {
            self.consuming.follow_explicit_credit(cx, &mut self.endpoint);
        }
        self.consuming.grant_credit(cx.shared, &mut self.endpoint);
        self.endpoint.rest(cx.shared, self.consuming.has_waiting());
    }

    /// Reports an error to the client and ends the session. A tolerant session survives a failed call, unless the error
    /// is internal.
    pub(crate) fn fail(&mut self, cx: &mut Context<'_, impl Protocol>, failure: &Failure, caller: Caller) {
        debug!(session = %self.endpoint.session, code = failure.kind.code(), text = failure.text, "client error");
        note_failure(cx.shared, failure);
        self.declaring.operations.clear();
        let is_of_call = caller.request.is_some() && caller.request != Caller::PUBLISH.request;
        if self.endpoint.is_tolerant && is_of_call && failure.kind != crate::FailureKind::Internal {
            return self.endpoint.send(cx, Response::Failed(failure.clone()));
        }
        self.forget_backlog(cx.shared);
        self.endpoint.has_failed = true;
        if self.endpoint.is_open {
            cx.protocol.fail(self.endpoint.number, failure, caller.request);
        }
    }

    /// Adds a request's bytes to the size of the backlog.
    pub(crate) fn wait_with(&mut self, shared: &mut Shared, bytes: usize) {
        self.backlog_bytes += bytes;
        shared.client.backlog_bytes += bytes;
    }

    /// Subtracts a request's bytes from the size of the backlog.
    pub(crate) fn waits_no_more(&mut self, shared: &mut Shared, bytes: usize) {
        self.backlog_bytes -= bytes;
        shared.client.backlog_bytes -= bytes;
    }

    /// Returns the number of publishes in the backlog.
    pub(super) fn waiting_publishes(&self) -> usize {
        self.backlog.iter().filter(|request| matches!(request, Request::Publish(_))).count()
    }

    /// Discards the backlog.
    pub(crate) fn forget_backlog(&mut self, shared: &mut Shared) {
        self.backlog = VecDeque::new();
        self.gate.clear(&shared.client);
        shared.client.backlog_bytes -= std::mem::take(&mut self.backlog_bytes);
    }

    fn act(&mut self, cx: &mut Context<'_, impl Protocol>, request: Request) {
        match request {
            Request::Publish(publish) => self.publish(cx, publish),
            Request::Settle { disposition, deliveries, transactional: true } => {
                self.publishing.transaction.get_or_insert_default().keep_settlement(cx.shared, disposition, deliveries);
            }
            Request::Settle { disposition, deliveries, .. } => {
                self.consuming.settle(cx, &mut self.endpoint, disposition, &deliveries);
            }
            Request::Recover { deliveries, has_reply } => {
                self.consuming.recover(cx, &mut self.endpoint, &deliveries, has_reply);
            }
            Request::Credit(credit) => self.consuming.set_credit(cx.shared, &mut self.endpoint, credit),
            Request::Call(call) => self.call(cx, call),
            Request::Drain | Request::PauseDeliveries(_) => {}
        }
        if !self.is_paused {
            self.questions = 0;
        }
    }

    /// Queries the login back end for a permission that is not cached, and retries the request after its answer.
    ///
    /// # Errors
    /// Returns `failure` if no query can resolve it, and it ends the session.
    pub(super) fn ask_backend(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        retry: Retry,
        failure: Failure,
    ) -> Result<(), Failure> {
        let (shared, to) = (&mut *cx.shared, self.endpoint.address());
        let may_ask = failure.is_denial && self.questions < QUESTIONS_MAX;
        if !may_ask || !shared.client.ask_unanswered(shared.client.vhost.clone(), Mail::Resume { to }) {
            if let Retry::Publish(publish) = &retry
                && failure.is_denial
            {
                shared.client.refund_publish(publish.properties.len() + publish.body.len());
            }
            return match retry {
                Retry::Publish(Publish { confirm_seq, transactional: false, .. }) if self.endpoint.serves_link => {
                    note_failure(shared, &failure);
                    self.endpoint.send(cx, Response::Flow(FlowResponse::Refused { confirm_seq, failure }));
                    Ok(())
                }
                Retry::Publish(_) | Retry::Call(_) => Err(failure),
            };
        }
        let request = match retry {
            Retry::Call(call) => Request::Call(call),
            Retry::Publish(publish) => Request::Publish(publish),
        };
        self.questions += 1;
        self.is_paused = true;
        self.wait_with(shared, request_bytes(&request));
        self.backlog.push_front(request);
        Ok(())
    }

    fn publish(&mut self, cx: &mut Context<'_, impl Protocol>, publish: Publish) {
        match self.publishing.publish(cx, &mut self.endpoint, &publish) {
            Ok(Taken::Whole) => {}
            Ok(Taken::Paused(until)) => self.go_on_later(cx.shared, publish, until),
            Err(failure) if !retry::is_worth_it(&failure) => {
                if let Err(failure) = self.ask_backend(cx, publish.into(), failure) {
                    self.fail(cx, &failure, Caller::PUBLISH);
                }
            }
            Ok(Taken::Retry) | Err(_) => {
                let caller = Caller { operation: self.declaring.operations.next_id(), ..Caller::PUBLISH };
                self.try_later(cx, caller, publish.into());
            }
        }
    }

    fn call(&mut self, cx: &mut Context<'_, impl Protocol>, call: Call) {
        let caller = self.declaring.caller(&call);
        let may_dead_letter =
            matches!(&call, Call::DeclareQueue(declare) if declare.arguments.get("x-dead-letter-exchange").is_some());
        let may_pause = retry::may_miss(&call) || may_dead_letter;
        let again = (may_pause || cx.shared.client.external.is_some()).then(|| call.clone());
        if may_pause {
            cx.shared.client.binding_checks.allow_pause();
        }
        let dispatched = self.dispatch(cx, caller, call);
        let has_paused = cx.shared.client.binding_checks.take_pause();
        let Err(failure) = dispatched else { return };
        match again {
            Some(call) if has_paused => {
                let request = Request::Call(call);
                self.questions = 0;
                self.wait_with(cx.shared, request_bytes(&request));
                self.backlog.push_front(request);
                self.yield_slice(cx.shared);
            }
            Some(call) if retry::may_miss(&call) && retry::is_worth_it(&failure) => {
                self.try_later(cx, caller, call.into())
            }
            Some(call) => {
                if let Err(failure) = self.ask_backend(cx, call.into(), failure) {
                    self.fail(cx, &failure, caller);
                }
            }
            None => self.fail(cx, &failure, caller),
        }
    }
}

pub(super) fn note_failure(shared: &mut Shared, failure: &Failure) {
    if failure.is_interruption() {
        shared.client.note_interruption();
    }
    metrics::client_error();
    if failure.is_denial {
        audit::access_refused(&shared.client.who(), &failure.text);
    }
}

fn request_bytes(request: &Request) -> usize {
    REQUEST_BYTES + request.content_bytes()
}
