//! A message of AMQP 1.0 as the properties and the body of its record, and the changes to its header and annotations.

use bytes::{BufMut, Bytes, BytesMut};
use types::ShortStr;

use crate::amqp10::{DecodeError, Section, SectionKind, Sections, Value, put, put_list, put_map, put_section};

/// The sections of a message in two pieces; see [`Format::Amqp10`](crate::Format::Amqp10).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Encoded<'a> {
    pub(crate) head: &'a Bytes,
    pub(crate) rest: &'a Bytes,
}

/// Changes to the header and the message annotations.
#[derive(Debug, Default)]
pub(crate) struct HeadEdit {
    clears_ttl: bool,
    /// Annotations by name, each with its encoded value. One without a value is removed.
    annotations: Vec<(Bytes, Option<BytesMut>)>,
    /// Set to remove the annotations with which the broker names a sender.
    clears_sender: bool,
}

impl<'a> Encoded<'a> {
    pub(crate) fn sections(self) -> Result<Sections<'a>, DecodeError> {
        Sections::scan(&[&self.head[..], &self.rest[..]])
    }

    /// Returns a slice of the message without a copy.
    pub(crate) fn share(self, part: &[u8]) -> Bytes {
        let piece = if self.head.as_ptr_range().contains(&part.as_ptr()) { self.head } else { self.rest };
        piece.slice_ref(part)
    }

    /// Returns a binary, a string or a symbol of the message, if it fits a short string.
    pub(crate) fn short_str(self, value: Value<'_>) -> Option<ShortStr> {
        ShortStr::from_bytes(self.share(value.as_bytes()?)).ok()
    }

    /// Returns the whole message in one piece.
    pub(crate) fn joined(self) -> Bytes {
        if self.head.is_empty() { self.rest.clone() } else { [&self.head[..], &self.rest[..]].concat().into() }
    }

    /// Returns whether the first piece has the header and all annotations.
    fn is_split(self, sections: &Sections<'_>) -> bool {
        let head = [sections.header, sections.delivery_annotations, sections.annotations];
        head.into_iter().map(|section| Section::encoding(section).len()).sum::<usize>() == self.head.len()
    }
}

impl HeadEdit {
    /// Starts with the change that the header has no `ttl`.
    pub(crate) fn without_ttl() -> Self {
        HeadEdit { clears_ttl: true, ..HeadEdit::default() }
    }

    /// Starts with the change that no annotation names a sender.
    pub(crate) fn without_sender() -> Self {
        HeadEdit { clears_sender: true, ..HeadEdit::default() }
    }

    /// Sets an annotation to the value that `write` appends.
    pub(crate) fn set_with(&mut self, name: impl Into<Bytes>, write: impl FnOnce(&mut BytesMut)) {
        let mut value = BytesMut::new();
        write(&mut value);
        self.annotations.push((name.into(), Some(value)));
    }

    pub(crate) fn set(&mut self, name: impl Into<Bytes>, value: Value<'_>) {
        self.set_with(name, |out| put(out, value));
    }

    pub(crate) fn remove(&mut self, name: &'static str) {
        self.annotations.push((name.into(), None));
    }

    /// Returns the new first piece of a message whose second piece stays. `None`: the changes concern the second piece,
    /// or the bytes are no message.
    pub(crate) fn apply_to_head(&self, message: Encoded<'_>) -> Option<Bytes> {
        let sections = message.sections().ok().filter(|sections| message.is_split(sections))?;
        self.head(&sections).ok()
    }

    /// Returns both pieces of the changed message. Bytes that are no message become its data.
    pub(crate) fn apply(&self, message: Encoded<'_>) -> (Bytes, Bytes) {
        let edited = message.sections().and_then(|sections| Ok((self.head(&sections)?, bare(message, &sections))));
        edited.unwrap_or_else(|_| {
            let mut data = BytesMut::new();
            put(put_section(&mut data, SectionKind::Data), Value::Binary(&message.joined()));
            (self.head(&Sections::default()).expect("there is no section to read"), data.freeze())
        })
    }

    fn replaces(&self, key: &[u8]) -> bool {
        self.annotations.iter().any(|(name, _)| name == key) || (self.clears_sender && origin::is_sender_header(key))
    }

    fn head(&self, sections: &Sections<'_>) -> Result<Bytes, DecodeError> {
        let mut out = BytesMut::new();
        if self.clears_ttl && sections.header.is_some() {
            let [durable, priority, _ttl, first_acquirer, delivery_count] = Section::items(sections.header).fields()?;
            let fields = [durable, priority, Value::Null, first_acquirer, delivery_count];
            put_list(put_section(&mut out, SectionKind::Header), fields.len(), |out| {
                fields.into_iter().for_each(|field| put(out, field));
            });
        } else {
            out.put_slice(Section::encoding(sections.header));
        }
        out.put_slice(Section::encoding(sections.delivery_annotations));
        let (mut entries, mut count) = (BytesMut::new(), 0);
        for entry in Section::items(sections.annotations).entries() {
            let (key, value) = entry?;
            if !key.as_bytes().is_some_and(|key| self.replaces(key)) {
                put(&mut entries, key);
                put(&mut entries, value);
                count += 1;
            }
        }
        for (name, value) in &self.annotations {
            if let Some(value) = value {
                put(&mut entries, Value::Symbol(name));
                entries.put_slice(value);
                count += 1;
            }
        }
        put_map(put_section(&mut out, SectionKind::MessageAnnotations), count, |out| out.put_slice(&entries));
        Ok(out.freeze())
    }
}

/// Returns the bare message and the footer.
fn bare(message: Encoded<'_>, sections: &Sections<'_>) -> Bytes {
    if message.is_split(sections) {
        return message.rest.clone();
    }
    let [properties, application_properties, footer] =
        [sections.properties, sections.application_properties, sections.footer].map(Section::encoding);
    [properties, application_properties, sections.body, footer].concat().into()
}
