//! The changes that the broker makes to a message before it stores it, and to a stream's message before it delivers it.
//!
//! In AMQP 1.0 they concern annotations only: the bare message keeps its bytes.

use amqp_codec::properties::{PropertiesEdit, PropertiesView};
use bytes::{Bytes, BytesMut};
use types::{MessageRecord, RecordError, ShortStr};

use crate::{
    Format, View,
    amqp10::Value,
    encoded::{Encoded, HeadEdit},
    mqtt,
    options::{self, DELAY_HEADER},
};

const OFFSET_HEADER: &str = "x-stream-offset";

/// The differences between a message as it was published and as it is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Edits {
    /// Removes `BCC`, so that no consumer sees who got a blind copy. AMQP 1.0 has no such field.
    pub strips_bcc: bool,
    /// Negates `x-delay`, as RabbitMQ's plugin does: consumers see the delay, and no exchange applies it again. Unit:
    /// milliseconds.
    pub passed_delay_ms: Option<u64>,
    /// Replaces the queue for replies. In AMQP 1.0 that is part of the bare message and stays.
    pub reply_to: Option<ShortStr>,
}

impl Edits {
    /// Returns the properties to store with the message's body; `None` if they stay as they are.
    #[inline]
    pub fn apply(&self, message: View<'_>) -> Option<Bytes> {
        let are_any = self.strips_bcc || self.passed_delay_ms.is_some() || self.reply_to.is_some();
        if are_any { self.rewrite(message) } else { None }
    }

    fn rewrite(&self, message: View<'_>) -> Option<Bytes> {
        let delay = self.passed_delay_ms.map(|ms| 0_i64.saturating_sub_unsigned(ms));
        match message.format {
            Format::Amqp091 => {
                let mut edit = PropertiesEdit::new(message.properties).ok()?;
                if self.strips_bcc {
                    edit.remove_header(ShortStr::from_static("BCC"));
                }
                if let Some(delay) = delay {
                    edit.set_header(ShortStr::from_static(DELAY_HEADER), options::narrowed(delay));
                }
                if self.reply_to.is_some() {
                    edit.set_reply_to(self.reply_to.as_ref());
                }
                edit.finish().ok()
            }
            Format::Amqp10 => {
                let mut edit = HeadEdit::default();
                edit.set(DELAY_HEADER, Value::Long(delay?));
                message.with_amqp10(|message| edit.apply_to_head(message))
            }
            Format::Mqtt => mqtt::with_user_property(message.properties, DELAY_HEADER, delay?.to_string()),
            Format::CompressedSubEntry | Format::Placeholder => None,
        }
    }
}

/// Sets `x-stream-offset` in a message that has the format of its consumer's protocol. New properties of AMQP 0-9-1 are cut
/// from `room`, so that many messages share one allocation.
///
/// # Errors
/// When the properties are damaged, or the message is a sub-entry or a placeholder.
#[inline]
pub fn set_stream_offset(
    format: Format,
    message: &mut MessageRecord,
    offset: u64,
    room: &mut BytesMut,
) -> Result<(), RecordError> {
    match format {
        Format::Amqp091 => {
            // An entry of a field table: the name's length, the name, the type, eight bytes.
            let mut entry = *b"\x0fx-stream-offsetl........";
            entry[17..].copy_from_slice(&offset.to_be_bytes());
            room.reserve(message.properties.len() + 2 * entry.len());
            let written = PropertiesView::new(&message.properties)
                .and_then(|view| view.replace_headers(|name| name == OFFSET_HEADER.as_bytes(), &entry, room));
            let properties = room.split().freeze();
            written.map_err(|_| RecordError)?;
            message.properties = properties;
        }
        Format::Amqp10 => {
            let mut edit = HeadEdit::default();
            edit.set(OFFSET_HEADER, Value::Long(offset.cast_signed()));
            (message.properties, message.body) = edit.apply(Encoded { head: &message.properties, rest: &message.body });
        }
        Format::Mqtt => {}
        Format::CompressedSubEntry | Format::Placeholder => return Err(RecordError),
    }
    Ok(())
}
