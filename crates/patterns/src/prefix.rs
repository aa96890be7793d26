//! Finds the bytes that all names begin with which an expression matches, so that callers can index names or expressions.

use regex_syntax::{
    ParserBuilder,
    hir::{Hir, HirKind, Look},
};

use crate::limits;

/// Returns the literal text that follows the `^` at the start of an expression: `orders.` for `^orders\.\d+$`. The
/// expression matches no name that does not begin with it.
///
/// The result is empty for any other expression, for one with look-around, and for a text that is no expression.
pub fn literal_prefix(text: &str) -> Vec<u8> {
    if limits::check(text).is_err() {
        return Vec::new();
    }
    let Ok(tree) = ParserBuilder::new().unicode(false).utf8(false).build().parse(text) else { return Vec::new() };
    let HirKind::Concat(parts) = tree.kind() else { return Vec::new() };
    match &parts[..] {
        [anchor, next, ..] if *anchor.kind() == HirKind::Look(Look::Start) => first_literal(next).to_vec(),
        _ => Vec::new(),
    }
}

fn first_literal(mut tree: &Hir) -> &[u8] {
    loop {
        tree = match tree.kind() {
            HirKind::Literal(literal) => return &literal.0,
            HirKind::Capture(group) => &group.sub,
            HirKind::Concat(parts) => &parts[0],
            HirKind::Empty
            | HirKind::Class(_)
            | HirKind::Look(_)
            | HirKind::Repetition(_)
            | HirKind::Alternation(_) => {
                return &[];
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_every_match_begins_with_is_a_prefix() {
        for (text, prefix) in [
            (r"^orders\.\d+$", "orders."),
            ("^(ab.)c", "ab"),
            ("^ab?", "a"),
            ("^ab*", "a"),
            ("^a|b", ""),
            ("^(a|bc)", ""),
            ("ab", ""),
            ("(?m)^ab", ""),
            ("(?i)^ab", ""),
            ("^(?!a)b", ""),
            ("^a(", ""),
        ] {
            assert_eq!(literal_prefix(text), prefix.as_bytes(), "{text}");
        }
    }
}
