//! The release notes, which are taken from the changelog so that they are written only once.

use anyhow::{Context, Result};
use regex::Regex;

use super::busybox;

/// The release's file with the notes.
pub(super) const FILE: &str = "NOTES.md";
/// The page with a section for each release.
pub(super) const SOURCE: &str = "docs/CHANGELOG.md";

/// Returns the notes: the version's section of the changelog.
pub(super) fn of(version: &str, page: &str) -> Result<String> {
    // The links are relative to the page.
    let page = Regex::new(r"\[([^\]]+)\]\([^)]+\)")?.replace_all(page, "$1");
    let mut sections = page.split("\n## ").skip(1).filter_map(|section| section.split_once('\n'));
    let section = sections.find(|(heading, _)| heading.split(' ').next() == Some(version));
    let (heading, text) = section.with_context(|| format!("{SOURCE} has no heading \"## {version}\""))?;
    Ok(format!(
        "## Quorate {heading}\n\n{}\n\n\
         `docs/reference/versions.md` describes an upgrade, and `{SOURCE}` has the steps of earlier releases.\n\n\
         ### Files\n\nVerify downloads with `sha256sum --check --ignore-missing SHA256SUMS`.\n\
         The image `quorate:{version}-compat` contains BusyBox, which is under the GPL, version 2. Its source is `{}`.\n",
        text.trim(),
        busybox::SOURCE
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Changelog\n\n## 2.0.10 (unreleased)\n\nMore\n\n\
        ## 2.0.1\n\n[Streams](s.md)\n\n### Upgrade\n\nCheck.\n\n## 1.0.0\n\nQueues\n";

    #[test]
    fn the_changelog_has_notes_for_this_version() {
        let page = std::fs::read_to_string(crate::paths::root().unwrap().join(SOURCE)).unwrap();
        of(crate::release::VERSION, &page).unwrap();
    }

    #[test]
    fn the_notes_are_the_whole_section_of_the_version_without_its_links() {
        let notes = of("2.0.1", PAGE).unwrap();
        assert!(notes.starts_with("## Quorate 2.0.1\n\nStreams\n\n### Upgrade\n\nCheck.\n\n`docs/"), "{notes}");
        assert!(!notes.contains("More") && !notes.contains("Queues"), "{notes}");
        assert!(of("2.0.10", PAGE).unwrap().starts_with("## Quorate 2.0.10 (unreleased)\n\nMore\n"));
    }

    #[test]
    fn a_version_without_a_section_is_refused() {
        assert!(of("2.0", PAGE).unwrap_err().to_string().contains("no heading \"## 2.0\""));
    }
}
