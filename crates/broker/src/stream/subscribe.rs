//! Subscriptions: attaches them to their streams, takes their credit, and ends them.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Command, ConsumerOptions, Reply, StreamStart};
use stream_codec::{Answer, Call, Code, Offset, Subscribe};
use types::Timestamp;

use super::{Stream, StreamSession, deliver::Cursor, dispatch::Served, line::Line, turns::Turns};
use crate::{connection::Context, message::streamed::Filter, metrics};

#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) number: u32,
    pub(super) stream: Stream,
    /// The place that it has asked for.
    pub(super) offset: Offset,
    /// The number of chunks that may be sent.
    pub(super) credit: u32,
    pub(super) filter: Filter,
    /// Its place in the stream, while it gets messages.
    pub(super) cursor: Option<Cursor>,
    /// Its part in a group of single active consumers.
    pub(super) turns: Option<Turns>,
}

impl Subscription {
    /// Attaches it unless it is attached, and returns a cursor at that place of the stream as it is now.
    pub(super) fn attach(
        &self,
        line: &Arc<Line>,
        offset: Offset,
    ) -> impl Future<Output = Result<Cursor, Code>> + use<> {
        let options =
            ConsumerOptions { priority: self.turns.as_ref().map_or(0, Turns::key), ..ConsumerOptions::default() };
        let attach = Command::Attach { queue: self.stream.id, number: self.number, options };
        let reply = Arc::clone(line).ask(self.stream.group, attach);
        async move {
            let Reply::Depth { messages: end, .. } = reply.await? else { return Err(Code::STREAM_NOT_AVAILABLE) };
            Ok(Cursor::at(start(offset).before(end)))
        }
    }
}

impl StreamSession {
    pub(super) fn subscribe(&mut self, cx: &mut Context<'_>, call: Call, subscribe: &Subscribe) -> Served {
        let &Subscribe { id, offset, credit, ref properties, .. } = subscribe;
        let stream = Stream::find(cx.shared, Access::Read, &subscribe.stream)?;
        if self.subscriptions.contains_key(&id) {
            return Err(Code::SUBSCRIPTION_ID_ALREADY_EXISTS.into());
        }
        let property = |name: &str| properties.iter().find(|(there, _)| there == name).map(|(_, value)| value);
        let is_set = |name| property(name).is_some_and(|value: &Bytes| value == "true");
        let join = || Turns::new(cx.shared, &stream, property("name"), property("super-stream"));
        let turns = is_set("single-active-consumer").then(join).transpose()?;
        let values = properties.iter().filter(|(name, _)| name.starts_with(b"filter.")).map(|(_, value)| value.clone());
        let values = values.clone().next().map(|_| values.collect());
        let filter = Filter { values, matches_unfiltered: is_set("match-unfiltered") };
        let number = self.watch(&stream);
        let subscription = Subscription { number, stream, offset, credit: credit.into(), filter, cursor: None, turns };
        self.wait_for(subscription.attach(&self.line, offset), move |session, _, cursor| {
            let outcome = cursor.and_then(|cursor| session.subscribed(id, cursor));
            if outcome.is_err() {
                session.remove_subscription(id);
            }
            session.output.answer(call, outcome);
        });
        self.subscriptions.insert(id, subscription);
        metrics::consumer_added();
        cx.shared.services.activities().stream_consumer_added();
        Ok(())
    }

    pub(super) fn credit(&mut self, id: u8, credit: u16) {
        match self.subscriptions.get_mut(&id) {
            Some(subscription) => subscription.credit = subscription.credit.saturating_add(credit.into()),
            None => self.output.refuse_credit(id, Code::SUBSCRIPTION_ID_DOES_NOT_EXIST),
        }
    }

    pub(super) fn unsubscribe(&mut self, call: Call, id: u8) -> Served {
        self.remove_subscription(id).ok_or(Code::SUBSCRIPTION_ID_DOES_NOT_EXIST)?;
        self.output.answer(call, Ok(Answer::Done));
        Ok(())
    }

    pub(super) fn remove_subscription(&mut self, id: u8) -> Option<()> {
        let Subscription { number, stream, .. } = self.subscriptions.remove(&id)?;
        self.unwatch(number, &stream);
        self.line.tell(stream.group, Command::Detach { queue: stream.id, number });
        metrics::consumer_removed();
        self.line.services.activities().stream_consumer_removed();
        Some(())
    }

    /// Returns a subscription for a task's result, unless another has its id by now.
    pub(super) fn subscription(&mut self, id: u8, number: u32) -> Option<&mut Subscription> {
        self.subscriptions.get_mut(&id).filter(|subscription| subscription.number == number)
    }

    fn subscribed(&mut self, id: u8, cursor: Cursor) -> Result<Answer, Code> {
        let subscription = self.subscriptions.get_mut(&id).ok_or(Code::STREAM_NOT_AVAILABLE)?;
        if subscription.turns.is_some() {
            self.follow_group(id, Vec::new());
        } else {
            subscription.cursor = Some(cursor);
        }
        Ok(Answer::Done)
    }
}

/// Returns the place that a client means, in a stream whose end is not known yet.
pub(super) fn start(offset: Offset) -> StreamStart {
    let end = u64::MAX;
    match offset {
        Offset::First => StreamStart::Offset(0),
        Offset::Last => StreamStart::Last { end },
        Offset::Next => StreamStart::Offset(end),
        Offset::At(offset) => StreamStart::Offset(offset),
        Offset::Since(ms) => StreamStart::Time { since: Timestamp(ms), end },
    }
}
