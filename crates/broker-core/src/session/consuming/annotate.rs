//! Adds a consumer's annotations to a message that it holds.
//!
//! The queue machine holds no bytes, so the session fetches the record, and stores a changed copy in its place.

use capabilities::Capability;
use message::Stored;
use queue::Command;
use replication::PeekedRecords;

use super::{
    super::{
        Protocol, Response,
        declaring::{Place, Step},
        endpoint::Endpoint,
        request::{Annotate, RequestKind},
        shared::Context,
    },
    Consuming,
};
use crate::failure::Failure;

impl Consuming {
    /// Returns the step that fetches the record. A stream's messages never change, so there is none for them.
    pub(crate) fn annotate(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        annotate: Annotate,
    ) -> Option<Step> {
        let Some(consumer) = self.consumers.get(annotate.consumer).filter(|consumer| consumer.is_held()) else {
            endpoint.send(cx, Response::Done(RequestKind::Annotate));
            return None;
        };
        Some(Step::Annotate(Place { queue: consumer.queue, group: consumer.group }, annotate))
    }

    /// Stores the annotated copy, unless the consumer has lost the message meanwhile. Later commands of the session
    /// follow it in the same group, so the response need not wait.
    ///
    /// # Errors
    /// When the queue cannot read the message, or a quota has no room for the annotations, so that the outcome is not
    /// settled without them.
    pub(crate) fn replace_held(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        place: Place,
        &Annotate { consumer: number, seq, ref annotations }: &Annotate,
        held: PeekedRecords,
    ) -> Result<(), Failure> {
        if let (Some(record), Some(consumer)) = (held.records.into_iter().next(), self.consumers.get(number)) {
            let mut stored = Stored::decode(record).map_err(|_| Failure::unreadable())?;
            cx.shared.client.follow_quotas();
            let before = cx.shared.client.charged_property_bytes(stored.message.properties.len());
            let has_retry_times = cx.shared.client.services.metadata().read().has(Capability::RetryTimes);
            let retry_at = if has_retry_times { annotations.delivery_time() } else { Ok(None) };
            let retry_at = stored.annotate(annotations).and(retry_at);
            let retry_at = retry_at.map_err(|invalid| Failure::precondition(invalid.to_string()))?;
            let added = cx.shared.client.charged_property_bytes(stored.message.properties.len()).saturating_sub(before);
            cx.shared.client.admit_growth(added, place.queue)?;
            let senders = cx.shared.client.services.senders();
            let stamp = senders.passed_on(&stored.stamp, "modified", consumer.view.queue.as_bytes());
            let chunk = endpoint.chunk(cx.shared, place.group);
            let slot = chunk.blob.push_with_meta(&stored.parts(), &stored.meta(&stamp));
            let added_bytes = u32::try_from(added).unwrap_or(u32::MAX);
            chunk.push(Command::Replace { queue: place.queue, number, seq, slot, added_bytes, retry_at });
        }
        endpoint.send(cx, Response::Done(RequestKind::Annotate));
        Ok(())
    }
}
