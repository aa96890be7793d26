//! The receiving links of a consumer that speaks AMQP 1.0.
//!
//! Link credit takes the place of the prefetch: it is renewed together with the acknowledgements, so that credit and
//! unacknowledged deliveries never add up to more than the prefetch.

use amqp10_client::{
    Delivery, LinkId, Session,
    codec::{Outcome, Role},
};
use anyhow::Result;

use crate::{amqp10::Amqp10, args::RunArgs, units::index};

/// The credit that stands for no limit. It is renewed when half of it is used.
const CREDIT_UNLIMITED: u32 = 1 << 20;

/// The credit and the unacknowledged deliveries of one connection.
#[derive(Debug)]
pub(super) struct Receivers {
    /// The credit of each link, if the prefetch limits it.
    prefetch: Option<u32>,
    ack_every: usize,
    unacked: Vec<(LinkId, u64)>,
}

impl Receivers {
    pub(super) fn new(args: &RunArgs) -> Self {
        let prefetch = (args.prefetch > 0 && args.ack_every > 0).then_some(args.prefetch.into());
        Receivers { prefetch, ack_every: index(args.ack_every.into()), unacked: Vec::new() }
    }

    /// Attaches a link for each queue to a new connection.
    ///
    /// # Errors
    /// When the broker allows fewer links.
    pub(super) fn attach(&mut self, connection: &mut Amqp10, queues: &[String]) -> Result<()> {
        self.unacked.clear();
        queues.iter().try_for_each(|queue| connection.attach(Role::Receiver, queue, self.ack_every > 0).map(drop))
    }

    /// Gives a link its full credit.
    pub(super) fn renew(&self, session: &mut Session, link: LinkId) {
        let credit = self.prefetch.unwrap_or(CREDIT_UNLIMITED);
        session.set_credit(link, credit, false);
    }

    /// Notes a delivery, and acknowledges its group if that is complete.
    #[inline]
    pub(super) fn take(&mut self, session: &mut Session, delivery: &Delivery) {
        if self.prefetch.is_none() && session.credit(delivery.link) < CREDIT_UNLIMITED / 2 {
            self.renew(session, delivery.link);
        }
        if self.ack_every == 0 {
            return;
        }
        self.unacked.push((delivery.link, delivery.number));
        if self.unacked.len() < self.ack_every {
            return;
        }
        self.accept(session);
        for (link, _) in &self.unacked {
            if self.prefetch.is_some_and(|prefetch| session.credit(*link) < prefetch) {
                self.renew(session, *link);
            }
        }
        self.unacked.clear();
    }

    /// Acknowledges the last deliveries, without asking for more.
    pub(super) fn finish(&mut self, session: &mut Session) {
        self.accept(session);
        self.unacked.clear();
    }

    fn accept(&self, session: &mut Session) {
        self.unacked.iter().for_each(|(link, number)| session.settle(*link, *number, Outcome::ACCEPTED));
    }
}
