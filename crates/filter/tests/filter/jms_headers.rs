//! The values of the JMS headers, as Qpid JMS presents them to an application.

use message::amqp10::Value::{self, Null};

use crate::{Dialect::Jms, Message, TRUE, string, with_all_fields};

#[test]
fn a_message_without_sections_has_the_defaults() {
    let message = Message::default();
    Jms.assert(&message, TRUE, &["JMSDeliveryMode = 'NON_PERSISTENT'", "JMSPriority = 4", "JMSTimestamp = 0"]);
    Jms.assert(&message, TRUE, &["JMSXDeliveryCount = 1", "JMSXGroupSeq = 0", "JMSXGroupID IS NULL"]);
    Jms.assert(&message, TRUE, &["JMSMessageID IS NULL", "JMSCorrelationID IS NULL", "JMSType IS NULL"]);
    Jms.assert(&message, TRUE, &["JMSXUserID IS NULL"]);
}

#[test]
fn each_header_is_read_from_its_field() {
    let message = with_all_fields().header(&[Value::Bool(true), Value::Ubyte(0), Value::Uint(7), Null, Value::Uint(2)]);
    Jms.assert(&message, TRUE, &["JMSDeliveryMode = 'PERSISTENT'", "JMSPriority = 0", "JMSXDeliveryCount = 3"]);
    Jms.assert(&message, TRUE, &["JMSTimestamp = 1799999999000", "JMSType = 'Order 7'", "JMSXUserID = 'Bob'"]);
    Jms.assert(&message, TRUE, &["JMSXGroupID = 'A'", "JMSXGroupSeq = 9", "JMSMessageID LIKE 'ID:%:12345'"]);
}

#[test]
fn numbers_are_mapped_to_the_ranges_of_jms() {
    let mut fields = [Null; 12];
    fields[11] = Value::Uint(u32::MAX);
    let message = Message::default().header(&[Null, Value::Ubyte(200)]).properties(&fields);
    Jms.assert(&message, TRUE, &["JMSPriority = 9", "JMSXGroupSeq = -1"]);
}

#[test]
fn ids_have_a_prefix_for_their_type() {
    let long = format!("ID:{}", "x".repeat(300));
    let uuid = Value::Uuid(0x0123_4567_89ab_cdef_0011_2233_4455_66ff_u128.to_be_bytes());
    let same_for_both = [
        (string("ID:host-1:1:1"), "ID:host-1:1:1"),
        (string(&long), &long),
        (string("ID:AMQP_OTHER:1"), "ID:AMQP_OTHER:1"),
        (string("ID:AMQP_ULONG:1"), "ID:AMQP_STRING:ID:AMQP_ULONG:1"),
        (string("ID:AMQP_NO_PREFIX:a"), "ID:AMQP_STRING:ID:AMQP_NO_PREFIX:a"),
        (uuid, "ID:AMQP_UUID:01234567-89ab-cdef-0011-2233445566ff"),
        (Value::Ulong(0), "ID:AMQP_ULONG:0"),
        (Value::Ulong(u64::MAX), "ID:AMQP_ULONG:18446744073709551615"),
        (Value::Binary(b"\x0a\xff"), "ID:AMQP_BINARY:0AFF"),
    ];
    for (id, text) in same_for_both {
        let as_message_id = Message::default().properties(&[id]);
        let as_correlation_id = Message::default().properties(&[Null, Null, Null, Null, Null, id]);
        Jms.assert(&as_message_id, TRUE, &[&format!("JMSMessageID = '{text}'")]);
        Jms.assert(&as_correlation_id, TRUE, &[&format!("JMSCorrelationID = '{text}'")]);
    }
    let plain = Message::default().properties(&[string("a"), Null, Null, Null, Null, string("a")]);
    Jms.assert(&plain, TRUE, &["JMSMessageID = 'ID:AMQP_NO_PREFIX:a' AND JMSCorrelationID = 'a'"]);
}

#[test]
fn only_the_user_id_falls_back_to_an_application_property() {
    let entries = [("JMSXUserID", string("ann")), ("JMSType", string("car"))];
    for (user, expected) in [(Null, "ann"), (Value::Binary(b""), "ann"), (Value::Binary(b"bob"), "bob")] {
        let message = Message::default().properties(&[Null, user]).application_properties(&entries);
        Jms.assert(&message, TRUE, &[&format!("JMSXUserID = '{expected}'"), "JMSType IS NULL"]);
    }
}
