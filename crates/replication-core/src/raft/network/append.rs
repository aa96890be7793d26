//! The stream of appends from a leader to one follower: sends openraft's requests without waiting for answers, and pairs the
//! answers with them.

use std::{collections::VecDeque, pin::Pin, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use proto::generated::peer::{self as p, message::Kind};
use tokio::{
    sync::mpsc,
    time::{Instant, Sleep},
};
use types::{GroupId, NodeId};

use super::{Asked, Client, Rpc, gather::Gather, unreachable};
use crate::{
    injected_bugs,
    peers::{health::Health, link::LinkKind, outbox::Outbox, server, wire},
    raft::{copies::Copies, follower::Follower, lease::Lease},
    raft_types::{C, LogId},
};

/// Most appends of one stream that are sent and not answered. openraft's follower side pipelines 64.
const IN_FLIGHT_MAX: usize = 32;
/// A stream on which an answer has been due for this long is broken off: a hung follower must not pin the log.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The same for a heartbeat, which holds the next one back until it is answered.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(500);

/// When the oldest append has not been answered for this long, the stream sends nothing more: what arrives keeps
/// followers from electing another leader, even when this one hears no answers. Heartbeats have a link of their own, so
/// a slow disk disturbs nobody.
const HOLD_AFTER: Duration = Duration::from_millis(500);

/// How long a stream waits before it looks again whether it may send, while no answer is due either.
const FULL_PAUSE: Duration = Duration::from_millis(5);

/// One append stream. When it is dropped, the peer is told that it has ended.
pub(super) struct AppendStream<S> {
    input: Option<S>,
    group: GroupId,
    stream: u64,
    seq: u64,
    target: NodeId,
    kind: LinkKind,
    asked: Arc<Asked>,
    lease: Arc<Lease>,
    health: Arc<Health>,
    own: NodeId,
    /// What the follower's measured delays add to the timeouts. It is read again whenever the alarm rings.
    allowance: Duration,
    copies: Arc<Copies>,
    outbox: Arc<Outbox>,
    /// The link of the group's own thread, while that is down. The stream ends when it is up.
    awaited: Option<Arc<Outbox>>,
    replies: mpsc::Receiver<p::AppendReply>,
    in_flight: VecDeque<Sent>,
    gather: Gather,
    /// When the last answer came.
    heard: Instant,
    /// Wakes the stream when something is to be seen to though nothing comes. It is set anew only when it has rung or would ring
    /// too late, since that costs more than to be woken once too often.
    alarm: Pin<Box<Sleep>>,
    ended: bool,
}

/// One append that is not answered.
struct Sent {
    seq: u64,
    term: u64,
    prev: Option<LogId>,
    last: Option<LogId>,
    at: Instant,
}

impl<S> Drop for AppendStream<S> {
    fn drop(&mut self) {
        self.asked.streams.lock().remove(&self.stream);
        self.asked.owners.lock().remove(&self.stream);
        let end = wire::message(Kind::StreamEnd(p::StreamEnd { group: self.group.0, stream: self.stream }));
        if self.kind == LinkKind::Control {
            // Each heartbeat is a stream. Its end goes with the next one.
            self.outbox.push_quietly(end);
        } else {
            self.outbox.push(end);
        }
    }
}

impl<S: Stream<Item = AppendEntriesRequest<C>> + Send + Unpin + 'static> AppendStream<S> {
    /// Begins a stream of the client's group to its peer.
    pub(super) fn open(
        client: &Client,
        kind: LinkKind,
        outbox: Arc<Outbox>,
        awaited: Option<Arc<Outbox>>,
        input: S,
    ) -> Self {
        let Client { target, ref shared, .. } = *client;
        let (sender, replies) = mpsc::channel(IN_FLIGHT_MAX + 1);
        let stream = shared.asked.number();
        shared.asked.owners.lock().insert(stream, (target, kind));
        shared.asked.streams.lock().insert(stream, sender);
        AppendStream {
            input: Some(input),
            group: shared.group,
            stream,
            seq: 0,
            target,
            kind,
            asked: Arc::clone(&shared.asked),
            lease: Arc::clone(&shared.lease),
            health: Arc::clone(&shared.health),
            own: shared.peers.local().node,
            allowance: Duration::ZERO,
            copies: Arc::clone(&shared.copies),
            outbox,
            awaited,
            replies,
            in_flight: VecDeque::new(),
            gather: Gather::new(shared.gathering.clone(), shared.rounds),
            heard: Instant::now(),
            alarm: Box::pin(tokio::time::sleep(ANSWER_TIMEOUT)),
            ended: false,
        }
    }

    /// Sends requests until an answer comes, and returns that; `None` when the stream has ended.
    pub(super) async fn next(&mut self) -> Option<Rpc<AppendResult<C>>> {
        if self.ended {
            return None;
        }
        loop {
            if self.awaited.take_if(|outbox| outbox.is_open()).is_some() {
                self.input = None;
                if self.gather.take(Instant::now()).is_some_and(|request| !self.send(request)) {
                    break;
                }
            }
            let oldest = self.in_flight.front().map(|sent| sent.at);
            let is_held = oldest.is_some_and(|at| at.elapsed() >= HOLD_AFTER + self.allowance);
            let may_send = self.in_flight.len() < IN_FLIGHT_MAX && !self.outbox.is_full() && !is_held;
            if self.input.is_none() && oldest.is_none() {
                return None;
            }
            let is_alarmed = self.set_alarm(oldest, may_send);
            let request = async {
                match (&mut self.input, may_send) {
                    (Some(input), true) => input.next().await,
                    _ => std::future::pending().await,
                }
            };
            // Every branch may be dropped: a request is taken whole or not at all, and so is an answer.
            let to_send = tokio::select! {
                biased;
                reply = self.replies.recv() => return Some(self.answered(reply)),
                request = request => match request {
                    Some(request) if Follower::is_withheld() => self.end_before(request),
                    Some(request) => self.gather.offer(request, Instant::now()),
                    None => {
                        self.input = None;
                        self.gather.take(Instant::now())
                    }
                },
                () = self.gather.urged() => None,
                () = self.alarm.as_mut(), if is_alarmed => {
                    self.allowance = self.measured_delay() * 2;
                    if oldest.is_some_and(|at| at.max(self.heard).elapsed() >= self.timeout()) {
                        break;
                    }
                    let now = Instant::now();
                    self.gather.due().filter(|due| *due <= now).and_then(|_| self.gather.take(now))
                }
            };
            if to_send.is_some_and(|request| !self.send(request)) {
                break;
            }
        }
        self.ended = true;
        Some(Err(unreachable(self.target)))
    }

    /// Ends the stream before a request's entry, whose bodies cannot be read. Returns the rest of the request, which still
    /// finds out where the follower is. openraft begins the next stream from the answer.
    fn end_before(&mut self, mut request: AppendEntriesRequest<C>) -> Option<AppendEntriesRequest<C>> {
        self.input = None;
        request.entries.clear();
        let now = Instant::now();
        self.gather.offer(request, now).or_else(|| self.gather.take(now))
    }

    /// Returns how long the follower has recently taken to answer.
    fn measured_delay(&self) -> Duration {
        let round_trip = self.health.round_trip(self.target);
        if self.kind == LinkKind::Control {
            round_trip
        } else {
            round_trip + self.health.sync_of(self.own, self.target)
        }
    }

    fn timeout(&self) -> Duration {
        self.allowance + if self.kind == LinkKind::Control { HEARTBEAT_TIMEOUT } else { ANSWER_TIMEOUT }
    }

    /// Has the stream woken when what it has gathered is due, when it may send no more, when an answer is overdue, or to look whether
    /// the outbox has drained, which nobody tells. Returns whether any of that can happen.
    fn set_alarm(&mut self, oldest: Option<Instant>, may_send: bool) -> bool {
        let at = match oldest {
            Some(at) if may_send => Some(at + HOLD_AFTER + self.allowance),
            Some(at) => Some(at.max(self.heard) + self.timeout()),
            None if may_send => None,
            None => Some(Instant::now() + FULL_PAUSE),
        };
        let Some(at) = at.into_iter().chain(self.gather.due()).min() else { return false };
        if self.alarm.is_elapsed() || self.alarm.deadline() > at {
            self.alarm.as_mut().reset(at);
        }
        true
    }

    fn send(&mut self, request: AppendEntriesRequest<C>) -> bool {
        self.seq += 1;
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        self.in_flight.push_back(Sent {
            seq: self.seq,
            term: request.vote.leader_id.term,
            prev: request.prev_log_id,
            last,
            at: Instant::now(),
        });
        let request = server::append_to_wire(self.group, self.stream, self.seq, &request);
        self.outbox.push(wire::message(Kind::Append(request)))
    }

    fn answered(&mut self, reply: Option<p::AppendReply>) -> Rpc<AppendResult<C>> {
        self.heard = Instant::now();
        let answer_time = self.in_flight.front().map_or(Duration::ZERO, |sent| self.heard - sent.at);
        let result = self.result(reply);
        match result {
            Ok(Ok(matched)) => self.gather.matched(matched, answer_time),
            Ok(Err(_)) | Err(_) => self.ended = true,
        }
        result
    }

    fn result(&mut self, reply: Option<p::AppendReply>) -> Rpc<AppendResult<C>> {
        use p::append_reply::Result as R;
        let (Some(reply), Some(Sent { seq, term, prev, last, at })) = (reply, self.in_flight.pop_front()) else {
            return Err(unreachable(self.target));
        };
        if reply.seq != seq {
            return Err(unreachable(self.target));
        }
        if matches!(reply.result(), R::Matched | R::Partial) {
            self.lease.heard(self.target, term, at);
            if self.kind == LinkKind::Control {
                self.health.delays.note_round_trip(self.target, at.elapsed());
            } else if let Some(matched) = reply.log_id {
                self.copies.acknowledged(self.target, term, matched.index);
            }
        }
        Ok(match reply.result() {
            R::Matched => Ok(last),
            R::Partial => Ok(reply.log_id.map(wire::log_id_from)),
            R::Conflict => match prev {
                Some(prev) => Err(AppendError::Conflict { log_id: prev, hint: None }),
                None => return Err(unreachable(self.target)),
            },
            R::HigherVote if injected_bugs::ack_of_old_term() => Ok(last),
            R::HigherVote => {
                Err(AppendError::HigherVote(wire::vote_from(reply.vote).map_err(|_| unreachable(self.target))?))
            }
            R::Failed => return Err(unreachable(self.target)),
        })
    }
}
