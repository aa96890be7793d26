//! The patterns of a scope. `*` is a wildcard, `%2F` a byte and `+` a space; `{vhost}` and `{CLAIM}` stand for values.
//!
//! Unlike in RabbitMQ, a value is literal text: a `*` or `/` in a user's name cannot widen a permission.

use auth::Spelling;
use serde_json::Value;

/// The standard claims that name a user or a client. Any other may hold several words of a key on purpose.
const NAME_CLAIMS: [&str; 7] = ["sub", "client_id", "azp", "email", "preferred_username", "user_name", "username"];

/// The values of the variables.
#[derive(Clone, Copy)]
pub(super) struct Claims<'a> {
    pub(super) values: &'a Value,
    /// Further claims that are names.
    pub(super) names: &'a [String],
    /// Of names in the pattern of routing keys.
    pub(super) spelling: Spelling,
}

/// One part of a scope: the pattern of virtual hosts, of names, or of routing keys.
#[derive(Clone)]
pub(super) struct Pattern(Box<[Symbol]>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Symbol {
    Byte(u8),
    Wildcard,
    /// The name of the virtual host that is being accessed.
    Vhost,
    /// The slash between two patterns.
    Separator,
    /// A `%` without two hexadecimal digits, or a name that no key may have. It matches nothing.
    Invalid,
}

impl Pattern {
    /// Reads the patterns of `VHOST/NAME/...`, and subtracts their length from `budget`. Returns `None` when a variable
    /// is malformed or the budget is used up.
    pub(super) fn parse_all(text: &str, claims: Claims<'_>, budget: &mut usize) -> Option<Vec<Self>> {
        let (mut symbols, mut rest) = (Vec::new(), text);
        let mut separators = 0;
        while !rest.is_empty() {
            let before = symbols.len();
            rest = match rest.strip_prefix('{') {
                Some(variable) => push_variable(&mut symbols, variable, claims, separators == 2)?,
                None => push_text(&mut symbols, rest),
            };
            separators += symbols[before..].iter().filter(|symbol| **symbol == Symbol::Separator).count();
            *budget = budget.saturating_sub(symbols.len() - before);
            if *budget == 0 {
                return None;
            }
        }
        Some(symbols.split(|symbol| *symbol == Symbol::Separator).map(|part| Pattern(part.into())).collect())
    }

    /// Returns whether the pattern matches the whole name. As in RabbitMQ, a wildcard ends at the first occurrence of the
    /// text that follows it, so `*b` matches `ab` but not `bab`.
    pub(super) fn matches(&self, name: &[u8], vhost: &[u8]) -> bool {
        let mut parts = self.0.split(|symbol| *symbol == Symbol::Wildcard).peekable();
        let Some(mut rest) = parts.next().and_then(|first| strip(name, first, vhost)) else { return false };
        while let Some(part) = parts.next() {
            if part.is_empty() && parts.peek().is_none() {
                return true;
            }
            let Some(after) = (0..rest.len()).find_map(|at| strip(&rest[at..], part, vhost)) else { return false };
            rest = after;
        }
        rest.is_empty()
    }
}

/// Returns what follows `part` at the start of `text`.
fn strip<'a>(text: &'a [u8], part: &[Symbol], vhost: &[u8]) -> Option<&'a [u8]> {
    part.iter().try_fold(text, |text, symbol| match symbol {
        Symbol::Byte(byte) => text.strip_prefix(&[*byte]),
        Symbol::Vhost => text.strip_prefix(vhost),
        Symbol::Wildcard | Symbol::Separator | Symbol::Invalid => None,
    })
}

/// Reads the text up to the next variable, and returns the rest.
fn push_text<'a>(symbols: &mut Vec<Symbol>, text: &'a str) -> &'a str {
    let (plain, rest) = text.split_at(text.find('{').unwrap_or(text.len()));
    let mut bytes = plain.bytes();
    while let Some(byte) = bytes.next() {
        symbols.push(match byte {
            b'*' => Symbol::Wildcard,
            b'/' => Symbol::Separator,
            b'+' => Symbol::Byte(b' '),
            b'%' => {
                let mut ahead = bytes.clone();
                let mut digit = || u8::try_from(char::from(ahead.next()?).to_digit(16)?).ok();
                digit().zip(digit()).map_or(Symbol::Invalid, |(high, low)| {
                    bytes = ahead;
                    Symbol::Byte(high * 16 + low)
                })
            }
            other => Symbol::Byte(other),
        });
    }
    rest
}

/// Reads a variable after its `{`, and returns the rest. As in RabbitMQ, a claim that is missing or is not a string
/// stands for its own name.
fn push_variable<'a>(symbols: &mut Vec<Symbol>, text: &'a str, claims: Claims<'_>, is_in_key: bool) -> Option<&'a str> {
    let (name, rest) = text.split_at(text.find(['{', '.', '*', '}']).unwrap_or(text.len()));
    let rest = if rest.is_empty() { rest } else { rest.strip_prefix('}')? };
    let value = claims.values[name].as_str().unwrap_or(name);
    let is_name = NAME_CLAIMS.contains(&name) || claims.names.iter().any(|claim| claim == name);
    match name {
        "vhost" => symbols.push(Symbol::Vhost),
        _ if is_in_key && is_name => match claims.spelling.forms(value.as_bytes()).pop() {
            Some(form) => symbols.extend(form.into_iter().map(Symbol::Byte)),
            None => symbols.extend(value.bytes().map(|_| Symbol::Invalid)),
        },
        _ => symbols.extend(value.bytes().map(Symbol::Byte)),
    }
    Some(rest)
}
