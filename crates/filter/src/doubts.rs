//! Finds the parts of a valid JMS selector that are usually mistakes, for a person whose selector has matched nothing.

use crate::{
    dialect::Dialect,
    jms::Header,
    lexer::{Token, tokenize},
    name::Name,
    number::Operator,
};

/// The properties of AMQP 0-9-1 that a selector knows by another name.
const RENAMED: [(&str, &str); 6] = [
    ("correlation_id", "JMSCorrelationID"),
    ("message_id", "JMSMessageID"),
    ("priority", "JMSPriority"),
    ("timestamp", "JMSTimestamp"),
    ("delivery_mode", "JMSDeliveryMode"),
    ("user_id", "JMSXUserID"),
];
/// The other parts of a message that tools show beside its headers.
const UNREACHABLE: [&str; 8] =
    ["content_type", "content_encoding", "reply_to", "expiration", "app_id", "routing_key", "exchange", "payload"];

/// Returns a sentence for each likely mistake in a JMS selector, with the correction. An invalid selector has none.
pub fn selector_doubts(selector: &str) -> Vec<String> {
    let tokens = tokenize(selector, Dialect::Jms, false).unwrap_or_default();
    let mut doubts = Vec::new();
    let mut rest = &tokens[..];
    while let Some(((at, _), after)) = rest.split_first() {
        let mut next = *at;
        match rest {
            [(_, Token::Name(Name::Key(key))), (minus, Token::Operator(Operator::Subtract)), ..]
                if *minus == at + key.len() =>
            {
                let is_in_name = |letter: &char| letter.is_alphanumeric() || matches!(letter, '-' | '_');
                let name: String = selector.split_at(*at).1.chars().take_while(is_in_name).collect();
                doubts.push(format!("{name} is a subtraction: write a header with hyphens as \"{name}\""));
                next += name.len();
            }
            [(_, Token::Name(Name::Jms(Header::MessageId))), (_, Token::Comparison(_)), (_, Token::String(id)), ..]
                if !id.starts_with("ID:") =>
            {
                doubts.push(format!("JMSMessageID always begins with ID: write 'ID:AMQP_NO_PREFIX:{id}'"));
            }
            [(_, Token::Comparison(_)), (_, Token::Name(Name::Key(key))), ..] => {
                let key = String::from_utf8_lossy(key);
                doubts.push(format!("{key} is read as the name of a header: write text in single quotes, as '{key}'"));
            }
            [(_, Token::Name(Name::Key(key))), ..] => doubts.extend(of_property(&String::from_utf8_lossy(key))),
            _ => {}
        }
        rest = &after[after.partition_point(|(at, _)| *at < next)..];
    }
    doubts
}

fn of_property(key: &str) -> Option<String> {
    match RENAMED.iter().find(|(property, _)| *property == key) {
        Some((_, name)) => Some(format!("{key} is read as the name of a header: the property is {name}")),
        None => UNREACHABLE
            .contains(&key)
            .then(|| format!("{key} is read as the name of a header: selectors cannot see that part of a message")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_usual_mistake_gets_one_correction() {
        for (selector, correction) in [
            ("tenant = \"acme\"", "as 'acme'"),
            ("tenant=acme", "as 'acme'"),
            ("ü = 1 AND x-last-death-reason = 'rejected'", "as \"x-last-death-reason\""),
            ("correlation_id = 'a'", "JMSCorrelationID"),
            ("routing_key = 'a'", "cannot see"),
            ("JMSMessageID = 'm-3'", "'ID:AMQP_NO_PREFIX:m-3'"),
        ] {
            let doubts = selector_doubts(selector);
            assert!(matches!(&doubts[..], [doubt] if doubt.contains(correction)), "{selector}: {doubts:?}");
        }
    }

    #[test]
    fn a_sound_selector_raises_no_doubt() {
        for selector in ["", "tenant = 'a-b'", "\"x-a\" = 1", "a - b > 1", "JMSMessageID = 'ID:1'", "'open"] {
            assert_eq!(selector_doubts(selector), [""; 0], "{selector}");
        }
    }
}
