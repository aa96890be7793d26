//! `basic.qos`: how much a client may hold.
//!
//! With `global=false` the count holds for each consumer that comes later, in its queue's machine. With `global=true`
//! it is shared by all consumers of the channel, those that are there included: their queues may send each as much, and
//! the session keeps back what the client may not hold yet. As in RabbitMQ, `global=false` ends a shared limit.
//!
//! A queue's machine learns a consumer's prefetch once, when the consumer comes. So where a limit may change later, the
//! machine knows none, and the session grants [credit](super::credit) instead, as much as the limit of the moment
//! allows.
//!
//! kombu, and Celery on top of it, takes all brokers but RabbitMQ for ones that follow the specification, where
//! `global=false` changes the limit of consumers that are there: Celery raises it for each task that is to run later,
//! and would stop taking others. For their client library it does so here, for each consumer by itself.

use amqp_codec::methods::basic;
use types::{FieldTable, FieldValue};

use super::{
    super::{
        endpoint::Endpoint,
        shared::{Context, Shared},
    },
    Consuming,
    credit::{CreditWindow, tightest},
};

/// The product that kombu's AMQP library says it is.
const PY_AMQP: &str = "py-amqp";

impl Consuming {
    /// Sets the prefetch. (`prefetch_size` other than zero does not get here.)
    pub(crate) fn set_prefetch(&mut self, cx: &mut Context<'_>, endpoint: &mut Endpoint, qos: &basic::Qos) {
        let (own_before, shared_before) = (self.prefetch, self.shared_prefetch);
        if qos.global {
            self.shared_prefetch = qos.prefetch_count;
        } else {
            self.prefetch = qos.prefetch_count;
            self.shared_prefetch = 0;
        }
        let changes_consumers = cx.shared.has_prefetch_of_spec && self.prefetch != own_before;
        if changes_consumers {
            self.consumers.set_prefetch(qos.prefetch_count);
        }
        if changes_consumers || self.shared_prefetch != shared_before {
            // What has waited may be sent now, and more may come.
            self.credit_due = self.consumers.with_credit();
            endpoint.has_work(cx.shared);
        }
        endpoint.send(cx, basic::QosOk);
    }

    /// Returns the credit of a new consumer; `None`: its queue is to know the prefetch.
    pub(crate) fn credit_of_new(&self, shared: &Shared, no_ack: bool, is_timed: bool) -> Option<CreditWindow> {
        if no_ack {
            return Some(CreditWindow::new(0, is_timed));
        }
        let may_change = self.prefetch == 0 || self.shared_prefetch > 0 || shared.has_prefetch_of_spec;
        may_change.then(|| CreditWindow::new(tightest(self.prefetch.into(), self.shared_prefetch), is_timed))
    }
}

/// Returns whether a client with these properties takes `global=false` to change the prefetch of consumers that are
/// there.
pub(crate) fn has_prefetch_of_spec(client_properties: &FieldTable) -> bool {
    client_properties.get("product").and_then(FieldValue::as_str) == Some(PY_AMQP)
}
