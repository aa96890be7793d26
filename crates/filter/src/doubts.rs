//! Finds the parts of a valid JMS selector that are usually mistakes, for a person whose selector has matched nothing.

use crate::{
    dialect::Dialect,
    jms::Header,
    lexer::{Keyword, Token, tokenize},
    name::Name,
    number::Operator,
};

/// The properties of AMQP 0-9-1 that a selector knows by another name.
const RENAMED: [(&str, &str); 7] = [
    ("type", "\"x-basic-type\""),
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
            [(_, Token::Name(Name::Jms(Header::MessageId))), test @ ..] => doubts.extend(of_message_id(test)),
            [(_, Token::Name(Name::Jms(Header::Type))), ..] => {
                doubts.push("JMSType is the subject of AMQP 1.0: the property type is \"x-basic-type\"".to_owned());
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

/// Examines the comparison, the list or the pattern that follows `JMSMessageID`.
fn of_message_id(test: &[(usize, Token)]) -> Option<String> {
    let mut is_pattern = false;
    for (_, token) in test {
        match token {
            Token::Keyword(Keyword::Like) => is_pattern = true,
            Token::String(id) if is_pattern && id.starts_with(['%', '_']) => break,
            Token::String(id) if !id.starts_with("ID:") => {
                return Some(format!("JMSMessageID always begins with ID: write 'ID:AMQP_NO_PREFIX:{id}'"));
            }
            Token::String(_)
            | Token::Comparison(_)
            | Token::Open
            | Token::Comma
            | Token::Keyword(Keyword::Not | Keyword::In) => {}
            Token::Literal(_) | Token::Name(_) | Token::Keyword(_) | Token::Operator(_) | Token::Close => break,
        }
    }
    None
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
            ("JMSMessageID IN ('ID:1', 'm-3')", "'ID:AMQP_NO_PREFIX:m-3'"),
            ("JMSMessageID LIKE 'm-%'", "'ID:AMQP_NO_PREFIX:m-%'"),
            ("type = 'order'", "x-basic-type"),
            ("JMSType = 'order'", "x-basic-type"),
        ] {
            let doubts = selector_doubts(selector);
            assert!(matches!(&doubts[..], [doubt] if doubt.contains(correction)), "{selector}: {doubts:?}");
        }
    }

    #[test]
    fn a_sound_selector_raises_no_doubt() {
        for selector in [
            "",
            "tenant = 'a-b'",
            "\"x-a\" = 1",
            "a - b > 1",
            "JMSMessageID = 'ID:1' OR a = 'b'",
            "JMSMessageID LIKE '%3'",
            "'open",
        ] {
            assert_eq!(selector_doubts(selector), [""; 0], "{selector}");
        }
    }
}
