//! Tests that what is explained is what is routed.

use types::{FieldValue, ShortStr};

use super::*;

fn reason(kind: ExchangeKind, key: &str, binding_key: &str) -> String {
    let arguments = &FieldTable::default();
    Explainer::new(&Message::with_key(key.as_bytes())).reason(&Rule { kind, key: binding_key.as_bytes(), arguments })
}

#[test]
fn keys_that_look_alike_are_told_apart() {
    for (key, binding_key, expected) in [
        ("a", "a", "the routing key is the binding key"),
        ("a", "b", "the routing key is `a`, the binding key `b`"),
        ("Order", "order", "the routing key is `Order`, the binding key `order`: they differ only in case"),
        ("order ", "order", "the routing key is `order `, the binding key `order`: they differ in spaces"),
    ] {
        assert_eq!(reason(ExchangeKind::Direct, key, binding_key), expected);
    }
}

#[test]
fn a_pattern_is_told_by_the_words_that_differ() {
    for (key, pattern, expected) in [
        ("eu.new", "eu.#", "`eu.new` matches `eu.#`"),
        ("eu.new", "us.*", "word 1 is `eu`, not `us`"),
        ("eu.new", "eu", "word 2, `new`, is one too many"),
        ("eu", "eu.*", "a word is missing for `*`"),
        ("eu", "eu.#.new", "the word `new` is missing"),
        ("eu.a.b.old", "eu.#.new", "word 4 is `old`, not `new`"),
        ("a.b.c.d.e", "1.2.3.4.5", "word 1 is `a`, not `1`, word 2 is `b`, not `2`, word 3 is `c`, not `3`, and more"),
        ("", "a", "the word `a` is missing"),
    ] {
        assert_eq!(reason(ExchangeKind::Topic, key, pattern), expected, "{key} {pattern}");
    }
}

#[test]
fn headers_are_told_with_the_kinds_of_their_values() {
    let table = |fields: &[(&'static str, FieldValue)]| {
        FieldTable(fields.iter().map(|(name, value)| (ShortStr::from_static(name), value.clone())).collect())
    };
    let text = |text: &'static str| FieldValue::LongStr(text.into());
    let sent = table(&[("a", text("1")), ("b", FieldValue::I32(2))]);
    for (wanted, distance, expected) in [
        (
            table(&[("a", text("1")), ("b", FieldValue::I64(2))]),
            0,
            "all headers that the binding names match: `a`, `b`",
        ),
        (table(&[("a", FieldValue::I32(1))]), 1, "the header `a` is the text `1`, not the number 1"),
        (table(&[("c", FieldValue::Void), ("x-d", FieldValue::Void)]), 1, "the header `c` is missing"),
        (
            table(&[("x-match", text("any")), ("b", FieldValue::Void), ("c", FieldValue::Void)]),
            0,
            "a header that the binding names matches: `b`",
        ),
        (table(&[("x-match", text("any"))]), 1, "the binding requires any one of its headers, but lists none"),
        (table(&[]), 0, "the binding requires no headers"),
    ] {
        assert_eq!((headers::distance(&sent, &wanted), &*headers::reason(&sent, &wanted)), (distance, expected));
    }
}

#[test]
fn the_nearest_binding_is_the_one_with_the_fewest_differences() {
    let explainer = Explainer::new(&Message::with_key(b"orders.new"));
    let arguments = &FieldTable::default();
    let distance = |key: &str| explainer.distance(&Rule { kind: ExchangeKind::Direct, key: key.as_bytes(), arguments });
    let near = ["orders.new", "Orders.New", "order.new", "orders.old", "payments"];
    assert!(near.map(distance).is_sorted(), "{:?}", near.map(distance));
}
