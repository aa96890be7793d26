//! SQL filters, where they differ from selectors. The rules that both share are tested in `jms`.

use message::amqp10::Value;

use crate::{Dialect::Sql, FALSE, Message, TRUE, UNKNOWN, string, with_all_fields};

#[test]
fn every_field_of_the_properties_has_an_identifier() {
    let texts = [
        "properties.message_id = 12345",
        "p.user_id = 0x426F62 AND p.user_id = 'Bob' AND p.user_id LIKE 'B%'",
        "p.to = 'orders'",
        "p.subject LIKE 'Order%'",
        "p.reply_to = '/queues/q1'",
        "p.correlation_id = 0x0123456789ABCDEF00112233445566FF",
        "p.content_type = 'application/json'",
        "p.content_encoding IN ('gzip', 'zstd')",
        "p.absolute_expiry_time = UTC() + 1",
        "p.creation_time = UTC ( ) - 1000",
        "p.group_id = 'A'",
        "p.group_sequence % 3 = 0",
        "p.reply_to_group_id = 'B'",
    ];
    Sql.assert(&with_all_fields(), TRUE, &texts);
    Sql.assert(&Message::default(), UNKNOWN, &texts);
}

#[test]
fn the_priority_defaults_to_4_and_has_the_range_of_amqp() {
    Sql.assert(&Message::default(), TRUE, &["h.priority = 4"]);
    Sql.assert(&Message::default().header(&[Value::Null, Value::Ubyte(200)]), TRUE, &["header.priority = 200"]);
}

#[test]
fn other_identifiers_are_application_properties() {
    let keys = ["color", "order-status", "注文 状況", "a[0]", "p.to", "", "AND", "between", "JMSPriority"];
    let message = Message::with(&keys.map(|key| (key, Value::Int(1))));
    Sql.assert(&message, TRUE, &["color = 1", "a.color = 1", "application_properties.color = 1", "color-color = 0"]);
    Sql.assert(&message, TRUE, &["[order-status] = 1", "[注文 状況] = 1", "[a[[0]]] = 1", "[p.to] = 1", "[] = 1"]);
    Sql.assert(&message, TRUE, &["[AND] = a.AND", "between = 1", "JMSPriority = 1", "Color IS NULL"]);
}

#[test]
fn constants_have_the_forms_of_rabbitmq() {
    let texts = [r#""it's ""so""" = 'it''s "so"'"#, "1.23E6 = 1230000", "5.0E-1 = 0.5", "017 = 17", "0x41 = 'A'"];
    Sql.assert(&Message::default(), TRUE, &texts);
    Sql.assert(&Message::with(&[("x", Value::Ulong(u64::MAX))]), TRUE, &["x = 18446744073709551615"]);
}

#[test]
fn division_keeps_the_fraction_and_the_remainder_needs_integers() {
    let message = Message::with(&[("f", Value::Float(16_777_216.0))]);
    Sql.assert(&message, TRUE, &["5 / 2 = 2.5", "7 % -5 = 2", "-7 % 5 = -2", "1--1 = 2", "f + 1 = 16777217"]);
    Sql.assert(&message, UNKNOWN, &["1 % 0 = 0", "3 % 1.2 = 0", "4 / 2 % 2 = 0", "1.0 / 0 > 0", "1 / -0.0 < 0"]);
}

#[test]
fn strings_are_ordered_and_different_types_are_unequal() {
    let message = Message::with(&[("s", string("UK")), ("n", Value::Int(5)), ("t", Value::Bool(true))]);
    Sql.assert(&message, TRUE, &["s > 'DE'", "s <= 'UK'", "s < 'a'", "s != 'US'", "n <> '5'", "t != 1"]);
    Sql.assert(&message, FALSE, &["n = '5'", "n >= '5'", "s < 1", "t >= t"]);
    Sql.assert(&message, UNKNOWN, &["n LIKE '5'"]);
}

#[test]
fn a_list_has_any_expressions_and_a_null_item_is_unequal() {
    let message = Message::with(&[("s", string("UK")), ("n", Value::Int(5))]);
    Sql.assert(&message, TRUE, &["'UK' IN (n, s)", "n + 1 IN (TRUE, u, 'a', 12 / 2)", "n NOT IN (1, u)"]);
    Sql.assert(&message, UNKNOWN, &["u IN (1, u)"]);
}
