//! Lists as tables, JSON, CSV, or lines with tabs.
//!
//! JSON holds the values unchanged. The other formats escape what would control a terminal (see `terminal`), and CSV
//! also what a spreadsheet would take for a formula (see [`guarded`]).

use std::borrow::Cow;

use clap::ValueEnum;
use comfy_table::{ContentArrangement, Table, presets};
use serde_json::{Map, Value};

use crate::terminal::{self, laid_out, visible};

/// How a list is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// A human-readable table.
    #[default]
    Table,
    /// JSON, for scripts.
    Json,
    /// Comma-separated values.
    Csv,
    /// Tab-separated values with a header line.
    Tabs,
}

/// A column: its title, and the path to its value in an item, which is keys of JSON objects with dots between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Column {
    pub(crate) title: String,
    pub(crate) path: String,
}

/// Makes columns from paths, which are their titles too.
pub(crate) fn columns(paths: &[&str]) -> Vec<Column> {
    paths.iter().map(|path| Column { title: (*path).to_owned(), path: (*path).to_owned() }).collect()
}

/// Makes columns from pairs of a path and a title. Only a table has these titles: programs find a column by its path.
pub(crate) fn titled(pairs: &[(&str, &str)], format: Format) -> Vec<Column> {
    let column = |&(path, title): &(&str, &str)| Column {
        title: if format == Format::Table { title } else { path }.to_owned(),
        path: path.to_owned(),
    };
    pairs.iter().map(column).collect()
}

/// Formats the columns of a list's items as text, which ends with a newline.
pub(crate) fn list(items: &[Value], columns: &[Column], format: Format) -> String {
    let rows = || items.iter().map(|item| columns.iter().map(move |column| text(look_up(item, &column.path))));
    let titles = || columns.iter().map(|column| column.title.clone());
    match format {
        Format::Json => {
            let pick = |item: &Value| {
                let fields = columns.iter().map(|column| (column.title.clone(), look_up(item, &column.path).clone()));
                Value::Object(fields.collect::<Map<_, _>>())
            };
            let picked: Vec<Value> = items.iter().map(pick).collect();
            format!("{}\n", serde_json::to_string_pretty(&picked).unwrap_or_default())
        }
        Format::Table => table(items, columns, terminal::width()),
        Format::Csv => lines(titles().collect(), rows().map(|row| row.map(|text| quoted(&text)).collect()), ","),
        Format::Tabs => lines(titles().collect(), rows().map(|row| row.map(|text| visible(&text)).collect()), "\t"),
    }
}

/// Formats a table, and wraps its cells if it is wider than `width`.
pub(crate) fn table(items: &[Value], columns: &[Column], width: Option<u16>) -> String {
    let mut table = filled(items, columns);
    if let Some(width) = width {
        table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    }
    format!("{table}\n")
}

/// Returns the width of each column of a table, with its padding and its left border.
pub(crate) fn widths(items: &[Value], columns: &[Column]) -> Vec<usize> {
    filled(items, columns).column_max_content_widths().into_iter().map(|width| usize::from(width) + 3).collect()
}

fn filled(items: &[Value], columns: &[Column]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_header(columns.iter().map(|column| &column.title));
    for item in items {
        table.add_row(columns.iter().map(|column| visible(&text(look_up(item, &column.path)))));
    }
    table
}

fn lines(titles: Vec<String>, rows: impl Iterator<Item = Vec<String>>, between: &str) -> String {
    std::iter::once(titles).chain(rows).map(|row| row.join(between) + "\n").collect()
}

fn quoted(text: &str) -> String {
    let text = laid_out(&guarded(text));
    if text.contains([',', '"', '\n', '\t']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// Puts a `'` before a text that a spreadsheet would take for a formula, in quotes or not. Numbers stay as they are. A
/// text that begins with a `'` gets another one, so that a program can undo this.
pub(crate) fn guarded(text: &str) -> Cow<'_, str> {
    let is_read_as_more = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    let is_number = || text.parse::<f64>().is_ok();
    if text.starts_with('\'') || is_read_as_more && !is_number() { format!("'{text}").into() } else { text.into() }
}

/// Returns the value at a path, which is keys of JSON objects with dots between.
pub(crate) fn look_up<'a>(item: &'a Value, path: &str) -> &'a Value {
    path.split('.').fold(item, |value, key| &value[key])
}

/// Returns the items of a JSON array, and none for any other value.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A JSON value as the text of a cell.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().map(text).collect::<Vec<_>>().join(", ")
        }
        Value::Object(fields) if fields.is_empty() => String::new(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn items() -> Vec<Value> {
        vec![json!({"name": "a,b", "n": 1, "in": {"k": "v"}}), json!({"name": "c", "tags": ["x", "y"]})]
    }

    #[test]
    fn lists_are_printed_in_each_format() {
        let columns = columns(&["name", "n", "in.k"]);
        assert_eq!(list(&items(), &columns, Format::Tabs), "name\tn\tin.k\na,b\t1\tv\nc\t\t\n");
        assert_eq!(list(&items(), &columns, Format::Csv), "name,n,in.k\n\"a,b\",1,v\nc,,\n");
        let read: Value = serde_json::from_str(&list(&items(), &columns, Format::Json)).unwrap();
        assert_eq!(read[0], json!({"name": "a,b", "n": 1, "in.k": "v"}));
        assert!(list(&items(), &columns, Format::Table).contains("a,b"));
    }

    /// What a client may call a queue, with `\u{1b}`, C1's `\u{9b}` and an override of direction.
    const NAME: &str = "a\u{1b}[2J\u{9b}31m\u{202e}\r\tb";

    #[test]
    fn a_name_cannot_move_the_cursor_of_who_lists_it() {
        let items = [json!({"name": NAME, "tags": [NAME], "arguments": {"x": NAME}})];
        let columns = columns(&["name", "tags", "arguments"]);
        for format in [Format::Table, Format::Csv, Format::Tabs] {
            let shown = list(&items, &columns, format);
            assert!(shown.contains("a\\u001b[2J\\u009b31m\\u202e\\r"), "{shown}");
            assert!(!shown.contains(['\u{1b}', '\u{9b}', '\u{202e}', '\r']), "{shown:?}");
        }
        assert_eq!(list(&items, &columns, Format::Tabs).lines().nth(1).unwrap().matches('\t').count(), 2);
        let read: Value = serde_json::from_str(&list(&items, &columns, Format::Json)).unwrap();
        assert_eq!(read[0], items[0]);
    }

    #[test]
    fn formulas_stay_text_in_a_spreadsheet_and_a_program_can_read_the_name() {
        for (name, cell) in [
            ("=1+1", "'=1+1"),
            ("=HYPERLINK(\"http://h\",\"a\")", "\"'=HYPERLINK(\"\"http://h\"\",\"\"a\"\")\""),
            ("@sum", "'@sum"),
            ("-x", "'-x"),
            (" +x", "' +x"),
            ("\t=x", "\"'\t=x\""),
            ("'x", "''x"),
            ("a=b", "a=b"),
            ("-1", "-1"),
            ("a\nb", "\"a\nb\""),
        ] {
            let shown = list(&[json!({"name": name})], &columns(&["name"]), Format::Csv);
            assert_eq!(shown, format!("name\n{cell}\n"));
            let guarded = guarded(name);
            assert_eq!(guarded.strip_prefix('\'').unwrap_or(&guarded), name);
        }
        assert_eq!(list(&[json!({"n": -5})], &columns(&["n"]), Format::Csv), "n\n-5\n");
    }

    #[test]
    fn wide_letters_keep_the_columns_in_line() {
        let items =
            ["orders", "注文", "주문", "🐇", "e\u{301}", "\u{1b}[31m"].map(|name| json!({"name": name, "n": 1}));
        let shown = list(&items, &columns(&["name", "n"]), Format::Table);
        // Where the second column begins, in cells of a terminal.
        let width = |letter: char| match letter {
            '\u{301}' => 0,
            '注' | '文' | '주' | '문' | '🐇' => 2,
            _ => 1,
        };
        let rows = shown.lines().filter(|line| line.contains('┆'));
        let starts: Vec<usize> = rows.map(|line| line.chars().take_while(|c| *c != '┆').map(width).sum()).collect();
        assert_eq!(starts.len(), 7, "{shown}");
        assert!(starts.iter().all(|start| *start == starts[0]), "{starts:?}\n{shown}");
    }

    #[test]
    fn cells_show_what_people_read() {
        assert_eq!(text(&json!(["x", "y"])), "x, y");
        assert_eq!(text(&json!({})), "");
        assert_eq!(text(&json!(true)), "true");
    }
}
