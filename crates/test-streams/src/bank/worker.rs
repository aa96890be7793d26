//! A client that consumes messages and publishes their successors in transactions, and cuts its connection at random.

use std::{fmt, time::Duration};

use bytes::Bytes;

use super::{
    Ledger, Message, Outcome, Queue, Random,
    queues::{ACCOUNTS, INBOXES, JOURNAL, RECEIPTS, SMALL},
};

/// The time without a delivery after which a worker disconnects, to try other queues.
const IDLE_TIMEOUT: Duration = Duration::from_millis(400);
/// The most messages that one transaction consumes, and the prefetch of each consumer.
const INPUTS_MAX: u16 = 3;
/// The times between a commit and a cut, which are spread over the phases of the commit. Unit: milliseconds.
const CUT_DELAYS_MS: [u64; 8] = [0, 0, 1, 2, 4, 8, 16, 40];

/// A transactional connection of any protocol.
pub trait Session {
    /// The reason why the connection cannot go on.
    type Error;
    /// The name by which a delivery is acknowledged.
    type Tag: Copy;
    /// The longest wait for the answer to a commit.
    const TIMEOUT: Duration;
    /// Set if the client still holds the deliveries of a transaction that it has rolled back.
    const HOLDS_AFTER_ROLLBACK: bool;

    /// Starts a consumer.
    fn consume(&mut self, queue: Queue, prefetch: u16) -> impl Future<Output = Result<(), Self::Error>>;

    /// Waits between two transactions.
    fn pause(&mut self) -> impl Future<Output = ()>;

    /// Returns the next delivery, or `None` after `timeout`.
    fn receive(&mut self, timeout: Duration) -> impl Future<Output = Result<Option<Delivery<Self::Tag>>, Self::Error>>;

    /// Begins a transaction, and sends its acknowledgements and publishes.
    fn begin(&mut self, acks: &[Self::Tag], outputs: &[Message]) -> impl Future<Output = Result<(), Self::Error>>;

    /// Sends the commit. Returns the answer, or `None` after `timeout`.
    fn commit(&mut self, timeout: Duration) -> impl Future<Output = Result<Option<Outcome>, Self::Error>>;

    /// Rolls the transaction back.
    fn roll_back(&mut self) -> impl Future<Output = Result<(), Self::Error>>;
}

/// A message from the broker.
#[derive(Debug)]
pub struct Delivery<Tag> {
    /// The name by which it is acknowledged.
    pub tag: Tag,
    /// Its body.
    pub body: Bytes,
}

/// The work of one connection.
pub struct Worker<'a> {
    /// The bank's ledger.
    pub ledger: &'a Ledger,
    /// The source of the worker's choices.
    pub random: Random<'a>,
    /// Returns `false` when the worker is to finish.
    pub goes_on: &'a dyn Fn() -> bool,
}

impl Worker<'_> {
    /// Works until the caller is to cut the connection.
    ///
    /// # Errors
    /// When the session fails.
    pub async fn run<S: Session>(&mut self, session: &mut S) -> Result<(), S::Error> {
        session.consume(self.choose(&ACCOUNTS), INPUTS_MAX).await?;
        let second = if self.one_in(5) { SMALL } else { self.choose(&INBOXES) };
        session.consume(second, INPUTS_MAX).await?;
        let mut held = Vec::new();
        while (self.goes_on)() {
            session.pause().await;
            self.receive(session, &mut held).await?;
            if held.is_empty() {
                break;
            }
            let (tags, inputs): (Vec<S::Tag>, Vec<Message>) = held.iter().copied().unzip();
            let (transaction, outputs) = self.ledger.begin(&inputs, &self.targets(&inputs));
            session.begin(&tags, &outputs).await?;
            if self.one_in(30) {
                break;
            }
            if self.one_in(12) {
                session.roll_back().await?;
                if !S::HOLDS_AFTER_ROLLBACK {
                    held.clear();
                }
                continue;
            }
            let timeout = if self.one_in(6) { Duration::from_millis(self.choose(&CUT_DELAYS_MS)) } else { S::TIMEOUT };
            self.ledger.committing(transaction);
            let Some(outcome) = session.commit(timeout).await? else { break };
            self.ledger.answered(transaction, outcome);
            if outcome == Outcome::RolledBack {
                break;
            }
            held.clear();
        }
        Ok(())
    }

    /// Waits for one delivery, and adds some of those that have arrived with it.
    async fn receive<S: Session>(
        &mut self,
        session: &mut S,
        held: &mut Vec<(S::Tag, Message)>,
    ) -> Result<(), S::Error> {
        let wanted = 1 + (self.random)(INPUTS_MAX.into());
        while held.len() < wanted {
            let timeout = if held.is_empty() { IDLE_TIMEOUT } else { Duration::ZERO };
            let Some(Delivery { tag, body }) = session.receive(timeout).await? else { break };
            held.extend(self.ledger.delivered(&body).map(|message| (tag, message)));
        }
        Ok(())
    }

    /// Chooses the queue of each output.
    fn targets(&mut self, inputs: &[Message]) -> Vec<Queue> {
        let first = inputs[0].queue;
        // Such a transaction stays within one group, wherever the queues have moved.
        if ACCOUNTS.contains(&first) && inputs.iter().all(|input| input.queue == first) && self.one_in(3) {
            return vec![first; inputs.len()];
        }
        let mut targets = Vec::new();
        for _ in inputs {
            targets.push(if self.one_in(10) { SMALL } else { self.choose(&ACCOUNTS) });
        }
        targets.extend([RECEIPTS, JOURNAL].into_iter().filter(|_| self.one_in(2)));
        targets
    }

    fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[(self.random)(choices.len())]
    }

    fn one_in(&mut self, count: usize) -> bool {
        (self.random)(count) == 0
    }
}

impl fmt::Debug for Worker<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").finish_non_exhaustive()
    }
}
