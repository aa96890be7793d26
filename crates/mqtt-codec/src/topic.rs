//! The syntax of topic names and topic filters (MQTT 5 §4.7).

/// Returns whether a string is a topic name: not empty, and without wildcards.
pub fn is_name(topic: &[u8]) -> bool {
    !topic.is_empty() && !has_wildcard(topic)
}

/// Returns whether a string is a topic filter: each wildcard is a whole level, and `#` the last.
pub fn is_filter(filter: &[u8]) -> bool {
    let mut levels = filter.rsplit(|byte| *byte == b'/').enumerate();
    !filter.is_empty()
        && levels.all(|(from_end, level)| !has_wildcard(level) || level == b"+" || (level == b"#" && from_end == 0))
}

/// Returns the share name and the filter of a shared subscription, unchecked; `None` for any other subscription.
pub fn split_shared(filter: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut parts = filter.strip_prefix(b"$share/")?.splitn(2, |byte| *byte == b'/');
    Some((parts.next()?, parts.next().unwrap_or_default()))
}

fn has_wildcard(text: &[u8]) -> bool {
    text.iter().any(|byte| matches!(byte, b'+' | b'#'))
}
