//! The changes to a message that a shovel or a federation link takes from one queue to another.

use amqp_codec::properties::{PropertiesEdit, PropertiesView};
use bytes::Bytes;
use types::{FieldValue, MessageRecord, RecordError, ShortStr};

use crate::{
    Format, Stored,
    amqp10::{Section, SectionKind, Sections},
    convert,
    encoded::{Encoded, HeadEdit},
};

impl Stored {
    /// Checks a message from outside the cluster, as a protocol checks those of its clients.
    ///
    /// # Errors
    /// When its properties or sections are malformed.
    pub fn validate(&self) -> Result<(), String> {
        let Stored { format, message, .. } = self;
        let checked = match format {
            Format::Amqp091 => crate::validate_amqp091(&message.properties).map_err(|error| error.to_string()),
            Format::Mqtt => match crate::mqtt::Head::decode(&message.properties) {
                Some(head) => head.properties.check_for_publish().map_err(|error| error.to_string()),
                None => Err("its MQTT flags are missing or invalid".to_owned()),
            },
            Format::CompressedSubEntry | Format::Placeholder => Err("only a stream can hold its format".to_owned()),
            Format::Amqp10 => {
                let mut sections = Section::all(&message.properties).chain(Section::all(&message.body));
                let check = |section: Section<'_>| match section.kind {
                    SectionKind::Data | SectionKind::Sequence | SectionKind::Value => Ok(()),
                    _ => section.value.validate(),
                };
                let scanned = Sections::scan(&[&message.properties, &message.body]);
                scanned
                    .and_then(|_| sections.try_for_each(|section| check(section?)))
                    .map_err(|error| error.to_string())
            }
        };
        checked.map_err(|why| format!("it is malformed: {why}"))
    }

    /// Returns a message that has no stamp.
    pub fn new(format: Format, message: MessageRecord) -> Self {
        Stored { format, message, stamp: Bytes::new(), is_dead_letter: false, filter: None }
    }

    /// Returns the headers with these names, or in AMQP 1.0 the annotations that are numbers or texts.
    #[inline]
    pub fn find_headers<const N: usize>(&self, names: [&str; N]) -> [Option<FieldValue>; N] {
        let found = || match self.format {
            Format::Amqp091 => {
                let view = PropertiesView::new(&self.message.properties).ok()?;
                Some(view.find_headers(&names.map(str::as_bytes)).ok()?.map(|value| Some(value?.decode())))
            }
            _ => {
                let values = Section::items(self.encoded().sections().ok()?.annotations).lookup(names).ok()?;
                Some(values.map(|value| convert::scalar(self.encoded(), value?)))
            }
        };
        found().unwrap_or([const { None }; N])
    }

    /// Sets headers, or in AMQP 1.0 annotations, and removes those that have no value. The bare message keeps its bytes.
    ///
    /// # Errors
    /// When the properties are damaged.
    pub fn edit_headers(
        &mut self,
        edits: impl IntoIterator<Item = (&'static str, Option<FieldValue>)>,
    ) -> Result<(), RecordError> {
        if self.format == Format::Amqp091 {
            let mut edit = PropertiesEdit::new(&self.message.properties).map_err(|_| RecordError)?;
            for (name, value) in edits {
                match value {
                    Some(value) => edit.set_header(ShortStr::from_static(name), value),
                    None => edit.remove_header(ShortStr::from_static(name)),
                };
            }
            self.message.properties = edit.finish().map_err(|_| RecordError)?;
            return Ok(());
        }
        let mut edit = HeadEdit::default();
        for (name, value) in edits {
            match value {
                Some(value) => edit.set_with(name, |out| convert::put_value(out, &value)),
                None => edit.remove(name),
            }
        }
        (self.message.properties, self.message.body) = edit.apply(self.encoded());
        Ok(())
    }

    /// Removes the message's own time to live.
    ///
    /// # Errors
    /// When the properties are damaged.
    pub fn remove_expiration(&mut self) -> Result<(), RecordError> {
        if self.view().options().is_ok_and(|options| options.ttl_ms.is_none()) {
            return Ok(());
        }
        match self.format {
            Format::Amqp091 => {
                let mut edit = PropertiesEdit::new(&self.message.properties).map_err(|_| RecordError)?;
                self.message.properties = edit.set_expiration(None).finish().map_err(|_| RecordError)?;
            }
            Format::Amqp10 => {
                (self.message.properties, self.message.body) = HeadEdit::without_ttl().apply(self.encoded());
            }
            Format::Mqtt => {
                let head = crate::mqtt::Head::decode(&self.message.properties).ok_or(RecordError)?;
                self.message.properties = head.without_ttl().encode();
            }
            Format::CompressedSubEntry | Format::Placeholder => {}
        }
        Ok(())
    }

    /// Renames `CC` to `x-original-cc`, so that the next broker does not route by it.
    ///
    /// # Errors
    /// When the properties are damaged.
    pub fn disable_cc(&mut self) -> Result<(), RecordError> {
        let keys = if self.view().may_have_options() { self.view().cc_keys() } else { Vec::new() };
        if keys.is_empty() {
            return Ok(());
        }
        let name = if self.format == Format::Amqp091 { "CC" } else { convert::CC_ANNOTATION };
        let keys = FieldValue::Array(keys.iter().map(|key| FieldValue::LongStr(key.bytes())).collect());
        self.edit_headers([(name, None), ("x-original-cc", Some(keys))])
    }

    /// Converts the message in place. It keeps its user id, which its next broker checks.
    ///
    /// # Errors
    /// When the properties are damaged.
    pub fn convert(&mut self, format: Format) -> Result<(), RecordError> {
        if self.format == format {
            return Ok(());
        }
        self.message = if format == Format::Amqp091 {
            let user = self.view().options().ok().and_then(|options| options.user_id).unwrap_or_default();
            self.to_amqp091(&ShortStr::EMPTY, user.as_bytes())
        } else {
            self.clone().into_format(format, &ShortStr::EMPTY)?.message
        };
        self.format = format;
        Ok(())
    }

    fn encoded(&self) -> Encoded<'_> {
        Encoded { head: &self.message.properties, rest: &self.message.body }
    }
}

#[cfg(test)]
mod tests {
    use mqtt_codec::Properties;

    use super::*;
    use crate::mqtt::Head;

    #[test]
    fn a_message_of_mqtt_is_checked_by_its_own_rules() {
        let is_valid = |properties| {
            let (exchange, routing_key) = Default::default();
            Stored::new(Format::Mqtt, MessageRecord { exchange, routing_key, properties, body: "21.5".into() })
                .validate()
                .is_ok()
        };
        let head =
            |properties| Head { properties: Properties(Bytes::from_static(properties)), ..Head::default() }.encode();
        assert!(is_valid(head(b"")) && is_valid(head(b"\x03\0\x04text")));
        assert!(!is_valid(head(b"\x03\0\x09text")), "the content type is cut off");
        assert!(!is_valid(Bytes::new()));
    }
}
