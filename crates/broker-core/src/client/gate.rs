//! Holds back the requests that an alarm or a quota does not admit, and lets those pass that relieve the broker.

use std::{collections::VecDeque, time::Duration};

use super::{
    Client, ClientEvent,
    throttle::{Reservation, Verdict},
    unconfirmed::Place,
};
use crate::{Charge, Holding};

/// The memory of a request that is held back, beside its content. Unit: bytes.
const REQUEST_BYTES: usize = 256;

/// The allowance that a [`Demand::Delete`] takes: no more than it frees. Unit: bytes.
const DELETE_BYTES: usize = 64;

/// How a request is treated while its client is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// It waits for alarms, stored bytes and publish rates.
    Publish {
        /// The number of its messages.
        messages: usize,
        /// The size of their bodies and properties.
        bytes: usize,
        /// Set if acknowledgements may overtake it. A confirm is no reason: many clients acknowledge without waiting for it.
        lets_acks_pass: bool,
    },
    /// It is an empty message that deletes a stored one, so it may pass a block from the allowance.
    Delete,
    /// It declares this many objects, and waits for the rate of declarations.
    Declare(usize),
    /// It only waits for earlier requests.
    Ordered,
    /// It waits for earlier requests, and ends the session.
    Close,
    /// The same without an answer, so that it also counts if the requests before it are dropped.
    Leave,
    /// It acknowledges messages, and overtakes all but the publishes that forbid it.
    Acknowledge,
    /// It settles messages, but has to wait for earlier requests.
    Settle,
    /// It commits acknowledgements, so it waits for earlier requests, and for those publishes of other sessions that they may not
    /// overtake.
    Commit,
    /// It overtakes, as pings and credit do.
    Free,
}

/// The requests of one session that are held back, in order.
#[derive(Debug)]
pub struct Gate<T> {
    held: Option<Box<Held<T>>>,
    /// Of the first request that is held.
    reservation: Reservation,
    stage: Stage,
}

#[derive(Debug)]
struct Held<T> {
    requests: VecDeque<Waiting<T>>,
    charge: Charge,
}

#[derive(Debug)]
struct Waiting<T> {
    request: T,
    demand: Demand,
    bytes: usize,
    place: Place,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Open,
    /// The client waits for the session to end.
    Closing,
    /// Nobody waits.
    Abandoned,
    /// Requests were dropped, so no later one may take effect.
    Discarding,
}

impl<T> Default for Gate<T> {
    fn default() -> Self {
        Gate { held: None, reservation: Reservation::default(), stage: Stage::Open }
    }
}

impl<T> Gate<T> {
    /// Returns whether no request is held.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.held.is_none()
    }

    /// Returns whether every request would pass, so that it need not be offered.
    #[inline]
    pub fn is_open_for(&self, client: &Client) -> bool {
        self.is_empty() && self.stage == Stage::Open && client.is_unrestricted() && !client.unconfirmed.has_dropped
    }

    /// Returns the request if it may be served now, and holds it otherwise. `bytes` is the size of its content. This and
    /// [`Gate::release`] may cause [`ClientEvent`]s.
    pub fn offer(&mut self, client: &mut Client, demand: Demand, bytes: usize, request: T) -> Option<T> {
        if self.stage == Stage::Discarding || client.unconfirmed.has_dropped {
            return None;
        }
        let may_overtake = matches!(demand, Demand::Acknowledge | Demand::Free);
        if (self.is_empty() || may_overtake) && self.admit(client, demand, u64::MAX) == Verdict::Pass {
            return Some(request);
        }
        // An acknowledgement may cover earlier deliveries, so it stays behind earlier settlements too.
        let stops_acks = matches!(
            demand,
            Demand::Publish { lets_acks_pass: false, .. } | Demand::Delete | Demand::Acknowledge | Demand::Settle
        );
        let place = client.unconfirmed.place(stops_acks);
        match demand {
            Demand::Close | Demand::Leave => self.close(),
            Demand::Acknowledge => {
                client.unconfirmed.last_ack = place.number;
                client.retry_in(Duration::ZERO);
            }
            _ => {}
        }
        let held = self.held.get_or_insert_with(|| {
            Box::new(Held { requests: VecDeque::new(), charge: client.charge(Holding::HeldBack, 0) })
        });
        let bytes = REQUEST_BYTES + bytes;
        held.charge.set(held.charge.bytes() + bytes);
        held.requests.push_back(Waiting { request, demand, bytes, place });
        None
    }

    /// Returns the first held request if it may be served now. To be called after mail, and after a request was held.
    #[inline]
    pub fn release(&mut self, client: &mut Client) -> Option<T> {
        let &Waiting { demand, bytes, place: Place { number, .. }, .. } = self.held.as_ref()?.requests.front()?;
        client.unconfirmed.has_dropped |= client.is_evicted();
        if client.unconfirmed.has_dropped {
            return self.discard(client);
        }
        if client.is_gone() {
            self.abandon();
        }
        let holds_up_ack = number < client.unconfirmed.last_ack;
        let relieves = holds_up_ack || demand == Demand::Delete;
        let bytes = if demand == Demand::Delete { DELETE_BYTES } else { bytes };
        let passes = match self.admit(client, demand, number) {
            Verdict::Pass => true,
            Verdict::Later => return None,
            Verdict::Alarm => (relieves || self.stage >= Stage::Closing) && client.excuse(bytes),
            Verdict::QuotaFull => relieves && client.excuse(bytes),
        };
        if passes {
            if holds_up_ack {
                // That acknowledgement may wait in another session.
                client.retry_in(Duration::ZERO);
            }
            return self.take_first();
        }
        if self.stage == Stage::Abandoned { self.discard(client) } else { None }
    }

    /// Drops the held requests, because their session is over.
    pub fn clear(&mut self, client: &Client) {
        let Some(held) = self.held.take() else { return };
        self.reservation = Reservation::default();
        let (user, vhost) = (client.user_name().to_string_lossy(), client.vhost.to_string_lossy());
        let reason = client.block_reason().map(ToString::to_string);
        tracing::warn!(
            user,
            vhost,
            connection = client.serial(),
            count = held.requests.len(),
            reason,
            "dropped the unconfirmed requests of a blocked client that has left"
        );
    }

    /// Notes that the client waits for its session to end. An alarm does not hold that up.
    pub fn close(&mut self) {
        self.stage = self.stage.max(Stage::Closing);
    }

    /// Returns whether a request is held behind which the client has ended its session.
    pub(crate) fn holds_last_requests(&self) -> bool {
        !self.is_empty() && self.stage >= Stage::Closing
    }

    /// Notes that nobody waits for the requests. Those that are blocked will be dropped.
    pub fn abandon(&mut self) {
        self.stage = self.stage.max(Stage::Abandoned);
    }

    fn admit(&mut self, client: &mut Client, demand: Demand, number: u64) -> Verdict {
        match demand {
            Demand::Publish { messages, bytes, .. } => client.admit_publish(messages, bytes, &mut self.reservation),
            Demand::Delete => client.admit_publish(1, 0, &mut self.reservation),
            Demand::Declare(count) => client.admit_declarations(count, &mut self.reservation),
            Demand::Acknowledge | Demand::Commit if client.unconfirmed.has_any_before(number) => {
                client.retry_in(Duration::MAX);
                Verdict::Later
            }
            Demand::Ordered
            | Demand::Settle
            | Demand::Close
            | Demand::Leave
            | Demand::Acknowledge
            | Demand::Commit
            | Demand::Free => Verdict::Pass,
        }
    }

    fn take_first(&mut self) -> Option<T> {
        let held = self.held.as_mut()?;
        let Waiting { bytes, request, .. } = held.requests.pop_front()?;
        held.charge.set(held.charge.bytes() - bytes);
        self.held.take_if(|held| held.requests.is_empty());
        Some(request)
    }

    /// Drops the held requests and all later ones. Returns the one with which the client has left, if there is one.
    fn discard(&mut self, client: &mut Client) -> Option<T> {
        let requests = &mut self.held.as_mut()?.requests;
        let leave = requests.iter().position(|one| one.demand == Demand::Leave).and_then(|at| requests.remove(at));
        self.clear(client);
        self.stage = Stage::Discarding;
        if leave.is_none() && (client.is_gone() || client.is_closed) {
            client.unconfirmed.has_dropped = true;
            if !client.is_closed {
                client.emit(ClientEvent::ForceClose("the client left while it was blocked".to_owned()));
            }
        }
        leave.map(|one| one.request)
    }
}
