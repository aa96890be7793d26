//! Seeded property tests: agreement with the naive models, and no panic for any input.

use filter::Filter;
use message::amqp10::{Sections, Value};
use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};

use crate::{
    Dialect, Message, NOW_MS, TRUE,
    model::{self, KEYS},
    string, with_all_fields,
};

/// Tokens of both dialects and parts of tokens, separated by `|`.
const FRAGMENTS: &str = "x|x|1|0|0x|0b|F|e|E|p|L|_|.|p.|p.to|a.|JMSMessageID|UTC|'|''|'%_'|\"|[|]|(|)|,|=|<|>|!|+|-|*|/|%| |\
                         ä|🥕|\0| AND | OR | NOT | IN | LIKE | ESCAPE | IS | NULL | BETWEEN |9223372036854775808";

fn joined(pieces: Vec<&'static str>, len_max: usize) -> impl Strategy<Value = String> {
    vec(select(pieces), 0..=len_max).prop_map(|pieces| pieces.concat())
}

/// Returns the encoding of a list or map whose size is right and whose items may be malformed.
fn likely_compound(code: u8) -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![4 => select(&b"\x00\x01\x01\x40\x41\x44\x50\xa0\xa1\xa1\xa3x&"[..]), 1 => any::<u8>()];
    (0..4_u8, vec(byte, 6..16))
        .prop_map(move |(pairs, items)| [vec![code, u8::try_from(items.len() + 1).unwrap(), 2 * pairs], items].concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn like_agrees_with_a_backtracking_matcher(
        pattern in joined(vec!["a", "a", "ä", "%", "%", "%", "_", "_", "!%", "!!"], 7),
        values in vec(joined(vec!["a", "a", "a", "ä", "ä", "%", "!"], 8), 4),
    ) {
        let filter = Filter::jms_selector(format!("x LIKE '{pattern}' ESCAPE '!'")).unwrap();
        for value in values {
            prop_assert_eq!(Message::with(&[("x", string(&value))]).passes(&filter), model::like(&pattern, &value));
        }
    }

    #[test]
    fn expressions_agree_with_a_naive_evaluator(tree in model::conditions(), data in vec(model::data(), KEYS.len())) {
        let entries: Vec<_> = KEYS.into_iter().zip(data.iter().map(|datum| datum.to_value())).collect();
        let text = tree.text();
        for dialect in Dialect::BOTH {
            let expected = tree.evaluate(&data, dialect).truth();
            prop_assert_eq!(dialect.truth(&text, &Message::with(&entries)), expected, "{:?}: {}", dialect, text);
        }
    }

    #[test]
    fn an_integer_is_promoted_to_the_nearest_floating_point_number(bits: i64, shift in 0..48) {
        let number = bits >> shift;
        let message = Message::with(&[("x", Value::Long(number))]);
        Dialect::Jms.assert(&message, TRUE, &[&format!("x = {number}f AND x = {number}d")]);
    }

    #[test]
    fn any_text_is_compiled_or_refused_at_a_position_within_it(
        text in prop_oneof![
            4 => joined(FRAGMENTS.split('|').collect(), 7).prop_map(String::into_bytes),
            1 => vec(any::<u8>(), 0..12),
        ],
    ) {
        let message = with_all_fields().application_properties(&[("x", string("ä"))]);
        for dialect in Dialect::BOTH {
            for text in [text.clone(), [b"x = ", &text[..]].concat()] {
                match dialect.compile(&text) {
                    Ok(filter) => _ = message.passes(&filter),
                    Err(error) => prop_assert!(error.position <= String::from_utf8_lossy(&text).chars().count() + 1),
                }
            }
        }
    }

    #[test]
    fn no_message_and_no_property_filter_causes_a_panic(list in likely_compound(0xc0), map in likely_compound(0xc1)) {
        let message = [b"\x00\x53\x70", &list[..], b"\x00\x53\x73", &list, b"\x00\x53\x74", &map].concat();
        let sections = Sections::scan(&[&message]).unwrap();
        let map = Value::read(&mut &map[..]).unwrap();
        let selectors = ["JMSPriority = JMSXDeliveryCount", "JMSMessageID LIKE '%_a%' OR JMSXUserID = x", "x LIKE '_'"];
        let filters = [Filter::properties(map), Filter::application_properties(map)].into_iter().flatten();
        for filter in filters.chain(selectors.map(|text| Filter::jms_selector(text).unwrap())) {
            filter.matches(&sections, NOW_MS);
        }
    }
}
