//! A consumer with manual acknowledgements: it acknowledges, gives back, refuses, or dies, by chance.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    Seat, TURN,
    consuming::{Consuming, Delivery, Notice},
};
use crate::{
    history::{Id, Op, Phase},
    plan::ConsumerPlan,
};

/// How often a transaction is committed.
const COMMIT_EVERY: Duration = Duration::from_millis(100);

struct Consumer<'a> {
    queue: &'a str,
    plan: ConsumerPlan,
    rng: StdRng,
    /// The number of settlements that are not committed.
    pending: usize,
}

pub(super) fn run(mut seat: Seat, queue: &str, place: u16, plan: ConsumerPlan) -> Result<()> {
    seat.recorder.context.queue = Some(place);
    let mut this = Consumer { queue, plan, rng: StdRng::seed_from_u64(seat.seed()), pending: 0 };
    while seat.is_consuming() {
        let Some(client) = Consuming::connect(&mut seat, queue, &plan)? else { continue };
        let session = this.session(&mut seat, client);
        seat.disconnected(&session)?;
    }
    seat.recorder.finish()
}

impl Consumer<'_> {
    /// Uses one connection. `Ok` when it was closed in good order.
    fn session(&mut self, seat: &mut Seat, mut client: Consuming) -> Result<()> {
        self.pending = 0;
        client.begin(self.queue, &self.plan)?;
        let mut committed = Instant::now();
        loop {
            let leaving = !seat.is_consuming() || seat.is_called_home();
            if self.pending > 0 && (leaving || committed.elapsed() > COMMIT_EVERY) {
                self.commit(seat, &mut client)?;
                committed = Instant::now();
            }
            if leaving {
                return client.close();
            }
            match client.next(Instant::now() + TURN)? {
                Some(Notice::Delivery(delivery)) => self.take(seat, &mut client, delivery)?,
                Some(Notice::Cancelled) => {
                    seat.record(Op::Cancelled, Phase::Ok, |_| ())?;
                    bail!("the consumer was cancelled");
                }
                None => {}
            }
        }
    }

    fn commit(&mut self, seat: &mut Seat, client: &mut Consuming) -> Result<()> {
        seat.record(Op::Fence, Phase::Invoke, |_| ())?;
        client.fence()?;
        self.pending = 0;
        seat.record(Op::Fence, Phase::Ok, |_| ())
    }

    fn take(&mut self, seat: &mut Seat, client: &mut Consuming, delivery: Delivery) -> Result<()> {
        let Delivery { id, tag, redelivered, count, counts_interruption } = delivery;
        seat.record(Op::Deliver, Phase::Ok, |event| {
            (event.id, event.tag, event.redelivered, event.delivery_count) = (Some(id), tag, redelivered, count);
            event.counts_interruption = counts_interruption;
        })?;
        if self.rng.random_ratio(self.plan.crash_per_10_000, 10_000) {
            // Without a word: the socket closes when the client is dropped.
            bail!("the client dies");
        }
        let dice = self.rng.random_range(0..100);
        let op = if dice < self.plan.requeue_percent {
            Op::Requeue
        } else if dice < self.plan.requeue_percent + self.plan.reject_percent {
            Op::Reject
        } else {
            Op::Ack
        };
        // Written down before it is sent: whoever gets the message next gets it later than that.
        seat.record(op, Phase::Ok, |event| (event.id, event.tag) = (Some(id), tag))?;
        client.settle(tag, op);
        self.pending += usize::from(self.plan.is_fenced);
        Ok(())
    }
}

/// Reads a message's identity from the body that its publisher wrote. From any other body it reads an identity that no
/// message has.
pub(super) fn id_of(body: &[u8]) -> Id {
    let text = std::str::from_utf8(body).unwrap_or_default();
    let mut words = text.split(' ');
    let mut number = || words.next()?.parse::<u64>().ok();
    let mut read = || Some(Id(u32::try_from(number()?).ok()?, u32::try_from(number()?).ok()?, number()?));
    read().unwrap_or(Id(0, 0, 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_names_its_message_and_a_strange_one_none() {
        assert_eq!(id_of(b"3 1 77 ......"), Id(3, 1, 77));
        assert_eq!([id_of(b""), id_of(b"hello"), id_of(b"1 2")], [Id(0, 0, 0); 3]);
    }
}
