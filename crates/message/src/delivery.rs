//! The header and the annotations with which a consumer of AMQP 1.0 gets a message. The bare message keeps its bytes.

use amqp_codec::BasicProperties;
use bytes::{Bytes, BytesMut};
use origin::{Seal, Stamped};
use types::{MessageRecord, RecordError, ShortStr};

use crate::{
    amqp10::{DecodeError, Section, SectionKind, Sections, Value, put, put_list, put_map, put_section},
    convert,
    death::DEATHS_ANNOTATION,
    encoded::{Encoded, HeadEdit},
};

/// The annotations that the broker sets at each delivery, in place of any that the message has.
const OWN: [&str; 3] = ["x-exchange", "x-routing-key", "x-delivery-count"];
/// The `type` with which a bare message is signed, so that the signature fits no ordinary message of AMQP 0-9-1.
const SIGNED_TYPE: &str = "amqp-1.0-bare-message";

/// The earlier deliveries of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Acquisition {
    /// Set if a consumer may have had the message before.
    pub redelivered: bool,
    /// The number of its deliveries that have failed.
    pub delivery_count: u32,
}

impl Acquisition {
    /// Returns the two pieces in which a message of AMQP 1.0 is delivered: a new header with the annotations, and the
    /// rest. The first is cut from `room`, so that many messages share one allocation.
    #[inline]
    pub fn deliver(self, mut message: MessageRecord, room: &mut BytesMut) -> [Bytes; 2] {
        let is_split = !message.properties.is_empty() || starts_bare(&message.body);
        if !is_split || self.put_head(&message, room).is_err() {
            room.clear();
            (message.properties, message.body) = HeadEdit::default().apply(encoded(&message));
            // Only a header that cannot be read is left to fail on, and the message is complete without one.
            self.put_head(&message, room).unwrap_or_else(|_| room.clear());
        }
        [room.split().freeze(), message.body]
    }

    #[inline]
    fn put_head(self, message: &MessageRecord, out: &mut BytesMut) -> Result<(), DecodeError> {
        let sections = Sections::scan(&[&message.properties])?;
        let [durable, priority, ttl] = Section::items(sections.header).fields()?;
        let is_kept = |key: Value<'_>| !OWN.iter().any(|own| key.as_bytes() == Some(own.as_bytes()));
        let (mut kept, mut has_died) = (0, false);
        for entry in Section::items(sections.annotations).entries() {
            let (key, _) = entry?;
            kept += usize::from(is_kept(key));
            has_died |= key.as_bytes() == Some(DEATHS_ANNOTATION.as_bytes());
        }
        let (is_first, count) = (!self.redelivered && !has_died, self.delivery_count);
        let header = [durable, priority, ttl, Value::Bool(is_first), Value::Uint(count)];
        put_list(put_section(out, SectionKind::Header), header.len(), |out| {
            header.into_iter().for_each(|field| put(out, field));
        });
        // A stream client's message was not routed.
        let is_routed = !message.exchange.is_empty() || !message.routing_key.is_empty();
        let own = [
            is_routed.then(|| convert::text_value(message.exchange.as_bytes())),
            is_routed.then(|| convert::text_value(message.routing_key.as_bytes())),
            (count > 0).then(|| Value::Long(count.into())),
        ];
        put_map(put_section(out, SectionKind::MessageAnnotations), kept + own.iter().flatten().count(), |out| {
            let own = OWN.iter().zip(own).filter_map(|(name, value)| Some((Value::Symbol(name.as_bytes()), value?)));
            let stored = Section::items(sections.annotations).entries().map_while(Result::ok);
            for (key, value) in own.chain(stored.filter(|(key, _)| is_kept(*key))) {
                put(out, key);
                put(out, value);
            }
        });
        Ok(())
    }
}

/// Puts the senders of messages of AMQP 1.0 into their annotations, for a view that has headers. A signature covers the
/// bare message and the footer, as the body of a message whose only property is the `type` `amqp-1.0-bare-message`.
///
/// # Errors
/// When the view cannot be written. None of the messages may be delivered then.
pub fn show_senders_in_amqp10(
    view: origin::View,
    messages: &mut [Stamped],
    seal: Option<Seal<'_>>,
) -> Result<(), RecordError> {
    let signed = BasicProperties { type_: Some(ShortStr::from_static(SIGNED_TYPE)), ..BasicProperties::default() };
    let (signed, mut stand_ins) = (signed.to_bytes(), Vec::with_capacity(messages.len()));
    for Stamped { message, stamp } in messages.iter_mut() {
        (message.properties, message.body) = HeadEdit::without_sender().apply(encoded(message));
        let message = MessageRecord { properties: signed.clone(), ..message.clone() };
        stand_ins.push(Stamped { message, stamp: stamp.clone() });
    }
    view.show(&mut stand_ins, seal).map_err(|_| RecordError)?;
    for (Stamped { message, .. }, stand_in) in messages.iter_mut().zip(stand_ins) {
        let shown = BasicProperties::decode(stand_in.message.properties).map_err(|_| RecordError)?;
        let mut edit = HeadEdit::default();
        for (name, value) in shown.headers.unwrap_or_default().0 {
            edit.set_with(name.bytes(), |out| convert::put_value(out, &value));
        }
        (message.properties, message.body) = edit.apply(encoded(message));
    }
    Ok(())
}

fn encoded(message: &MessageRecord) -> Encoded<'_> {
    Encoded { head: &message.properties, rest: &message.body }
}

/// Returns whether the bytes are sections, without a header or annotations.
fn starts_bare(bytes: &[u8]) -> bool {
    Section::all(bytes).all(|section| section.is_ok_and(|section| section.kind >= SectionKind::Properties))
}
