//! The annotations that a consumer adds to a message that it gives back, as the outcome `modified` of AMQP 1.0 does.

use amqp_codec::properties::PropertiesEdit;
use bytes::{Bytes, BytesMut};
use types::Timestamp;

use crate::{
    Format, Stored,
    amqp10::{Items, Value, put},
    convert::{self, CC_ANNOTATION},
    death::{DEATHS_ANNOTATION, DEATHS_HEADER},
    encoded::{Encoded, HeadEdit},
    options::{DELAY_HEADER, DELIVERY_TIME_HEADER, annotated_time},
};

/// The most annotations in one change.
const COUNT_MAX: usize = 64;
/// The size beyond which annotations may not make the stored properties grow. Unit: bytes.
const BYTES_MAX: usize = 32 * 1024;
/// The annotations that the broker acts on or vouches for.
const RESERVED: [&str; 4] = [CC_ANNOTATION, DELAY_HEADER, DEATHS_ANNOTATION, DEATHS_HEADER];
const RESERVED_PREFIXES: [&str; 3] = ["x-first-death-", "x-last-death-", "x-basic-"];

/// Annotations that a consumer may set.
#[derive(Clone, Debug)]
pub struct Annotations(
    /// An encoded map.
    Bytes,
);

/// The reason why annotations are refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAnnotations {
    /// A name does not begin with `x-`, or is too long.
    #[error("the name of an annotation must begin with 'x-', and have at most 255 bytes")]
    Name,
    /// Only the broker or the publisher sets this annotation.
    #[error("a consumer may not set the annotation '{0}'")]
    Reserved(String),
    /// There are too many, or they make the message's properties too large.
    #[error("a consumer may set at most {COUNT_MAX} annotations at once, and {BYTES_MAX} bytes in all")]
    TooLarge,
    /// The time of a retry is not a time.
    #[error(
        "the annotation '{DELIVERY_TIME_HEADER}' must be a timestamp, or the milliseconds since 1970 as an integer"
    )]
    DeliveryTime,
    /// The stored message has no properties that could be changed.
    #[error("the message cannot be annotated")]
    Unreadable,
}

impl Annotations {
    /// Checks and copies the entries of a map.
    ///
    /// # Errors
    /// When a name is not allowed, or the annotations are too many or too large.
    pub fn new<'a>(entries: impl Iterator<Item = (Value<'a>, Value<'a>)>) -> Result<Self, InvalidAnnotations> {
        let mut entries: Vec<_> = entries.take(COUNT_MAX + 1).collect();
        entries.iter().try_for_each(|(name, _)| check_name(*name))?;
        let count = entries.len();
        entries.sort_by_key(|(name, _)| name.as_bytes());
        entries.dedup_by_key(|(name, _)| name.as_bytes());
        let mut map = BytesMut::new();
        crate::amqp10::put_map(&mut map, entries.len(), |out| {
            entries.iter().flat_map(|(name, value)| [name, value]).for_each(|item| put(out, *item));
        });
        if count > COUNT_MAX || map.len() > BYTES_MAX {
            return Err(InvalidAnnotations::TooLarge);
        }
        Ok(Annotations(map.freeze()))
    }

    /// Returns the time at which the consumer wants the message again, if it has given one.
    ///
    /// # Errors
    /// When it has given something else than a time.
    pub fn delivery_time(&self) -> Result<Option<Timestamp>, InvalidAnnotations> {
        let [time] = self.items().lookup([DELIVERY_TIME_HEADER]).map_err(|_| InvalidAnnotations::Unreadable)?;
        let time = time.filter(|time| *time != Value::Null);
        time.map(|time| annotated_time(time).ok_or(InvalidAnnotations::DeliveryTime)).transpose()
    }

    fn items(&self) -> Items<'_> {
        if let Ok(Value::Map(items)) = Value::read(&mut &self.0[..]) { items } else { Items::default() }
    }
}

impl Stored {
    /// Merges annotations into the message, which keeps its format. In AMQP 0-9-1 they become headers.
    ///
    /// # Errors
    /// When its properties would grow too large, or cannot be read. The message is unchanged then.
    pub fn annotate(&mut self, annotations: &Annotations) -> Result<(), InvalidAnnotations> {
        let (properties, body) = match self.format {
            Format::Amqp091 => {
                let headers = convert::table_of(Value::Map(annotations.items())).ok_or(InvalidAnnotations::TooLarge)?;
                let edited = PropertiesEdit::new(&self.message.properties).and_then(|mut edit| {
                    for (name, value) in headers.0 {
                        edit.set_header(name, value);
                    }
                    edit.finish()
                });
                (edited.map_err(|_| InvalidAnnotations::Unreadable)?, self.message.body.clone())
            }
            Format::Mqtt => {
                let mut edited = self.editable();
                return edited.annotate(annotations).map(|()| *self = edited);
            }
            Format::Amqp10 => {
                let mut edit = HeadEdit::default();
                for (name, value) in annotations.items().entries().map_while(Result::ok) {
                    edit.set(annotations.0.slice_ref(name.as_bytes().unwrap_or_default()), value);
                }
                edit.apply(Encoded { head: &self.message.properties, rest: &self.message.body })
            }
            Format::CompressedSubEntry | Format::Placeholder => return Err(InvalidAnnotations::Unreadable),
        };
        if properties.len() > BYTES_MAX.max(self.message.properties.len()) {
            return Err(InvalidAnnotations::TooLarge);
        }
        (self.message.properties, self.message.body) = (properties, body);
        Ok(())
    }
}

fn check_name(name: Value<'_>) -> Result<(), InvalidAnnotations> {
    let name = name.as_bytes().and_then(|name| str::from_utf8(name).ok());
    let name = name.filter(|name| name.starts_with("x-") && name.len() <= 255).ok_or(InvalidAnnotations::Name)?;
    let is_reserved = RESERVED.contains(&name)
        || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || origin::is_sender_header(name.as_bytes());
    if is_reserved { Err(InvalidAnnotations::Reserved(name.escape_debug().to_string())) } else { Ok(()) }
}
