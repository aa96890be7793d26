//! Finds the sections of a message (part 3, section 3.2) by their sizes, without decoding what they contain.

use super::{DecodeError, Items, Value};

/// The kinds of sections in their order, each with its numeric and its symbolic descriptor.
const KINDS: [(SectionKind, u8, &str); 9] = [
    (SectionKind::Header, 0x70, "amqp:header:list"),
    (SectionKind::DeliveryAnnotations, 0x71, "amqp:delivery-annotations:map"),
    (SectionKind::MessageAnnotations, 0x72, "amqp:message-annotations:map"),
    (SectionKind::Properties, 0x73, "amqp:properties:list"),
    (SectionKind::ApplicationProperties, 0x74, "amqp:application-properties:map"),
    (SectionKind::Data, 0x75, "amqp:data:binary"),
    (SectionKind::Sequence, 0x76, "amqp:amqp-sequence:list"),
    (SectionKind::Value, 0x77, "amqp:amqp-value:*"),
    (SectionKind::Footer, 0x78, "amqp:footer:map"),
];

/// The kind of a section. Kinds compare in the order in which a message has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SectionKind {
    /// `header`
    Header,
    /// `delivery-annotations`
    DeliveryAnnotations,
    /// `message-annotations`
    MessageAnnotations,
    /// `properties`, the first section of the bare message.
    Properties,
    /// `application-properties`
    ApplicationProperties,
    /// `data`
    Data,
    /// `amqp-sequence`
    Sequence,
    /// `amqp-value`
    Value,
    /// `footer`
    Footer,
}

/// One section of a message.
#[derive(Clone, Copy, Debug)]
pub struct Section<'a> {
    /// Its kind.
    pub kind: SectionKind,
    /// Its content: null, or of the type that the kind requires.
    pub value: Value<'a>,
    /// Its encoding, with the descriptor.
    pub bytes: &'a [u8],
}

/// The sections of a message. Any order is accepted, since some stream clients have their own.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sections<'a> {
    /// The header.
    pub header: Option<Section<'a>>,
    /// The delivery annotations.
    pub delivery_annotations: Option<Section<'a>>,
    /// The message annotations.
    pub annotations: Option<Section<'a>>,
    /// The properties.
    pub properties: Option<Section<'a>>,
    /// The application properties.
    pub application_properties: Option<Section<'a>>,
    /// The encoding of all sections of the body; empty if there is none.
    pub body: &'a [u8],
    /// The body has an `amqp-value` or `amqp-sequence` section.
    pub has_typed_body: bool,
    /// The footer.
    pub footer: Option<Section<'a>>,
}

/// Returns the size of the header and annotations at the start of a message. The bare message follows. Unit: bytes.
pub fn head_len(message: &[u8]) -> usize {
    let sections = Section::all(message).map_while(Result::ok);
    sections.take_while(|section| section.kind < SectionKind::Properties).map(|section| section.bytes.len()).sum()
}

impl SectionKind {
    /// Returns its numeric descriptor.
    pub fn code(self) -> u8 {
        KINDS.iter().find(|(kind, ..)| *kind == self).map(|(_, code, _)| *code).expect("the table has every kind")
    }

    #[inline]
    fn of(descriptor: Value<'_>) -> Option<Self> {
        let found = match descriptor {
            Value::Ulong(number) => KINDS.iter().find(|(_, code, _)| number == u64::from(*code)),
            Value::Symbol(symbol) => KINDS.iter().find(|(.., name)| symbol == name.as_bytes()),
            _ => None,
        };
        found.map(|(kind, ..)| *kind)
    }

    #[inline]
    fn allows(self, value: Value<'_>) -> bool {
        matches!(value, Value::Null)
            || match self {
                SectionKind::Header | SectionKind::Properties | SectionKind::Sequence => {
                    matches!(value, Value::List(_))
                }
                SectionKind::DeliveryAnnotations
                | SectionKind::MessageAnnotations
                | SectionKind::ApplicationProperties
                | SectionKind::Footer => matches!(value, Value::Map(_)),
                SectionKind::Data => matches!(value, Value::Binary(_)),
                SectionKind::Value => true,
            }
    }
}

impl<'a> Section<'a> {
    /// Takes a section from the front of `input`.
    ///
    /// # Errors
    /// When the bytes are cut short or no section.
    #[inline]
    pub fn read(input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        let start = *input;
        if input.split_off_first() != Some(&0) {
            return Err(DecodeError::UnknownSection);
        }
        let kind = SectionKind::of(Value::read(input)?).ok_or(DecodeError::UnknownSection)?;
        let value = Value::read(input)?;
        if !kind.allows(value) {
            return Err(DecodeError::UnknownSection);
        }
        Ok(Section { kind, value, bytes: &start[..start.len() - input.len()] })
    }

    /// Returns an iterator over the sections in these bytes. It ends after an error.
    #[inline]
    pub fn all(mut bytes: &'a [u8]) -> impl Iterator<Item = Result<Self, DecodeError>> {
        std::iter::from_fn(move || {
            let section = (!bytes.is_empty()).then(|| Section::read(&mut bytes))?;
            if section.is_err() {
                bytes = &[];
            }
            Some(section)
        })
    }

    /// Returns the items of a section that is a list or a map, and none for a section that is missing or null.
    #[inline]
    pub fn items(section: Option<Self>) -> Items<'a> {
        match section.map(|section| section.value) {
            Some(Value::List(items) | Value::Map(items)) => items,
            _ => Items::default(),
        }
    }

    /// Returns the encoding of a section, and no bytes for one that is missing.
    #[inline]
    pub fn encoding(section: Option<Self>) -> &'a [u8] {
        section.map(|section| section.bytes).unwrap_or_default()
    }
}

impl<'a> Sections<'a> {
    /// Finds the sections of a message that is given in pieces. No section and no body may span two pieces.
    ///
    /// # Errors
    /// When the bytes are not a sequence of sections, or have one twice.
    #[inline]
    pub fn scan(pieces: &[&'a [u8]]) -> Result<Self, DecodeError> {
        let mut sections = Sections::default();
        pieces.iter().try_for_each(|piece| sections.scan_piece(piece))?;
        Ok(sections)
    }

    fn scan_piece(&mut self, mut input: &'a [u8]) -> Result<(), DecodeError> {
        // The input from the body's first section on, as long as no other section has followed.
        let mut from_body: Option<&'a [u8]> = None;
        while !input.is_empty() {
            let start = input;
            let section = Section::read(&mut input)?;
            let place = match section.kind {
                SectionKind::Header => &mut self.header,
                SectionKind::DeliveryAnnotations => &mut self.delivery_annotations,
                SectionKind::MessageAnnotations => &mut self.annotations,
                SectionKind::Properties => &mut self.properties,
                SectionKind::ApplicationProperties => &mut self.application_properties,
                SectionKind::Footer => &mut self.footer,
                SectionKind::Data | SectionKind::Sequence | SectionKind::Value => {
                    if from_body.is_none() && !self.body.is_empty() {
                        return Err(DecodeError::RepeatedSection);
                    }
                    let body = *from_body.get_or_insert(start);
                    self.body = &body[..body.len() - input.len()];
                    self.has_typed_body |= section.kind != SectionKind::Data;
                    continue;
                }
            };
            if place.replace(section).is_some() {
                return Err(DecodeError::RepeatedSection);
            }
            from_body = None;
        }
        Ok(())
    }
}
