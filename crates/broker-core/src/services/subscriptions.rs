//! The rights that a reader of a queue needs beside that to the queue, because of the topics in it (ADR 0067).

use auth::{Access, Kind};
use identity::Question;
use metadata::{BindingCursor, Destination, Event, Machine, Queue, subscriptions};
use types::{FieldTable, FieldValue, ShortStr};

use super::{Services, access::enclosing_user, mailbox::Mail};
use crate::names::{EVENT_EXCHANGE, EVENT_VHOST};

/// The bindings that are checked in one step, which takes less than a millisecond.
pub(crate) const PAGE_BINDINGS: usize = 128;

/// The bindings of a queue that count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Bindings {
    /// All of a subscription's. Of any other queue, those that the user has made to topic exchanges.
    ToRead,
    /// Those of a subscription that another user has made.
    OfOthers,
}

/// A user that wants to read a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a> {
    pub(crate) user: &'a ShortStr,
    pub(crate) vhost: &'a ShortStr,
    /// Set if a login back end decides its rights.
    pub(crate) is_external: bool,
}

/// The rights that some bindings of a queue require.
#[derive(Debug, Default)]
pub(crate) struct RightsPage {
    pub(crate) questions: Vec<Question>,
    /// The first binding of the next page; `None` after the last page.
    pub(crate) next: Option<BindingCursor>,
}

impl Services {
    /// Returns the rights that a reader needs for at most `count` bindings of a queue, by default its first ones.
    pub(crate) fn subscribed_rights(
        &self,
        reader: Reader<'_>,
        name: &ShortStr,
        wanted: Bindings,
        from: Option<BindingCursor>,
        count: usize,
    ) -> RightsPage {
        let mut questions = Vec::new();
        if from.is_none() && subscriptions::is_session(name.as_bytes()) {
            // It keeps the messages of subscriptions that have ended, so its bindings do not tell what it has.
            let exchange = &self.security().mqtt_exchange;
            let all = Question::Topic(Access::Read, exchange.clone(), ShortStr::from_static("#"));
            questions = vec![Question::resource(Access::Read, Kind::Exchange, exchange), all];
        }
        let (machine, vhost) = (self.metadata().read(), reader.vhost.as_bytes());
        let Some(queue) = machine.queue(vhost, name.as_bytes()) else { return RightsPage { questions, next: None } };
        let destination = Destination::Queue(queue.id);
        // Whoever has made the binding: it may be older than the rule, or than the withdrawal of a tag.
        if from.is_none()
            && *reader.vhost == EVENT_VHOST
            && machine.bindings_between(vhost, &EVENT_EXCHANGE, &destination).next().is_some()
        {
            questions.push(Question::resource(Access::Read, Kind::Exchange, &EVENT_EXCHANGE));
        }
        let is_subscription = queue.owner.is_some() || queue.is_named_subscription();
        let has_topic_rules = reader.is_external || machine.has_topic_permissions(reader.user.as_bytes(), vhost);
        if !is_subscription && (!has_topic_rules || wanted == Bindings::OfOthers) {
            return RightsPage { questions, next: None };
        }
        let from = from.unwrap_or_else(|| BindingCursor::first(destination));
        let mut bindings = machine.bindings_at(vhost, &from);
        let mut last_source = None;
        let defined = self.defined_binding(&queue.name, &queue.arguments).filter(|_| queue.owner.is_none());
        for binding in bindings.by_ref().take(count) {
            let creator = || machine.creator_of(&binding.to_binding(reader.vhost)).map(|creator| &creator.user);
            // A further binding of a subscription that defines its own is a grant, as on any other queue.
            let is_subscription = is_subscription
                && defined
                    .as_ref()
                    .is_none_or(|(exchange, key)| exchange == binding.source && key == binding.routing_key);
            let counts = match wanted {
                Bindings::ToRead => is_subscription || creator() == Some(reader.user),
                Bindings::OfOthers => is_subscription && creator().is_some_and(|creator| creator != reader.user),
            };
            if !counts {
                continue;
            }
            if is_subscription && last_source.replace(binding.source) != Some(binding.source) {
                questions.push(Question::resource(Access::Read, Kind::Exchange, binding.source));
            }
            let is_limited = has_topic_rules || crate::names::is_temporary_topic(binding.source, binding.routing_key);
            if is_limited && machine.is_topic_exchange(vhost, binding.source.as_bytes()) {
                questions.push(Question::Topic(Access::Read, binding.source.clone(), binding.routing_key.clone()));
            }
        }
        let next = bindings.next().map(|binding| BindingCursor::at(&binding.to_binding(reader.vhost)));
        RightsPage { questions, next }
    }

    /// Returns the rights to the topic that a queue with this name and these arguments will be bound to.
    pub(crate) fn defined_rights(&self, vhost: &ShortStr, name: &ShortStr, arguments: &FieldTable) -> Vec<Question> {
        let Some((exchange, key)) = self.defined_binding(name, arguments) else { return Vec::new() };
        let mut questions = vec![Question::resource(Access::Read, Kind::Exchange, &exchange)];
        if self.metadata().read().is_topic_exchange(vhost.as_bytes(), exchange.as_bytes()) {
            questions.push(Question::Topic(Access::Read, exchange, key));
        }
        questions
    }

    /// Returns the exchange and the key that a subscription has by its name or its arguments.
    fn defined_binding(&self, name: &ShortStr, arguments: &FieldTable) -> Option<(ShortStr, ShortStr)> {
        if let Some(share) = name.as_bytes().strip_prefix(subscriptions::SHARE_PREFIX.as_bytes()) {
            let filter = share.splitn(2, |byte| *byte == b'/').nth(1)?;
            return Some((self.security().mqtt_exchange.clone(), message::mqtt::routing_key(filter)?));
        }
        // STOMP joins an existing queue whatever this argument says, so whoever declared it first could have forged it.
        if name.as_bytes().starts_with(subscriptions::STOMP_PREFIX.as_bytes()) {
            return None;
        }
        let FieldValue::Table(fields) = arguments.get(subscriptions::ARGUMENT)? else { return None };
        let field = |name| ShortStr::copy_from(fields.get(name)?.as_str()?).ok();
        field("exchange").zip(field("key"))
    }

    /// Has the consumers that a change of metadata concerns check their rights again.
    pub(crate) fn recheck_readers(&self, machine: &Machine, event: &Event) {
        if let Event::PermissionsChanged { user, .. } | Event::UserChanged { user } = event {
            self.registry().post_to(|entry| entry.user.as_ref() == Some(user), || Mail::RightsChanged);
        } else if let Event::TopicPermissionsChanged { user, .. } = event {
            // They also decide how the names below this one are spelled. The lengths rule out most names cheaply.
            let is_below = |name: &[u8]| {
                name.get(user.len()).is_none_or(|byte| *byte == b'.') && enclosing_user(name) == user.as_bytes()
            };
            let is_concerned =
                |name: &ShortStr| name == user || (name.len() >= user.len() && is_below(name.as_bytes()));
            self.registry().post_to(|entry| entry.user.as_ref().is_some_and(is_concerned), || Mail::RightsChanged);
        } else if let Event::QueueDeleted { queue, .. } = event {
            self.access().queue_deleted(*queue);
        } else if let Event::Bound(binding) = event
            && crate::names::is_event_exchange(&binding.vhost, &binding.source)
        {
            self.access().changed();
            self.registry().post_to(|_| true, || Mail::RightsChanged);
        } else if let Event::Bound(binding) = event
            && let Destination::Queue(queue) = binding.destination
            && machine.queue_by_id(queue).is_some_and(Queue::is_named_subscription)
        {
            self.access().subscription_bound(queue);
            self.registry().queue_bound(queue, &BindingCursor::at(binding));
        }
    }
}
