//! Limits on the fields of users, vhosts and permissions that take far more memory than their text. They hold for
//! definitions and for single requests alike.

use serde_json::Value;

/// Longest permission pattern. Parsing one takes hundreds of bytes for each of its own, before the limit on its compiled
/// size applies. Unit: bytes.
const PATTERN_BYTES_MAX: usize = 32 * 1024;
/// Most tags of a user or a vhost.
const TAGS_MAX: usize = 1024;

/// Checks a pattern for the names of queues and exchanges.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check_permission(pattern: &str) -> Result<(), String> {
    check_length(pattern)?;
    auth::Variables::check(pattern).map_err(|why| why.to_string())
}

/// Checks a pattern for routing keys.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check_topic_permission(pattern: &str) -> Result<(), String> {
    check_length(pattern)?;
    auth::check_topic_pattern(pattern).map_err(|why| why.to_string())
}

/// Checks the number of tags in a list, or in one text with commas.
///
/// # Errors
/// When there are too many.
pub(crate) fn check_tags(tags: &Value) -> Result<(), String> {
    let count = tags.as_str().map_or_else(|| tags.as_array().map_or(0, Vec::len), |text| text.split(',').count());
    if count > TAGS_MAX { Err(format!("there are more than {TAGS_MAX} tags")) } else { Ok(()) }
}

fn check_length(pattern: &str) -> Result<(), String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("the pattern is longer than {PATTERN_BYTES_MAX} bytes"));
    }
    Ok(())
}
