//! Architecture decision records: each is complete, is listed in the index, and has a unique number.

use std::collections::BTreeSet;

use super::Source;

const FOLDER: &str = "docs/adr/";
const SECTIONS: [&str; 5] =
    ["\nStatus: ", "\n## Context\n", "\n## Decision\n", "\n## Consequences\n", "\n## Evidence\n"];

/// Checks all records together.
pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let mut findings = Vec::new();
    let records = sources.iter().filter_map(|source| Some((source.path.strip_prefix(FOLDER)?, &source.text)));
    let (index, records): (Vec<_>, Vec<_>) = records.partition(|(name, _)| *name == "README.md");
    let index = index.first().map_or("", |(_, text)| text);
    let mut numbers = BTreeSet::new();
    for (name, text) in records {
        match name.split_once('-').and_then(|(number, _)| four_digits(number)) {
            Some(number) => {
                if !numbers.insert(number) {
                    findings.push(format!("{FOLDER}: the number {number:04} was given twice"));
                }
            }
            None => findings.push(format!("{FOLDER}{name}: does not begin with a number of four digits")),
        }
        if !index.contains(&format!("({name})")) {
            findings.push(format!("{FOLDER}README.md: does not list {name}"));
        }
        for section in SECTIONS.iter().filter(|section| !text.contains(*section)) {
            findings.push(format!("{FOLDER}{name}: has no {:?}", section.trim()));
        }
    }
    findings
}

fn four_digits(text: &str) -> Option<u32> {
    let is_number = text.len() == 4 && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.parse().ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMPLETE: &str =
        "# 0001: A\n\nStatus: accepted\n\n## Context\n\n## Decision\n\n## Consequences\n\n## Evidence\n";

    fn source(name: &str, text: &str) -> Source {
        Source { path: format!("{FOLDER}{name}"), text: text.to_owned() }
    }

    /// Returns the findings for complete records with these names, all listed in the index.
    fn findings(names: &[&str]) -> Vec<String> {
        let listed: String = names.iter().map(|name| format!("| [x]({name}) | a decision |\n")).collect();
        let mut sources: Vec<Source> = names.iter().map(|name| source(name, COMPLETE)).collect();
        sources.push(source("README.md", &listed));
        check(&sources)
    }

    #[test]
    fn complete_and_listed_records_pass_even_with_gaps_in_their_numbers() {
        assert_eq!(findings(&["0001-a.md", "0004-d.md"]), Vec::<String>::new());
    }

    #[test]
    fn two_records_cannot_share_a_number() {
        let twice = ["docs/adr/: the number 0002 was given twice"];
        assert_eq!(findings(&["0001-a.md", "0002-b.md", "0002-c.md"]), twice);
    }

    #[test]
    fn a_record_without_number_sections_and_place_in_the_index_is_found() {
        assert_eq!(check(&[source("a.md", "# A\n")]).len(), 2 + SECTIONS.len());
    }
}
