//! The prefetch: how many deliveries a client may hold.
//!
//! A prefetch that is not shared holds for each consumer that comes later, in its queue's machine. A shared one holds
//! for all consumers of the session together, those that exist included: their queues may send each as much as the
//! session has room for, and the session keeps back what the client may not hold yet. As in RabbitMQ, a prefetch that
//! is not shared ends a shared one.
//!
//! A queue's machine learns a consumer's prefetch once, when the consumer comes. So where a limit may change later, the
//! machine knows none, and the session grants [credit](super::credit) instead, as much as the limit of the moment
//! allows.
//!
//! A protocol may [ask](crate::Connection::set_prefetch_changes_consumers) that a prefetch that is not shared
//! counts as a shared one once it changes under existing consumers. Deliveries that need no ack pass that limit.

use super::{
    super::{
        Protocol, Response,
        endpoint::Endpoint,
        request::{Prefetch, RequestKind},
        shared::{Context, Shared},
    },
    Consuming,
    credit::{CreditWindow, tightest},
    reserve,
};

impl Consuming {
    /// Sets the prefetch.
    pub(crate) fn set_prefetch(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        prefetch: Prefetch,
    ) {
        let (own_before, shared_before) = (self.prefetch, self.shared_prefetch);
        let changes_consumers = cx.shared.prefetch_changes_consumers
            && !prefetch.is_shared
            && self.consumers.iter().any(|(_, consumer)| !consumer.no_ack)
            && (prefetch.count != own_before || prefetch.count == shared_before);
        if !prefetch.is_shared {
            self.prefetch = prefetch.count;
        }
        self.shared_prefetch = if prefetch.is_shared || changes_consumers { prefetch.count } else { 0 };
        if changes_consumers {
            self.consumers.set_prefetch(prefetch.count);
        }
        if changes_consumers || self.shared_prefetch != shared_before {
            // What has waited may be sent now, and more may come.
            self.credit_due = self.consumers.with_credit();
            endpoint.has_work(cx.shared);
        }
        endpoint.send(cx, Response::Done(RequestKind::SetPrefetch));
    }

    /// Frees the room of this many deliveries. Under a shared prefetch, any consumer may use it.
    pub(super) fn free_room(&mut self, count: u64) {
        self.unacked = self.unacked.saturating_sub(count);
        if self.shared_prefetch > 0 && !std::mem::replace(&mut self.has_shared_room, true) {
            self.credit_due.extend(self.consumers.with_credit());
        }
    }

    /// Returns the credit of a new consumer; `None`: its queue is to know the prefetch.
    pub(crate) fn credit_of_new(&self, shared: &Shared, no_ack: bool, is_timed: bool) -> Option<CreditWindow> {
        if no_ack {
            return Some(CreditWindow::new(0));
        }
        let may_change = self.prefetch == 0 || self.shared_prefetch > 0 || shared.prefetch_changes_consumers;
        let may_reserve = u64::from(self.prefetch) >= reserve::WINDOW_MIN && !is_timed;
        (may_change || may_reserve).then(|| CreditWindow::new(tightest(self.prefetch.into(), self.shared_prefetch)))
    }
}
