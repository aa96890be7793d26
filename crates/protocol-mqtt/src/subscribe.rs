//! SUBSCRIBE and UNSUBSCRIBE: the calls for each topic filter, and what changes when they have succeeded.

use broker_core::request::{Binding, Call, Cancel, Destination, StateCall};
use bytes::Bytes;
use mqtt_codec::{Error, Options, Properties, Property, Qos, Reason, RetainHandling, topic};
use types::{FieldTable, ShortStr};

use crate::{
    MqttConnection,
    job::{ControlPacket, Item, Job},
    notes::Note,
    progress::state,
    queues,
    subscriptions::{SubscribeParams, Subscription},
};

const SUBSCRIPTIONS_MAX: usize = 10_000;
/// Each has a queue and a consumer of its own.
const SHARED_MAX: usize = 100;

/// A subscription that is set or, without parameters, removed.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) queue: ShortStr,
    pub(crate) key: ShortStr,
    pub(crate) is_shared: bool,
    params: Option<SubscribeParams>,
}

impl MqttConnection {
    pub(crate) fn on_subscribe(
        &mut self,
        id: u16,
        properties: &Properties,
        filters: Vec<(Bytes, Options)>,
    ) -> Result<(), Error> {
        if filters.iter().any(|(filter, options)| options.no_local && topic::split_shared(filter).is_some()) {
            return Err(Error::protocol("a shared subscription may not have the option No Local"));
        }
        let job = self.job.get_or_insert_with(|| Job::new(ControlPacket::Subscribe(Vec::new()), []));
        let subscription_id = properties.number(Property::SubscriptionId);
        let item = |(filter, options)| Item::Subscribe(filter, SubscribeParams { options, id: subscription_id });
        job.add_packet(id, filters.into_iter().map(item));
        Ok(())
    }

    pub(crate) fn on_unsubscribe(&mut self, id: u16, filters: Vec<Bytes>) {
        let job = self.job.get_or_insert_with(|| Job::new(ControlPacket::Unsubscribe(Vec::new()), []));
        job.add_packet(id, filters.into_iter().map(Item::Unsubscribe));
    }

    pub(crate) fn plan_subscribe(
        &self,
        filter: &Bytes,
        mut params: SubscribeParams,
    ) -> Result<(Vec<Call>, Change), Error> {
        let Change { queue, key, is_shared, .. } = self.target(filter, params.options.qos)?;
        if self.is_bridge {
            params.options.no_local = !is_shared;
            params.options.retain_as_published = true;
        }
        let (own, shared) = (&self.subscriptions.own, &self.subscriptions.shared);
        let is_new = if is_shared { !shared.contains_key(&queue) } else { !own.contains_key(&key) };
        let is_full = own.len() + shared.len() >= SUBSCRIPTIONS_MAX || (is_shared && shared.len() >= SHARED_MAX);
        if (is_new && is_full) || self.outbound.scans.len() >= SUBSCRIPTIONS_MAX {
            return Err(Error::new(
                Reason::QUOTA_EXCEEDED,
                format!("a client may have {SUBSCRIPTIONS_MAX} subscriptions, of which {SHARED_MAX} shared"),
            ));
        }
        let mut calls = Vec::new();
        if !self.session.queues.consumed.contains(&queue) {
            calls.extend(self.open_queue(&queue));
            calls.extend(self.session.queues.qos_of(&queue).and_then(|qos| self.store(&Note::Queue(qos))));
        }
        if is_shared {
            // An unfinished exchange at QoS 2 could not go to another member.
            params.options.qos = params.options.qos.min(Qos::AtLeastOnce);
            calls.push(Call::Bind(self.binding(&queue, &key, FieldTable::default())));
            calls.extend(self.store(&Note::Shared(filter.clone(), Some(params))));
        } else {
            // The new binding comes first, so that no message is missed.
            let new = self.subscription(&key, params);
            calls.push(Call::Bind(self.own_binding(&key, &new)));
            calls.extend(own.get(&key).filter(|old| **old != new).map(|old| Call::Unbind(self.own_binding(&key, old))));
        }
        Ok((calls, Change { queue, key, is_shared, params: Some(params) }))
    }

    pub(crate) fn plan_unsubscribe(&self, filter: &Bytes) -> Result<(Vec<Call>, Change), Error> {
        let (change, mut calls) = (self.target(filter, Qos::AtMostOnce)?, Vec::new());
        if !change.is_shared {
            calls.extend(
                self.subscriptions.own.get(&change.key).map(|old| Call::Unbind(self.own_binding(&change.key, old))),
            );
        } else if self.subscriptions.shared.contains_key(&change.queue) {
            calls.extend(self.store(&Note::Shared(filter.clone(), None)).into_iter().chain(leave(&change.queue)));
        } else {
            // It may be stored, and inactive for lack of rights.
            calls.push(self.revoke_lease(change.queue.clone()));
            calls.extend(self.store(&Note::Shared(filter.clone(), None)));
        }
        Ok((calls, change))
    }

    /// Returns how many more subscriptions the client may make.
    pub(crate) fn room_for_subscriptions(&self) -> usize {
        let count = self.subscriptions.own.len() + self.subscriptions.shared.len();
        SUBSCRIPTIONS_MAX.saturating_sub(count.max(self.outbound.scans.len()))
    }

    /// Returns the reason code of the filter.
    pub(crate) fn apply_change(&mut self, Change { queue, key, is_shared, params }: Change) -> Reason {
        let Some(params) = params else {
            let existed = if is_shared {
                self.subscriptions.shared.remove(&queue).is_some()
            } else {
                self.subscriptions.own.remove(&key).is_some()
            };
            return if existed { Reason::SUCCESS } else { Reason::NO_SUBSCRIPTION_EXISTED };
        };
        if is_shared {
            self.subscriptions.shared.insert(queue, (key, params));
        } else {
            let old = self.subscriptions.own.insert(key.clone(), self.subscription(&key, params));
            if matches!(
                (params.options.retain_handling, old),
                (RetainHandling::Always, _) | (RetainHandling::IfNew, None)
            ) {
                self.outbound.scans.push_back((key, ShortStr::EMPTY));
            }
        }
        Reason(params.options.qos.number())
    }

    /// Returns the calls after a failure: a client that may not bind a shared queue must not consume from it.
    pub(crate) fn undo_change(&self, change: &Change) -> Vec<Call> {
        if change.is_shared && !self.subscriptions.shared.contains_key(&change.queue) {
            leave(&change.queue).into()
        } else {
            Vec::new()
        }
    }

    pub(crate) fn own_binding(&self, key: &ShortStr, subscription: &Subscription) -> Binding {
        self.binding(self.session.queues.own_for(subscription.params.options.qos), key, subscription.arguments.clone())
    }

    fn binding(&self, queue: &ShortStr, key: &ShortStr, arguments: FieldTable) -> Binding {
        Binding {
            source: self.config.exchange.clone(),
            destination: Destination::Queue(queue.clone()),
            routing_key: key.clone(),
            arguments,
            no_wait: false,
        }
    }

    /// Returns the existing subscription if its parameters are the same, so that its binding stays.
    fn subscription(&self, key: &ShortStr, mut params: SubscribeParams) -> Subscription {
        params.options.retain_handling = RetainHandling::default();
        self.subscriptions
            .own
            .get(key)
            .filter(|old| old.params == params)
            .cloned()
            .unwrap_or_else(|| Subscription::new(key, params))
    }

    fn store(&self, note: &Note) -> Option<Call> {
        self.session.is_persistent().then(|| {
            state(StateCall::Update { notes: vec![note.encode()], retained: Vec::new(), conditions: Vec::new() })
        })
    }

    fn target(&self, filter: &[u8], qos: Qos) -> Result<Change, Error> {
        let invalid = |text| Error::new(Reason::TOPIC_FILTER_INVALID, text);
        let (queue, own_filter) = match topic::split_shared(filter) {
            Some((group, rest)) if topic::is_name(group) => (
                queues::shared(group, rest)
                    .ok_or_else(|| invalid("a share name and its filter have at most 244 bytes, and no line breaks"))?,
                rest,
            ),
            Some(_) => return Err(invalid("a share name may not be empty or contain wildcards")),
            None => (self.session.queues.own_for(qos).clone(), filter),
        };
        if !topic::is_filter(own_filter) {
            return Err(invalid("a topic filter may not be empty, a wildcard must be a whole level, and # the last"));
        }
        let key =
            message::mqtt::routing_key(own_filter).ok_or_else(|| invalid("a topic filter has at most 255 bytes"))?;
        Ok(Change { queue, key, is_shared: own_filter != filter, params: None })
    }
}

fn leave(queue: &ShortStr) -> [Call; 2] {
    [
        state(StateCall::Lease { consumer_tag: queue.clone(), ms: 0 }),
        Call::Cancel(Cancel { consumer_tag: queue.clone(), no_wait: false }),
    ]
}
