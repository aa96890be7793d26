//! The language of JMS selectors: the examples of section 3.8.1 of the specification, and its edge cases.

use filter::Filter;
use message::amqp10::{Items, Value};

use crate::{
    Dialect::{self, Jms},
    FALSE, Message, TRUE, UNKNOWN, string,
};

#[test]
fn the_examples_of_the_specification_hold() {
    let examples = [
        ("x IN ('UK', 'US', 'France')", "UK", TRUE),
        ("x IN ('UK', 'US', 'France')", "Peru", FALSE),
        ("x NOT IN ('UK', 'US', 'France')", "UK", FALSE),
        ("x NOT IN ('UK', 'US', 'France')", "Peru", TRUE),
        ("x LIKE '12%3'", "123", TRUE),
        ("x LIKE '12%3'", "12993", TRUE),
        ("x LIKE '12%3'", "1234", FALSE),
        ("x NOT LIKE '12%3'", "1234", TRUE),
        ("x LIKE 'l_se'", "lose", TRUE),
        ("x LIKE 'l_se'", "loose", FALSE),
        (r"x LIKE '\_%' ESCAPE '\'", "_foo", TRUE),
        (r"x LIKE '\_%' ESCAPE '\'", "bar", FALSE),
        ("x = 'literal''s'", "literal's", TRUE),
        ("x > 1", "2", FALSE),
    ];
    for (text, value, expected) in examples {
        Dialect::BOTH
            .iter()
            .for_each(|dialect| dialect.assert(&Message::with(&[("x", string(value))]), expected, &[text]));
    }
    let car = Message::default()
        .properties(&[Value::Null, Value::Null, Value::Null, string("car")])
        .application_properties(&[("color", string("blue")), ("weight", Value::Int(2501))]);
    Jms.assert(&car, TRUE, &["JMSType = 'car' AND color = 'blue' AND weight > 2500"]);
}

#[test]
fn an_empty_selector_matches_every_message() {
    for filter in [Filter::jms_selector("").unwrap(), Filter::jms_selector(" \t\r\n\x0c").unwrap(), Filter::default()] {
        assert!(filter.is_empty() && Message::default().passes(&filter));
    }
    assert!(!Filter::jms_selector("FALSE").unwrap().is_empty());
}

#[test]
fn logic_has_three_values() {
    let message = Message::with(&[("t", Value::Bool(true)), ("f", Value::Bool(false)), ("n", Value::Int(1))]);
    for dialect in Dialect::BOTH {
        dialect.assert(
            &message,
            TRUE,
            &["t AND t", "t OR t", "t OR f", "t OR u", "f OR t", "u OR t", "NOT f", "n OR t"],
        );
        dialect.assert(&message, FALSE, &["t AND f", "f AND t", "f AND f", "f AND u", "u AND f", "f OR f", "NOT t"]);
        dialect.assert(
            &message,
            UNKNOWN,
            &["t AND u", "u AND t", "u AND u", "f OR u", "u OR f", "u OR u", "NOT u", "n"],
        );
    }
}

#[test]
fn null_makes_every_operation_unknown_except_the_test_for_it() {
    let message = Message::with(&[("nil", Value::Null), ("n", Value::Int(1))]);
    for dialect in Dialect::BOTH {
        dialect.assert(&message, UNKNOWN, &["u = u", "nil <> 1", "1 < u", "u + 1 = 1", "-u = 1", "u IN ('a')"]);
        dialect.assert(&message, UNKNOWN, &["u NOT IN ('a')", "u LIKE '%'", "nil NOT LIKE '%'"]);
        dialect.assert(&message, TRUE, &["u IS NULL", "nil IS NULL", "n IS NOT NULL"]);
        dialect.assert(&message, FALSE, &["u IS NOT NULL", "n IS NULL"]);
    }
}

#[test]
fn operators_have_the_precedence_of_sql_and_associate_to_the_left() {
    let texts = [
        "2 + 3 * 4 = 14",
        "(2 + 3) * 4 = 20",
        "10 - 3 - 2 = 5",
        "24 / 4 / 2 = 3",
        "-2 * -3 = +6",
        "1 - -1 = 2",
        "TRUE OR TRUE AND FALSE",
        "NOT TRUE OR TRUE",
        "NOT 1 = 2",
        "NOT NOT TRUE",
        "(1 < 2) = TRUE",
        "1=1AND'a'='a'",
    ];
    Dialect::BOTH.iter().for_each(|dialect| dialect.assert(&Message::default(), TRUE, &texts));
}

#[test]
fn between_is_equivalent_to_two_comparisons() {
    let message = Message::with(&[("age", Value::Int(15)), ("s", string("16")), ("nan", Value::Double(f64::NAN))]);
    Jms.assert(&message, TRUE, &["age BETWEEN 15 AND 19", "age BETWEEN 10 AND 14 + 1 AND TRUE"]);
    Jms.assert(&message, TRUE, &["age NOT BETWEEN 16 AND 19", "age NOT BETWEEN 1 AND 14", "age NOT BETWEEN 16 AND u"]);
    Jms.assert(&message, FALSE, &["age BETWEEN 19 AND 10", "age NOT BETWEEN 15 AND 15", "age BETWEEN u AND 14"]);
    Jms.assert(&message, FALSE, &["s BETWEEN 15 AND 19", "s NOT BETWEEN 15 AND 19", "nan NOT BETWEEN 1 AND 2"]);
    Jms.assert(&message, UNKNOWN, &["u BETWEEN 1 AND 2", "u NOT BETWEEN 1 AND 2", "age BETWEEN 1 AND u"]);
}

#[test]
fn numbers_have_the_forms_of_java() {
    let integers = ["57L = 57", "0x1F = 31", "0X1fl = 31", "017 = 15", "0_7 = 7", "0b101 = 5", "1_000__000 = 1000000"];
    let extremes =
        ["0xFFFFFFFF = 4294967295", "0xFFFFFFFFFFFFFFFF = -1", "-9223372036854775808 < -9223372036854775807"];
    let decimal =
        ["7E3 = 7000", "-57.9E2 = -5790", "7. = 7", ".5 = 0.5", "5.e-1 = .5", "09.5 = 9.5", "2d = 2", "0e9 = 0"];
    let floating = ["1.5F = 1.5", "0.1f <> 0.1", "1_0.0_1 = 10.01", "1f / 2 = 0.5"];
    let hexadecimal = ["0x1.8p1 = 3", "0x.8P0f = 0.5", "0x1p-1074 = 4.9e-324", "0x1.fffffeP+127f = 3.4028235e38f"];
    for texts in [&integers[..], &extremes, &decimal, &floating, &hexadecimal] {
        Jms.assert(&Message::default(), TRUE, texts);
    }
}

#[test]
fn arithmetic_promotes_its_operands_as_java_does() {
    let message = Message::with(&[("f", Value::Float(1.1)), ("b", Value::Byte(127)), ("big", Value::Ulong(u64::MAX))]);
    Jms.assert(&message, TRUE, &["5 / 2 = 2", "-5 / 2 = -2", "5 / 2.0 = 2.5", "b + b = 254", "f = 1.1f", "f <> 1.1"]);
    Jms.assert(&message, TRUE, &["16777217 = 16777216f", "16777217 <> 16777216d", "16777216f + 1 = 16777216d"]);
    Jms.assert(&message, TRUE, &["9007199254740993 > 9007199254740992", "big > 9223372036854775807"]);
}

#[test]
fn integers_do_not_wrap_and_undefined_results_are_unknown() {
    let message = Message::with(&[("max", Value::Long(i64::MAX)), ("min", Value::Long(i64::MIN)), ("s", string("1"))]);
    for dialect in Dialect::BOTH {
        dialect.assert(&message, TRUE, &["max + 1 > max", "-min > 0", "min / -1 > 0", "min * min * -2 < 0"]);
        dialect.assert(&message, UNKNOWN, &["max * max * max > 0", "-(min * min * -2) > 0", "1 / 0 = 0"]);
        dialect.assert(&message, UNKNOWN, &["s + 1 = 2", "+s = s"]);
    }
    Jms.assert(&message, TRUE, &["1.0 / 0 > 1e308", "0.0 / 0 <> 0.0 / 0"]);
}

#[test]
fn nan_is_only_unequal() {
    let message = Message::with(&[("x", Value::Double(f64::NAN)), ("y", Value::Float(f32::NAN))]);
    for dialect in Dialect::BOTH {
        dialect.assert(&message, TRUE, &["x <> x", "y <> 1", "x IS NOT NULL", "-0.0 = 0.0"]);
        dialect.assert(&message, FALSE, &["x = x", "x < 1", "x <= 1", "y > 1", "y >= y"]);
    }
}

#[test]
fn comparisons_of_different_types_are_false() {
    let message = Message::with(&[
        ("n", Value::Int(1)),
        ("s", string("a")),
        ("t", Value::Bool(true)),
        ("bytes", Value::Binary(b"a")),
        ("list", Value::List(Items::default())),
    ]);
    Jms.assert(&message, FALSE, &["n = '1'", "n <> '1'", "t = 1", "t <> 'TRUE'", "s >= s", "t >= t", "n LIKE '%'"]);
    Jms.assert(&message, FALSE, &["n IN ('1')", "bytes = 'a'", "bytes <> 'b'", "list = list", "list IS NULL"]);
}

#[test]
fn keywords_ignore_case_and_identifiers_do_not() {
    let keys = ["a", "_$9", "größe", "€", "my-key \"x\"", "NOT", "UTC", "JMSXAppID", "JMS_vendor"];
    let message = Message::with(&keys.map(|key| (key, Value::Int(1))));
    Jms.assert(&message, TRUE, &["a between 1 And 2 oR false", "A is Null", "_$9 + größe + € + UTC = 4"]);
    Jms.assert(&message, TRUE, &[r#""my-key ""x""" = "NOT""#, "JMSXAppID = JMS_vendor", r#""JMSPriority" = 4"#]);
}

#[test]
fn patterns_count_code_points_and_give_no_other_character_a_meaning() {
    let message = Message::with(&[("x", string("a\n🥕.%")), ("empty", string("")), ("symbol", Value::Symbol(b"a"))]);
    for dialect in Dialect::BOTH {
        dialect.assert(&message, TRUE, &["x LIKE '_____'", "x LIKE 'a%🥕._'", "x LIKE '%_🥕_%'", "empty LIKE '%%'"]);
        dialect.assert(&message, TRUE, &["x LIKE '%ä%' ESCAPE 'ä'", "x LIKE '____%%' ESCAPE '%'", "empty LIKE ''"]);
        dialect.assert(&message, TRUE, &["symbol LIKE '!a' ESCAPE '!'"]);
        dialect.assert(&message, FALSE, &["x LIKE 'a..._'", "x LIKE 'A%'", "empty LIKE '_'", "symbol LIKE 'a%a'"]);
    }
}

#[test]
fn a_string_that_is_not_utf8_is_compared_but_matches_no_pattern() {
    let message = Message::with(&[("x", Value::String(b"a\xff"))]);
    for dialect in Dialect::BOTH {
        dialect.assert(&message, TRUE, &["x = x", "x <> 'a'", "x NOT IN ('a')"]);
        dialect.assert(&message, UNKNOWN, &["x LIKE '%'", "x LIKE 'a_'"]);
    }
}
