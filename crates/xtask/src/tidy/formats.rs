//! Checks that the product asks for capabilities by name, and compares no data format or feature level by its number (ADR 0012).

use std::sync::LazyLock;

use regex::Regex;

use super::Source;

/// What may name formats: the table, the codecs of stored data, and the crates for development.
const EXEMPT: [&str; 11] = [
    "crates/capabilities/",
    "crates/archive/",
    "crates/proto/",
    "crates/metadata/src/format.rs",
    "crates/queue/src/format.rs",
    "crates/queue/src/snapshot/",
    "crates/storage/src/rules.rs",
    "crates/packaging/",
    "crates/test-streams/",
    "crates/test-support/",
    "crates/xtask/",
];

/// Matches a format or level that is given by its number, and a comparison of such a number. Zero is no data format: it is
/// compared with the formats of messages.
static NUMBERED: LazyLock<Regex> = LazyLock::new(|| {
    let value = r"\b\w*(?:data_format|DATA_FORMAT|feature_level|FEATURE_LEVEL|_LEVEL)(?:\(\)|\x22\])?";
    let patterns = [
        r"DataFormat::V\d|Level::new\(\d".to_owned(),
        // Names such as `has_format_4`, `AdoptFormat4` or the flag `data_format_4`.
        r"(?i-u:format|level)_\d|Format\d\b".to_owned(),
        format!(r"(?:{value}|\b(?:format|level|features)(?:\(\))?|\.number\(\)) (?:[=!<>]=|[<>]) [1-9]"),
        format!(r"{value}(?:\.number\(\))? [<>]=? | [<>]=? [\w.()]*{value}"),
        r"(?:format|level|LATEST|OWN)(?:\(\))?\.number\(\) (?:[=!<>]=|[<>]) ".to_owned(),
    ];
    Regex::new(&patterns.join("|")).expect("the patterns are right")
});

/// Checks one file. Tests may name formats.
pub(super) fn check(source: &Source) -> Vec<String> {
    let path = &source.path;
    let is_product = path.starts_with("crates/") && path.contains("/src/") && !path.contains("tests");
    if !is_product || EXEMPT.iter().any(|start| path.starts_with(start)) {
        return Vec::new();
    }
    let code = source.text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    let mut findings = Vec::new();
    for (number, line) in (1..).zip(code.lines()) {
        let statement = line.split("//").next().unwrap_or_default();
        if let Some(found) = NUMBERED.find(statement).filter(|_| !statement.contains("AdoptFormat4")) {
            findings
                .push(format!("{path}:{number}: `{}` names a format or level: ask for a `Capability`", found.as_str()));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(path: &str, line: &str) -> usize {
        check(&Source { path: path.to_owned(), text: line.to_owned() }).len()
    }

    #[test]
    fn a_number_is_reported_in_the_product_alone() {
        for line in [
            "if machine.has_format_4() {",
            "if format.includes(DataFormat::V4) {",
            "peer.includes(Level::new(10))",
            "if store.data_format() >= 4 {",
            "if report.data_format < latest {",
            "if latest > self.report.data_format {",
            "if node[\"data_format\"] == 4 {",
            "if machine.feature_level() > OWN {",
            "if hello.features >= 10 {",
            "let is_current = format == 4;",
            "if level.number() > other {",
            "if wanted.number() == 3 {",
            "flag[\"name\"] == \"data_format_4\"",
        ] {
            assert_eq!(findings("crates/links/src/run.rs", line), 1, "{line}");
            for other in
                ["crates/capabilities/src/table.rs", "crates/links/tests/run.rs", "cluster-tests/sim/src/run.rs"]
            {
                assert_eq!(findings(other, line), 0, "{other}");
            }
        }
    }

    #[test]
    fn capabilities_comments_and_other_formats_are_not_reported() {
        for line in ["if machine.has(Capability::Recall) {", "// before data_format_4", "if format == Format::Json {"] {
            assert_eq!(findings("crates/links/src/run.rs", line), 0, "{line}");
        }
    }
}
