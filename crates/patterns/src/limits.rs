//! Refuses a text whose syntax tree would be too large. The tree is built before the size of the compiled expression is
//! known. The parser itself refuses more than 250 levels of nesting.

use crate::ExpressionError;

/// Longest text of an expression; its tree takes some hundred times as much. Unit: bytes.
const TEXT_BYTES_MAX: usize = 256 * 1024;
/// Most classes such as `\w` in an expression that turns Unicode on, where each takes up to 6 KiB of the tree. The
/// pattern of a policy is too short to have more.
const UNICODE_CLASSES_MAX: usize = 2048;

pub(crate) fn check(text: &str) -> Result<(), ExpressionError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(ExpressionError(format!("an expression may have at most {TEXT_BYTES_MAX} bytes")));
    }
    if may_use_unicode(text) && class_count(text) > UNICODE_CLASSES_MAX {
        let limit = format!("an expression with the flag u may have at most {UNICODE_CLASSES_MAX} classes such as \\w");
        return Err(ExpressionError(limit));
    }
    Ok(())
}

/// The text is not parsed, so this may be true of an expression that does not. With the flag `x`, spaces and comments
/// may stand between `(` and `?`.
fn may_use_unicode(text: &str) -> bool {
    text.split('?').skip(1).any(|rest| rest.chars().take_while(char::is_ascii_alphabetic).any(|flag| flag == 'u'))
}

fn class_count(text: &str) -> usize {
    text.as_bytes().windows(2).filter(|pair| matches!(pair, [b'\\', b'w' | b'W' | b'd' | b'D' | b'p' | b'P'])).count()
}

#[cfg(test)]
mod tests {
    use crate::Expression;

    fn refusal(text: &str) -> String {
        Expression::new(text).unwrap_err().to_string()
    }

    #[test]
    fn a_text_whose_tree_would_be_huge_is_refused_unparsed() {
        assert!(refusal(&"a".repeat(300_000)).contains("at most 262144 bytes"));
        for flags in ["(?u)", "(?su)", "(?x)( ?u)", "(?!a)(?u)"] {
            assert!(refusal(&format!("{flags}{}", r"\w".repeat(3000))).contains("at most 2048 classes"), "{flags}");
        }
        assert!(Expression::new(r"(?u)^\d+$").unwrap().matches("\u{663}".as_bytes()));
    }

    #[test]
    fn deep_nesting_is_refused() {
        let nested = |start, depth| format!("{start}{}a{}", "(".repeat(depth), ")".repeat(depth));
        for start in ["", "(?!b)"] {
            assert!(refusal(&nested(start, 5000)).contains("nested"));
            assert!(refusal(&format!("{start}a{}", "?".repeat(5000))).contains("nested"));
            assert!(Expression::new(&nested(start, 120)).unwrap().matches(b"a"));
        }
    }
}
