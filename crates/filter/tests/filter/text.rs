//! Selectors for STOMP read its headers as a person would.

use filter::{Column, Filter, Lookup};
use message::amqp10::{Sections, Value};

use crate::{Message, string};

#[track_caller]
fn assert_all(expected: bool, selectors: &[&str]) {
    let properties = [Value::Null, Value::Binary(b"bob"), Value::Null, Value::Null, Value::Null, string("c1")];
    let message = Message::default().header(&[Value::Bool(true), Value::Ubyte(7)]).properties(&properties);
    let message = message.application_properties(&[
        ("amount", string("500")),
        ("price", string("12.50")),
        ("zip", string("007")),
        ("urgent", string("True")),
        ("order-type", string("new")),
        ("in-stock", string("false")),
        ("day", string("2027-01-04")),
        ("count", Value::Int(3)),
        ("user-id", string("root")),
    ]);
    let sections = Sections::scan(&[&message.0]).unwrap();
    for selector in selectors {
        assert_eq!(message.passes(&Filter::text_selector(selector).unwrap()), expected, "{selector}");
        let lookup = Lookup::of_text(selector.as_bytes()).unwrap();
        let value = Column::compile(&lookup.column).unwrap().value(&sections);
        assert_eq!(value.is_some_and(|value| lookup.values.contains(&value)), expected, "in a queue: {selector}");
    }
}

#[test]
fn text_is_a_number_or_a_boolean_where_it_meets_one() {
    assert_all(
        true,
        &["amount > 100", "amount = 500", "amount = '500'", "amount BETWEEN 1 AND 500", "amount IN (1, 500)"],
    );
    assert_all(true, &["price = 12.5", "price * 2 = 25", "zip = 7", "amount > price", "amount > '60'", "count = '3'"]);
    assert_all(true, &["urgent", "urgent = true", "NOT in-stock", "day >= '2027-01-01'", "count IN ('3')", "day <> 1"]);
    assert_all(false, &["amount > 500", "NOT (amount > 100)", "zip = '7'", "day > 1", "missing = 1", "urgent = false"]);
}

#[test]
fn a_hyphen_is_part_of_a_name_unless_that_is_a_subtraction() {
    assert_all(true, &["order-type = 'new'", "order-type IS NOT NULL", "amount-count = 497", "amount-1 = 499"]);
    assert_all(true, &["amount - count = 497", "amount-0.5 = 499.5", "JMSPriority-1 = 6", "count BETWEEN-1 AND 3"]);
    assert_all(true, &["amount-count*2 = 494", "600-amount-count = 97", "2*amount-count = 997"]);
    assert_all(false, &["order-type = 'old'", "other-type IS NOT NULL"]);
}

#[test]
fn properties_have_the_names_of_their_headers() {
    assert_all(true, &["correlation-id = 'c1'", "JMSCorrelationID = 'c1'", "priority > 5", "persistent = 'true'"]);
    assert_all(true, &["user-id = 'bob'", "amount == 500", "order-type != 'old'"]);
    assert_all(false, &["user-id = 'root'", "amount != 500"]);
}
