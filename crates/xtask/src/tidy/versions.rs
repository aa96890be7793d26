//! Checks that the chart, the Python package and the manual have the workspace's version.

use super::Source;

/// The files that name the version, each with its text. `VERSION` stands for the version.
const PLACES: [(&str, &str); 5] = [
    ("helm/quorate/Chart.yaml", "\nversion: VERSION\n"),
    // The image's tag. If it stayed the same, `helm upgrade` would leave the old image running.
    ("helm/quorate/Chart.yaml", "\nappVersion: \"VERSION\"\n"),
    ("clients/python/pyproject.toml", "\nversion = \"VERSION\"\n"),
    ("docs/reference/versions.md", "\n| VERSION |"),
    ("README.md", "version VERSION"),
];

/// Checks all places together.
pub(super) fn check(sources: &[Source], version: &str) -> Vec<String> {
    let mut findings = Vec::new();
    for (path, text) in PLACES {
        let text = text.replace("VERSION", version);
        if !sources.iter().any(|source| source.path == path && source.text.contains(&text)) {
            findings.push(format!("{path}: lacks {:?}, with the version of Cargo.toml", text.trim()));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_whose_image_tag_stays_behind_is_reported() {
        let text = "name: quorate\nversion: 2.0.0\nappVersion: \"1.0.0\"\n".to_owned();
        let findings = check(&[Source { path: "helm/quorate/Chart.yaml".to_owned(), text }], "2.0.0");
        let of_chart: Vec<_> = findings.iter().filter(|finding| finding.starts_with("helm/")).collect();
        assert!(matches!(of_chart[..], [one] if one.contains("appVersion")), "{findings:?}");
    }
}
