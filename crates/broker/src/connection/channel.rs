//! One channel: the order of what its client asks, and what it waits for.

use std::collections::VecDeque;

use amqp_codec::methods::Method;
use amqp_connection::{Event, Publish};
use telemetry::audit;
use tracing::debug;
use types::SessionId;

use super::{
    caller::Caller,
    consuming::Consuming,
    declaring::Declaring,
    endpoint::Endpoint,
    publishing::{Publishing, Taken, Until},
    retry::{self, EVENT_BYTES, Retry},
    shared::{Context, Shared},
};
use crate::{
    failure::{Failure, Scope},
    metrics,
    services::mailbox::Mail,
    statistics::{Activity, Count},
};

/// Most questions to a login back end for one event. A message needs two, and one more for each key in `CC` and `BCC`.
const QUESTIONS_MAX: u8 = 64;

/// A channel, from the broker's side.
///
/// Its events are acted on strictly in order. A method that needs others (a group, a majority) makes an
/// [operation](super::declaring); until that is done, later events wait in `backlog`, but for declarations behind
/// declarations, which are [begun ahead](super::declaring::pipeline). Publishes and settlements need nobody: they are
/// submitted and answered later.
#[derive(Debug)]
pub(crate) struct Channel {
    /// Its client, and the groups that do what the client asks.
    pub(crate) endpoint: Endpoint,
    /// What it knows of the messages that its client publishes.
    pub(crate) publishing: Publishing,
    /// What it knows of the messages that its client takes.
    pub(crate) consuming: Consuming,
    /// What it knows of what its client declares, and of what it waits for.
    pub(crate) declaring: Declaring,
    /// What its client has done.
    pub(crate) activity: Activity,
    /// Whether it is noted for operators after this batch.
    pub(super) is_touched: bool,
    /// Set while the backlog waits for others to have a turn, for room in flight, or for a login back end.
    is_turn_over: bool,
    /// The number of questions that a login back end was asked for the current event.
    questions: u8,
    backlog: VecDeque<Event>,
    backlog_bytes: usize,
}

impl Channel {
    /// Makes a channel that has just been opened.
    pub(crate) fn new(number: u16, session: SessionId) -> Self {
        Channel {
            endpoint: Endpoint::new(number, session),
            publishing: Publishing::default(),
            consuming: Consuming::default(),
            declaring: Declaring::default(),
            activity: Activity::default(),
            is_touched: false,
            is_turn_over: false,
            questions: 0,
            backlog: VecDeque::new(),
            backlog_bytes: 0,
        }
    }

    /// Returns whether its client has published.
    pub(crate) fn has_published(&self) -> bool {
        self.activity.get(Count::Publish) > 0
    }

    /// Acts on an event, now or when what the channel waits for is done.
    pub(crate) fn accept(&mut self, cx: &mut Context<'_>, event: Event) {
        if self.endpoint.has_failed {
            return;
        }
        if matches!(event, Event::Method { method: Method::ChannelClose(_), .. }) {
            self.endpoint.is_draining = true;
            self.close_if_drained(cx);
        } else if self.is_idle() {
            self.act(cx, event);
        } else if !self.backlog.is_empty() || !self.declaring.begin_ahead(cx, &mut self.endpoint, &event) {
            self.wait_with(cx.shared, event_bytes(&event));
            self.backlog.push_back(event);
        }
    }

    /// Acts on the events that have waited, as far as possible, until the connection's turn is over.
    pub(crate) fn resume(&mut self, cx: &mut Context<'_>) {
        if self.is_turn_over || self.backlog.is_empty() {
            return;
        }
        while !self.is_turn_over
            && let Some(event) = self.backlog.pop_front()
        {
            if cx.shared.turns.current.is_over() {
                self.backlog.push_front(event);
                self.end_turn(cx.shared);
                return;
            }
            let bytes = event_bytes(&event);
            if self.declaring.operations.is_empty() {
                self.waits_no_more(cx.shared, bytes);
                self.act(cx, event);
            } else if self.declaring.begin_ahead(cx, &mut self.endpoint, &event) {
                self.waits_no_more(cx.shared, bytes);
            } else {
                self.backlog.push_front(event);
                return;
            }
        }
    }

    /// Lets others have a turn before the channel goes on.
    fn end_turn(&mut self, shared: &mut Shared) {
        if !std::mem::replace(&mut self.is_turn_over, true) {
            shared.await_turn(self.endpoint.address());
        }
    }

    /// Puts a message back that was not taken, until the reason for that is gone.
    pub(super) fn go_on_later(&mut self, shared: &mut Shared, publish: Publish, until: Until) {
        self.wait_with(shared, retry::publish_bytes(&publish));
        self.backlog.push_front(Event::Publish { channel: self.endpoint.number, publish });
        match until {
            Until::NextTurn => self.end_turn(shared),
            Until::Room if std::mem::replace(&mut self.is_turn_over, true) => {}
            Until::Room => shared.flow.waiting.push_back(self.endpoint.address()),
        }
    }

    /// Goes on after others have had a turn.
    pub(crate) fn next_turn(&mut self, cx: &mut Context<'_>) {
        self.is_turn_over = false;
        self.resume(cx);
    }

    /// Returns whether nothing that the client sent is left to be done.
    pub(crate) fn is_idle(&self) -> bool {
        self.declaring.operations.is_empty() && self.backlog.is_empty()
    }

    /// Answers the operations that are done, in order, then acts on the events that have waited for them.
    pub(crate) fn advance(&mut self, cx: &mut Context<'_>) {
        if let Err((caller, failure)) = self.declaring.answer_in_order(cx, &mut self.endpoint) {
            self.fail(cx, &failure, caller);
        }
        self.resume(cx);
    }

    /// Sends consumers what has waited for the client to read, and grants them credit.
    pub(crate) fn serve_consumers(&mut self, cx: &mut Context<'_>) {
        if let Err(failure) = self.consuming.send_all_waiting(cx, &self.endpoint) {
            self.fail(cx, &failure, Caller::default());
        }
        self.consuming.grant_credit(cx.shared, &mut self.endpoint);
        self.endpoint.rest(cx.shared, self.consuming.has_waiting());
    }

    /// Ends the consumers of queues that the user may not read any more.
    pub(crate) fn recheck_consumers(&mut self, cx: &mut Context<'_>) {
        let is_deleting = self.declaring.is_deleting();
        self.consuming.recheck_consumers(cx, &mut self.endpoint, is_deleting);
    }

    /// Tells the client of an error, which ends the channel or the connection.
    pub(crate) fn fail(&mut self, cx: &mut Context<'_>, failure: &Failure, caller: Caller) {
        debug!(session = %self.endpoint.session, code = failure.code.code(), text = failure.text, "client error");
        metrics::client_error();
        if failure.is_denial {
            audit::access_refused(&cx.shared.who(), &failure.text);
        }
        self.forget_backlog(cx.shared);
        self.declaring.operations.clear();
        self.endpoint.has_failed = true;
        if !self.endpoint.is_open {
            return;
        }
        let Caller { class_id, method_id, .. } = caller;
        match failure.scope {
            Scope::Channel => {
                cx.conn.soft_error(self.endpoint.number, failure.code, &failure.text, class_id, method_id);
            }
            Scope::Connection => cx.conn.hard_error(failure.code, &failure.text, class_id, method_id),
        }
    }

    /// Counts something that waits. Unit: bytes.
    pub(crate) fn wait_with(&mut self, shared: &mut Shared, bytes: usize) {
        self.backlog_bytes += bytes;
        shared.backlog_bytes += bytes;
    }

    /// Counts something no more that has waited. Unit: bytes.
    pub(crate) fn waits_no_more(&mut self, shared: &mut Shared, bytes: usize) {
        self.backlog_bytes -= bytes;
        shared.backlog_bytes -= bytes;
    }

    /// Drops what has waited.
    pub(crate) fn forget_backlog(&mut self, shared: &mut Shared) {
        self.backlog = VecDeque::new();
        shared.backlog_bytes -= std::mem::take(&mut self.backlog_bytes);
    }

    fn act(&mut self, cx: &mut Context<'_>, event: Event) {
        match event {
            Event::Publish { publish, .. } => self.publish(cx, publish),
            Event::Settle { verb, deliveries, transactional: true, .. } => {
                self.publishing.transaction.keep_settlement(verb, &deliveries);
            }
            Event::Settle { verb, deliveries, .. } => {
                self.consuming.settle(cx, &mut self.endpoint, verb, &deliveries);
            }
            Event::Recover { deliveries, has_reply, .. } => {
                self.consuming.recover(cx, &mut self.endpoint, &deliveries, has_reply);
            }
            Event::Method { method, .. } => self.call(cx, method),
            Event::Login { .. }
            | Event::LoginResponse { .. }
            | Event::Open { .. }
            | Event::UpdateSecret { .. }
            | Event::ChannelOpened { .. }
            | Event::ChannelClosed { .. }
            | Event::Closed => {}
        }
        if !self.is_turn_over {
            self.questions = 0;
        }
    }

    /// Puts an event back that has failed for want of a login back end's answer, until that is there.
    ///
    /// # Errors
    /// The failure, if it has another reason.
    pub(super) fn ask_backend(&mut self, shared: &mut Shared, retry: Retry, failure: Failure) -> Result<(), Failure> {
        let (channel, to) = (self.endpoint.number, self.endpoint.address());
        let may_ask = failure.is_denial && self.questions < QUESTIONS_MAX;
        if !may_ask || !shared.ask_unanswered(shared.vhost.clone(), Mail::Resume { to }) {
            return Err(failure);
        }
        let event = match retry {
            Retry::Method(method) => Event::Method { channel, method },
            Retry::Publish(publish) => Event::Publish { channel, publish },
        };
        self.questions += 1;
        self.is_turn_over = true;
        self.wait_with(shared, event_bytes(&event));
        self.backlog.push_front(event);
        Ok(())
    }

    fn publish(&mut self, cx: &mut Context<'_>, publish: Publish) {
        let failure = match self.publishing.publish(cx, &mut self.endpoint, &publish) {
            Ok(Taken::Whole) => return,
            Ok(Taken::Paused(until)) => return self.go_on_later(cx.shared, publish, until),
            Err(failure) => failure,
        };
        if retry::is_worth_it(&failure) {
            let caller = Caller { operation: self.declaring.operations.next_id(), ..Caller::PUBLISH };
            self.try_later(cx, caller, publish.into());
        } else if let Err(failure) = self.ask_backend(cx.shared, publish.into(), failure) {
            self.fail(cx, &failure, Caller::PUBLISH);
        }
    }

    fn call(&mut self, cx: &mut Context<'_>, method: Method) {
        let caller = self.declaring.caller(&method);
        let again = (retry::may_miss(&method) || cx.shared.external.is_some()).then(|| method.clone());
        let Err(failure) = self.method(cx, caller, method) else { return };
        match again {
            Some(method) if retry::may_miss(&method) && retry::is_worth_it(&failure) => {
                self.try_later(cx, caller, method.into())
            }
            Some(method) => {
                if let Err(failure) = self.ask_backend(cx.shared, method.into(), failure) {
                    self.fail(cx, &failure, caller);
                }
            }
            None => self.fail(cx, &failure, caller),
        }
    }
}

fn event_bytes(event: &Event) -> usize {
    match event {
        Event::Publish { publish, .. } => retry::publish_bytes(publish),
        Event::Method { .. }
        | Event::Settle { .. }
        | Event::Recover { .. }
        | Event::Login { .. }
        | Event::LoginResponse { .. }
        | Event::Open { .. }
        | Event::UpdateSecret { .. }
        | Event::ChannelOpened { .. }
        | Event::ChannelClosed { .. }
        | Event::Closed => EVENT_BYTES,
    }
}
