//! The rights that a reader of a queue needs beside that to the queue, because of the topics in it (ADR 0067).

use auth::{Access, Kind};
use identity::Question;
use metadata::{Destination, Event, Machine, Queue, subscriptions};
use types::{FieldValue, ShortStr};

use super::{Services, mailbox::Mail};

/// The bindings of a queue that count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

impl Services {
    /// Returns the rights that a reader needs for the bindings of a queue.
    pub(crate) fn subscribed_rights(&self, reader: Reader<'_>, name: &ShortStr, wanted: Bindings) -> Vec<Question> {
        if subscriptions::is_session(name.as_bytes()) {
            // It keeps the messages of subscriptions that have ended, so its bindings do not tell what it has.
            let exchange = &self.security().mqtt_exchange;
            let all = Question::Topic(Access::Read, exchange.clone(), ShortStr::from_static("#"));
            return vec![Question::resource(Access::Read, Kind::Exchange, exchange), all];
        }
        let (machine, vhost) = (self.metadata().read(), reader.vhost.as_bytes());
        let Some(queue) = machine.queue(vhost, name.as_bytes()) else { return Vec::new() };
        let is_subscription = queue.owner.is_some() || queue.is_named_subscription();
        let has_topic_rules = reader.is_external || machine.has_topic_permissions(reader.user.as_bytes(), vhost);
        if !is_subscription && (!has_topic_rules || wanted == Bindings::OfOthers) {
            return Vec::new();
        }
        let (destination, mut questions, mut last_source) = (Destination::Queue(queue.id), Vec::new(), None);
        let defined = self.defined_binding(queue);
        for binding in machine.bindings_to(vhost, &destination) {
            let creator = || machine.creator_of(&binding.to_binding(reader.vhost));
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
        questions
    }

    /// Returns the exchange and the key that a subscription has by its name or its arguments.
    fn defined_binding(&self, queue: &Queue) -> Option<(ShortStr, ShortStr)> {
        if let Some(share) = queue.name.as_bytes().strip_prefix(subscriptions::SHARE_PREFIX.as_bytes()) {
            let filter = share.splitn(2, |byte| *byte == b'/').nth(1)?;
            return Some((self.security().mqtt_exchange.clone(), message::mqtt::routing_key(filter)?));
        }
        let FieldValue::Table(fields) = queue.arguments.get(subscriptions::ARGUMENT)? else { return None };
        let field = |name| ShortStr::copy_from(fields.get(name)?.as_str()?).ok();
        field("exchange").zip(field("key")).filter(|_| queue.owner.is_none())
    }

    /// Has the consumers that a change of metadata concerns check their rights again.
    pub(crate) fn recheck_readers(&self, machine: &Machine, event: &Event) {
        if let Event::PermissionsChanged { user, .. } | Event::TopicPermissionsChanged { user, .. } = event {
            self.registry().post_to(|entry| entry.user.as_ref() == Some(user), || Mail::RightsChanged);
        } else if let Event::Bound(binding) = event
            && let Destination::Queue(queue) = binding.destination
            && machine.queue_by_id(queue).is_some_and(Queue::is_named_subscription)
        {
            self.registry().queue_bound(queue);
        }
    }
}
