//! Subscribes: a consumer is checked, noted here, and attached to its queue.

use std::collections::VecDeque;

use queue::{ConsumerOptions, Refusal, Reply};
use types::{FieldTable, FieldValue, ShortStr};

use super::{
    super::{
        Protocol, Response,
        declaring::{LastQueue, Place, Step},
        endpoint::Endpoint,
        request::Subscribe,
        shared::{Context, Shared},
    },
    Consuming,
    auto_ack::{Sent, is_settled_here},
    consumer::Consumer,
    credit::CreditWindow,
    reader::Reader,
    reserve::Reserve,
    supply::Supply,
    view::SenderView,
};
use crate::{
    Holding, QueueUse,
    failure::{self, Failure},
    holdings::table_bytes,
    listing::{Held, encoded},
    metrics, names, reply_to,
};

/// About the memory of a consumer, here and in its queue. Unit: bytes.
const CONSUMER_BYTES: usize = 1700;

impl Consuming {
    /// Notes a consumer, and returns the step that attaches it to its queue.
    pub(crate) fn consume(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        last_queue: &LastQueue,
        mut consume: Subscribe,
    ) -> Result<Step, Failure> {
        self.check_new(cx.shared, &consume)?;
        if consume.queue == reply_to::QUEUE {
            return self.consume_replies(cx, endpoint, consume);
        }
        let name = last_queue.unless_named(&consume.queue)?;
        let user = cx.shared.client.check_use(&name, QueueUse::Take)?;
        cx.shared.client.check_holdings()?;
        cx.shared.client.note_consumer();
        let (place, settings, is_stream) = {
            let machine = cx.shared.client.services.metadata().read();
            let queue = QueueUse::Take.find(&machine, &cx.shared.client.vhost, &name, user)?;
            (Place { queue: queue.id, group: queue.address() }, machine.effective_queue(queue), queue.is_stream())
        };
        let arguments = Arguments::read(&consume.arguments, &name, &cx.shared.client.vhost)?;
        let view = SenderView::asked(cx.shared, &consume.arguments, &name)?;
        let selector = super::select::read(&mut consume, is_stream, || failure::queue(&name, &cx.shared.client.vhost))?;
        if is_stream {
            let reader = Reader::new(&consume, self.prefetch, &failure::queue(&name, &cx.shared.client.vhost))?;
            let number = self.add_consumer(cx.shared, endpoint, (&consume, view), place, None);
            if let Some(consumer) = self.consumers.get_mut(number) {
                (consumer.reader, consumer.is_settled_here) = (Some(reader), false);
            }
            let options = ConsumerOptions { exclusive: consume.exclusive, ..ConsumerOptions::default() };
            return Ok(Step::Attach { number, place, name, options, selector, consume: Box::new(consume) });
        }
        if settings.single_active_consumer && consume.exclusive {
            return Err(Failure::exclusive_use(&name, &cx.shared.client.vhost));
        }
        let default_timeout_ms = cx.shared.client.services.config().consumer_timeout_ms;
        let timeout_ms = arguments.timeout_ms.or(settings.consumer_timeout_ms).or(default_timeout_ms);
        let timeout_ms = timeout_ms.filter(|ms| *ms > 0 && !consume.no_ack);
        let credit = self.credit_of_new(cx.shared, consume.no_ack, timeout_ms.is_some());
        let credit = credit.filter(|_| !consume.explicit_credit);
        let in_queue = if credit.is_some() || consume.explicit_credit { 0 } else { self.prefetch.into() };
        let options = ConsumerOptions {
            no_ack: false,
            exclusive: consume.exclusive,
            prefetch: in_queue,
            initial_credit: credit.as_ref().map_or(0, CreditWindow::granted),
            priority: arguments.priority,
            timeout_ms,
        };
        let number = self.add_consumer(cx.shared, endpoint, (&consume, view), place, credit);
        if let Some(consumer) = self.consumers.change(number) {
            consumer.timeout_ms = timeout_ms;
        }
        Ok(Step::Attach { number, place, name, options, selector, consume: Box::new(consume) })
    }

    /// Checks a consumer apart from its queue.
    fn check_new(&self, shared: &Shared, consume: &Subscribe) -> Result<(), Failure> {
        if self.consumers.number_of(&consume.consumer_tag).is_some() {
            let tag = &consume.consumer_tag;
            return Err(Failure::not_allowed(format!("attempt to reuse consumer tag '{tag}'")));
        }
        let most = shared.client.services.config().consumers_per_channel_max;
        if most != 0 && self.consumers.len() >= most {
            return Err(Failure::not_allowed(format!("reached maximum ({most}) of consumers per channel")));
        }
        let skips_own = consume.selector.as_ref().is_some_and(|selector| selector.skips_own);
        if skips_own && !shared.client.services.senders().is_recording() {
            return Err(Failure::not_implemented(
                "skipping a connection's own messages needs the setting senders.record",
            ));
        }
        Ok(())
    }

    /// Notes a consumer that its queue is to have.
    pub(super) fn add_consumer(
        &mut self,
        shared: &Shared,
        endpoint: &mut Endpoint,
        (consume, view): (&Subscribe, SenderView),
        place: Place,
        credit: Option<CreditWindow>,
    ) -> u32 {
        let tag = &consume.consumer_tag;
        let number = self.consumers.add(Consumer {
            tag: if tag.is_empty() { names::generate("amq.ctag") } else { tag.compact() },
            queue: place.queue,
            group: place.group,
            no_ack: consume.no_ack,
            is_settled_here: consume.no_ack && is_settled_here(place),
            exclusive: consume.exclusive,
            timeout_ms: None,
            arguments: encoded(&consume.arguments),
            view,
            reader: None,
            is_active: false,
            is_cancelled: false,
            last_seq: 0,
            waiting: VecDeque::new(),
            sent: Sent::default(),
            supply: Supply::default(),
            waiting_charge: shared.client.charge(Holding::Deliveries, 0),
            _charge: shared.client.charge(Holding::Subscriptions, CONSUMER_BYTES + table_bytes(&consume.arguments)),
            prefetch: self.prefetch.into(),
            unacked: Held::default(),
            credit,
            reserve: Reserve::default(),
            stop: None,
            explicit: consume.explicit_credit.then(Box::default),
            selector: consume.selector.clone(),
        });
        metrics::consumer_added();
        shared.client.services.activities().consumer_added(shared.client.protocol.counted_as);
        shared.client.services.registry().watch(place.queue, endpoint.key(number));
        endpoint.holds_in(place.group);
        number
    }

    /// Activates a consumer that its queue has, and returns what the client is told; forgets one that it does not want.
    pub(crate) fn attached(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        number: u32,
        name: &ShortStr,
        reply: &Reply,
    ) -> Result<Response, Failure> {
        if !matches!(reply, Reply::Done | Reply::Depth { .. }) {
            self.forget_consumer(cx.shared, endpoint, number);
            return Err(match reply {
                Reply::Refused(Refusal::ExclusiveUse) => Failure::exclusive_use(name, &cx.shared.client.vhost),
                Reply::Refused(Refusal::TooManyNames) => Failure::precondition(format!(
                    "the consumers of {} have {} different selectors already; those that only test the same properties for equality count as one",
                    failure::queue(name, &cx.shared.client.vhost),
                    queue::COLUMNS_MAX
                )),
                other => Failure::of_queue(other, name, &cx.shared.client.vhost),
            });
        }
        // Metadata may have lost the queue before the answer came.
        let Some(consumer) = self.consumers.change(number) else {
            return Err(Failure::not_found(failure::queue(name, &cx.shared.client.vhost)));
        };
        consumer.is_active = true;
        if let (Some(reader), Reply::Depth { messages: next_offset, .. }) = (&mut consumer.reader, reply) {
            reader.attached_at(*next_offset);
            consumer.read_on(cx.shared, endpoint, number);
        }
        let consumer_tag = consumer.tag.clone();
        cx.shared.client.tell_consumer_created(endpoint.number, &consumer.details());
        self.consumers.update_ready(number);
        Ok(Response::Subscribed(consumer_tag))
    }
}

/// The arguments of a consumer that mean something here.
#[derive(Debug)]
struct Arguments {
    /// `x-priority`
    priority: i64,
    /// `x-consumer-timeout`. Unit: milliseconds; zero: none, whatever the queue says.
    timeout_ms: Option<u64>,
}

impl Arguments {
    fn read(arguments: &FieldTable, name: &ShortStr, vhost: &ShortStr) -> Result<Self, Failure> {
        let number = |argument: &str| match arguments.get(argument) {
            None => Ok(None),
            Some(value) => value.as_i64().map(Some).ok_or_else(|| {
                let why = format!("\"expected integer, got {}\"", value.type_name());
                Failure::invalid_argument(argument, &failure::queue(name, vhost), &why)
            }),
        };
        let timeout_ms = number("x-consumer-timeout")?.map(u64::try_from).transpose().map_err(|_| {
            let value = arguments.get("x-consumer-timeout").and_then(FieldValue::as_i64).unwrap_or_default();
            let why = format!("{{value_negative,{value}}}");
            Failure::invalid_argument("x-consumer-timeout", &failure::queue(name, vhost), &why)
        })?;
        Ok(Arguments { priority: number("x-priority")?.unwrap_or(0), timeout_ms })
    }
}
