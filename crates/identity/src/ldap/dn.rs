//! Distinguished names (RFC 4514), compared regardless of escapes, spaces around separators, and the case of ASCII
//! letters. Other letters must be the same, because directories differ in which of them they treat as equal.

use std::str::Bytes;

use serde::Deserialize;

use super::check_variables;

const VHOST: &str = "{vhost}";

/// A distinguished name. It is deserialized from the `group` of a rule, which may have `{vhost}` in one value.
#[derive(Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Dn(Vec<Part>);

struct Part {
    attribute: String,
    value: String,
    /// The `,` or `+` that follows.
    separator: Option<u8>,
}

impl Dn {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (mut parts, mut bytes) = (Vec::new(), text.bytes());
        loop {
            let attribute: String = bytes.by_ref().take_while(|byte| *byte != b'=').map(char::from).collect();
            let (attribute, (value, separator)) = (attribute.trim().to_owned(), take_value(&mut bytes)?);
            if !is_attribute(&attribute) || value.is_empty() {
                return None;
            }
            parts.push(Part { attribute, value, separator });
            if separator.is_none() {
                return Some(Dn(parts));
            }
        }
    }

    /// Returns the first attribute, if this is its value.
    pub(super) fn first_attribute_with(&self, value: &str) -> Option<&str> {
        self.0.first().filter(|part| part.value == value).map(|part| part.attribute.as_str())
    }

    pub(super) fn has_vhost(&self) -> bool {
        self.0.iter().any(|part| part.value.contains(VHOST))
    }

    /// Returns whether `group` has this name, in which `{vhost}` matches any text within one value.
    pub(super) fn matches(&self, group: &Dn) -> bool {
        // Only the last part has no separator, so names of different lengths differ in one of the pairs.
        self.0.iter().zip(&group.0).all(|(own, other)| {
            own.attribute.eq_ignore_ascii_case(&other.attribute)
                && own.separator == other.separator
                && (own.value.eq_ignore_ascii_case(&other.value) || own.vhost_in(other).is_some())
        })
    }

    /// Returns the text that a matching `group` has in the place of `{vhost}`.
    pub(super) fn vhost_in<'a>(&self, group: &'a Dn) -> Option<&'a str> {
        self.0.iter().zip(&group.0).find_map(|(own, other)| own.vhost_in(other))
    }
}

impl TryFrom<String> for Dn {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        check_variables("group", &text, &[VHOST])?;
        if text.matches(VHOST).count() > 1 {
            return Err(format!("group may have {VHOST} only once"));
        }
        Dn::parse(&text)
            .ok_or_else(|| "group must be a whole DN, such as cn=ops,ou=groups,dc=example,dc=org".to_owned())
    }
}

impl Part {
    fn vhost_in<'a>(&self, other: &'a Part) -> Option<&'a str> {
        let (before, after) = self.value.split_once(VHOST)?;
        let (head, rest) = other.value.split_at_checked(before.len())?;
        let (vhost, tail) = rest.split_at_checked(rest.len().checked_sub(after.len())?)?;
        (head.eq_ignore_ascii_case(before) && tail.eq_ignore_ascii_case(after) && !vhost.is_empty()).then_some(vhost)
    }
}

/// Returns whether the text can be the name or the OID of an attribute.
pub(super) fn is_attribute(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

/// Reads a value, without its escapes and outer spaces, and the separator that follows.
fn take_value(bytes: &mut Bytes<'_>) -> Option<(String, Option<u8>)> {
    let (mut value, mut len) = (Vec::new(), 0);
    let separator = loop {
        let next = bytes.next();
        match next {
            None | Some(b',' | b'+') => break next,
            Some(b' ') if value.is_empty() => {}
            Some(b' ') => value.push(b' '),
            Some(byte) => {
                value.push(if byte == b'\\' { take_escaped(bytes)? } else { byte });
                len = value.len();
            }
        }
    };
    value.truncate(len);
    Some((String::from_utf8(value).ok()?, separator))
}

/// Reads the character or the two hexadecimal digits after a backslash.
fn take_escaped(bytes: &mut Bytes<'_>) -> Option<u8> {
    let first = bytes.next()?;
    let Some(high) = char::from(first).to_digit(16) else { return Some(first) };
    u8::try_from(high * 16 + char::from(bytes.next()?).to_digit(16)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_in_any_spelling_but_only_as_a_whole() {
        for (rule, group, matches, vhost) in [
            ("cn=ops,dc=org", "CN=Ops , DC = org", true, None),
            (r"cn=a\,b,dc=org", r"cn=a\2Cb,dc=org", true, None),
            ("cn=bü,dc=org", r"cn=b\C3\BC,dc=org", true, None),
            ("cn=ops,dc=org", "cn=ops,dc=org,dc=other", false, None),
            ("cn=ops,dc=org", "cn=ops", false, None),
            ("cn=ops,dc=org", r"cn=ops\,dc=org", false, None),
            ("cn=ops,dc=org", "cn=ops+dc=org", false, None),
            ("cn=ops,dc=org", r"cn=ops\ ,dc=org", false, None),
            ("cn=k,dc=org", "cn=\u{212a},dc=org", false, None),
            ("cn=mq-{vhost}-rw,dc=org", "cn=MQ-Prod-RW,dc=org", true, Some("Prod")),
            ("cn=mq-{vhost}-rw,dc=org", "cn=mq--rw,dc=org", false, None),
            ("cn=mq-{vhost}-rw,dc=org", "cn=mq-rw,dc=org", false, None),
            ("cn=mq-{vhost},dc=org", "cn=mq-a,ou=guests,dc=org", false, None),
        ] {
            let (own, other) = (Dn::parse(rule).unwrap(), Dn::parse(group).unwrap());
            assert_eq!(own.matches(&other), matches, "{rule} and {group}");
            assert_eq!(own.vhost_in(&other).filter(|_| matches), vhost, "{rule} and {group}");
        }
    }

    #[test]
    fn other_texts_are_not_names() {
        for text in ["", "ops", "cn=", "cn=ops,", "=ops", r"cn=ops\", r"cn=\ff", "{username}@example.org"] {
            assert!(Dn::parse(text).is_none(), "{text}");
        }
    }
}
