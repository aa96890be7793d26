//! A publisher's connection in either protocol. Over AMQP 1.0, `accepted` is a confirm, `rejected` a nack, and
//! `released` a return with its confirm.

use std::{collections::VecDeque, time::Instant};

use amqp_codec::{BasicProperties, Method, properties::PERSISTENT};
use amqp10_client::{
    Error, Event, Header, LinkId, Settling,
    codec::{Outcome, Role},
};
use anyhow::{Context, Result, bail};
use types::{FieldTable, FieldValue, ShortStr};

use super::{Seat, consumer::id_of};
use crate::{
    amqp::{self, Incoming},
    amqp10,
    history::{Id, Phase},
};

/// A routing key that leads to no queue.
const NOWHERE: &str = "nowhere";

/// A connection that publishes to one queue. Its publishes have tags that count from 1.
pub(super) enum Publishing {
    Amqp091 { client: Box<amqp::Client>, queue: String, is_mandatory: bool },
    Amqp10 { client: Box<amqp10::Client>, link: LinkId, stray_link: Option<LinkId>, answers: VecDeque<Answer> },
}

/// Something that the broker says to a publisher.
#[derive(Clone, Copy, Debug)]
pub(super) enum Answer {
    /// An ack (`Ok`) or a nack (`Fail`).
    Confirm { phase: Phase, tag: u64, multiple: bool },
    /// No queue has taken this message. Its confirm follows.
    Return(Id),
    /// No queue has taken the message with this tag, and no confirm follows.
    Released(u64),
    /// Publishers are blocked, or not any more.
    Blocked(bool),
    /// [`Publishing::has_credit`] may have changed.
    Credit,
}

impl Publishing {
    /// Connects as [`Seat::connect`] does. With `has_strays`, messages are mandatory and may go to no queue.
    pub(super) fn connect(seat: &mut Seat, queue: &str, has_strays: bool) -> Result<Option<Self>> {
        if !seat.is_amqp10() {
            let publishing = |client| Publishing::Amqp091 { client, queue: queue.to_owned(), is_mandatory: has_strays };
            return Ok(seat.connect()?.map(Box::new).map(publishing));
        }
        seat.connect_with(|address, name| {
            let mut client = Box::new(amqp10::Client::open(address, name)?);
            let mut attach = |address: String| client.attach(Role::Sender, &address, Settling::First);
            let link = attach(format!("/queues/{queue}"))?;
            let stray_link = has_strays.then(|| attach(format!("/exchanges/amq.direct/{NOWHERE}"))).transpose()?;
            Ok(Publishing::Amqp10 { client, link, stray_link, answers: VecDeque::new() })
        })
    }

    /// Asks for confirms.
    pub(super) fn begin(&mut self) -> Result<()> {
        match self {
            Publishing::Amqp091 { client, .. } => client.confirm_select(),
            Publishing::Amqp10 { .. } => Ok(()),
        }
    }

    /// Returns whether a message may be published.
    pub(super) fn has_credit(&mut self) -> bool {
        let Publishing::Amqp10 { client, link, stray_link, .. } = self else { return true };
        stray_link.iter().chain([&*link]).all(|link| client.session().can_send(*link))
    }

    /// Publishes a persistent message to the queue.
    pub(super) fn publish(&mut self, priority: Option<u8>, body: &[u8]) -> Result<()> {
        match self {
            Publishing::Amqp091 { client, queue, is_mandatory } => client.publish(queue, *is_mandatory, priority, body),
            Publishing::Amqp10 { client, link, .. } => {
                client.session().send(*link, &Header { is_durable: true, priority }.with_body(body));
                Ok(())
            }
        }
    }

    /// Publishes a persistent message of a group to the queue.
    pub(super) fn publish_in_group(&mut self, group: u64, body: &[u8]) -> Result<()> {
        let Publishing::Amqp091 { client, queue, is_mandatory } = self else {
            bail!("only publishers of AMQP 0-9-1 set groups")
        };
        let key = FieldValue::LongStr(group.to_string().into());
        let headers = Some(FieldTable(vec![(ShortStr::from_static("group-id"), key)]));
        let properties = BasicProperties { delivery_mode: Some(PERSISTENT), headers, ..BasicProperties::default() };
        client.publish_to(("", queue), *is_mandatory, &properties, body)
    }

    /// Publishes a message that no queue takes.
    pub(super) fn publish_stray(&mut self, body: &[u8]) -> Result<()> {
        match self {
            Publishing::Amqp091 { client, .. } => client.publish(NOWHERE, true, None, body),
            Publishing::Amqp10 { client, stray_link, .. } => {
                let link = stray_link.context("the connection has no link for strays")?;
                client.session().send(link, &Header { is_durable: true, priority: None }.with_body(body));
                Ok(())
            }
        }
    }

    /// Returns the next answer; `None` at the deadline.
    pub(super) fn next(&mut self, until: Instant) -> Result<Option<Answer>> {
        match self {
            Publishing::Amqp091 { client, .. } => client.next(until)?.map(answer_of_method).transpose(),
            Publishing::Amqp10 { client, answers, .. } => {
                if answers.is_empty() {
                    match client.next(until)? {
                        Some(Event::Outcome(tags, outcome)) => {
                            *answers = tags.map(|tag| answer_of_outcome(tag, &outcome)).collect::<Result<_, _>>()?;
                        }
                        Some(Event::Flow(_)) => return Ok(Some(Answer::Credit)),
                        Some(other) => bail!(Error::Violation(format!("a publisher gets {other:?}"))),
                        None => {}
                    }
                }
                Ok(answers.pop_front())
            }
        }
    }

    /// Closes the connection in good order.
    pub(super) fn close(self) -> Result<()> {
        match self {
            Publishing::Amqp091 { client, .. } => client.close(),
            Publishing::Amqp10 { client, .. } => client.close(),
        }
    }
}

fn answer_of_method(incoming: Incoming) -> Result<Answer> {
    let confirm = |phase, tag, multiple| Answer::Confirm { phase, tag, multiple };
    Ok(match incoming {
        Incoming::Method(Method::BasicAck(ack)) => confirm(Phase::Ok, ack.delivery_tag, ack.multiple),
        Incoming::Method(Method::BasicNack(nack)) => confirm(Phase::Fail, nack.delivery_tag, nack.multiple),
        Incoming::Content { method: Method::BasicReturn(_), body, .. } => Answer::Return(id_of(&body)),
        Incoming::Method(Method::ConnectionBlocked(_)) => Answer::Blocked(true),
        Incoming::Method(Method::ConnectionUnblocked(_)) => Answer::Blocked(false),
        other => bail!("a publisher gets {other:?}"),
    })
}

fn answer_of_outcome(tag: u64, outcome: &Outcome) -> Result<Answer, Error> {
    match outcome {
        Outcome::Accepted(_) => Ok(Answer::Confirm { phase: Phase::Ok, tag, multiple: false }),
        Outcome::Rejected(_) => Ok(Answer::Confirm { phase: Phase::Fail, tag, multiple: false }),
        Outcome::Released(_) => Ok(Answer::Released(tag)),
        other => Err(Error::Violation(format!("a publisher gets {other:?}"))),
    }
}
