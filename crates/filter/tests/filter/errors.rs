//! Expressions that are refused, each with its reason and position.

use filter::{
    ExpressionError,
    ExpressionErrorKind::{
        self, DanglingEscape, Expected, MalformedNumber, NotUtf8, NumberOutOfRange, ReservedWord, UnexpectedCharacter,
        Unsupported, UnsupportedField, Unterminated,
    },
};

use crate::Dialect::{self, Jms, Sql};

const OPERAND: ExpressionErrorKind = Expected("a literal, an identifier or '('");
const END: ExpressionErrorKind = Expected("an operator or the end of the expression");

#[track_caller]
fn assert_refused(dialects: &[Dialect], cases: &[(&str, ExpressionErrorKind, usize)]) {
    for dialect in dialects {
        for &(text, kind, position) in cases {
            assert_eq!(dialect.compile(text).err(), Some(ExpressionError { kind, position }), "{dialect:?}: {text}");
        }
    }
}

#[test]
fn an_error_counts_its_position_in_characters() {
    let error = Jms.compile("'größe' = ?").unwrap_err();
    assert_eq!(error.to_string(), "unexpected character '?' at character 11");
    assert_eq!(Sql.compile(b"'\xc3\xa4\xff'").unwrap_err(), ExpressionError { kind: NotUtf8, position: 3 });
}

#[test]
fn syntax_errors_are_refused() {
    let cases = [
        ("a =", OPERAND, 4),
        ("a == 1", OPERAND, 4),
        ("AND = 1", OPERAND, 1),
        ("a b", END, 3),
        ("a)", END, 2),
        ("1 < a < 3", END, 7),
        ("(a", Expected("an operator or ')'"), 3),
        ("a = 'it''s", Unterminated, 5),
        ("a = \"b", Unterminated, 5),
        ("a IS 1", Expected("NULL"), 6),
        ("a NOT = 1", Expected("an operator that can follow NOT"), 7),
        ("a IN 'b'", Expected("'('"), 6),
        ("a IN ('b' 'c')", Expected("',' or ')'"), 11),
        ("a LIKE b", Expected("a string literal"), 8),
        ("a LIKE 'b' ESCAPE ''", Expected("a string of one character"), 19),
        ("a LIKE 'b' ESCAPE '!!'", Expected("a string of one character"), 19),
        ("a LIKE 'b!' ESCAPE '!'", DanglingEscape, 8),
        ("a = NULL", Unsupported("NULL outside of IS [NOT] NULL"), 5),
    ];
    assert_refused(&Dialect::BOTH, &cases);
}

#[test]
fn an_operand_of_a_wrong_type_is_refused() {
    let cases = [
        ("a + 1", Expected("a condition"), 1),
        ("'a' OR b", Expected("a condition"), 1),
        ("a AND 1", Expected("a condition"), 7),
        ("NOT 1", Expected("a condition"), 5),
        ("'a' + b = c", Expected("a number"), 1),
        ("a * TRUE = 1", Expected("a number"), 5),
        ("-'a' = 1", Expected("a number"), 2),
        ("a + 1 IS NULL", Expected("an identifier"), 1),
    ];
    assert_refused(&Dialect::BOTH, &cases);
}

#[test]
fn a_selector_cannot_use_what_jms_lacks() {
    let cases = [
        ("a != 1", Unsupported("the operator '!='"), 3),
        ("a % 2 = 0", Unsupported("the operator '%'"), 3),
        ("a = 1 -- note\n", Unsupported("a comment"), 7),
        ("a /* note */", Unsupported("a comment"), 3),
        ("a > 'b'", Expected("a number"), 5),
        ("a BETWEEN 'a' AND 'z'", Expected("a number"), 11),
        ("a BETWEEN 1 OR 2", Expected("AND"), 13),
        ("a IN ()", Expected("a string literal"), 7),
        ("a IN ('b', 1)", Expected("a string literal"), 12),
        ("'a' IN ('a')", Expected("an identifier"), 1),
        ("'a' LIKE 'a'", Expected("an identifier"), 1),
        ("JMSExpiration > 0", UnsupportedField, 1),
        ("JMS_AMQP_TTL > 0", UnsupportedField, 1),
        ("p.to = 'a'", UnexpectedCharacter('.'), 2),
        ("[a] = 1", UnexpectedCharacter('['), 1),
        ("a < UTC()", END, 8),
    ];
    assert_refused(&[Jms], &cases);
}

#[test]
fn a_sql_filter_cannot_use_what_rabbitmq_lacks() {
    let cases = [
        ("", OPERAND, 1),
        ("a and b", ReservedWord, 3),
        ("a = True", ReservedWord, 5),
        ("date = 1", ReservedWord, 1),
        ("LOWER(a) = 'b'", Unsupported("a function other than UTC()"), 1),
        ("a < INF", Unsupported("the constant INF or NAN"), 5),
        ("a NOT BETWEEN 1 AND 2", Unsupported("BETWEEN"), 7),
        ("a < UTC", Expected("'('"), 8),
        ("a < UTC(1)", Expected("')'"), 9),
        ("a < TRUE", Expected("a number or a string"), 5),
        ("1 LIKE '1'", Expected("a string"), 1),
        ("a LIKE 0x41", Expected("a string literal"), 8),
        ("_a = 1", UnexpectedCharacter('_'), 1),
        ("[a[b] = 1", UnexpectedCharacter('['), 1),
        ("[a\n] = 1", UnexpectedCharacter('\n'), 1),
        ("[a]] = 1", Unterminated, 1),
    ];
    assert_refused(&[Sql], &cases);
    for field in ["h.ttl", "m.x", "footer.x", "p.color", "p.message-id", "P.to", "application-properties.to", "a.[b]"] {
        assert_refused(&[Sql], &[(&format!("1 = {field}"), UnsupportedField, 5)]);
    }
}

#[test]
fn malformed_and_oversized_numbers_are_refused() {
    let cases: [(Dialect, ExpressionErrorKind, &[&str]); 5] = [
        (Jms, MalformedNumber, &["08", "0x", "0b2", "1_", "0x_1", "1._1", "1e", "1.2.3", "1.5L", "0x1.8", "12ab"]),
        (Jms, NumberOutOfRange, &["9223372036854775808", "0x10000000000000000", "1e309", "1e-400", "1e39f"]),
        (Jms, NumberOutOfRange, &["0x1p1024", "0x1p99999", &"9".repeat(50)]),
        (Sql, MalformedNumber, &["1.", "1E3", "1.0e3", "1.0E", "1L", "1_0", "0x", "0xA", "0xab", "0X41"]),
        (Sql, NumberOutOfRange, &["1.0E309", &"9".repeat(50)]),
    ];
    for (dialect, kind, numbers) in cases {
        numbers.iter().for_each(|number| assert_refused(&[dialect], &[(&format!("a = {number}"), kind, 5)]));
    }
    assert_refused(&[Jms], &[("a = -9223372036854775809", NumberOutOfRange, 6)]);
}
