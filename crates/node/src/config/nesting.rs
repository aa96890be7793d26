//! Refuses TOML that is nested deeper than any setting, before it is converted, copied or dropped by recursion.
//!
//! The parser limits brackets and the parts of a dotted key to 80 each, which together allow 6,400 levels.

use anyhow::ensure;
use toml::de::{DeTable, DeValue};

/// Most tables and arrays within each other. Settings need fewer than ten.
const DEPTH_MAX: usize = 32;

/// Checks the nesting of a text. Other errors in it are left to the caller's own parsing.
pub(super) fn check(text: &str) -> anyhow::Result<()> {
    let (document, _errors) = DeTable::parse_recoverable(text);
    // The tree is taken apart to its end, so that nothing deep is dropped.
    let mut values = vec![(DeValue::Table(document.into_inner()), 0)];
    let mut deepest = 0;
    while let Some((value, depth)) = values.pop() {
        deepest = deepest.max(depth);
        match value {
            DeValue::Table(table) => values.extend(table.into_iter().map(|(_, value)| (value.into_inner(), depth + 1))),
            DeValue::Array(items) => values.extend(items.into_iter().map(|item| (item.into_inner(), depth + 1))),
            _ => {}
        }
    }
    ensure!(
        deepest <= DEPTH_MAX,
        "tables and arrays are nested {deepest} levels deep; at most {DEPTH_MAX} are allowed"
    );
    Ok(())
}
