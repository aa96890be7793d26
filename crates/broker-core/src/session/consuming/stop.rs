//! Has a queue take back a consumer's credit and the messages that its client was not sent.
//!
//! The queue answers with its last delivery number, and the session skips the numbers of the messages that went back.

use queue::{Command, Reply};
use replication::{Answer, ChunkReplies, injected_bugs};

use super::{
    super::{
        Protocol,
        endpoint::Endpoint,
        shared::{Context, Shared},
    },
    Consuming,
    consumer::Consumer,
};

/// A stop of deliveries, until the session has caught up with it. Nothing is granted meanwhile.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stop {
    kind: StopKind,
    pub(super) keep_up_to: u64,
    /// The queue's last delivery, once it has answered.
    last_seq: Option<u64>,
    /// The number of earlier stops whose answers are still to come, and say nothing of this one.
    superseded: u32,
}

/// The credit that a stop takes away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StopKind {
    /// That above the last delivery which is kept.
    Reserve,
    /// All that the queue cannot use at once.
    All,
}

impl Consumer {
    /// Begins a stop that leaves the consumer its deliveries up to a number.
    pub(super) fn begin_stop(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        number: u32,
        kind: StopKind,
        keep_up_to: u64,
    ) {
        let unanswered = self.stop.filter(|stop| stop.last_seq.is_none());
        let superseded = unanswered.map_or(0, |stop| stop.superseded + 1);
        self.stop = Some(Stop { kind, keep_up_to, last_seq: None, superseded });
        self.reserve.granted = 0;
        let at = self.submit_stop(shared, endpoint, number, kind, keep_up_to);
        endpoint.chunk(shared, self.group).pending.stops.push((at, number));
    }

    /// Submits the commands of a stop, and returns the position of the one whose answer counts.
    pub(super) fn submit_stop(
        &self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        number: u32,
        kind: StopKind,
        keep_up_to: u64,
    ) -> usize {
        let queue = self.queue;
        let chunk = endpoint.chunk(shared, self.group);
        if !self.is_held() {
            return chunk.push(Command::StopDeliveries { queue, number, keep_up_to });
        }
        if kind == StopKind::All {
            chunk.push(Command::StopDeliveries { queue, number, keep_up_to: u64::MAX });
        }
        chunk.push(Command::Recall { queue, number, keep_up_to })
    }

    /// Ends a stop that is answered, once all that was kept has come. Returns how many waiting messages it has dropped.
    pub(super) fn catch_up(&mut self) -> usize {
        let Some(Stop { keep_up_to, last_seq: Some(last_seq), .. }) = self.stop else { return 0 };
        let before = self.waiting.len();
        if last_seq > keep_up_to {
            let kept = self.waiting.partition_point(|waiting| waiting.seq <= keep_up_to);
            for taken_back in self.waiting.drain(kept..) {
                self.supply.remove(taken_back.message.record.len());
            }
            self.charge_waiting();
            if self.last_seq < keep_up_to {
                return before - self.waiting.len();
            }
            self.last_seq = self.last_seq.max(last_seq);
            if let Some(credit) = &mut self.credit {
                credit.passed(last_seq);
            }
        }
        self.stop = None;
        if let Some(credit) = &mut self.explicit {
            credit.granted = credit.granted.max(last_seq);
        }
        before - self.waiting.len()
    }
}

impl Consuming {
    /// Recalls what a consumer has beyond its client's room, which would overtake a message that the client requeues now.
    pub(super) fn recall_surplus(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32) {
        let shared_room = u64::from(self.shared_prefetch).saturating_sub(self.unacked);
        let Some(consumer) = self.consumers.get_mut(number).filter(|consumer| consumer.is_held()) else { return };
        let sent_up_to = consumer.last_wanted(0);
        let has_surplus = match (consumer.stop, &consumer.credit) {
            (Some(stop), _) => stop.keep_up_to > sent_up_to,
            (None, Some(credit)) if self.shared_prefetch > 0 => credit.granted() > consumer.last_wanted(shared_room),
            (None, _) => false,
        };
        let has_reserve = consumer.reserve.granted > 0;
        if !(has_surplus || has_reserve) || consumer.is_cancelled || injected_bugs::reserve_overtakes() {
            return;
        }
        let kind = consumer.stop.map_or(StopKind::Reserve, |stop| stop.kind);
        let keep_up_to = consumer.stop.map_or(sent_up_to, |stop| stop.keep_up_to.min(sent_up_to));
        consumer.begin_stop(shared, endpoint, number, kind, keep_up_to);
        consumer.reserve.has_requeued = true;
        if let Some(credit) = &mut consumer.credit {
            credit.lower_to(keep_up_to);
        }
        if let Some(credit) = &mut consumer.explicit {
            credit.granted = 0;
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
        let Some(stop) = &mut consumer.stop else { return };
        if stop.superseded > 0 {
            stop.superseded -= 1;
            return;
        }
        let Stop { kind, keep_up_to, .. } = *stop;
        let (last_seq, ready, is_labelling, is_catching_up) = match replies {
            ChunkReplies::Applied(answers) => match answers.get(at) {
                Some(&Answer::Reply(Reply::Stopped { last_seq, ready, is_labelling, is_catching_up })) => {
                    (last_seq, ready, is_labelling, is_catching_up)
                }
                // The queue is gone, and the consumer ends with it.
                _ => return,
            },
            // Nothing was granted since, so a second stop takes back no more than the first.
            ChunkReplies::AppliedUnanswered => {
                consumer.stop = None;
                return consumer.begin_stop(cx.shared, endpoint, number, kind, keep_up_to);
            }
            ChunkReplies::Unavailable => return,
        };
        consumer.stop = Some(Stop { kind, keep_up_to, last_seq: Some(last_seq), superseded: 0 });
        consumer.answer_flow(cx, endpoint, keep_up_to, last_seq, ready);
        if is_labelling && let Some(credit) = &mut consumer.explicit {
            credit.await_more(is_catching_up);
        }
        self.credit_due.push(number);
        endpoint.has_work(cx.shared);
    }
}
