//! A publisher of mandatory messages, of which every other one has no queue. Those must come back before they are
//! confirmed; over AMQP 1.0 they must be released.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

use super::{
    Seat,
    publishing::{Answer, Publishing},
};
use crate::{
    amqp::ANSWER_TIME_MAX,
    history::{Id, Op, Phase},
};

/// The number, in events, of the queue that does not exist.
pub const STRAYED: u16 = 2500;
/// The number of messages that are published in one go: some with a queue and some without, whose confirms the broker
/// may gather.
const BATCH: u64 = 8;
const PAUSE: Duration = Duration::from_millis(100);

/// Runs the client. Messages that have a queue go to `queue`, the first of the plan.
pub(super) fn run(mut seat: Seat, queue: &str) -> Result<()> {
    let mut sequence = 0;
    while seat.is_publishing() {
        let Some(mut client) = Publishing::connect(&mut seat, queue, true)? else { continue };
        let session = session(&mut seat, &mut client, &mut sequence).and_then(|()| client.close());
        seat.disconnected(&session)?;
    }
    seat.recorder.finish()
}

fn session(seat: &mut Seat, client: &mut Publishing, sequence: &mut u64) -> Result<()> {
    client.begin()?;
    let mut tag = 0;
    while seat.is_publishing() && !seat.is_called_home() {
        let mut open = BTreeMap::new();
        for _ in 0..BATCH {
            if !client.has_credit() {
                break;
            }
            *sequence += 1;
            tag += 1;
            let id = Id(seat.recorder.proc(), seat.epoch, *sequence);
            let place = if tag % 2 == 0 { 0 } else { STRAYED };
            seat.recorder.context.queue = Some(place);
            seat.record(Op::Publish, Phase::Invoke, |event| (event.id, event.tag) = (Some(id), tag))?;
            open.insert(tag, (place, id));
            let body = format!("{} {} {} ", id.0, id.1, id.2).into_bytes();
            if place == STRAYED { client.publish_stray(&body) } else { client.publish(None, &body) }?;
        }
        let answered = answers(seat, client, &mut open);
        for (tag, (place, id)) in open {
            seat.recorder.context.queue = Some(place);
            seat.record(Op::Publish, Phase::Info, |event| (event.id, event.tag) = (Some(id), tag))?;
        }
        answered?;
        client.next(Instant::now() + PAUSE)?;
    }
    Ok(())
}

/// Waits until all that is open is confirmed or refused.
fn answers(seat: &mut Seat, client: &mut Publishing, open: &mut BTreeMap<u64, (u16, Id)>) -> Result<()> {
    while !open.is_empty() {
        let (phase, tag, multiple) = match client.next(Instant::now() + ANSWER_TIME_MAX)?.context("no confirm")? {
            Answer::Confirm { phase, tag, multiple } => (phase, tag, multiple),
            Answer::Return(id) => {
                seat.record(Op::Return, Phase::Ok, |event| event.id = Some(id))?;
                continue;
            }
            Answer::Released(tag) => {
                seat.record(Op::Return, Phase::Ok, |event| event.id = open.get(&tag).map(|(_, id)| *id))?;
                (Phase::Ok, tag, false)
            }
            Answer::Blocked(_) | Answer::Credit => continue,
        };
        seat.record(Op::Confirm, phase, |event| (event.tag, event.multiple) = (tag, multiple))?;
        let rest = open.split_off(&(tag + 1));
        let mut covered = std::mem::replace(open, rest);
        if !multiple {
            let one = covered.remove(&tag);
            open.append(&mut covered);
            covered.extend(one.map(|one| (tag, one)));
        }
        for (tag, (place, id)) in covered {
            seat.recorder.context.queue = Some(place);
            seat.record(Op::Publish, phase, |event| (event.id, event.tag) = (Some(id), tag))?;
        }
    }
    Ok(())
}
