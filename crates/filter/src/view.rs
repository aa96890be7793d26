//! Reads the parts of a message that a filter refers to, in one pass over each section.

use message::amqp10::{DecodeError, Items, Section, Sections, Value};
use smallvec::SmallVec;

use crate::{
    dialect::Dialect,
    jms,
    limits::ENTRIES_MAX,
    name::{FIELD_COUNT, Field, Name},
    scalar::Scalar,
    text,
};

/// The priority of a message that states none (part 3, section 3.2.1).
const PRIORITY_DEFAULT: u8 = 4;

/// The values of the keys of a plan, in their order. Those of any property filter fit without allocation.
type KeyValues<'a> = SmallVec<Option<Value<'a>>, ENTRIES_MAX>;

/// The parts of a message that a filter needs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    needs_header: bool,
    needs_properties: bool,
    needs_annotations: bool,
    needs_jms_message_id: bool,
    needs_jms_correlation_id: bool,
    /// The keys of application properties, sorted and distinct.
    keys: Vec<Box<[u8]>>,
}

/// The parts of one message. Those that the plan does not need have their defaults.
pub(crate) struct View<'a> {
    pub(crate) header: Header,
    pub(crate) jms_message_id: Option<jms::Id>,
    pub(crate) jms_correlation_id: Option<jms::Id>,
    fields: [Value<'a>; FIELD_COUNT],
    keys: &'a [Box<[u8]>],
    values: KeyValues<'a>,
    /// Headers that begin with `x-` are converted to message annotations.
    annotations: Option<Box<KeyValues<'a>>>,
}

/// The fields of the header section that filters can refer to.
pub(crate) struct Header {
    pub(crate) is_durable: bool,
    pub(crate) priority: u8,
    pub(crate) ttl_ms: Option<u32>,
    pub(crate) delivery_count: u32,
}

impl Plan {
    pub(crate) fn new<'a>(names: impl Iterator<Item = &'a Name>) -> Self {
        let mut plan = Plan::default();
        names.for_each(|name| plan.add(name));
        plan.keys.sort_unstable();
        plan.keys.dedup();
        plan
    }

    fn add(&mut self, name: &Name) {
        match name {
            Name::Key(key) => {
                self.needs_annotations |= key.starts_with(b"x-");
                self.keys.push(key.clone());
            }
            Name::Text(header) => {
                self.needs_header = true;
                self.needs_properties = true;
                text::keys_of(header).for_each(|key| self.add(&Name::Key(key.into())));
            }
            Name::Priority
            | Name::Jms(jms::Header::DeliveryMode | jms::Header::Priority | jms::Header::DeliveryCount) => {
                self.needs_header = true;
            }
            Name::Field(_) | Name::Jms(jms::Header::Timestamp | jms::Header::Type | jms::Header::GroupSeq) => {
                self.needs_properties = true;
            }
            Name::Jms(jms::Header::MessageId) => (self.needs_properties, self.needs_jms_message_id) = (true, true),
            Name::Jms(jms::Header::CorrelationId) => {
                (self.needs_properties, self.needs_jms_correlation_id) = (true, true);
            }
            Name::Jms(jms::Header::GroupId) => {
                self.needs_properties = true;
                self.keys.push(jms::GROUP_ID_KEY.into());
            }
            Name::Jms(jms::Header::UserId) => {
                self.needs_properties = true;
                self.keys.push(jms::USER_ID_KEY.into());
            }
        }
    }
}

impl<'a> View<'a> {
    pub(crate) fn read(plan: &'a Plan, sections: &Sections<'a>) -> Result<Self, DecodeError> {
        let items = |section, is_needed| if is_needed { Section::items(section) } else { Items::default() };
        let fields: [Value<'a>; FIELD_COUNT] = items(sections.properties, plan.needs_properties).fields()?;
        let message_id = plan.needs_jms_message_id.then(|| &fields[Field::MessageId.index()]);
        let correlation_id = plan.needs_jms_correlation_id.then(|| &fields[Field::CorrelationId.index()]);
        Ok(View {
            header: Header::read(items(sections.header, plan.needs_header))?,
            jms_message_id: message_id.and_then(jms::message_id),
            jms_correlation_id: correlation_id.and_then(jms::correlation_id),
            fields,
            keys: &plan.keys,
            annotations: plan
                .needs_annotations
                .then(|| read_values(&plan.keys, Section::items(sections.annotations)).map(Box::new))
                .transpose()?,
            values: read_values(&plan.keys, items(sections.application_properties, !plan.keys.is_empty()))?,
        })
    }

    pub(crate) fn get(&self, name: &Name, dialect: Dialect) -> Scalar<'_> {
        match name {
            Name::Priority => Scalar::integer(self.header.priority),
            Name::Field(field) => Scalar::of(self.field(*field), dialect),
            Name::Key(key) => self.application_scalar(key, dialect),
            Name::Jms(header) => header.value(self),
            Name::Text(header) => text::header(self, header),
        }
    }

    pub(crate) fn field(&self, field: Field) -> &Value<'a> {
        &self.fields[field.index()]
    }

    pub(crate) fn application_property(&self, key: &[u8]) -> Option<&Value<'a>> {
        self.values[index_of(self.keys, key)?].as_ref()
    }

    /// Returns the value of an application property, which is null if the message lacks it.
    pub(crate) fn application_scalar(&self, key: &[u8], dialect: Dialect) -> Scalar<'_> {
        let annotation = || match dialect {
            Dialect::Jms => self.annotations.as_ref()?[index_of(self.keys, key)?].as_ref(),
            Dialect::Sql => None,
        };
        self.application_property(key).or_else(annotation).map_or(Scalar::Null, |value| Scalar::of(value, dialect))
    }
}

impl Header {
    fn read(items: Items<'_>) -> Result<Self, DecodeError> {
        let [durable, priority, ttl, _first_acquirer, delivery_count] = items.fields()?;
        Ok(Header {
            is_durable: matches!(durable, Value::Bool(true)),
            priority: priority.as_integer().unwrap_or(PRIORITY_DEFAULT),
            ttl_ms: ttl.as_integer(),
            delivery_count: delivery_count.as_integer().unwrap_or(0),
        })
    }
}

fn read_values<'a>(keys: &[Box<[u8]>], map: Items<'a>) -> Result<KeyValues<'a>, DecodeError> {
    let mut values: KeyValues<'a> = std::iter::repeat_n(None, keys.len()).collect();
    for entry in map.entries() {
        if let (Value::String(key) | Value::Symbol(key), value) = entry?
            && let Some(index) = index_of(keys, key)
        {
            values[index].get_or_insert(value);
        }
    }
    Ok(values)
}

fn index_of(keys: &[Box<[u8]>], key: &[u8]) -> Option<usize> {
    keys.binary_search_by(|candidate| candidate.as_ref().cmp(key)).ok()
}
