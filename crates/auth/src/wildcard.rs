//! Patterns in which `*` stands for any text, as in Keystone rules and in lists of users.

/// Returns whether a name is these literal parts in their order, with any text between each two.
pub fn matches_parts<P: AsRef<[u8]>>(parts: &[P], name: &[u8]) -> bool {
    let [first, middle @ .., last] = parts else { return parts.iter().any(|only| only.as_ref() == name) };
    let between = name.strip_prefix(first.as_ref()).and_then(|rest| rest.strip_suffix(last.as_ref()));
    between.and_then(|rest| middle.iter().try_fold(rest, |rest, part| behind(rest, part.as_ref()))).is_some()
}

/// Returns whether a pattern with `*` matches the whole name.
pub fn matches(pattern: &str, name: &[u8]) -> bool {
    matches_parts(&pattern.split('*').collect::<Vec<_>>(), name)
}

fn behind<'a>(text: &'a [u8], part: &[u8]) -> Option<&'a [u8]> {
    (0..=text.len()).find_map(|at| text[at..].strip_prefix(part))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_star_stands_for_any_text_and_the_rest_for_itself() {
        for (pattern, name) in [("*", ""), ("a", "a"), ("a*", "a"), ("*b*b", "abb"), ("a**c", "abc"), ("", "")] {
            assert!(super::matches(pattern, name.as_bytes()), "{pattern} on {name}");
        }
        for (pattern, name) in [("a", "ab"), ("a*a", "a"), ("a.c", "abc"), ("*b*b", "ab"), ("", "a")] {
            assert!(!super::matches(pattern, name.as_bytes()), "{pattern} on {name}");
        }
    }
}
