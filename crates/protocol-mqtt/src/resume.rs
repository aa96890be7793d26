//! Resumes or discards what a client id has from its last connection, or from imported definitions.

use broker_core::request::{Call, Cancel, DISCARDED_NOTE, Earlier, StateCall, SurveyedQueue};
use bytes::Bytes;
use mqtt_codec::topic;
use types::{QueueId, ShortStr};

use crate::{
    MqttConnection,
    job::{Item, drop_queue},
    notes::{Note, Sent},
    progress::state,
    subscriptions::Subscription,
};

/// The state that a CONNECT has found.
#[derive(Debug, Default)]
pub(crate) struct StoredSession {
    earlier: Option<Earlier>,
    notes: Vec<(ShortStr, Bytes)>,
    is_present: bool,
    queues: Vec<QueueId>,
}

impl StoredSession {
    pub(crate) fn claimed(&mut self, earlier: Earlier, notes: Vec<(ShortStr, Bytes)>) {
        (self.earlier, self.notes) = (Some(earlier), notes);
    }
}

impl MqttConnection {
    /// Returns what has to be done before CONNACK.
    pub(crate) fn plan_session(&mut self, found: &mut StoredSession, queues: Vec<SurveyedQueue>) -> Vec<Item> {
        let notes: Vec<Note> = found.notes.iter().filter_map(Note::decode).collect();
        let exists = |name: &ShortStr| queues.iter().any(|queue| queue.is_durable && queue.name == *name);
        found.is_present = match found.earlier {
            _ if found.notes.iter().any(|(name, _)| *name == DISCARDED_NOTE) => false,
            // A client whose queue was deleted has to learn that its subscriptions are gone.
            Some(Earlier::Resumed) => {
                !notes.iter().any(|note| matches!(note, Note::Queue(qos) if !exists(self.session.queues.own_for(*qos))))
            }
            Some(Earlier::Unknown) => self.session.queues.own.iter().any(exists),
            Some(Earlier::Ended) | None => false,
        };
        found.queues = queues.iter().map(|queue| queue.id).collect();
        let (mut items, mut changes) = (Vec::new(), Vec::new());
        for note in &notes {
            // A shared subscription ends with its last session (MQTT 5, section 4.8.2).
            let filter = match note {
                Note::EndedShare(filter) => filter,
                Note::Shared(filter, _) if !found.is_present => filter,
                _ => continue,
            };
            let queue = topic::split_shared(filter).and_then(|(group, own)| crate::queues::shared(group, own));
            items.extend(queue.map(|queue| Item::Call(self.revoke_lease(queue))));
            changes.push((note.encode().0, Bytes::new()));
        }
        for SurveyedQueue { id, name, is_durable, bindings, arguments } in queues {
            let Some(qos) = self.session.queues.qos_of(&name).filter(|_| found.is_present && is_durable) else {
                items.push(drop_queue(name));
                continue;
            };
            items.push(Item::Call(self.consume(&name, true)));
            let wanted = self.with_settings(arguments.clone());
            if wanted != arguments {
                items.push(Item::Call(state(StateCall::SetArguments(id, wanted))));
            }
            changes.extend((!notes.contains(&Note::Queue(qos))).then(|| Note::Queue(qos).encode()));
            for (key, arguments) in bindings {
                // A connection that ended while it replaced a subscription has left two bindings.
                let old = self.subscriptions.own.insert(key.clone(), Subscription::of_binding(qos, arguments));
                items.extend(old.map(|old| Item::Call(Call::Unbind(self.own_binding(&key, &old)))));
            }
        }
        if found.is_present {
            items.extend(notes.into_iter().filter_map(|note| {
                if let Note::Shared(filter, params) = note { Some(Item::Subscribe(filter, params?)) } else { None }
            }));
        } else {
            changes.extend(found.notes.drain(..).map(|(name, _)| (name, Bytes::new())));
        }
        items.extend((!changes.is_empty()).then(|| {
            Item::Call(state(StateCall::Update { notes: changes, retained: Vec::new(), conditions: Vec::new() }))
        }));
        items
    }

    /// Returns what has to be done instead if a queue of the session has just ended, although the metadata still lists it.
    pub(crate) fn plan_new_session(&mut self, found: &mut StoredSession) -> Vec<Item> {
        self.subscriptions.own.clear();
        found.earlier = Some(Earlier::Ended);
        let queues = &self.session.queues;
        let cancel = |tag: &ShortStr| Call::Cancel(Cancel { consumer_tag: tag.clone(), no_wait: false });
        queues.consumed.iter().map(cancel).chain([self.survey()]).map(Item::Call).collect()
    }

    /// Returns the call that finds the session's queues and their bindings.
    pub(crate) fn survey(&self) -> Call {
        state(StateCall::Survey { queues: self.session.queues.own.to_vec(), exchange: self.config.exchange.clone() })
    }

    /// Sends CONNACK, and goes on with the unfinished exchanges at QoS 2.
    pub(crate) fn open_session(&mut self, found: &StoredSession) {
        self.accept(found.is_present);
        let mut sent = Vec::new();
        for note in found.notes.iter().filter_map(Note::decode) {
            match note {
                Note::Inherited => self.rights.is_inherited = true,
                Note::Received(id, Some(received)) => self.inbound.restore(id, received),
                // The queue was declared again, and another message may have that position now.
                Note::Sent(id, Some(one)) if one.queue.is_some_and(|queue| !found.queues.contains(&queue)) => {
                    sent.push((id, Sent { position: None, ..one }));
                }
                Note::Sent(id, Some(one)) => sent.push((id, one)),
                _ => {}
            }
        }
        sent.sort_by_key(|(_, one)| one.position);
        sent.into_iter().for_each(|(id, one)| self.restore_inflight(id, one));
    }
}
