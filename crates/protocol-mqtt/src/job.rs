//! Carries out a packet that takes several calls: CONNECT, SUBSCRIBE or UNSUBSCRIBE.

use std::collections::VecDeque;

use broker_core::{
    FailureKind, Response,
    request::{Call, StateCall, StateResponse},
};
use bytes::Bytes;
use mqtt_codec::{Error, Packet, Reason, Version};
use types::ShortStr;

use crate::{
    MqttConnection, errors,
    progress::{Pending, state},
    resume::Found,
    subscribe::Change,
    subscriptions::Terms,
};

/// How often a subscription is tried again whose queue has just ended, or still belongs to the last connection.
const RETRIES_MAX: u8 = 3;

#[derive(Debug)]
pub(crate) struct Job {
    goal: Goal,
    items: VecDeque<Item>,
    /// The item that has begun, and what it changes when its calls have succeeded.
    current: Option<(Item, Option<Change>)>,
    calls: VecDeque<Call>,
    retries: u8,
    reasons: Vec<Reason>,
    explanation: Option<Error>,
}

/// The packet that a job carries out.
#[derive(Debug)]
pub(crate) enum Goal {
    Connect(Box<Found>),
    Subscribe(u16),
    Unsubscribe(u16),
}

/// A part of a job.
#[derive(Clone, Debug)]
pub(crate) enum Item {
    /// Its failure ends the connection.
    Call(Call),
    Subscribe(Bytes, Terms),
    Unsubscribe(Bytes),
}

impl Job {
    pub(crate) fn new(goal: Goal, items: impl IntoIterator<Item = Item>) -> Box<Self> {
        Box::new(Job {
            goal,
            items: items.into_iter().collect(),
            current: None,
            calls: VecDeque::new(),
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
        } else if let Some((_, change)) = job.current.take() {
            job.reasons.extend(change.map(|change| self.apply_change(change)));
        } else if let Some(item) = job.items.pop_front() {
            let planned = match &item {
                Item::Call(call) => Ok((vec![call.clone()], None)),
                Item::Subscribe(filter, terms) => {
                    self.plan_subscribe(filter, *terms).map(|(calls, change)| (calls, Some(change)))
                }
                Item::Unsubscribe(filter) => self.plan_unsubscribe(filter).map(|(calls, change)| (calls, Some(change))),
            };
            match planned {
                Ok((calls, change)) => (job.calls, job.current) = (calls.into(), Some((item, change))),
                Err(error) => job.refuse_item(error)?,
            }
        } else {
            return self.finish_job(*job);
        }
        self.job = Some(job);
        Ok(())
    }

    pub(crate) fn on_job_response(&mut self, response: Response) -> Result<(), Error> {
        let Some(mut job) = self.job.take() else { return Ok(()) };
        match (response, &mut job.goal) {
            (Response::Subscribed(queue), _) => self.session.queues.consumed.push(queue),
            (Response::Cancelled(queue), _) => self.session.queues.consumed.retain(|other| *other != queue),
            (Response::State(StateResponse::Claimed { earlier, notes }), Goal::Connect(found)) => {
                found.claimed(earlier, notes)
            }
            (Response::State(StateResponse::Surveyed(queues)), Goal::Connect(found)) => {
                job.items.extend(self.plan_session(found, queues))
            }
            (Response::Failed(failure), Goal::Connect(found))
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
                    let is_inactive = matches!((&job.goal, &item), (Goal::Connect(_), Item::Subscribe(filter, _)) if self.is_share_denied(filter));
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

    fn finish_job(&mut self, Job { goal, reasons, explanation, .. }: Job) -> Result<(), Error> {
        let properties = self.wire.explain(explanation.as_ref().filter(|_| !self.wire.is_terse), reasons.len());
        let is_fatal = self.config.disconnects_unauthorized && reasons.contains(&Reason::NOT_AUTHORIZED);
        match (goal, &explanation) {
            (Goal::Connect(found), _) => self.open_session(&found),
            (Goal::Subscribe(id), _) => self.wire.send(&Packet::SubAck { id, properties, reasons }),
            (Goal::Unsubscribe(_), Some(error)) if self.wire.version != Version::V5 => return Err(error.clone()),
            (Goal::Unsubscribe(id), _) => self.wire.send(&Packet::UnsubAck { id, properties, reasons }),
        }
        explanation.filter(|_| is_fatal).map_or(Ok(()), Err)
    }
}

impl Job {
    fn refuse_item(&mut self, error: Error) -> Result<(), Error> {
        if matches!(self.goal, Goal::Connect(_)) {
            return Err(error);
        }
        self.reasons.push(error.reason);
        if self.explanation.is_none() || error.reason == Reason::NOT_AUTHORIZED {
            self.explanation = Some(error);
        }
        Ok(())
    }
}
