//! Records what the bank's clients send and learn, and finds contradictions as they arise.
//!
//! Every message has its own number, and comes from one operation: a deposit, or one attempt at a transaction. So a
//! delivery proves that its operation has taken effect, even if the client of that operation got no answer.

mod audit;

use std::{collections::BTreeSet, fmt};

use parking_lot::Mutex;

use super::{Queue, Random, queues::INBOXES};

/// The history of one bank.
#[derive(Debug, Default)]
pub struct Ledger(Mutex<State>);

/// A message that a client has published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message {
    number: usize,
    /// The queue to which it is published.
    pub queue: Queue,
}

/// The broker's answer to a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// All of the transaction has taken effect.
    Committed,
    /// None of it takes effect.
    RolledBack,
}

/// A point in the history of a ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment(u64);

/// The work that the clients have done.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// Confirmed deposits.
    pub deposits: u64,
    /// Publishes that repeated a deposit.
    pub repeats: u64,
    /// Commits that the broker confirmed.
    pub committed: u64,
    /// Commits that the broker rolled back.
    pub refused: u64,
    /// Commits without an answer.
    pub unanswered: u64,
}

#[derive(Debug, Default)]
struct State {
    messages: Vec<Record>,
    operations: Vec<Operation>,
    deposits: Vec<Message>,
    /// The numbers of the deposited messages that have no confirm.
    unconfirmed: BTreeSet<usize>,
    now: Moment,
    counts: Counts,
    violations: Vec<String>,
}

#[derive(Debug)]
struct Record {
    message: Message,
    /// The operation that published it.
    origin: usize,
    /// The transaction that is known to have consumed it.
    consumer: Option<usize>,
}

/// A transaction, or a deposit, which has no inputs.
#[derive(Debug)]
struct Operation {
    inputs: Vec<Message>,
    outputs: Vec<Message>,
    status: Status,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    /// The client has sent no commit.
    Uncommitted,
    InDoubt,
    /// It has been known since this moment to have taken effect.
    Effective(Moment),
    RolledBack,
}

impl Ledger {
    /// Returns the next deposit to publish. It is new, or repeats one that is confirmed or in flight on any node.
    pub fn next_deposit(&self, random: Random<'_>) -> Message {
        if let Some(message) = self.repeat_unconfirmed() {
            return message;
        }
        let mut state = self.0.lock();
        if !state.deposits.is_empty() && random(4) == 0 {
            state.counts.repeats += 1;
            return state.deposits[random(state.deposits.len())];
        }
        let (_, outputs) = state.add(&[], &[INBOXES[random(INBOXES.len())]], Status::InDoubt);
        state.deposits.push(outputs[0]);
        state.unconfirmed.insert(outputs[0].number);
        outputs[0]
    }

    /// Returns a deposit that has no confirm, for the caller to publish again.
    pub fn repeat_unconfirmed(&self) -> Option<Message> {
        let mut state = self.0.lock();
        let number = *state.unconfirmed.first()?;
        state.counts.repeats += 1;
        Some(state.messages[number].message)
    }

    /// Returns whether every deposit has a confirm.
    pub fn is_all_confirmed(&self) -> bool {
        self.0.lock().unconfirmed.is_empty()
    }

    /// Records the confirm of a deposit.
    pub fn confirmed(&self, deposit: Message) {
        let mut state = self.0.lock();
        state.counts.deposits += u64::from(state.unconfirmed.remove(&deposit.number));
        let origin = state.messages[deposit.number].origin;
        state.take_effect(origin);
    }

    /// Returns the present moment, for an [audit](Ledger::audit) of what is read after it.
    pub fn now(&self) -> Moment {
        self.0.lock().now
    }

    /// Returns the work so far.
    pub fn counts(&self) -> Counts {
        self.0.lock().counts
    }

    /// Returns the contradictions that were found since the last call.
    pub fn take_violations(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().violations)
    }

    /// Records a delivery. It may be of a consumed message, if it was delayed on its way to the client.
    pub(super) fn delivered(&self, body: &[u8]) -> Option<Message> {
        let mut state = self.0.lock();
        let Some(&Record { message, origin, .. }) = state.find(body) else {
            state.violations.push(format!("{} is delivered, but was never published", body.escape_ascii()));
            return None;
        };
        state.take_effect(origin);
        Some(message)
    }

    /// Begins a transaction. Returns its number, and a new message for each target.
    pub(super) fn begin(&self, inputs: &[Message], targets: &[Queue]) -> (usize, Vec<Message>) {
        self.0.lock().add(inputs, targets, Status::Uncommitted)
    }

    /// Records that a commit is about to be sent.
    pub(super) fn committing(&self, transaction: usize) {
        let mut state = self.0.lock();
        state.operations[transaction].status = Status::InDoubt;
        state.counts.unanswered += 1;
    }

    pub(super) fn answered(&self, transaction: usize, outcome: Outcome) {
        let state = &mut *self.0.lock();
        state.counts.unanswered -= 1;
        match outcome {
            Outcome::Committed => {
                state.counts.committed += 1;
                state.take_effect(transaction);
            }
            Outcome::RolledBack => {
                state.counts.refused += 1;
                let operation = &mut state.operations[transaction];
                if operation.status != Status::InDoubt {
                    state.violations.push(format!("{operation} is rolled back after an output was delivered"));
                }
                operation.status = Status::RolledBack;
            }
        }
    }
}

impl Counts {
    /// Returns the number of all commits, whatever their outcome.
    pub fn commits_sent(self) -> u64 {
        self.committed + self.refused + self.unanswered
    }
}

impl State {
    fn add(&mut self, inputs: &[Message], targets: &[Queue], status: Status) -> (usize, Vec<Message>) {
        let origin = self.operations.len();
        let numbered = targets.iter().zip(self.messages.len()..);
        let outputs: Vec<Message> = numbered.map(|(&queue, number)| Message { number, queue }).collect();
        self.messages.extend(outputs.iter().map(|&message| Record { message, origin, consumer: None }));
        self.operations.push(Operation { inputs: inputs.to_vec(), outputs: outputs.clone(), status });
        (origin, outputs)
    }

    fn find(&self, body: &[u8]) -> Option<&Record> {
        let (_, number) = str::from_utf8(body).ok()?.split_once('#')?;
        let record = self.messages.get(number.parse::<usize>().ok()?)?;
        (record.message.to_string().as_bytes() == body).then_some(record)
    }

    fn take_effect(&mut self, number: usize) {
        let operation = &self.operations[number];
        match operation.status {
            Status::Effective(_) => return,
            Status::InDoubt => {}
            Status::Uncommitted | Status::RolledBack => {
                self.violations.push(format!("an output of {operation} is delivered"));
            }
        }
        for input in &operation.inputs {
            if let Some(other) = self.messages[input.number].consumer.replace(number) {
                let other = &self.operations[other];
                self.violations.push(format!("{input} is processed twice: by {other} and by {operation}"));
            }
        }
        self.now.0 += 1;
        self.operations[number].status = Status::Effective(self.now);
    }
}

/// Writes the message's body, which is also the deduplication key of a deposit.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.queue.name, self.number)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.inputs.is_empty() {
            return f.write_str("a deposit");
        }
        let status = match self.status {
            Status::Uncommitted => "uncommitted ",
            Status::InDoubt => "",
            Status::Effective(_) => "committed ",
            Status::RolledBack => "rolled back ",
        };
        let list = |messages: &[Message]| messages.iter().map(Message::to_string).collect::<Vec<_>>().join(" ");
        write!(f, "the {status}transaction [{} -> {}]", list(&self.inputs), list(&self.outputs))
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Counts { deposits, repeats, committed, refused, unanswered } = self;
        write!(
            f,
            "{deposits} deposits, {repeats} repeats, {committed} commits, {refused} refused, {unanswered} unanswered"
        )
    }
}

#[cfg(test)]
mod tests;
