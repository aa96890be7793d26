//! The options of all lists: a filter, an order and columns. On a terminal, a list also leaves out columns until it fits.

mod condition;

use std::{cmp::Ordering, collections::BTreeSet};

use anyhow::{Result, ensure};
use serde_json::Value;

use self::condition::Condition;
use crate::{
    hints::did_you_mean,
    output::{self, Column, Format, look_up, text},
    terminal,
};

/// The titles that long paths have on a terminal. The options accept both.
const SHORT_TITLES: [(&str, &str); 13] = [
    ("messages_ready", "ready"),
    ("messages_unacknowledged", "unacked"),
    ("messages_unconfirmed", "unconfirmed"),
    ("head_message_age", "oldest_s"),
    ("prefetch_count", "prefetch"),
    ("consumer_count", "consumers"),
    ("consumer_tag", "tag"),
    ("ack_required", "acks"),
    ("user_provided_name", "client"),
    ("destination_type", "kind"),
    ("queue.vhost", "vhost"),
    ("queue.name", "queue"),
    ("channel_details.name", "channel"),
];
/// The columns that a narrow terminal does without, in this order.
const DISPENSABLE: [&str; 17] = [
    "members",
    "durable",
    "leader",
    "auto_delete",
    "internal",
    "recv_oct",
    "send_oct",
    "ack_required",
    "protocol",
    "node",
    "active",
    "policy",
    "channels",
    "messages_unconfirmed",
    "priority",
    "type",
    "head_message_age",
];

// The ids are their own, since some lists have an argument `filter`.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct View {
    /// Only rows that contain this text, or that meet a condition such as state!=running, ready>=100 or oldest_s>1h; may be repeated
    #[arg(id = "view-filter", long = "filter", value_name = "TEXT")]
    filters: Vec<String>,
    /// Sort by this column: numbers from the largest, text from A to Z
    #[arg(long, value_name = "COLUMN")]
    sort: Option<String>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// Show these columns, separated by commas; any field of the HTTP API's list can be one
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',')]
    columns: Vec<String>,
}

impl View {
    /// Formats a list whose default columns are `paths`. Fails for a filter that cannot be applied to it.
    pub(crate) fn show(&self, items: &[Value], paths: &[&str], format: Format) -> Result<String> {
        let (shown, notes) = self.render(items, paths, format, terminal::width())?;
        notes.iter().for_each(|note| terminal::complain(note));
        Ok(shown)
    }

    /// Returns the list, and the notes for standard error.
    fn render(
        &self,
        items: &[Value],
        paths: &[&str],
        format: Format,
        width: Option<u16>,
    ) -> Result<(String, Vec<String>)> {
        let list = List { items, paths };
        let named = self.columns.iter().chain(&self.sort);
        let mut notes: Vec<String> =
            named.filter_map(|name| Some(format!("Warning: {}", list.lack_of(name)?))).collect();
        let mut shown: Vec<&str> = self.columns.iter().map(|name| list.path(name)).collect();
        if shown.is_empty() {
            shown = paths.to_vec();
        }
        let mut rows = items.to_vec();
        for filter in &self.filters {
            list.retain(&mut rows, filter, &shown)?;
        }
        if rows.is_empty() && !items.is_empty() {
            notes.push(format!("Note: --filter matches none of the {} rows", items.len()));
        }
        if let Some(path) = self.sort.as_deref().map(|name| list.path(name)) {
            rows.sort_by(|one, other| order(look_up(one, path), look_up(other, path)));
        }
        if self.reverse {
            rows.reverse();
        }
        let Some(width) = width.filter(|_| format == Format::Table) else {
            return Ok((output::list(&rows, &output::columns(&shown), format), notes));
        };
        if self.columns.is_empty() {
            let hidden = self.narrow(&list, &rows, &mut shown, width);
            if !hidden.is_empty() {
                notes.push(format!("Note: no room for {}; choose with --columns", hidden.join(", ")));
            }
        }
        Ok((output::table(&rows, &titled(&shown), Some(width)), notes))
    }

    /// Removes columns until the table fits: empty ones, the virtual host if all rows have the same, and then dispensable
    /// ones. Returns the titles of those that were not empty.
    fn narrow<'a>(&self, list: &List<'_>, rows: &[Value], shown: &mut Vec<&'a str>, width: u16) -> Vec<&'a str> {
        let is_empty = |path: &&str| !rows.is_empty() && rows.iter().all(|row| text(look_up(row, path)).is_empty());
        let empty = shown.iter().copied().filter(is_empty).map(|path| (path, false));
        let is_uniform = |path: &&str| rows.windows(2).all(|pair| look_up(&pair[0], path) == look_up(&pair[1], path));
        let dispensable = ["vhost", "queue.vhost"].into_iter().filter(is_uniform).chain(DISPENSABLE);
        let candidates: Vec<_> = empty.chain(dispensable.map(|path| (path, true))).collect();
        let mut widths = output::widths(rows, &titled(shown));
        let mut hidden = Vec::new();
        for (path, is_missed) in candidates {
            let is_sorted_by = self.sort.as_deref().is_some_and(|name| list.path(name) == path);
            let Some(at) = shown.iter().position(|shown| *shown == path).filter(|_| !is_sorted_by) else { continue };
            if widths.iter().sum::<usize>() < usize::from(width) {
                break;
            }
            widths.remove(at);
            shown.remove(at);
            hidden.extend(is_missed.then(|| title(path)));
        }
        hidden
    }
}

/// The items of a list, and its default columns.
struct List<'a> {
    items: &'a [Value],
    paths: &'a [&'a str],
}

impl<'a> List<'a> {
    /// Returns the path of the column that has this title, or else the name itself.
    fn path(&self, name: &'a str) -> &'a str {
        let has_title = |path: &&str| title(path) == name;
        let other = || SHORT_TITLES.iter().map(|(path, _)| *path).filter(has_title).find(|path| self.has(path));
        let own = self.paths.iter().copied().find(has_title);
        own.or_else(|| if self.has(name) { None } else { other() }).unwrap_or(name)
    }

    fn has(&self, path: &str) -> bool {
        let pointer = format!("/{}", path.replace('.', "/"));
        self.paths.contains(&path) || self.items.iter().any(|item| item.pointer(&pointer).is_some())
    }

    /// Describes a column that no row has. It need not be a mistake, since the API leaves out the fields that have no value.
    fn lack_of(&self, name: &'a str) -> Option<String> {
        if self.items.is_empty() || self.has(self.path(name)) {
            return None;
        }
        let fields = self.items.iter().filter_map(Value::as_object).flat_map(|item| item.keys().map(String::as_str));
        let known = Vec::from_iter(fields.collect::<BTreeSet<_>>());
        let meant = did_you_mean(name, known.iter().copied().chain(self.paths.iter().map(|path| title(path))));
        Some(format!("no row has the column '{name}'{meant}. They have: {}", known.join(", ")))
    }

    /// Keeps the rows that pass a filter. One such as `CN=alice` is a text, because it names no column.
    fn retain(&self, rows: &mut Vec<Value>, filter: &'a str, shown: &[&str]) -> Result<()> {
        let contains =
            |item: &Value| self.paths.iter().chain(shown).any(|path| text(look_up(item, path)).contains(filter));
        if let Some((name, sign, value)) = condition::split(filter) {
            let path = self.path(name);
            if self.has(path) {
                let condition = Condition::new(path, sign, value, self.items)
                    .map_err(|why| anyhow::anyhow!("--filter '{filter}': {why}"))?;
                rows.retain(|row| condition.holds_for(row));
                return Ok(());
            }
            if let Some(lack) = self.lack_of(name) {
                ensure!(self.items.iter().any(contains), "--filter '{filter}': no row contains this text, and {lack}");
            }
        }
        rows.retain(contains);
        Ok(())
    }
}

fn title(path: &str) -> &str {
    SHORT_TITLES.iter().find(|(long, _)| *long == path).map_or(path, |(_, short)| short)
}

fn titled(paths: &[&str]) -> Vec<Column> {
    paths.iter().map(|path| Column { title: title(path).to_owned(), path: (*path).to_owned() }).collect()
}

/// Numbers come first, from the largest, then text, and then empty cells.
fn order(one: &Value, other: &Value) -> Ordering {
    match (one.as_f64(), other.as_f64()) {
        (Some(one), Some(other)) => other.total_cmp(&one),
        (None, None) => (one.is_null(), text(one)).cmp(&(other.is_null(), text(other))),
        (one, other) => one.is_none().cmp(&other.is_none()),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        view: View,
    }

    fn render(line: &str, format: Format, width: Option<u16>) -> (String, Vec<String>) {
        try_render(line, format, width).unwrap()
    }

    fn try_render(line: &str, format: Format, width: Option<u16>) -> Result<(String, Vec<String>)> {
        let items = [("CN=a", json!(9)), ("b", json!(null)), ("c", json!(10))].map(|(name, ready)| {
            json!({"name": name, "messages_ready": ready, "members": ["node-1", "node-2", "node-3"], "memory": 2048, "head_message_age": ready})
        });
        let view = Cli::parse_from(["list"].into_iter().chain(line.split_whitespace())).view;
        view.render(&items, &["name", "messages_ready", "policy", "members"], format, width)
    }

    #[test]
    fn rows_are_filtered_and_sorted_by_any_field() {
        for (line, names) in [
            ("--sort ready", "c CN=a b"),
            ("--sort name --reverse", "c b CN=a"),
            ("--filter ready>9", "c"),
            ("--filter ready>=9", "CN=a c"),
            ("--filter ready<=9", "CN=a"),
            ("--filter ready==10", "c"),
            ("--filter ready!=9", "b c"),
            ("--filter name!=b", "CN=a c"),
            ("--filter oldest_s>9500ms --filter oldest_s<1h", "c"),
            ("--filter CN=a", "CN=a"),
            ("--filter memory=2KiB --filter messages_ready<10", "CN=a"),
        ] {
            let (shown, notes) = render(&format!("--columns name {line}"), Format::Csv, None);
            assert_eq!(
                (shown.lines().skip(1).collect::<Vec<_>>().join(" "), notes),
                (names.to_owned(), vec![]),
                "{line}"
            );
        }
        assert!(render("--sort raedy", Format::Csv, None).1[0].contains("did you mean 'ready'"));
        assert!(render("--filter ready>10", Format::Csv, None).1[0].contains("none of the 3"));
    }

    #[test]
    fn a_filter_that_is_not_understood_is_refused() {
        for (filter, said) in [
            ("raedy>1", "did you mean 'ready'"),
            ("ready=>1", "use =, !="),
            ("name~b", "use =, !="),
            ("ready>1h", "a number"),
            ("ready=many", "a number"),
            ("oldest_s>1KB", "a time"),
            ("name>5", "has no numbers"),
        ] {
            let error = try_render(&format!("--filter {filter}"), Format::Csv, None).unwrap_err().to_string();
            assert!(error.contains(said), "{filter}: {error}");
        }
    }

    #[test]
    fn only_a_terminal_loses_columns() {
        let (shown, notes) = render("", Format::Table, Some(30));
        assert!(shown.lines().all(|line| line.chars().count() <= 30) && shown.contains("│ name ┆ ready │"), "{shown}");
        assert_eq!(notes, ["Note: no room for members; choose with --columns"]);
        let (shown, _) = render("--columns name,members", Format::Table, Some(25));
        assert!(shown.lines().all(|line| line.chars().count() <= 25) && shown.contains("node-3"), "{shown}");
        assert!(render("", Format::Table, None).0.contains("│ name ┆ messages_ready ┆ policy ┆ members"));
    }
}
