//! Matches a topic pattern against routing keys in byte order, and tells where the next match can be.

/// The result of comparing a key with a pattern.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Comparison {
    Match,
    /// No match, but the next key may be one.
    Next,
    /// No key matches from this one up to the given, greater one.
    Seek(Vec<u8>),
    /// Neither this key nor a greater one matches.
    End,
}

pub(super) fn compare(pattern: &[u8], key: &[u8]) -> Comparison {
    let mut key_words = words(key);
    // The length of the words that have matched, each with its dot.
    let mut matched = 0;
    for wanted in words(pattern) {
        if wanted == b"#" {
            return Comparison::Match;
        }
        let Some(word) = key_words.next() else { return Comparison::Next };
        if wanted != b"*" && wanted != word {
            return seek_word(key, &key[..matched], wanted);
        }
        matched += word.len() + 1;
    }
    match key_words.next() {
        None => Comparison::Match,
        Some(_) => seek_past(&key[..matched]),
    }
}

/// Seeks the next key that has `word` after `parent`. Those are not adjacent: `a-1` sorts between `a` and `a.b`.
fn seek_word(key: &[u8], parent: &[u8], word: &[u8]) -> Comparison {
    let mut target = [parent, word].concat();
    if *key < *target {
        return Comparison::Seek(target);
    }
    target.push(b'.');
    if *key < *target { Comparison::Seek(target) } else { seek_past(parent) }
}

/// Seeks past all keys that start with `parent`, which is empty or ends in a dot.
fn seek_past(parent: &[u8]) -> Comparison {
    match parent.strip_suffix(b".") {
        Some(words) => Comparison::Seek([words, &[b'.' + 1]].concat()),
        None => Comparison::End,
    }
}

fn words(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    key.split(|byte| *byte == b'.')
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all names of one to three of these words, sorted.
    fn names(words: &[&str]) -> Vec<String> {
        let mut level: Vec<_> = words.iter().map(ToString::to_string).collect();
        let mut all = level.clone();
        for _ in 0..2 {
            level = level.iter().flat_map(|name| words.iter().map(move |word| format!("{name}.{word}"))).collect();
            all.extend(level.clone());
        }
        all.sort();
        all
    }

    #[test]
    fn a_seek_goes_forward_and_skips_no_match() {
        let keys = names(&["", "a", "a-", "a/", "b"]);
        for pattern in names(&["", "a", "a-", "*", "#"]) {
            let mut next_match: Option<&String> = None;
            for key in keys.iter().rev() {
                match compare(pattern.as_bytes(), key.as_bytes()) {
                    Comparison::Match => next_match = Some(key),
                    Comparison::Next => {}
                    Comparison::Seek(target) => {
                        assert!(*key.as_bytes() < *target, "{pattern} at {key}");
                        assert!(next_match.is_none_or(|next| *target <= *next.as_bytes()), "{pattern} at {key}");
                    }
                    Comparison::End => assert_eq!(next_match, None, "{pattern} at {key}"),
                }
            }
        }
    }
}
