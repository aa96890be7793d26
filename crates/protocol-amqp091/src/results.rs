//! Translates the results of the core into methods and reply codes.

use amqp_codec::{
    ReplyCode,
    methods::{Method, MethodInfo, basic, connection, exchange, queue, tx},
};
use amqp_connection::{Connection, Origin};
use broker_core::{
    ClientEvent, Delivery, Failure, FailureKind, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};
use bytes::Bytes;
use message::Format;
use types::{SeqRange, ShortStr};

/// Writes the core's results to a connection.
#[derive(Debug)]
pub(crate) struct Results<'a>(pub(crate) &'a mut Connection);

impl Results<'_> {
    /// Closes the connection because of a failure, which that method has caused.
    pub(crate) fn close(&mut self, failure: &Failure, method: Option<&MethodInfo>) {
        let (class_id, method_id) = ids(method);
        self.0.hard_error(reply_code(failure.kind), &failure.text, class_id, method_id);
    }
}

impl Protocol for Results<'_> {
    const FORMAT: Format = Format::Amqp091;

    fn client_event(&mut self, event: ClientEvent) {
        match event {
            ClientEvent::Challenge(challenge) => self.0.challenge(challenge),
            ClientEvent::LoggedIn => self.0.login_ok(),
            ClientEvent::LoginRefused => self.0.login_refused(),
            ClientEvent::MalformedResponse(text) => {
                let (class_id, method_id) = ids(Some(&connection::SecureOk::INFO));
                self.0.hard_error(ReplyCode::SyntaxError, &text, class_id, method_id);
            }
            ClientEvent::Opened => self.0.open_ok(),
            ClientEvent::OpenRefused(failure) => self.close(&failure, Some(&connection::Open::INFO)),
            ClientEvent::SecretUpdated => self.0.update_secret_ok(),
            ClientEvent::SecretRefused(None) => self.0.update_secret_refused(),
            ClientEvent::SecretRefused(Some(failure)) => self.close(&failure, Some(&connection::UpdateSecret::INFO)),
            ClientEvent::RightsChanged => {}
            ClientEvent::Blocked(reason) => self.0.blocked(reason),
            ClientEvent::Unblocked => self.0.unblocked(),
            ClientEvent::ForceClose(reason) => self.0.close(ReplyCode::ConnectionForced, &reason),
        }
    }

    fn respond(&mut self, channel: u16, response: Response) {
        let method: Method = match response {
            Response::Done(request) => match done(request) {
                Some(method) => method,
                None => return,
            },
            Response::QueueDeclared { queue, messages, consumers } => {
                queue::DeclareOk { queue, message_count: count(messages), consumer_count: consumers }.into()
            }
            Response::QueueDeleted(messages) => queue::DeleteOk { message_count: count(messages) }.into(),
            Response::Purged(messages) => queue::PurgeOk { message_count: count(messages) }.into(),
            Response::Subscribed(consumer_tag) => basic::ConsumeOk { consumer_tag }.into(),
            Response::Cancelled(consumer_tag) => basic::CancelOk { consumer_tag }.into(),
            Response::Empty => basic::GetEmpty.into(),
            // No method asks for these.
            Response::Queue(_)
            | Response::Bindings(_)
            | Response::Page { .. }
            | Response::Positions(_)
            | Response::State(_)
            | Response::Failed(_)
            | Response::Flow(_) => return,
        };
        self.0.send(channel, method);
    }

    #[inline]
    fn deliver(&mut self, channel: u16, consumer_tag: &ShortStr, delivery: Delivery) {
        self.0.deliver(channel, &tagged(consumer_tag.clone(), delivery));
    }

    fn fetched(&mut self, channel: u16, delivery: Delivery, _stamp: Bytes, remaining: u64) {
        self.0.get_ok(channel, &tagged(ShortStr::EMPTY, delivery), count(remaining));
    }

    fn confirm(&mut self, channel: u16, numbers: SeqRange, is_accepted: bool) {
        self.0.confirm(channel, numbers, is_accepted);
    }

    fn return_message(&mut self, channel: u16, publish: &Publish) {
        let Publish { exchange, routing_key, mandatory, properties, body, confirm_seq, transactional, .. } =
            publish.clone();
        let body = body.pieces().iter().cloned().collect();
        let publish =
            amqp_connection::Publish { exchange, routing_key, mandatory, properties, body, confirm_seq, transactional };
        self.0.return_message(channel, ReplyCode::NoRoute, &publish);
    }

    fn consumer_ended(&mut self, channel: u16, consumer_tag: &ShortStr) {
        self.0.cancel_consumer(channel, consumer_tag);
    }

    fn consumer_timed_out(&mut self, channel: u16, consumer_tag: &ShortStr, timeout_ms: u64) {
        self.0.consumer_timed_out(channel, consumer_tag, timeout_ms);
    }

    fn fail(&mut self, channel: u16, failure: &Failure, request: Option<RequestKind>) {
        let method = request.and_then(method_of);
        if matches!(failure.kind, FailureKind::NotAllowed | FailureKind::NotImplemented) {
            return self.close(failure, method);
        }
        let (class_id, method_id) = ids(method);
        self.0.soft_error(channel, reply_code(failure.kind), &failure.text, class_id, method_id);
    }

    fn drained(&mut self, channel: u16) {
        self.0.channel_drained(channel);
    }

    fn released(&mut self) {
        self.0.release();
    }

    #[inline]
    fn unsent_bytes(&self) -> usize {
        self.0.pending_output_bytes()
    }

    fn stats(&self, channel: u16) -> Option<SessionStats> {
        let amqp_connection::ChannelStats { unacknowledged, unconfirmed, confirm, transactional, uncommitted_acks } =
            self.0.channel_stats(channel)?;
        Some(SessionStats { unacknowledged, unconfirmed, confirm, transactional, uncommitted_acks })
    }
}

#[inline]
fn tagged(consumer_tag: ShortStr, delivery: Delivery) -> amqp_connection::Delivery {
    let Delivery { consumer, queue, seq, no_ack, redelivered, delivery_count, message, .. } = delivery;
    let origin = Origin { consumer, queue, seq };
    amqp_connection::Delivery { consumer_tag, origin, no_ack, redelivered, delivery_count, message }
}

fn count(messages: u64) -> u32 {
    u32::try_from(messages).unwrap_or(u32::MAX)
}

fn ids(method: Option<&MethodInfo>) -> (u16, u16) {
    method.map_or((0, 0), |method| (method.class_id, method.method_id))
}

fn reply_code(kind: FailureKind) -> ReplyCode {
    match kind {
        FailureKind::AccessRefused => ReplyCode::AccessRefused,
        FailureKind::NotFound => ReplyCode::NotFound,
        FailureKind::Locked => ReplyCode::ResourceLocked,
        FailureKind::PreconditionFailed => ReplyCode::PreconditionFailed,
        FailureKind::NotAllowed => ReplyCode::NotAllowed,
        FailureKind::NotImplemented => ReplyCode::NotImplemented,
        FailureKind::Internal => ReplyCode::InternalError,
    }
}

/// Returns the answer to a request without a result; `None` for the kinds that have one, or no response at all.
fn done(request: RequestKind) -> Option<Method> {
    Some(match request {
        RequestKind::Recover => basic::RecoverOk.into(),
        RequestKind::DeclareExchange => exchange::DeclareOk.into(),
        RequestKind::DeleteExchange => exchange::DeleteOk.into(),
        RequestKind::BindExchange => exchange::BindOk.into(),
        RequestKind::UnbindExchange => exchange::UnbindOk.into(),
        RequestKind::BindQueue => queue::BindOk.into(),
        RequestKind::UnbindQueue => queue::UnbindOk.into(),
        RequestKind::SetPrefetch => basic::QosOk.into(),
        RequestKind::Commit => tx::CommitOk.into(),
        RequestKind::Rollback => tx::RollbackOk.into(),
        RequestKind::Publish
        | RequestKind::DeclareQueue
        | RequestKind::DeleteQueue
        | RequestKind::Purge
        | RequestKind::Subscribe
        | RequestKind::Cancel
        | RequestKind::Get
        | RequestKind::CheckExchange
        | RequestKind::FindQueue
        | RequestKind::ListBindings
        | RequestKind::Browse
        | RequestKind::Annotate
        | RequestKind::Locate
        | RequestKind::Barrier
        | RequestKind::State => return None,
    })
}

fn method_of(request: RequestKind) -> Option<&'static MethodInfo> {
    Some(match request {
        RequestKind::Publish => &basic::Publish::INFO,
        RequestKind::Recover => &basic::Recover::INFO,
        RequestKind::DeclareExchange => &exchange::Declare::INFO,
        RequestKind::DeleteExchange => &exchange::Delete::INFO,
        RequestKind::BindExchange => &exchange::Bind::INFO,
        RequestKind::UnbindExchange => &exchange::Unbind::INFO,
        RequestKind::DeclareQueue => &queue::Declare::INFO,
        RequestKind::DeleteQueue => &queue::Delete::INFO,
        RequestKind::BindQueue => &queue::Bind::INFO,
        RequestKind::UnbindQueue => &queue::Unbind::INFO,
        RequestKind::Purge => &queue::Purge::INFO,
        RequestKind::Subscribe => &basic::Consume::INFO,
        RequestKind::Cancel => &basic::Cancel::INFO,
        RequestKind::Get => &basic::Get::INFO,
        RequestKind::SetPrefetch => &basic::Qos::INFO,
        RequestKind::Commit => &tx::Commit::INFO,
        RequestKind::Rollback => &tx::Rollback::INFO,
        RequestKind::CheckExchange
        | RequestKind::FindQueue
        | RequestKind::ListBindings
        | RequestKind::Browse
        | RequestKind::Annotate
        | RequestKind::Locate
        | RequestKind::Barrier
        | RequestKind::State => return None,
    })
}
