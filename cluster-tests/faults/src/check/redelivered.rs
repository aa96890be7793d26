//! I5: a message that is delivered again has the redelivered flag, and its count of failed deliveries never goes back.

use std::collections::HashMap;

use super::{Checker, Finding, Findings};
use crate::{
    history::{Event, Id, Op},
    plan::Plan,
};

#[derive(Debug, Default)]
struct Seen {
    unflagged: u32,
    /// The least count of the next delivery: without an interruption, and with one.
    counts: [u64; 2],
}

#[derive(Debug, Default)]
pub(super) struct Redelivered {
    seen: HashMap<(u16, Id), Seen>,
    /// The queues without a delivery limit. They tell clients of AMQP 0-9-1 no count.
    uncounted: Vec<u16>,
    findings: Findings,
}

impl Redelivered {
    pub(super) fn new(plan: &Plan) -> Self {
        let uncounted = (0..).zip(&plan.queues).filter(|(_, queue)| !queue.has_delivery_limit());
        Redelivered { uncounted: uncounted.map(|(place, _)| place).collect(), ..Redelivered::default() }
    }
}

impl Checker for Redelivered {
    fn see(&mut self, event: &Event) {
        let (Op::Deliver, Some(queue), Some(id)) = (event.op, event.queue, event.id) else { return };
        let seen = self.seen.entry((queue, id)).or_default();
        if event.redelivered {
            let (count, least) = (event.delivery_count, seen.counts[usize::from(event.counts_interruption)]);
            let is_told = event.counts_interruption || !self.uncounted.contains(&queue);
            if is_told && count < least {
                let example = || format!("{id:?} of queue {queue}: {count} after {least}");
                self.findings.add("I5", "the delivery count went back", example);
            }
            let [without, with] = &mut seen.counts;
            *without = count.saturating_sub(event.counts_interruption.into()).max(*without);
            *with = count.max(*with);
            return;
        }
        // The order in which two clients see two deliveries says nothing; one of all may be the first.
        seen.unflagged += 1;
        if seen.unflagged > 1 {
            let example = || format!("{id:?} of queue {queue}, at client {} at {} ms", event.proc, event.t / 1_000_000);
            self.findings.add("I5", "delivered twice without saying so", example);
        }
    }

    fn finish(self: Box<Self>) -> Vec<Finding> {
        self.findings.list()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{again, check, deliver, invariants},
        *,
    };

    #[test]
    fn a_second_delivery_says_so() {
        assert_eq!(check(Redelivered::default(), &[deliver(5, 1), again(6, 1), again(5, 1), deliver(5, 2)]), []);
        assert_eq!(invariants(&check(Redelivered::default(), &[deliver(5, 1), deliver(6, 1)])), ["I5"]);
    }

    #[test]
    fn a_message_whose_first_delivery_never_arrived_may_say_so_at_once() {
        assert_eq!(check(Redelivered::default(), &[again(5, 1)]), []);
    }

    #[test]
    fn the_same_message_in_another_queue_is_another() {
        assert_eq!(check(Redelivered::default(), &[deliver(5, 1), Event { queue: Some(1), ..deliver(6, 1) }]), []);
    }

    #[test]
    fn the_delivery_count_does_not_go_back() {
        let counted = |count| Event { delivery_count: count, ..again(5, 1) };
        assert_eq!(check(Redelivered::default(), &[counted(1), counted(1), counted(2)]), []);
        assert_eq!(invariants(&check(Redelivered::default(), &[counted(2), counted(1)])), ["I5"]);
        for (queue, expected) in [(0, &[][..]), (1, &["I5"]), (2, &["I5"])] {
            let events = [2, 0].map(|count| Event { queue: Some(queue), ..counted(count) });
            assert_eq!(invariants(&check(Redelivered::new(&Plan::standard()), &events)), expected);
        }
    }
}
