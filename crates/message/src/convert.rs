//! Converts messages between AMQP 0-9-1 and the other formats with RabbitMQ's mapping (`docs/reference/message-conversion.md`).

mod mqtt;
pub mod stomp;
mod text;
mod to_amqp091;
mod to_amqp10;

pub(crate) use self::{
    mqtt::{from_mqtt, text_of, to_mqtt},
    to_amqp10::{put_amqp10, put_value, text_value},
    to_amqp091::{payload, properties, reply_to, scalar, to_amqp091},
};
pub use self::{to_amqp10::put_table, to_amqp091::table_of};

/// The annotation that stands for the header `CC`.
pub(crate) const CC_ANNOTATION: &str = "x-cc";
/// The annotation that stands for the property `type`.
const TYPE_ANNOTATION: &str = "x-basic-type";
/// The `type` of a message of AMQP 0-9-1 whose body consists of encoded sections.
const ENCODED_BODY_TYPE: &str = "amqp-1.0";
/// The start of the names of headers that are annotations.
const ANNOTATION_PREFIX: &str = "x-";
