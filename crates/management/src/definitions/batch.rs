//! Gathers the steps of an import that are carried out side by side, so that they share commits.

use std::mem::{self, Discriminant};

use metadata::{Command, Target};

use super::{Planned, Step};

/// The most steps in flight. Other clients' declarations wait behind them.
const STEPS_MAX: usize = 128;
/// The most text of their items, which takes many times as much memory when it is parsed. Unit: bytes.
const TEXT_BYTES_MAX: usize = 256 * 1024;

/// Steps whose order does not matter: they are of one kind, and about different things.
#[derive(Debug, Default)]
pub(super) struct Batch {
    steps: Vec<Planned>,
    text_bytes: usize,
}

#[derive(Debug, PartialEq, Eq)]
enum Kind {
    Queue,
    User,
    Binding,
    Change(Discriminant<Command>),
}

impl Batch {
    /// Returns whether a step may be in flight together with those here.
    pub(super) fn admits(&self, next: &Planned) -> bool {
        let Some(first) = self.steps.first() else { return true };
        let kind = kind_of(&next.step);
        // Of two definitions of one thing, the order decides which counts. A binding is only added.
        let is_repeated = || kind != Some(Kind::Binding) && self.steps.iter().any(|other| other.what == next.what);
        let has_room = self.steps.len() < STEPS_MAX && self.text_bytes < TEXT_BYTES_MAX;
        has_room && kind.is_some() && kind == kind_of(&first.step) && !is_repeated()
    }

    /// Adds a step that it [admits](Batch::admits), with the size of its item's text.
    pub(super) fn push(&mut self, step: Planned, text_bytes: usize) {
        self.text_bytes += text_bytes;
        self.steps.push(step);
    }

    pub(super) fn take(&mut self) -> Vec<Planned> {
        mem::take(self).steps
    }
}

/// Returns `None` for a step that goes alone, as policies and parameters do: they are checked against those before them.
fn kind_of(step: &Step) -> Option<Kind> {
    match step {
        Step::Queue(_) => Some(Kind::Queue),
        Step::User(..) => Some(Kind::User),
        Step::Change(command) => match &**command {
            Command::PutUser(_) => Some(Kind::User),
            // A new binding to an exchange may replay a history through the bindings that this exchange has by then.
            Command::Bind(bind) if matches!(bind.destination, Target::Queue(_)) => Some(Kind::Binding),
            Command::PutVhost(_)
            | Command::SetPermissions(_)
            | Command::SetTopicPermissions(_)
            | Command::DeclareExchange(_) => Some(Kind::Change(mem::discriminant(&**command))),
            _ => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{
        super::{import::Planner, read_text},
        *,
    };

    fn sizes(document: &Value) -> Vec<usize> {
        let (text, mut batch, mut sizes) = (document.to_string(), Batch::default(), Vec::new());
        for plan in Planner::new(read_text(text.as_bytes()).unwrap(), None).unwrap() {
            for step in plan.steps {
                if !batch.admits(&step) {
                    sizes.push(batch.take().len());
                }
                batch.push(step, plan.text_bytes);
            }
        }
        sizes.push(batch.take().len());
        sizes
    }

    #[test]
    fn steps_of_one_kind_share_a_batch_of_bounded_size() {
        let queue = |n: usize| json!({"vhost": "/", "name": n.to_string(), "durable": true});
        let binding = |n: usize| json!({"vhost": "/", "source": "x", "destination": "0", "destination_type": "queue", "routing_key": n.to_string()});
        let document =
            json!({"queues": Vec::from_iter((0..130).map(queue)), "bindings": [binding(0), binding(1), binding(2)]});
        assert_eq!(sizes(&document), [STEPS_MAX, 2, 3]);
        let large =
            |n: usize| json!({"vhost": "/", "name": n.to_string(), "arguments": {"a": "x".repeat(TEXT_BYTES_MAX / 4)}});
        assert_eq!(sizes(&json!({"queues": Vec::from_iter((0..5).map(large))})), [4, 1]);
    }

    #[test]
    fn a_second_definition_a_policy_and_a_binding_to_an_exchange_wait_for_what_is_before_them() {
        let user = |name| json!({"name": name, "password": "secret"});
        let users = [user("a"), user("b"), json!({"name": "a", "password_hash": ""})];
        let policy = |name| json!({"vhost": "/", "name": name, "pattern": "", "definition": {"max-length": 1}});
        assert_eq!(sizes(&json!({"users": users, "policies": [policy("a"), policy("b")]})), [2, 1, 1, 1]);
        let binding = |kind| json!({"vhost": "/", "source": "x", "destination": "y", "destination_type": kind});
        assert_eq!(sizes(&json!({"bindings": (["queue", "exchange", "queue"].map(binding))})), [1, 1, 1]);
    }
}
