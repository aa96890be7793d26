//! The tables of the reference that are generated from the code: settings, queue arguments, metrics, HTTP routes and capabilities.
//! Compares the pages with it, or writes them anew.

mod monitoring;

use std::{env, fmt::Write as _, fs, path::Path};

use capabilities::Capability;

use crate::{config::Config, keys::KEYS, metrics};

/// What stands around the tables of a page.
const BEGIN: &str = "<!-- These tables are written by `cargo xtask docs`. -->\n";
const END: &str = "<!-- Here they end. -->\n";
/// Set by `cargo xtask docs`: write what differs.
const WRITES: &str = "WRITE_REFERENCE";

/// Rows under their headings, each with its table; rows of one heading follow each other.
fn tables<'a>(columns: &str, rows: impl Iterator<Item = (&'a str, String)>) -> String {
    let line = "|---".repeat(columns.split('|').count() - 2);
    let (mut text, mut last) = (String::new(), "");
    for (heading, row) in rows {
        if heading != last {
            write!(text, "\n### {heading}\n\n{columns}\n{line}|\n").unwrap();
            last = heading;
        }
        writeln!(text, "{row}").unwrap();
    }
    text + "\n"
}

/// The page with these tables.
fn with_tables(page: &str, tables: &str) -> String {
    let (before, rest) = page.split_once(BEGIN).expect("the page says where its tables begin");
    let (_, after) = rest.split_once(END).expect("the page says where its tables end");
    [before, BEGIN, tables, END, after].concat()
}

fn check(name: &str, tables: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(name);
    let there = fs::read_to_string(&path).unwrap();
    let wanted = with_tables(&there, tables);
    if there == wanted {
        return;
    }
    if env::var_os(WRITES).is_some() {
        fs::write(&path, wanted).unwrap();
        return;
    }
    let missing: Vec<&str> = wanted.lines().filter(|line| !there.contains(line)).collect();
    panic!("docs/reference/{name} is not what the code says: `cargo xtask docs` writes it anew. Missing: {missing:#?}");
}

/// Formats one table without a heading.
fn table(columns: &str, rows: impl Iterator<Item = String>) -> String {
    let line = "|---".repeat(columns.split('|').count() - 2);
    format!("\n{columns}\n{line}|\n{}\n\n", rows.collect::<Vec<_>>().join("\n"))
}

#[test]
fn the_page_of_settings_is_what_the_code_says() {
    let defaults = toml::Table::try_from(Config::default()).unwrap();
    let rows = KEYS.iter().map(|key| {
        let (section, name) = key.name.split_once('.').unwrap();
        let default = match key.name {
            "product.version" => "the release's version".to_owned(),
            _ => defaults[section][name].to_string(),
        };
        format!("| `{}` | {default} | {} |", key.name, key.help)
    });
    check("appendix-settings.md", &table("| Key | Default | Description |", rows));
}

#[test]
fn the_page_of_queue_arguments_is_what_the_code_says() {
    let rows =
        metadata::queue_arguments().map(|one| format!("| `{}` | {} | {} |", one.name, one.value, one.with_policy));
    check("queue-arguments.md", &table("| Argument | Value | If a policy sets it too |", rows));
}

#[test]
fn the_page_of_metrics_is_what_the_code_says() {
    let counted = metrics::TABLES.into_iter().map(|(heading, metrics)| (heading, metrics.to_vec()));
    let rows = counted.chain(management::scraped_metrics()).flat_map(|(heading, metrics)| {
        metrics.into_iter().map(move |metric| {
            let labels: Vec<String> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
            let kind = format!("{:?}", metric.kind).to_lowercase();
            (heading, format!("| `{}` | {kind} | {} | {} |", metric.name, labels.join(", "), metric.help))
        })
    });
    check("metrics.md", &tables("| Metric | Type | Labels | Description |", rows));
}

#[test]
fn the_page_of_the_http_api_is_what_the_code_says() {
    let routes = management::routes();
    let rows = routes.iter().map(|route| {
        let row = format!("| {} | `{}` | {} | {} |", route.method, route.path, route.does, route.access.word());
        (route.heading, row)
    });
    check("appendix-routes.md", &tables("| Method | Path | Description | Access |", rows));
}

#[test]
fn the_page_of_held_upgrades_is_what_the_code_says() {
    let rows =
        Capability::ALL.iter().map(|capability| format!("| {} | {} |", capability.subject(), capability.without()));
    check("held-upgrades.md", &table("| Capability | Until then |", rows));
}

#[test]
fn what_is_written_by_hand_stays() {
    let page = format!("above\n{BEGIN}old\n{END}below\n");
    let rows =
        [("A", "| 1 | 2 |"), ("A", "| 3 | 4 |"), ("B", "| 5 | 6 |")].map(|(heading, row)| (heading, row.to_owned()));
    let new = with_tables(&page, &tables("| x | y |", rows.into_iter()));
    let (first, second) =
        ("### A\n\n| x | y |\n|---|---|\n| 1 | 2 |\n| 3 | 4 |\n", "### B\n\n| x | y |\n|---|---|\n| 5 | 6 |\n");
    assert_eq!(new, format!("above\n{BEGIN}\n{first}\n{second}\n{END}below\n"));
}
