//! Large filters, large values and malformed messages.

use std::fmt::Debug;

use filter::{
    ExpressionErrorKind::{self, SegmentTooLong, TooDeep, TooLong, TooManyTokens},
    Filter,
    limits::{JMS_CHARS_MAX, JMS_TOKENS_MAX, NESTING_MAX, SCANNED_BYTES_MAX},
};
use message::amqp10::Value;

use crate::{
    Dialect::{self, Jms, Sql},
    FALSE, Message, TRUE, UNKNOWN, string,
};

fn refusal(dialect: Dialect, text: &str) -> Option<ExpressionErrorKind> {
    dialect.compile(text).err().map(|error| error.kind)
}

/// Runs a test with half the stack of a worker thread.
fn with_small_stack(test: fn()) {
    std::thread::Builder::new().stack_size(1024 * 1024).spawn(test).unwrap().join().unwrap();
}

#[test]
fn a_filter_can_be_shared_between_threads() {
    fn assert_traits<T: Send + Sync + Clone + Debug + 'static>() {}
    assert_traits::<Filter>();
}

#[test]
fn characters_and_tokens_are_limited() {
    for (dialect, chars_max, tokens_max) in [(Sql, 4096, 200), (Jms, JMS_CHARS_MAX, JMS_TOKENS_MAX)] {
        let longest = format!("a='{}'", "ä".repeat(chars_max - 4));
        assert_eq!(refusal(dialect, &longest), None);
        assert_eq!(refusal(dialect, &format!("{longest} ")), Some(TooLong(chars_max)));
        let most_tokens = format!("NOT a{}", " OR a".repeat(tokens_max / 2 - 1));
        assert_eq!(refusal(dialect, &most_tokens), None);
        assert_eq!(refusal(dialect, &format!("NOT {most_tokens}")), Some(TooManyTokens(tokens_max)));
    }
}

#[test]
fn the_deepest_nesting_fits_a_small_stack() {
    with_small_stack(|| {
        let message = Message::with(&[("f", Value::Bool(false)), ("t", Value::Bool(true)), ("n", Value::Int(1))]);
        // Each level of the last form has as many rules and nodes as the types allow.
        for (open, close) in [("(", ")"), ("NOT ", ""), ("f OR t AND t = (", ")")] {
            let nested = |depth| format!("{}t{}", open.repeat(depth), close.repeat(depth));
            let filter = Jms.compile(nested(NESTING_MAX)).unwrap();
            assert!(message.passes(&filter) && !format!("{filter:?}").is_empty());
            assert_eq!(refusal(Jms, &nested(NESTING_MAX + 1)), Some(TooDeep));
        }
        let sum = format!("{}n{} > 0", "n + n * (".repeat(NESTING_MAX), ")".repeat(NESTING_MAX));
        assert!(message.passes(&Jms.compile(sum).unwrap()));
        // A wrong type is found only after the parser has descended through every rule.
        for open in ["(", "- ", "f OR t AND n NOT BETWEEN 1 AND n + n * ("] {
            assert_eq!(refusal(Jms, &open.repeat(1000)), Some(TooDeep));
        }
        assert_eq!(refusal(Sql, &format!("{}t{}", "(".repeat(99), ")".repeat(99))), None);
    });
}

#[test]
fn long_chains_of_operators_need_no_stack() {
    with_small_stack(|| {
        let message = Message::with(&[("n", Value::Int(1))]);
        for text in [format!("0{} = 16000", "+n".repeat(16_000)), format!("{}n = 1", "(n = 0) OR ".repeat(5_000))] {
            assert!(message.passes(&Jms.compile(text).unwrap()));
        }
    });
}

#[test]
fn a_list_can_have_thousands_of_strings() {
    let id = |number: u32| format!("{number:036}");
    let list: Vec<_> = (0..6000).map(|number| format!("'{}'", id(2 * number))).collect();
    let filter = Jms.compile(format!("id IN ({})", list.join(", "))).unwrap();
    for number in [0, 1, 5000, 5001, 11_998, 11_999] {
        assert_eq!(Message::with(&[("id", string(&id(number)))]).passes(&filter), number % 2 == 0);
    }
}

#[test]
fn a_selector_can_name_thousands_of_properties() {
    let keys: Vec<_> = (0..3000).map(|number| format!("k{number}")).collect();
    let entries: Vec<_> = keys.iter().map(|key| (key.as_str(), Value::Int(1))).collect();
    Jms.assert(&Message::with(&entries), TRUE, &[&format!("{} = 3000", keys.join(" + "))]);
}

#[test]
fn patterns_that_would_backtrack_are_matched_in_one_pass() {
    let message = Message::with(&[("x", string(&"a".repeat(256 * 1024)))]);
    for pattern in ["%a".repeat(1000) + "%b%", format!("%{}b%", "a".repeat(50_000)), format!("%{}b%", "a_".repeat(63))]
    {
        Jms.assert(&message, FALSE, &[&format!("x LIKE '{pattern}'")]);
    }
}

#[test]
fn only_inner_segments_with_a_wildcard_are_limited() {
    let wildcards = |count| "_".repeat(count);
    let like = |pattern: String| format!("x LIKE '{pattern}'");
    let message = Message::with(&[("x", string(&format!("{}b{}", "a".repeat(200), "a".repeat(200))))]);
    Jms.assert(&message, TRUE, &[&like(format!("%{}b%", wildcards(127))), &like(format!("{0}%b%{0}", wildcards(200)))]);
    Jms.assert(&message, FALSE, &[&like(format!("%{}c%", wildcards(127)))]);
    assert_eq!(refusal(Jms, &like(format!("%{}b%", wildcards(128)))), Some(SegmentTooLong));
}

#[test]
fn operators_beyond_the_limit_of_scanned_bytes_are_unknown() {
    let message = Message::with(&[("x", string(&"a".repeat(SCANNED_BYTES_MAX / 8)))]);
    for term in ["x LIKE 'a%'", "x = x"] {
        let repeated = |count| vec![term; count].join(" AND ");
        Jms.assert(&message, TRUE, &[&repeated(8)]);
        Jms.assert(&message, UNKNOWN, &[&repeated(9)]);
        assert!(!message.passes(&Filter::all(vec![Jms.compile(term).unwrap(); 9])));
    }
}

#[test]
fn of_two_equal_keys_the_first_counts() {
    Jms.assert(&Message::with(&[("k", Value::Null), ("k", Value::Int(2))]), TRUE, &["k IS NULL"]);
}

#[test]
fn a_message_does_not_match_if_a_needed_section_cannot_be_read() {
    // Each section has a string that announces more bytes than follow.
    let cases: [(&[u8], &str); 3] = [
        (b"\x00\x53\x70\xc0\x03\x01\xa1\x09", "h.priority"),
        (b"\x00\x53\x73\xc0\x03\x01\xa1\x09", "p.to"),
        (b"\x00\x53\x74\xc1\x03\x02\xa1\x09", "k"),
    ];
    for (section, broken) in cases {
        for (_, name) in cases {
            let filter = Sql.compile(format!("TRUE OR {name} IS NULL")).unwrap();
            assert_eq!(Message(section.into()).passes(&filter), name != broken, "{name} with a broken {broken}");
        }
    }
}
