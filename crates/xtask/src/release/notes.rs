//! The release notes, which are taken from the manual so that they are written only once.

use anyhow::{Context, Result};
use regex::Regex;

use super::busybox;

/// The release's file with the notes.
pub(super) const FILE: &str = "NOTES.md";
/// The page with the table of releases, and the notes for upgrades.
pub(super) const SOURCE: &str = "docs/reference/versions.md";

/// Returns the notes: the version's row of the table, and the section on upgrading from the release before it.
pub(super) fn of(version: &str, page: &str) -> Result<String> {
    // The links are relative to the page.
    let page = Regex::new(r"\[([^\]]+)\]\([^)]+\)")?.replace_all(page, "$1");
    // The newest release comes first, and the last column says what it adds.
    let rows = Regex::new(&format!(r"(?m)^\| {} \|.*\| (.+) \|\n\| (\S+) \|", regex::escape(version)))?;
    let found = rows.captures(&page).with_context(|| format!("{SOURCE} has no row for {version} above another"))?;
    let (_, [adds, last]) = found.extract();
    let (_, sections) = page.split_once("\n## Notes for each release\n").unwrap_or_default();
    let mut sections = sections.split("\n## ").next().unwrap_or_default().split("\n**From ");
    let upgrade = sections.find(|section| section.starts_with(last));
    let upgrade = upgrade.with_context(|| format!("{SOURCE} has no notes that begin with \"**From {last}\""))?;
    Ok(format!(
        "## New in Quorate {version}\n\n{adds}\n\n\
         ## Upgrade\n\nThe steps are in `{SOURCE}`, which also leads to the notes for earlier releases.\n\n**From {upgrade}\n\
         ## Files\n\nVerify downloads with `sha256sum --check --ignore-missing SHA256SUMS`.\n\
         The image `quorate:{version}-compat` contains BusyBox, which is under the GPL, version 2. Its source is `{}`.\n",
        busybox::SOURCE
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "| 3.0.0 | 2 | More |\n| 2.0.0 | 2 | [Streams](s.md) |\n| 1.0.0 | 1 | Queues |\n\n\
        ## Notes for each release\n\n**From 1.0.0,** check.\n\n**From 0.1.0:** old\n";

    #[test]
    fn the_manual_has_notes_for_this_version() {
        let page = std::fs::read_to_string(crate::paths::root().unwrap().join(SOURCE)).unwrap();
        of(crate::release::VERSION, &page).unwrap();
    }

    #[test]
    fn the_notes_have_the_row_and_only_the_upgrade_from_the_last_release() {
        let notes = of("2.0.0", PAGE).unwrap();
        assert!(notes.starts_with("## New in Quorate 2.0.0\n\nStreams\n"), "{notes}");
        assert!(notes.contains("**From 1.0.0,** check.\n\n## Files"), "{notes}");
    }

    #[test]
    fn a_version_without_a_row_or_without_upgrade_notes_is_refused() {
        assert!(of("4.0.0", PAGE).unwrap_err().to_string().contains("no row"));
        assert!(of("3.0.0", PAGE).unwrap_err().to_string().contains("**From 2.0.0"));
    }
}
