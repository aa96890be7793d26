//! Carries out a packet that takes several calls: CONNECT, SUBSCRIBE or UNSUBSCRIBE.

use std::collections::VecDeque;

use broker_core::{
    FailureKind, Response,
    request::{Call, StateCall, StateResponse},
};
use bytes::Bytes;
use mqtt_codec::{Error, Packet, Properties, Reason, Version};
use types::ShortStr;

use crate::{
    MqttConnection,
    batch::FILTERS_MAX,
    errors,
    progress::{Pending, state},
    resume::StoredSession,
    subscribe::Change,
    subscriptions::SubscribeParams,
};

/// How often a subscription is tried again whose queue has just ended, or still belongs to the last connection.
const RETRIES_MAX: u8 = 3;
/// The first byte of a SUBSCRIBE.
pub(crate) const SUBSCRIBE: u8 = 0x82;
/// The first byte of an UNSUBSCRIBE.
pub(crate) const UNSUBSCRIBE: u8 = 0xa2;

#[derive(Debug)]
pub(crate) struct Job {
    packet: ControlPacket,
    items: VecDeque<Item>,
    /// The item that has begun, and what it changes when its calls have succeeded.
    current: Option<(Item, Option<Change>)>,
    calls: VecDeque<Call>,
    /// The changes of the batch in flight, with the indexes of their items.
    batched: Vec<(usize, Change)>,
    /// The number of the last items, which no batch has looked at.
    unbatched: usize,
    /// Set if the calls only open the queue of that item, whose binding then joins a batch.
    opens_queue: bool,
    retries: u8,
    reasons: Vec<Reason>,
    explanation: Option<Error>,
}

/// The packet that a job carries out.
#[derive(Debug)]
pub(crate) enum ControlPacket {
    Connect(Box<StoredSession>),
    /// The packet id and the number of filters of each packet.
    Subscribe(Vec<(u16, usize)>),
    Unsubscribe(Vec<(u16, usize)>),
}

/// A part of a job.
#[derive(Clone, Debug)]
pub(crate) enum Item {
    /// Its failure ends the connection.
    Call(Call),
    Subscribe(Bytes, SubscribeParams),
    Unsubscribe(Bytes),
    /// A filter whose bindings a batch has changed.
    Committed(Change),
}

impl Job {
    pub(crate) fn new(packet: ControlPacket, items: impl IntoIterator<Item = Item>) -> Box<Self> {
        Box::new(Job {
            packet,
            items: items.into_iter().collect(),
            current: None,
            calls: VecDeque::new(),
            batched: Vec::new(),
            unbatched: usize::MAX,
            opens_queue: false,
            retries: 0,
            reasons: Vec::new(),
            explanation: None,
        })
    }
}

pub(crate) fn drop_queue(name: ShortStr) -> Item {
    Item::Call(state(StateCall::DropQueue(name)))
}

impl MqttConnection {
    /// Takes the job's next step.
    pub(crate) fn continue_job(&mut self, mut job: Box<Job>) -> Result<(), Error> {
        if let Some(call) = job.calls.pop_front() {
            self.call(call, Pending::Job);
        } else if let Some((item, change)) = job.current.take() {
            if job.opens_queue {
                job.items.push_front(item);
            } else {
                job.reasons.extend(change.map(|change| self.apply_change(change)));
            }
        } else if let Some(call) = self.next_batch(&mut job) {
            self.call(call, Pending::Job);
        } else if let Some(item) = job.items.pop_front() {
            let planned = match &item {
                Item::Committed(change) => Ok((Vec::new(), Some(change.clone()))),
                Item::Call(call) => Ok((vec![call.clone()], None)),
                Item::Subscribe(filter, params) => {
                    self.plan_subscribe(filter, *params).map(|(calls, change)| (calls, Some(change)))
                }
                Item::Unsubscribe(filter) => self.plan_unsubscribe(filter).map(|(calls, change)| (calls, Some(change))),
            };
            match planned {
                Ok((mut calls, change)) => {
                    job.opens_queue = matches!(calls.first(), Some(Call::DeclareQueue(_)))
                        && change.as_ref().is_some_and(|change| !change.is_shared);
                    if job.opens_queue {
                        calls.retain(|call| !matches!(call, Call::Bind(_) | Call::Unbind(_)));
                    }
                    job.calls = calls.into();
                    job.current = Some((item, change));
                }
                Err(error) => job.refuse_item(error)?,
            }
        } else {
            return self.finish_job(*job);
        }
        self.job = Some(job);
        Ok(())
    }

    fn next_batch(&self, job: &mut Job) -> Option<Call> {
        if job.items.len() < 2 || job.items.len() > job.unbatched {
            return None;
        }
        let batch = self.plan_batch(&job.items);
        job.unbatched = job.items.len() - batch.len;
        if batch.changes.len() < 2 {
            return None;
        }
        job.batched = batch.changes;
        Some(state(StateCall::Rebind(batch.rebindings)))
    }

    pub(crate) fn on_job_response(&mut self, response: Response) -> Result<(), Error> {
        let Some(mut job) = self.job.take() else { return Ok(()) };
        match (response, &mut job.packet) {
            (Response::State(StateResponse::Rebound(are_made)), _) => {
                for ((at, change), is_made) in job.batched.drain(..).zip(are_made) {
                    if is_made {
                        job.items[at] = Item::Committed(change);
                    }
                }
            }
            // One by one, each filter gets its own reason code.
            (Response::Failed(_), _) if !job.batched.is_empty() => job.batched.clear(),
            (Response::Subscribed(queue), _) => self.session.queues.consumed.push(queue),
            (Response::Cancelled(queue), _) => self.session.queues.consumed.retain(|other| *other != queue),
            (Response::State(StateResponse::Claimed { earlier, notes }), ControlPacket::Connect(found)) => {
                found.claimed(earlier, notes)
            }
            (Response::State(StateResponse::Surveyed(queues)), ControlPacket::Connect(found)) => {
                job.items.extend(self.plan_session(found, queues))
            }
            (Response::Failed(failure), ControlPacket::Connect(found))
                if failure.kind == FailureKind::NotFound
                    && matches!(job.current, Some((Item::Call(Call::Subscribe(_)), _))) =>
            {
                job.items = self.plan_new_session(found).into();
            }
            (Response::Failed(failure), _) => {
                job.calls.clear();
                let Some((item, Some(change))) = job.current.take() else { return Err(errors::of_failure(&failure)) };
                let is_locked = failure.kind == FailureKind::Locked && self.session.queues.own.contains(&change.queue);
                if (is_locked || failure.kind == FailureKind::NotFound) && job.retries < RETRIES_MAX {
                    job.retries += 1;
                    job.items.push_front(item);
                    if is_locked {
                        job.items.push_front(drop_queue(change.queue));
                    }
                } else {
                    self.undo_change(&change).into_iter().rev().for_each(|call| job.items.push_front(Item::Call(call)));
                    // A stored share whose topic is withdrawn stays inactive, and does not lock its client out.
                    let is_inactive = matches!((&job.packet, &item), (ControlPacket::Connect(_), Item::Subscribe(filter, _)) if self.is_share_denied(filter));
                    if !is_inactive {
                        job.refuse_item(errors::of_failure(&failure))?;
                    }
                }
            }
            _ => {}
        }
        self.job = Some(job);
        Ok(())
    }

    fn finish_job(&mut self, Job { packet, reasons, explanation, .. }: Job) -> Result<(), Error> {
        let properties = self.wire.explain(explanation.as_ref().filter(|_| !self.wire.is_terse), reasons.len());
        let is_fatal = self.config.disconnects_unauthorized && reasons.contains(&Reason::NOT_AUTHORIZED);
        let is_subscribe = matches!(packet, ControlPacket::Subscribe(_));
        match (packet, &explanation) {
            (ControlPacket::Connect(found), _) => self.open_session(&found),
            (ControlPacket::Unsubscribe(_), Some(error)) if self.wire.version != Version::V5 => {
                return Err(error.clone());
            }
            (ControlPacket::Subscribe(packets) | ControlPacket::Unsubscribe(packets), _) => {
                let mut all = reasons.into_iter();
                for (id, count) in packets {
                    let reasons: Vec<Reason> = all.by_ref().take(count).collect();
                    let is_explained = explanation.as_ref().is_some_and(|error| reasons.contains(&error.reason));
                    let properties = if is_explained { properties.clone() } else { Properties::default() };
                    self.wire.send(&if is_subscribe {
                        Packet::SubAck { id, properties, reasons }
                    } else {
                        Packet::UnsubAck { id, properties, reasons }
                    });
                }
            }
        }
        match explanation {
            Some(error) if is_fatal => Err(error),
            _ => Ok(()),
        }
    }
}

impl Job {
    /// Returns whether a packet with this first byte can join it.
    pub(crate) fn takes(&self, first: u8) -> bool {
        let is_alike = matches!(
            (&self.packet, first),
            (ControlPacket::Subscribe(_), SUBSCRIBE) | (ControlPacket::Unsubscribe(_), UNSUBSCRIBE)
        );
        is_alike && self.items.len() < FILTERS_MAX
    }

    pub(crate) fn add_packet(&mut self, id: u16, items: impl ExactSizeIterator<Item = Item>) {
        if let ControlPacket::Subscribe(packets) | ControlPacket::Unsubscribe(packets) = &mut self.packet {
            packets.push((id, items.len()));
        }
        self.items.extend(items);
    }

    fn refuse_item(&mut self, error: Error) -> Result<(), Error> {
        if matches!(self.packet, ControlPacket::Connect(_)) {
            return Err(error);
        }
        self.reasons.push(error.reason);
        if self.explanation.is_none() || error.reason == Reason::NOT_AUTHORIZED {
            self.explanation = Some(error);
        }
        Ok(())
    }
}
