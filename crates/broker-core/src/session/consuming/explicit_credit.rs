//! Consumers whose client grants each delivery, and may take credit back or ask for it to be used up.
//!
//! The queue is granted what the client has granted, so that no message waits here while another consumer could have
//! it. Lowering and draining [stop the deliveries](Command::StopDeliveries): the queue takes back what the client does
//! not want, and says which delivery was its last. The numbers of the messages that were taken back are skipped.

use queue::{Command, Reply};
use replication::{Answer, ChunkReplies};

use super::{
    super::{
        FlowResponse, Protocol, Response,
        endpoint::Endpoint,
        request::Credit,
        shared::{Context, Shared},
    },
    Consuming,
    consumer::Consumer,
    credit::ahead,
};

/// The most that a queue is granted at once, however large the client's credit. Unit: messages.
const GRANT_MAX: u64 = 16 * 1024;

/// The credit of one consumer.
#[derive(Debug, Default)]
pub(crate) struct ExplicitCredit {
    /// The deliveries that the client takes in all, and those that it was sent.
    limit: u64,
    sent: u64,
    /// The messages that may wait here beyond the credit, for a client that keeps renewing a large one.
    ahead: u64,
    /// The highest delivery number that the queue was granted.
    granted: u64,
    is_lowered: bool,
    wants_echo: bool,
    drain: Drain,
    stop: Option<Stop>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Drain {
    #[default]
    None,
    /// The queue has to be asked.
    Wanted(u32),
    /// The stop that is in flight was sent for it.
    Asked(u32),
    /// It is done when the deliveries up to `last_seq` are sent, unless the queue has more.
    Arriving { number: u32, last_seq: u64, has_more: bool },
}

/// A stop of deliveries, until the session has caught up with it. Nothing is granted meanwhile.
#[derive(Clone, Copy, Debug)]
struct Stop {
    keep_up_to: u64,
    /// The queue's last delivery, once it has answered.
    last_seq: Option<u64>,
}

impl ExplicitCredit {
    /// Returns whether the message with that number may be sent now, and counts it if so.
    #[inline]
    pub(super) fn take(&mut self, seq: u64) -> bool {
        let may = self.sent < self.limit && self.stop.is_none_or(|stop| seq <= stop.keep_up_to);
        self.sent += u64::from(may);
        may
    }

    fn left(&self) -> u64 {
        self.limit.saturating_sub(self.sent)
    }
}

impl Consumer {
    /// Returns the command with which a consumer that ends gives back all that its client was not sent.
    pub(super) fn last_stop(&mut self, number: u32) -> Option<Command> {
        let keep_up_to = self.last_wanted(0).min(self.explicit.as_ref()?.stop.map_or(u64::MAX, |stop| stop.keep_up_to));
        self.explicit = Some(Box::default());
        Some(Command::StopDeliveries { queue: self.queue, number, keep_up_to })
    }

    /// Returns the delivery number of the last of the next `count` messages.
    fn last_wanted(&self, count: u64) -> u64 {
        match usize::try_from(count).ok().and_then(|count| self.waiting.get(count)) {
            Some(first_unwanted) => first_unwanted.seq - 1,
            None => (self.last_seq + count).saturating_sub(self.waiting.len().try_into().unwrap_or(u64::MAX)),
        }
    }

    /// Ends a stop that is answered, once all that was kept has come. Returns how many waiting messages it has dropped.
    fn catch_up(&mut self, credit: &mut ExplicitCredit) -> usize {
        let Some(Stop { keep_up_to, last_seq: Some(last_seq) }) = credit.stop else { return 0 };
        let before = self.waiting.len();
        if last_seq > keep_up_to {
            let kept = self.waiting.partition_point(|waiting| waiting.seq <= keep_up_to);
            for taken_back in self.waiting.drain(kept..) {
                self.supply.remove(taken_back.message.record.len());
                self.waiting_charge.set(self.supply.bytes());
            }
            if self.last_seq < keep_up_to {
                return before - self.waiting.len();
            }
            self.last_seq = self.last_seq.max(last_seq);
        }
        (credit.stop, credit.granted) = (None, last_seq);
        before - self.waiting.len()
    }

    /// Returns the number of a drain that is done.
    fn finish_drain(&self, credit: &mut ExplicitCredit) -> Option<u32> {
        if credit.left() == 0 {
            credit.drain = Drain::None;
        }
        let Drain::Arriving { number, last_seq, has_more } = credit.drain else { return None };
        let has_all = self.reader.as_ref().map_or(self.last_seq >= last_seq, |reader| reader.has_read(last_seq));
        if !has_all || !self.waiting.is_empty() {
            return None;
        }
        if has_more {
            credit.drain = Drain::Wanted(number);
            return None;
        }
        (credit.drain, credit.limit) = (Drain::None, credit.sent);
        Some(number)
    }

    /// Submits the credit that the queue lacks, and a stop if the client has asked for anything that needs one.
    fn submit_credit(&self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32, credit: &mut ExplicitCredit) {
        let up_to = self.last_wanted((credit.left() + credit.ahead).min(GRANT_MAX));
        if self.reader.is_none() && up_to > credit.granted {
            credit.granted = up_to;
            endpoint.chunk(shared, self.group).credit(self.queue, number, up_to);
        }
        let is_lowered = std::mem::take(&mut credit.is_lowered) && credit.granted > up_to;
        let is_drained = matches!(credit.drain, Drain::Wanted(_));
        if let Drain::Wanted(number) = credit.drain {
            credit.drain = Drain::Asked(number);
        }
        if is_lowered || is_drained || credit.wants_echo {
            let keep_up_to = if self.is_held() { up_to } else { u64::MAX };
            credit.stop = Some(Stop { keep_up_to, last_seq: None });
            stop(shared, endpoint, number, self, keep_up_to);
        }
    }
}

impl Consuming {
    /// Takes the client's credit.
    pub(crate) fn set_credit(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, new: Credit) {
        for number in self.consumers.with_explicit_credit() {
            let Some(consumer) = self.consumers.get_mut(number) else { continue };
            let (is_timed, Some(credit)) = (consumer.timeout_ms.is_some(), &mut consumer.explicit) else { continue };
            let left = u32::try_from(new.limit.saturating_sub(credit.sent)).unwrap_or(u32::MAX);
            if new.limit < credit.limit || new.drain.is_some() {
                (credit.ahead, credit.is_lowered) = (0, true);
            } else if credit.sent > 0 && !is_timed {
                credit.ahead = credit.ahead.max((ahead(left) - left).into());
            }
            (credit.limit, credit.drain) = (new.limit, new.drain.map_or(Drain::None, Drain::Wanted));
            credit.wants_echo |= new.echo;
        }
        endpoint.has_work(shared);
    }

    /// Brings the queues in line with the client's credit, after a batch in which either side has done something.
    pub(crate) fn follow_explicit_credit(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint) {
        for number in self.consumers.with_explicit_credit() {
            let Some(consumer) = self.consumers.get_mut(number).filter(|consumer| consumer.is_active) else { continue };
            let Some(mut credit) = consumer.explicit.take() else { continue };
            self.waiting -= consumer.catch_up(&mut credit);
            if let Some(drain) = consumer.finish_drain(&mut credit) {
                endpoint.send(cx, Response::Flow(FlowResponse::Drained(drain)));
            }
            if credit.stop.is_none() && endpoint.takes_deliveries() {
                consumer.submit_credit(cx.shared, endpoint, number, &mut credit);
            }
            consumer.explicit = Some(credit);
            self.consumers.update_ready(number);
            self.ask_for_more(cx.shared, endpoint, number);
        }
    }

    /// Takes the answer to the stop at position `at` of a chunk.
    pub(crate) fn stop_answered(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        number: u32,
        replies: &ChunkReplies,
        at: usize,
    ) {
        let Some(consumer) = self.consumers.get_mut(number) else { return };
        let Some(Stop { keep_up_to, .. }) = consumer.explicit.as_ref().and_then(|credit| credit.stop) else { return };
        let (last_seq, ready) = match replies {
            ChunkReplies::Applied(answers) => match answers.get(at) {
                Some(&Answer::Reply(Reply::Stopped { last_seq, ready })) => (last_seq, ready),
                // The queue is gone, and the consumer ends with it.
                _ => return,
            },
            // Nothing was granted since, so a second stop has the same answer.
            ChunkReplies::AppliedUnanswered => return stop(cx.shared, endpoint, number, consumer, keep_up_to),
            ChunkReplies::Unavailable => return,
        };
        let Some(credit) = &mut consumer.explicit else { return };
        credit.stop = Some(Stop { keep_up_to, last_seq: Some(last_seq) });
        if let Drain::Asked(number) = credit.drain {
            let has_more = ready > 0 && last_seq >= keep_up_to;
            credit.drain = Drain::Arriving { number, last_seq: last_seq.min(keep_up_to), has_more };
        }
        if std::mem::take(&mut credit.wants_echo) {
            let here = consumer.waiting.iter().filter(|waiting| waiting.seq <= keep_up_to).count();
            let available = consumer.reader.is_none().then(|| ready + u64::try_from(here).unwrap_or_default());
            endpoint.send(cx, Response::Flow(FlowResponse::Available(available)));
        }
        endpoint.has_work(cx.shared);
    }
}

fn stop(shared: &mut Shared, endpoint: &mut Endpoint, number: u32, consumer: &Consumer, keep_up_to: u64) {
    let chunk = endpoint.chunk(shared, consumer.group);
    let at = chunk.push(Command::StopDeliveries { queue: consumer.queue, number, keep_up_to });
    chunk.pending.stops.push((at, number));
}
