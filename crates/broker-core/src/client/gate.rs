//! Holds back the requests that an alarm or a quota does not admit, and lets those pass that relieve the broker.

use std::collections::VecDeque;

use super::{
    Client, ClientEvent,
    throttle::{Reservation, Verdict},
};
use crate::{Charge, Holding};

/// The memory of a request that is held back, beside its content. Unit: bytes.
const REQUEST_BYTES: usize = 256;

/// How a request is treated while its client is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// It waits for alarms, stored bytes and publish rates.
    Publish {
        /// The number of its messages.
        messages: usize,
        /// The size of their bodies and properties.
        bytes: usize,
    },
    /// It declares this many objects, and waits for the rate of declarations.
    Declare(usize),
    /// It only waits for earlier requests.
    Ordered,
    /// It waits for earlier requests, and ends the session.
    Close,
    /// It acknowledges messages, and overtakes.
    Acknowledge,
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
    requests: VecDeque<(Demand, usize, T)>,
    charge: Charge,
    /// Set if an acknowledgement has passed them. They may be the results of its message, and must not be dropped.
    is_overtaken: bool,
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
        self.is_empty() && self.stage == Stage::Open && client.is_unrestricted()
    }

    /// Returns the request if it may be served now, and holds it otherwise. `bytes` is the size of its content. This and
    /// [`Gate::release`] may cause [`ClientEvent`]s.
    pub fn offer(&mut self, client: &mut Client, demand: Demand, bytes: usize, request: T) -> Option<T> {
        if self.stage == Stage::Discarding {
            return None;
        }
        if self.is_empty() && self.admit(client, demand) == Verdict::Pass {
            return Some(request);
        }
        let held = self.held.get_or_insert_with(|| {
            Box::new(Held {
                requests: VecDeque::new(),
                charge: client.charge(Holding::HeldBack, 0),
                is_overtaken: false,
            })
        });
        if matches!(demand, Demand::Acknowledge | Demand::Free) {
            held.is_overtaken |= demand == Demand::Acknowledge;
            return Some(request);
        }
        held.charge.set(held.charge.bytes() + REQUEST_BYTES + bytes);
        held.requests.push_back((demand, REQUEST_BYTES + bytes, request));
        if demand == Demand::Close {
            self.close();
        }
        None
    }

    /// Returns the first held request if it may be served now. To be called after mail, and after a request was held.
    #[inline]
    pub fn release(&mut self, client: &mut Client) -> Option<T> {
        let held = self.held.as_ref()?;
        let (&(demand, bytes, _), is_overtaken) = (held.requests.front()?, held.is_overtaken);
        if client.throttle.is_gone {
            self.abandon();
        }
        let may_part = match self.admit(client, demand) {
            Verdict::Pass => return self.take_first(),
            Verdict::Later => return None,
            Verdict::Alarm => self.stage >= Stage::Closing,
            Verdict::QuotaFull => self.stage == Stage::Abandoned && is_overtaken,
        };
        if may_part && client.admit_parting(bytes) {
            return self.take_first();
        }
        if self.stage == Stage::Abandoned {
            self.discard(client);
        }
        None
    }

    /// Notes that the client waits for its session to end. An alarm does not hold that up.
    pub fn close(&mut self) {
        self.stage = self.stage.max(Stage::Closing);
    }

    /// Notes that nobody waits for the requests. Those that are blocked will be dropped.
    pub fn abandon(&mut self) {
        self.stage = self.stage.max(Stage::Abandoned);
    }

    fn admit(&mut self, client: &mut Client, demand: Demand) -> Verdict {
        match demand {
            Demand::Publish { messages, bytes } => client.admit_publish(messages, bytes, &mut self.reservation),
            Demand::Declare(count) => client.admit_declarations(count, &mut self.reservation),
            Demand::Ordered | Demand::Close | Demand::Acknowledge | Demand::Free => Verdict::Pass,
        }
    }

    fn take_first(&mut self) -> Option<T> {
        let held = self.held.as_mut()?;
        let (_, bytes, request) = held.requests.pop_front()?;
        held.charge.set(held.charge.bytes() - bytes);
        self.held.take_if(|held| held.requests.is_empty());
        Some(request)
    }

    fn discard(&mut self, client: &mut Client) {
        let count = self.held.as_ref().map_or(0, |held| held.requests.len());
        *self = Gate { stage: Stage::Discarding, ..Gate::default() };
        let reason = client.block_reason().map(ToString::to_string).unwrap_or_default();
        let (user, vhost) = (client.user_name().to_string_lossy(), client.vhost.to_string_lossy());
        tracing::warn!(
            user,
            vhost,
            connection = client.serial(),
            count,
            reason,
            "dropped the unconfirmed requests of a blocked client that has left"
        );
        if client.throttle.is_gone && !client.is_closed {
            client.emit(ClientEvent::ForceClose(format!("the client left while it was blocked: {reason}")));
        }
    }
}
