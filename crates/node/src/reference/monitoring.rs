//! What watches a cluster: the rules and the dashboard of the chart, and the same for a plain Prometheus, which are made of them.

use std::{collections::BTreeSet, env, fs, path::PathBuf};

use super::WRITES;
use crate::metrics;

/// Where Prometheus' own tool looks at them.
const PLAIN: &str = "docs/monitoring";

fn file(path: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(file(path)).unwrap()
}

/// The rules for nodes that are scraped as the job `quorate`.
fn plain_rules() -> String {
    let rules = read("helm/quorate/files/alerts.yaml");
    let rules: String = rules.lines().filter(|line| !line.starts_with('#')).flat_map(|line| [line, "\n"]).collect();
    let rules = rules.replace("NODES", "job=\"quorate\"").replace("INSTANCE", "{{ $labels.instance }}");
    format!("# Alerts for Prometheus. Made by `cargo xtask docs` of helm/quorate/files/alerts.yaml.\n{rules}")
}

/// The dashboard that chooses nodes by job and address.
fn plain_dashboard() -> String {
    let words = [("namespace", "job"), ("pod", "instance")];
    words.iter().fold(read("helm/quorate/files/dashboard.json"), |text, (theirs, ours)| text.replace(theirs, ours))
}

fn check(name: &str, wanted: &str) {
    let path = file(PLAIN).join(name);
    if fs::read_to_string(&path).is_ok_and(|there| there == wanted) {
        return;
    }
    assert!(
        env::var_os(WRITES).is_some(),
        "{PLAIN}/{name} is not what the chart has: `cargo xtask docs` writes it anew"
    );
    fs::write(path, wanted).unwrap();
}

/// The names that begin with `quorate_` or `rabbitmq_`, without what histograms add to them.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let ours = words.filter(|word| word.starts_with("quorate_") || word.starts_with("rabbitmq_"));
    ours.map(|name| name.strip_suffix("_bucket").unwrap_or(name)).collect()
}

fn alerts(rules: &str) -> Vec<&str> {
    rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect()
}

#[test]
fn a_plain_prometheus_gets_what_the_chart_has() {
    check("alerts.yaml", &plain_rules());
    check("dashboard.json", &plain_dashboard());
}

#[test]
fn rules_and_dashboard_ask_for_metrics_that_there_are() {
    let counted = metrics::TABLES.into_iter().flat_map(|(_, metrics)| metrics.to_vec());
    let scraped = management::scraped_metrics().into_iter().flat_map(|(_, metrics)| metrics);
    let known: BTreeSet<&str> = counted.chain(scraped).map(|metric| metric.name).collect();
    for text in [plain_rules(), plain_dashboard()] {
        let asked = names(&text);
        assert!(asked.len() > 10, "{asked:?}");
        assert_eq!(asked.difference(&known).collect::<Vec<_>>(), Vec::<&&str>::new());
    }
}

#[test]
fn each_alert_has_a_test_and_a_line_that_says_what_to_do() {
    let (rules, page, tests) =
        (plain_rules(), read("docs/how-to/monitor.md"), read("docs/monitoring/alerts.test.yaml"));
    let alerts = alerts(&rules);
    assert!(alerts.len() > 10);
    for alert in alerts {
        assert!(page.contains(&format!("| `{alert}` |")), "docs/how-to/monitor.md has no line for {alert}");
        assert!(tests.contains(&format!("alertname: {alert}\n")), "alerts.test.yaml has no test for {alert}");
    }
}
