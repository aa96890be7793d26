//! Asks what collectors of metrics, autoscalers and terraform ask, while messages flow, and looks for the fields that
//! they read. The requests are in `suites/collectors.txt`.

use std::{
    fs,
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use harness::http;
use serde_json::Value;

use super::Place;
use crate::{DEADLINE, report::Report};

/// The queue through which the messages flow, which `quorate perf` names.
const QUEUE: &str = "collected-0";
/// The header with which the first user logs in.
const LOGIN: &str = "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=";
/// The pause between two looks at figures that come late.
const POLL: Duration = Duration::from_millis(500);

/// A request, and the fields that its answer must have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Request {
    tool: String,
    path: String,
    fields: Vec<String>,
}

/// Asks the node whose HTTP API is at `address`; clients are at all `uris`.
///
/// # Errors
/// When the load cannot be started, or the node does not answer at all.
pub(super) fn run(place: &Place, broker: &Path, uris: &[String], address: &str, report: &mut Report) -> Result<()> {
    report.heading("what collectors ask of the HTTP API");
    let table = fs::read_to_string(place.suites.join("collectors.txt"))?;
    let _load = Load::start(broker, uris)?;
    let overview = ask(address, "/api/overview")?;
    let node = overview["node"].as_str().context("the overview names no node")?;
    // Figures come some seconds after the first message, for all requests at once.
    let begin = Instant::now();
    for request in parse(&table.replace("$QUEUE", QUEUE).replace("$NODE", node)) {
        let outcome = loop {
            let outcome = ask(address, &request.path).and_then(|answer| check(&answer, &request.fields));
            if outcome.is_ok() || begin.elapsed() > DEADLINE {
                break outcome;
            }
            thread::sleep(POLL);
        };
        report.record(&format!("{}: {}", request.tool, request.path), outcome);
    }
    Ok(())
}

fn parse(table: &str) -> Vec<Request> {
    let mut requests = Vec::<Request>::new();
    for line in table.lines().filter(|line| !line.starts_with('#')) {
        if let (Some(fields), Some(request)) = (line.strip_prefix(' '), requests.last_mut()) {
            request.fields.extend(fields.split_whitespace().map(str::to_owned));
        } else if let Some((tool, path)) = line.split_once(' ') {
            requests.push(Request { tool: tool.to_owned(), path: path.to_owned(), fields: Vec::new() });
        }
    }
    requests
}

pub(super) fn ask(address: &str, path: &str) -> Result<Value> {
    let (status, body) = http::get_with(address, path, &[LOGIN])?;
    ensure!(status == 200, "{status}: {}", body.chars().take(200).collect::<String>());
    serde_json::from_str(&body).context("the answer is no JSON")
}

/// Looks for all fields. The error names those that are missing or of another type.
fn check(answer: &Value, fields: &[String]) -> Result<()> {
    let wrong = fields.iter().filter(|field| {
        let (path, types) = field.split_once(':').unwrap_or((field, ""));
        let parts = path.replace('[', ".[");
        let parts = parts.split('.').filter(|part| !part.is_empty()).collect::<Vec<_>>();
        !holds(answer, &parts, types)
    });
    let wrong = wrong.map(String::as_str).collect::<Vec<_>>();
    ensure!(wrong.is_empty(), "not there, or of another type: {}", wrong.join(" "));
    Ok(())
}

/// Returns whether the document has a field at this path, with one of these types.
fn holds(value: &Value, path: &[&str], types: &str) -> bool {
    let Some((first, rest)) = path.split_first() else {
        return types.is_empty() || types.split(',').any(|name| is(value, name));
    };
    let Some(name) = first.strip_prefix('[').and_then(|name| name.strip_suffix(']')) else {
        return value.get(first).is_some_and(|value| holds(value, rest, types));
    };
    let mut items =
        value.as_array().into_iter().flatten().filter(|item| name.is_empty() || item["name"] == name).peekable();
    items.peek().is_some() && items.all(|item| holds(item, rest, types))
}

fn is(value: &Value, name: &str) -> bool {
    match name {
        "int" => value.is_i64() || value.is_u64(),
        "num" => value.is_number(),
        "text" => value.is_string(),
        "bool" => value.is_boolean(),
        "list" => value.is_array(),
        "map" => value.is_object(),
        "null" => value.is_null(),
        _ => false,
    }
}

/// Messages that flow until this is dropped.
#[derive(Debug)]
struct Load(Child);

impl Load {
    fn start(broker: &Path, uris: &[String]) -> Result<Self> {
        let mut command = Command::new(broker);
        command.args(["perf", "run", "--uri", &uris.join(","), "--queue-pattern", "collected-%d"]);
        command.args(["--rate", "50", "--seconds", "600"]).stdin(Stdio::null()).stdout(Stdio::null());
        Ok(Load(command.spawn().context("cannot start the load")?))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_table_has_requests_with_fields_of_known_types() {
        let requests = parse(include_str!("../../suites/collectors.txt"));
        assert!(requests.len() > 30 && requests.iter().all(|request| request.path.starts_with("/api/")));
        let types =
            requests.iter().flat_map(|request| &request.fields).filter_map(|field| Some(field.split_once(':')?.1));
        let known = ["int", "num", "text", "bool", "list", "map", "null"];
        assert!(types.flat_map(|types| types.split(',')).all(|name| known.contains(&name)));
    }

    #[test]
    fn fields_are_found_in_objects_and_lists_and_compared_with_their_types() {
        let items = json!([{"name": "x", "n": 1}, {"name": "y", "n": "no"}]);
        let answer = json!({"a": {"b": 1, "c": 1.5, "d": null}, "l": items, "e": []});
        let holds = |field: &str| check(&answer, &[field.to_owned()]).is_ok();
        for field in ["a.b:int", "a.b:num", "a.c:num", "a.d:int,null", "a", "l[].name:text", "l[x].n:int"] {
            assert!(holds(field), "{field}");
        }
        for field in ["a.c:int", "a.x", "a.d:int", "l[].n:int", "l[z].n:int", "e[].name", "a.b:bool"] {
            assert!(!holds(field), "{field}");
        }
    }
}
