//! Reads the properties of a message of any format, when they are asked for. A property that cannot be read is missing.
//!
//! Properties have the names and types of AMQP 0-9-1, in which bindings and policies are written. A message of AMQP 1.0 has
//! those that its conversion would have.

use std::borrow::Cow;

use amqp_codec::{BasicProperties, properties::PropertiesView};
use bytes::Bytes;
use routing::Properties;
use types::{FieldTable, FieldValue, RecordError, ShortStr};

use crate::{
    FILTER_HEADER, Format, InvalidOptions, Options,
    amqp10::{Section, Sections, Value},
    convert,
    encoded::Encoded,
    mqtt,
    options::{self, DELAY_HEADER},
};

/// The properties of a message. Making a view reads nothing.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    pub(crate) format: Format,
    pub(crate) properties: &'a Bytes,
    body: &'a [Bytes],
}

impl<'a> View<'a> {
    /// Returns the view of a message whose body is given in any number of pieces. A message of AMQP 1.0 is only read
    /// without a copy if its body is one piece.
    #[inline]
    pub fn new(format: Format, properties: &'a Bytes, body: &'a [Bytes]) -> Self {
        View { format, properties, body }
    }

    /// Returns the view of properties of AMQP 0-9-1 without a body.
    #[inline]
    pub fn amqp091(properties: &'a Bytes) -> Self {
        View::new(Format::Amqp091, properties, &[])
    }

    /// Returns `false` if the message certainly has no [options](Self::options) but its format's default priority.
    /// In AMQP 0-9-1 the property flags say so.
    #[inline]
    pub fn may_have_options(self) -> bool {
        match self.format {
            Format::Amqp091 => options::are_any_in_amqp091(self.properties),
            Format::Amqp10 => self.with_amqp10(options::are_any_in_amqp10),
            Format::Mqtt => mqtt::has_properties(self.properties),
            Format::CompressedSubEntry | Format::Placeholder => false,
        }
    }

    /// Returns what the message asks of the broker.
    ///
    /// # Errors
    /// When its expiration or its further routing keys are invalid.
    pub fn options(self) -> Result<Options, InvalidOptions> {
        match self.format {
            Format::Amqp091 => Options::of_amqp091(self.properties),
            Format::Amqp10 => Ok(self.with_amqp10(Options::of_amqp10).unwrap_or_default()),
            Format::Mqtt => Ok(Options {
                ttl_ms: mqtt::Head::decode(self.properties).and_then(|head| head.ttl_ms()),
                ..Options::default()
            }),
            Format::CompressedSubEntry | Format::Placeholder => Ok(Options::default()),
        }
    }

    /// Returns the memory that [`View::options`] needs for the keys in `x-cc`. A frame bounds those in `CC`. Unit: bytes.
    pub fn key_bytes(self) -> usize {
        if self.format != Format::Amqp10 {
            return 0;
        }
        let count = self.with_amqp10(Options::count_keys_of_amqp10).unwrap_or(0);
        count.min(self.properties.len()) * size_of::<Bytes>()
    }

    /// Returns the routing keys in `CC`, which consumers see.
    pub fn cc_keys(self) -> Vec<ShortStr> {
        options::routing_keys(self.header(b"CC").as_ref())
    }

    /// Returns the properties that the message has, with the names and types of RabbitMQ's firehose.
    pub fn to_table(self) -> FieldTable {
        let p = match self.format {
            Format::Amqp091 => BasicProperties::decode(self.properties.clone()).ok(),
            _ => self.converted(),
        }
        .unwrap_or_default();
        let text = |text: Option<ShortStr>| text.map(|text| FieldValue::LongStr(text.bytes()));
        let octet = |octet: Option<u8>| octet.map(|octet| FieldValue::I32(octet.into()));
        let seconds = p.timestamp.map(|seconds| i64::try_from(seconds).unwrap_or(i64::MAX));
        let fields = [
            ("content_type", text(p.content_type)),
            ("content_encoding", text(p.content_encoding)),
            ("headers", p.headers.map(FieldValue::Table)),
            ("delivery_mode", octet(p.delivery_mode)),
            ("priority", octet(p.priority)),
            ("correlation_id", text(p.correlation_id)),
            ("reply_to", text(p.reply_to)),
            ("expiration", text(p.expiration)),
            ("message_id", text(p.message_id)),
            ("timestamp", seconds.map(options::narrowed)),
            ("type", text(p.type_)),
            ("user_id", text(p.user_id)),
            ("app_id", text(p.app_id)),
            ("cluster_id", text(p.cluster_id)),
        ];
        FieldTable(fields.into_iter().filter_map(|(name, value)| Some((ShortStr::from_static(name), value?))).collect())
    }

    /// Returns the application's data: the body that a consumer of AMQP 0-9-1 would get.
    pub fn payload(self) -> Cow<'a, [Bytes]> {
        match self.format {
            Format::Amqp10 => Cow::Owned(vec![self.with_amqp10(convert::payload)]),
            Format::Amqp091 | Format::Mqtt | Format::CompressedSubEntry | Format::Placeholder => {
                Cow::Borrowed(self.body)
            }
        }
    }

    /// Returns how long exchanges that delay are to keep the message. Unit: milliseconds.
    pub fn delay_ms(self) -> Option<u64> {
        let annotation = |message: Encoded<'_>| {
            let [delay] = Section::items(message.sections().ok()?.annotations).lookup([DELAY_HEADER]).ok()?;
            convert::scalar(message, delay?)
        };
        // An annotation comes before an application property, which cannot be negated.
        let annotated = if self.format == Format::Amqp10 { self.with_amqp10(annotation) } else { None };
        options::delay_ms(&annotated.or_else(|| self.header(DELAY_HEADER.as_bytes()))?)
    }

    /// Returns the filter value in the properties. A stream client's message has its value beside it instead.
    pub(crate) fn filter_header(self) -> Result<Option<Bytes>, RecordError> {
        if self.format == Format::Mqtt {
            return Ok(self.header(FILTER_HEADER.as_bytes()).and_then(convert::text_of));
        }
        if self.format != Format::Amqp091 {
            let annotations = Sections::scan(&[self.properties]).ok().and_then(|sections| sections.annotations);
            let [value] = Section::items(annotations).lookup([FILTER_HEADER]).unwrap_or_default();
            return Ok(value
                .and_then(Value::as_bytes)
                .filter(|value| !value.is_empty())
                .map(|value| self.properties.slice_ref(value)));
        }
        match PropertiesView::new(self.properties).and_then(|view| view.header(FILTER_HEADER.as_bytes())) {
            Ok(Some(FieldValue::LongStr(value))) => Ok(Some(value)),
            Ok(_) => Ok(None),
            Err(_) => Err(RecordError),
        }
    }

    /// Returns the property `group-id` of AMQP 1.0, or else the header `JMSXGroupID` or `group-id`. The `app_id` of AMQP 0-9-1
    /// does not count, although it is converted to that property.
    pub fn group_id(self) -> Option<FieldValue> {
        let property = |message: Encoded<'_>| {
            let [.., group_id] = Section::items(message.sections().ok()?.properties).fields::<11>().ok()?;
            Some(FieldValue::LongStr(Bytes::copy_from_slice(group_id.as_bytes()?)))
        };
        let own = if self.format == Format::Amqp10 { self.with_amqp10(property) } else { None };
        own.or_else(|| self.header(options::GROUP_HEADER)).or_else(|| self.header(b"group-id"))
    }

    pub(crate) fn with_amqp10<T>(self, read: impl FnOnce(Encoded<'_>) -> T) -> T {
        match self.body {
            [rest] => read(Encoded { head: self.properties, rest }),
            pieces => read(Encoded { head: self.properties, rest: &Bytes::from(pieces.concat()) }),
        }
    }

    /// Returns the properties of a message of AMQP 1.0 or MQTT.
    fn converted(self) -> Option<BasicProperties> {
        match self.format {
            Format::Amqp10 => self.with_amqp10(convert::properties),
            Format::Mqtt => convert::from_mqtt(self.properties),
            Format::Amqp091 | Format::CompressedSubEntry | Format::Placeholder => None,
        }
    }

    /// Reads a property from the bytes of AMQP 0-9-1, or else from the converted properties.
    fn property<T>(
        self,
        encoded: impl FnOnce(&PropertiesView<'a>) -> Option<T>,
        converted: impl FnOnce(BasicProperties) -> Option<T>,
    ) -> Option<T> {
        match self.format {
            Format::Amqp091 => encoded(&PropertiesView::new(self.properties).ok()?),
            _ => converted(self.converted()?),
        }
    }
}

impl Properties for View<'_> {
    fn headers(&self) -> Option<FieldTable> {
        self.property(|view| view.headers().ok()?, |properties| properties.headers)
    }

    fn header(&self, name: &[u8]) -> Option<FieldValue> {
        let find = |properties: BasicProperties| {
            properties.headers?.0.into_iter().find(|(other, _)| other.as_bytes() == name).map(|(_, value)| value)
        };
        self.property(|view| view.header(name).ok()?, find)
    }

    fn message_id(&self) -> Option<ShortStr> {
        self.property(PropertiesView::message_id, |properties| properties.message_id)
    }

    fn correlation_id(&self) -> Option<ShortStr> {
        self.property(PropertiesView::correlation_id, |properties| properties.correlation_id)
    }

    fn timestamp(&self) -> Option<u64> {
        self.property(PropertiesView::timestamp, |properties| properties.timestamp)
    }

    fn asks_for_delay(&self) -> bool {
        self.delay_ms().is_some()
    }

    fn may_be_kept(&self) -> bool {
        self.header(b"x-recent-history-no-store") != Some(FieldValue::Bool(true))
    }
}
