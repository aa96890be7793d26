//! Applies a command in steps of bounded work, between which other tasks get the thread (ADR 0081).
//!
//! Each step does a part of what the command would do anyway. So the result is that of [`Machine::apply`], and readers see
//! a valid state after each step.

use types::{GroupId, QueueId, ShortStr, Timestamp};

use super::Machine;
use crate::{Command, Destination, Event, Reply, binding::BindingKey, commands};

/// The bindings or queues that one step changes.
pub(super) const STEP_OBJECTS: usize = 500;

/// What the earlier steps of one command have done.
#[derive(Debug, Default)]
pub struct Progress {
    deleted: Vec<(QueueId, GroupId)>,
    /// The answer, once only the queues of a changed policy are left.
    reply: Option<Reply>,
}

impl Command {
    /// Names a command that can change many objects, for the log.
    pub fn describe(&self) -> &'static str {
        match self {
            Command::DeleteQueue { .. } => "the deletion of a queue",
            Command::DeleteExchange(_) => "the deletion of an exchange",
            Command::DeleteVhost { .. } => "the deletion of a virtual host",
            Command::DeleteExclusive { .. } | Command::NodeGone(_) => "the deletion of transient queues",
            Command::PutPolicy(_) | Command::DeletePolicy(_) => "the change of a policy",
            Command::Cluster(_) => "a change of the cluster",
            _ => "a change of metadata",
        }
    }
}

impl Machine {
    /// Does the next step of a command, and returns the answer after the last. No other command may come before that.
    pub fn apply_step(
        &mut self,
        command: &Command,
        now: Timestamp,
        progress: &mut Progress,
    ) -> (Option<Reply>, Vec<Event>) {
        let mut events = Vec::new();
        if progress.reply.is_some() {
            self.continue_policy_change(&mut events);
        } else if self.delete_some(command, now, &mut progress.deleted, &mut events) {
            self.creators.follow(&events);
        } else {
            let (mut reply, last_events) = self.begin(command, now);
            events = last_events;
            if let Reply::Deleted { existed, queues } = &mut reply {
                *existed |= !progress.deleted.is_empty();
                queues.splice(0..0, std::mem::take(&mut progress.deleted));
            }
            progress.reply = Some(reply);
        }
        (progress.reply.take_if(|_| self.policy_walk.is_none()), events)
    }

    /// Deletes a part of what a command deletes, and returns true, unless the rest fits into one step.
    fn delete_some(
        &mut self,
        command: &Command,
        now: Timestamp,
        deleted: &mut Vec<(QueueId, GroupId)>,
        events: &mut Vec<Event>,
    ) -> bool {
        let ids = |queues: &mut dyn Iterator<Item = &crate::Queue>| -> Vec<QueueId> {
            queues.take(STEP_OBJECTS + 1).map(|queue| queue.id).collect()
        };
        let queues = match command {
            Command::DeleteQueue { queue } => return self.unbind_some_of_queue(*queue, events),
            Command::DeleteExchange(c) if !c.name.as_bytes().starts_with(b"amq.") => {
                let is_refused = c.if_unused && self.bindings_from(c.vhost.as_bytes(), &c.name).next().is_some();
                return !is_refused && self.unbind_some_of_exchange(&c.vhost, &c.name, events);
            }
            Command::DeleteVhost { vhost } => {
                let Some(state) = self.vhosts.get(vhost).filter(|state| !state.vhost.protected) else { return false };
                let keys = state.bindings.iter().take(STEP_OBJECTS + 1).map(|row| row.key.clone()).collect();
                if self.unbind_some(vhost, keys, events) || self.remove_some_exchanges(vhost, events) {
                    return true;
                }
                ids(&mut self.queues_in_vhost(vhost.as_bytes()))
            }
            Command::DeleteExclusive { connection } => ids(&mut self.queues_of_connection(*connection)),
            // A successor with the same home would be lost again in the next step.
            Command::NodeGone(c) if c.heir.is_some_and(|heir| heir.node == c.home.node && heir.boot <= c.home.boot) => {
                return false;
            }
            Command::NodeGone(c) => ids(&mut commands::node_gone::lost(self, c)),
            _ => return false,
        };
        let mut work = 0;
        for (at, id) in queues.iter().enumerate() {
            work += 1 + self.keys_to_queue(*id).len();
            if work <= STEP_OBJECTS {
                continue;
            }
            let is_kept = matches!(command, Command::NodeGone(c) if commands::node_gone::heir(self, c, *id).is_some());
            if at == 0 && !is_kept && self.unbind_some_of_queue(*id, events) {
                return true;
            }
            for id in &queues[..at.max(1)] {
                match command {
                    Command::NodeGone(c) => deleted.extend(commands::node_gone::end(self, c, *id, now, events)),
                    _ => deleted.extend(self.remove_queue(*id, events)),
                }
            }
            return true;
        }
        false
    }

    /// Returns the first bindings to a queue: one more than a step takes, if it has as many.
    fn keys_to_queue(&self, id: QueueId) -> Vec<BindingKey> {
        let state = self.queues.get(&id).and_then(|queue| self.vhosts.get(&queue.vhost));
        let rows = state.into_iter().flat_map(|state| state.bindings.to(&Destination::Queue(id)));
        rows.take(STEP_OBJECTS + 1).map(|row| row.key.clone()).collect()
    }

    fn unbind_some_of_queue(&mut self, id: QueueId, events: &mut Vec<Event>) -> bool {
        let Some(vhost) = self.queues.get(&id).map(|queue| queue.vhost.clone()) else { return false };
        self.unbind_some(&vhost, self.keys_to_queue(id), events)
    }

    fn unbind_some_of_exchange(&mut self, vhost: &ShortStr, name: &ShortStr, events: &mut Vec<Event>) -> bool {
        let Some(state) = self.vhosts.get(vhost) else { return false };
        let destination = Destination::Exchange(name.clone());
        // Its own come last, so that one of them is left, and it is not deleted as an orphan meanwhile.
        let inbound = state.bindings.to(&destination).filter(|row| row.key.source != *name);
        let keys = inbound.chain(state.bindings.from(name)).take(STEP_OBJECTS + 1).map(|row| row.key.clone()).collect();
        self.unbind_some(vhost, keys, events)
    }

    /// Deletes one step of these bindings, and returns true, if they are more than that.
    fn unbind_some(&mut self, vhost: &ShortStr, keys: Vec<BindingKey>, events: &mut Vec<Event>) -> bool {
        let are_many = keys.len() > STEP_OBJECTS;
        for key in keys.into_iter().take(if are_many { STEP_OBJECTS } else { 0 }) {
            self.remove_binding(vhost, &key, events);
        }
        are_many
    }

    fn remove_some_exchanges(&mut self, vhost: &ShortStr, events: &mut Vec<Event>) -> bool {
        let exchanges = self.exchanges(vhost.as_bytes()).take(STEP_OBJECTS + 1);
        let names: Vec<ShortStr> = exchanges.map(|exchange| exchange.name.clone()).collect();
        let are_many = names.len() > STEP_OBJECTS;
        if are_many {
            names.iter().for_each(|name| self.remove_exchange(vhost, name, events));
        }
        are_many
    }
}
