//! A publisher with confirms. It publishes at a steady rate, with many messages unconfirmed, and none a second time, so
//! that whatever comes twice was doubled by the broker.

use std::{
    collections::BTreeMap,
    num::NonZeroU64,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};

use super::{
    Seat, TURN,
    publishing::{Answer, Publishing},
};
use crate::{
    history::{Id, Op, Phase},
    plan::{PublisherPlan, QueuePlan},
};

/// The most unconfirmed messages: many seconds of publishing, so that the window is not what holds a publisher up.
const WINDOW: usize = 1000;
/// How long a publisher waits for a confirm before it gives up the connection and tries another node.
const CONFIRM_TIME_MAX: Duration = Duration::from_secs(6);

struct Publisher {
    place: u16,
    plan: PublisherPlan,
    groups: Option<NonZeroU64>,
    /// The number of the last message, counted over all connections.
    sequence: u64,
    unconfirmed: BTreeMap<u64, (Id, Instant)>,
    blocked: bool,
}

pub(super) fn run(mut seat: Seat, queue: &QueuePlan, place: u16, plan: PublisherPlan) -> Result<()> {
    seat.recorder.context.queue = Some(place);
    let mut this =
        Publisher { place, plan, groups: queue.groups, sequence: 0, unconfirmed: BTreeMap::new(), blocked: false };
    while seat.is_publishing() {
        let Some(client) = Publishing::connect(&mut seat, &queue.name, false)? else { continue };
        let session = this.session(&mut seat, client);
        this.set_blocked(&seat, false);
        for (tag, (id, _)) in std::mem::take(&mut this.unconfirmed) {
            seat.record(Op::Publish, Phase::Info, |event| (event.id, event.tag) = (Some(id), tag))?;
        }
        seat.disconnected(&session)?;
    }
    seat.recorder.finish()
}

impl Publisher {
    /// Uses one connection. `Ok` when it was closed in good order.
    fn session(&mut self, seat: &mut Seat, mut client: Publishing) -> Result<()> {
        client.begin()?;
        let interval = Duration::from_secs(1) / self.plan.rate;
        let (mut due, mut tag) = (Instant::now(), 0);
        let mut heard = Instant::now();
        loop {
            let leaving = !seat.is_publishing() || seat.is_called_home();
            if leaving && self.unconfirmed.is_empty() {
                return client.close();
            }
            let now = Instant::now();
            if now >= due && !leaving && !self.blocked && self.unconfirmed.len() < WINDOW && client.has_credit() {
                tag += 1;
                self.publish(seat, &mut client, tag)?;
                // What a stall has kept from being published is not made up for.
                due = (due + interval).max(now.checked_sub(10 * interval).unwrap_or(now));
            }
            // A deadline that has passed would keep the client from reading the confirms that it waits for.
            let is_waiting = leaving || self.blocked || self.unconfirmed.len() >= WINDOW || !client.has_credit();
            match client.next(if is_waiting { now + TURN } else { due.min(now + TURN).max(now) })? {
                Some(answer) => {
                    heard = Instant::now();
                    self.take(seat, answer)?;
                }
                None => self.be_patient(seat, heard)?,
            }
        }
    }

    fn set_blocked(&mut self, seat: &Seat, blocked: bool) {
        match (self.blocked, blocked) {
            (false, true) => drop(seat.shared.blocked.fetch_add(1, Ordering::Relaxed)),
            (true, false) => drop(seat.shared.blocked.fetch_sub(1, Ordering::Relaxed)),
            _ => {}
        }
        self.blocked = blocked;
    }

    /// Fails when a confirm has been due for too long. A node that blocks the connection, or has nothing to confirm,
    /// may be silent.
    fn be_patient(&self, seat: &Seat, heard: Instant) -> Result<()> {
        let timeout =
            CONFIRM_TIME_MAX + Duration::from_millis(seat.shared.extra_confirm_time_ms.load(Ordering::Relaxed));
        let oldest = self.unconfirmed.first_key_value().map(|(_, (_, at))| (*at).max(heard));
        if !self.blocked && oldest.is_some_and(|since| since.elapsed() > timeout) {
            bail!("no confirm");
        }
        Ok(())
    }

    fn publish(&mut self, seat: &mut Seat, client: &mut Publishing, tag: u64) -> Result<()> {
        self.sequence += 1;
        let id = Id(seat.recorder.proc(), seat.epoch, self.sequence);
        let mut body = format!("{} {} {} ", id.0, id.1, id.2).into_bytes();
        body.resize(self.plan.size.max(body.len()), b'.');
        seat.record(Op::Publish, Phase::Invoke, |event| (event.id, event.tag) = (Some(id), tag))?;
        self.unconfirmed.insert(tag, (id, Instant::now()));
        match self.groups {
            Some(groups) => client.publish_in_group(self.sequence % groups, &body),
            None => client.publish(self.plan.priority, &body),
        }
    }

    fn take(&mut self, seat: &mut Seat, answer: Answer) -> Result<()> {
        match answer {
            Answer::Confirm { phase, tag, multiple } => self.settle(seat, phase, tag, multiple),
            Answer::Return(id) => seat.record(Op::Return, Phase::Ok, |event| event.id = Some(id)),
            Answer::Released(tag) => {
                let id = self.unconfirmed.get(&tag).map(|(id, _)| *id);
                seat.record(Op::Return, Phase::Ok, |event| event.id = id)?;
                self.settle(seat, Phase::Ok, tag, false)
            }
            Answer::Blocked(is_blocked) => {
                self.set_blocked(seat, is_blocked);
                seat.record(Op::Blocked, if is_blocked { Phase::Invoke } else { Phase::Ok }, |_| ())
            }
            Answer::Credit => Ok(()),
        }
    }

    fn settle(&mut self, seat: &mut Seat, phase: Phase, tag: u64, multiple: bool) -> Result<()> {
        seat.record(Op::Confirm, phase, |event| (event.tag, event.multiple) = (tag, multiple))?;
        let covered: Vec<u64> =
            if multiple { self.unconfirmed.range(..=tag).map(|(tag, _)| *tag).collect() } else { vec![tag] };
        for tag in covered {
            // A tag that is confirmed twice is seen in the history.
            let Some((id, _)) = self.unconfirmed.remove(&tag) else { continue };
            let at = seat.recorder.record(Op::Publish, phase, |event| (event.id, event.tag) = (Some(id), tag))?;
            if phase == Phase::Ok {
                seat.confirmed(self.place, at);
            }
        }
        Ok(())
    }
}
