//! A message's way into the chunks of the groups, or back to its publisher.

use std::{mem::take, sync::Arc};

use queue::EnqueueOptions;
use smallvec::SmallVec;
use types::{QueueId, RecordParts, SeqRange};

use super::{
    super::{Protocol, endpoint::Endpoint, request::Publish, retry, shared::Context},
    Publishing, Routed,
    find_route::{Pace, Paused},
};
use crate::{Holding, failure::Failure, statistics::Count, time_slice::ROUTING_STEPS};

/// Deduplication keys count as dense in messages below this size. Unit: bytes.
const DENSE_KEY_BYTES: usize = 512;

/// How far a channel has come with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// It is done with it.
    Whole,
    /// The message is to be handed in again, before any other.
    Paused(Until),
    /// No queue takes it, as far as this node knows. It is to be handed in again with the newest metadata.
    Retry,
}

/// What a message that was not taken waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// Other clients have had the thread.
    NextSlice,
    /// The connection has less in flight than it may have.
    Room,
}

impl Publishing {
    /// Takes a message: gives it to its queues, or keeps it until the commit of its transaction.
    pub(crate) fn publish(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        publish: &Publish,
    ) -> Result<Taken, Failure> {
        cx.note_publisher();
        if take(&mut self.was_wide) && cx.shared.time_slices.current.is_over() {
            return Ok(Taken::Paused(Until::NextSlice));
        }
        if self.paused.is_none() && retry::may_lack_bindings(cx, publish) {
            return Ok(Taken::Retry);
        }
        let mut paused = self.paused.take();
        let was_in_doubt = paused.as_ref().map(|paused| paused.is_in_doubt);
        let now = cx.shared.client.tables_version();
        let version = paused.as_ref().map_or(now, |paused| paused.version);
        let options = paused.as_mut().and_then(|paused| paused.options.take());
        let mut pace = Pace { steps: ROUTING_STEPS, now, paused, options };
        let routed = self.routed(cx.shared, publish, endpoint.reply_name.as_ref(), &mut pace)?;
        // What counts is what the node knew when routing began.
        let is_in_doubt = || was_in_doubt.unwrap_or_else(|| retry::is_in_doubt(cx, publish));
        let Some(routed) = routed else {
            let is_in_doubt = is_in_doubt();
            let routes = take(&mut cx.shared.routes);
            let keys = pace
                .options
                .iter()
                .flat_map(|options| options.iter())
                .map(|options| size_of_val(&options.more_keys[..]));
            let _charge = cx.shared.client.charge(Holding::Requests, keys.sum());
            cx.shared.client.check_holdings()?;
            self.paused = Some(Box::new(Paused { routes, version, is_in_doubt, options: pace.options, _charge }));
            return Ok(Taken::Paused(Until::NextSlice));
        };
        if !routed.route.is_routed && is_in_doubt() {
            return Ok(Taken::Retry);
        }
        if !routed.route.is_routed && publish.transactional && publish.mandatory && endpoint.serves_link {
            return Err(Failure::not_found(format!(
                "queue for a message with the routing key '{}'",
                publish.routing_key
            )));
        }
        self.was_wide = routed.route.is_wide();
        if self.was_wide && !publish.transactional && !cx.shared.has_room() {
            return Ok(Taken::Paused(Until::Room));
        }
        count_publish(cx, endpoint, publish, &routed);
        if publish.transactional {
            return self.keep(cx.shared, publish, &routed).map(|()| Taken::Whole);
        }
        self.send_on(cx, endpoint, publish, &routed);
        Ok(Taken::Whole)
    }

    /// Gives a message to its queues, or tells that there are none.
    pub(crate) fn send_on(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        publish: &Publish,
        routed: &Routed,
    ) {
        if cx.shared.client.services.traced_vhosts().are_any() {
            cx.shared.tap_in(endpoint.number, publish, &routed.route);
        }
        if cx
            .shared
            .client
            .services
            .security()
            .backends
            .listens_at(cx.shared.client.vhost.as_bytes(), publish.exchange.as_bytes())
        {
            cx.shared.client.services.notified(&publish.view().payload());
        }
        self.give(cx, endpoint, publish, routed);
    }

    /// Routes a message anew whose queue was not there. The queue `gone` may still be in metadata, for a moment.
    pub(crate) fn publish_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        publish: &Publish,
        gone: Option<QueueId>,
    ) {
        cx.shared.client.set_rechecking(true);
        // Without an exchange that the client may publish to, no queue takes it.
        let mut pace = Pace { steps: usize::MAX, now: cx.shared.client.tables_version(), paused: None, options: None };
        let routed = self.routed(cx.shared, publish, endpoint.reply_name.as_ref(), &mut pace);
        let mut routed = routed.ok().flatten().unwrap_or_default();
        cx.shared.client.set_rechecking(false);
        if let Some(gone) = gone
            && routed.route.has(gone)
        {
            routed.route = Arc::new(routed.route.without(gone));
        }
        self.give(cx, endpoint, publish, &routed);
    }

    pub(super) fn give(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        publish: &Publish,
        routed: &Routed,
    ) {
        if !routed.route.is_routed {
            unroutable(cx, endpoint, publish);
        }
        if routed.route.parts.is_empty() {
            confirm_at_once(cx, endpoint, publish);
        } else {
            self.enqueue(cx, endpoint, publish, routed);
        }
    }

    fn enqueue(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        publish: &Publish,
        routed: &Routed,
    ) {
        let Routed { route, asks, properties } = routed;
        let record = RecordParts {
            exchange: publish.exchange.as_bytes(),
            routing_key: publish.routing_key.as_bytes(),
            properties: properties.as_ref().unwrap_or(&publish.properties),
            body: publish.body.pieces(),
        };
        let shared = match publish.confirm_seq {
            Some(number) if route.parts.len() > 1 => Some(self.confirms.add(number, route)),
            Some(_) | None => None,
        };
        let property_bytes = cx.shared.client.charged_property_bytes(publish.properties.len());
        if cx.shared.client.has_quotas() {
            let queues: SmallVec<QueueId, 4> = route.parts.iter().flat_map(|part| part.destinations()).collect();
            cx.shared.client.note_stored(publish.body.len() + property_bytes, &queues);
        }
        cx.shared.client.stamp_next();
        let id = publish.forward.as_ref().and_then(|forward| forward.id);
        // Links and restores have their own deduplication, and may bring back a message on purpose.
        let keys = if cx.shared.client.services.deduplicating().version() > 0 && publish.forward.is_none() {
            let (table, user) = (cx.shared.client.services.deduplicating(), cx.shared.client.user_name());
            self.keys.get_or_insert_default().find(table, user.as_bytes(), route, publish.view())
        } else {
            &[]
        };
        let is_qos0 =
            publish.format == message::Format::Mqtt && publish.confirm_seq.is_none() && !publish.transactional;
        let needs_room = publish.forward.as_ref().is_some_and(|forward| forward.needs_room);
        for part in &route.parts {
            let chunk = endpoint.chunk(cx.shared, part.group);
            if !keys.is_empty() {
                chunk.order_next_message();
                cx.shared.client.has_dense_keys |= publish.properties.len() + publish.body.len() < DENSE_KEY_BYTES;
            }
            let cost_before = chunk.publish_cost;
            let meta = publish.format.meta(&cx.shared.client.stamps.bytes);
            let targets = part.runs(*asks).map(|(queue, options)| {
                let key = keys.binary_search_by_key(&queue, |(queue, _)| *queue).ok().map(|at| keys[at].1);
                (queue, EnqueueOptions { key, is_qos0, needs_room, ..options })
            });
            let (slot, bytes) = chunk.publish(part, &record, &meta, targets, id);
            if property_bytes > 0 {
                chunk.enlarge_last(property_bytes);
            }
            cx.shared.flow.gathered_cost += chunk.publish_cost - cost_before;
            if let Some(number) = publish.confirm_seq {
                chunk.pending.note_exchange(number, &publish.exchange);
            }
            match (publish.confirm_seq, shared) {
                (Some(number), Some(id)) => chunk.pending.number_shared(id, slot, number),
                (Some(number), None) => chunk.pending.number(slot, number),
                (None, _) => {}
            }
            if publish.mandatory && route.is_routed && part.destinations().next().is_some() {
                chunk.pending.note_mandatory(slot, route);
            }
            chunk.pending.is_final |= properties.is_some() || route.queue_count() > 1 || publish.forward.is_some();
            cx.shared.client.tally.published_bytes += u64::from(bytes);
        }
        // A commit submits its chunks itself, since it counts their answers.
        if !publish.transactional && endpoint.outbox.is_full() {
            self.seal();
            endpoint.submit(cx.shared);
        }
    }
}

fn count_publish(cx: &mut Context<'_, impl Protocol>, endpoint: &Endpoint, publish: &Publish, routed: &Routed) {
    cx.shared.client.tally.published += 1;
    cx.shared.client.tally.sizes.add(publish.body.len());
    let counts = cx.shared.client.tally.with_exchange(endpoint.number, &publish.exchange);
    counts.add(Count::Publish, 1);
    counts.add(Count::PublishConfirm, u64::from(publish.confirm_seq.is_some()));
    counts.add(Count::PublishIn, 1);
    counts.add(Count::PublishOut, u64::try_from(routed.route.queue_count()).unwrap_or(u64::MAX));
}

fn unroutable(cx: &mut Context<'_, impl Protocol>, endpoint: &Endpoint, publish: &Publish) {
    cx.shared.client.tally.unroutable += 1;
    let what = if publish.mandatory { Count::ReturnUnroutable } else { Count::DropUnroutable };
    cx.shared.client.tally.with_exchange(endpoint.number, &publish.exchange).add(what, 1);
    if endpoint.is_open && publish.mandatory {
        cx.protocol.return_message(endpoint.number, publish);
    }
}

/// Nobody has to answer for the message.
fn confirm_at_once(cx: &mut Context<'_, impl Protocol>, endpoint: &Endpoint, publish: &Publish) {
    if let Some(number) = publish.confirm_seq
        && endpoint.is_open
    {
        cx.shared.client.tally.confirmed += 1;
        cx.shared.client.tally.with_exchange(endpoint.number, &publish.exchange).add(Count::Confirm, 1);
        cx.protocol.confirm(endpoint.number, SeqRange::one(number), true);
    }
}
