//! Gathers notes and retained messages into one call, with all that has to wait for its commit.

use broker_core::{
    Failure,
    request::{Publish, RETAINED_PER_UPDATE_MAX, Request, StateCall},
};
use bytes::Bytes;
use mqtt_codec::{Ack, Error, Packet};
use types::ShortStr;

use crate::{
    MqttConnection, errors,
    notes::Note,
    progress::{Pending, state},
};

/// The number of actions at which no more packets are read.
const ACTIONS_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct Update {
    /// Without an action, they wait for the next one or for the end of the connection.
    notes: Vec<(ShortStr, Bytes)>,
    retained: Vec<Publish>,
    conditions: Vec<(usize, Publish)>,
    actions: Vec<Action>,
}

/// Something that follows the commit of an update.
#[derive(Debug)]
pub(crate) enum Action {
    /// Routes a message, with its index among the retained ones if it is one.
    Route(Publish, Option<usize>),
    Ack(Ack),
    Deliver(mqtt_codec::Publish),
    /// Settles the delivery with this packet id, and sends PUBREL.
    Release(u16),
}

impl Update {
    pub(crate) fn is_due(&self) -> bool {
        !self.actions.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.retained.len() >= RETAINED_PER_UPDATE_MAX || self.actions.len() >= ACTIONS_MAX
    }

    /// Makes the next note depend on the right to publish a message.
    pub(crate) fn require_right(&mut self, publish: &Publish) {
        self.conditions.push((self.notes.len(), publish.clone()));
    }

    /// Has a message routed after it is retained: a new subscriber then finds it in one way or the other.
    pub(crate) fn retain(&mut self, publish: Publish) {
        self.actions.push(Action::Route(publish.clone(), Some(self.retained.len())));
        self.retained.push(publish);
    }
}

impl MqttConnection {
    /// Stores a note for which nothing waits, if the session is persistent.
    pub(crate) fn note(&mut self, note: &Note) {
        self.update.notes.extend(self.session.is_persistent().then(|| note.encode()));
    }

    /// Carries an action out after its note is committed, and after all earlier actions.
    pub(crate) fn after(&mut self, note: Option<Note>, action: Action) {
        let note = note.filter(|_| self.session.is_persistent());
        if note.is_none() && !self.update.is_due() {
            return self.carry_out(action);
        }
        self.update.notes.extend(note.map(|note| note.encode()));
        self.update.actions.push(action);
    }

    pub(crate) fn store_update(&mut self) {
        let Update { notes, retained, conditions, actions } = std::mem::take(&mut self.update);
        self.call(state(StateCall::Update { notes, retained, conditions }), Pending::Update(actions));
    }

    /// Stores the notes of a connection that ends, unless they depend on acknowledgements that may not be committed.
    pub(crate) fn store_last_notes(&mut self) {
        let Update { notes, conditions, .. } = std::mem::take(&mut self.update);
        if !notes.is_empty() && self.inflight.uncommitted_ack.is_none() {
            self.driver.request(Request::Call(state(StateCall::Update { notes, retained: Vec::new(), conditions })));
        }
    }

    pub(crate) fn on_updated(&mut self, actions: Vec<Action>, refused: &[(usize, Failure)]) -> Result<(), Error> {
        let mut result = Ok(());
        for action in actions {
            if let Action::Route(publish, Some(index)) = &action
                && let Some((_, failure)) = refused.iter().find(|(at, _)| at == index)
            {
                // The others are retained already, so they are routed even if the connection ends.
                let refusal = self.refuse_publish(publish.confirm_seq, errors::of_failure(failure));
                result = result.and(refusal);
            } else {
                self.carry_out(action);
            }
        }
        result.and_then(|()| self.send_acks())
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Route(publish, _) => self.driver.request(Request::Publish(publish)),
            Action::Ack(ack) => self.wire.send(&Packet::Ack(ack)),
            Action::Deliver(publish) => self.send_publish(publish),
            Action::Release(id) => self.release(id),
        }
    }
}
