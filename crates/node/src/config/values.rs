//! From what somebody wrote to a value of the setting's type. Files, variables and flags take the same forms.

use std::path::Path;

use anyhow::{Context, bail};
use toml::{Table, Value};

use super::{Config, address, nesting, quantity};

/// Settings whose values are lists of tables, given as TOML.
const TABLES: [&str; 3] = ["default_limits.vhosts", "default_policies.operator", "management.oauth_resource_servers"];
/// Settings whose values are lists of paths.
const PATHS: [&str; 3] = ["tls.revoked", "tls.other_certificates", "peer_tls.revoked"];

/// The value of the setting `section.key` whose default is given, in the type of that default.
///
/// # Errors
/// When it cannot be meant for this setting.
pub(crate) fn typed(name: &str, default: &Value, value: Value) -> anyhow::Result<Value> {
    let typed = match (default, value) {
        (Value::Array(_), value) if TABLES.contains(&name) => tables(value)?,
        (Value::Array(_), value) if name == "cluster.nodes" => nodes(value)?,
        (Value::Array(_), Value::String(text)) => words(name, &text)?,
        (Value::Array(_), Value::Array(items)) => {
            let lists = items.iter().map(|item| words(name, item.as_str().context("it must be a list of strings")?));
            let lists: Vec<_> = lists.collect::<anyhow::Result<_>>()?;
            Value::Array(lists.into_iter().flat_map(|list| list.as_array().cloned().unwrap_or_default()).collect())
        }
        (Value::String(_), Value::Array(items)) if address::usual_port(name).is_some() => {
            let items: Option<Vec<_>> = items.iter().map(Value::as_str).collect();
            scalar(name, default, &items.context("it must be a list of strings")?.join(","))?
        }
        (_, Value::String(text)) => scalar(name, default, &text)?,
        (_, value @ (Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_))) => {
            scalar(name, default, &value.to_string())?
        }
        (_, Value::Array(_) | Value::Table(_)) => bail!("it must be a single value"),
    };
    accepted(name, typed)
}

/// One value, as text.
fn scalar(name: &str, default: &Value, text: &str) -> anyhow::Result<Value> {
    Ok(match default {
        Value::Integer(_) => Value::Integer(quantity::whole(name, unquoted(text))?),
        Value::Float(_) => Value::Float(quantity::fraction(unquoted(text))?),
        Value::Boolean(_) => Value::Boolean(quantity::switch(unquoted(text))?),
        _ => Value::String(match address::usual_port(name) {
            Some(port) => address::listed(name, unquoted(text), port)?,
            None => text.to_owned(),
        }),
    })
}

/// Without the quotes that files of variables leave around a value, and without spaces.
fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let inner = |quote: char| text.strip_prefix(quote).and_then(|text| text.strip_suffix(quote));
    inner('"').or_else(|| inner('\'')).unwrap_or(text).trim()
}

/// A list of texts, or of addresses.
fn words(name: &str, text: &str) -> anyhow::Result<Value> {
    let text = unquoted(text);
    let items: Vec<String> = match address::usual_port(name) {
        Some(port) => address::split(text).map(|item| address::whole(item, port)).collect::<Result<_, _>>()?,
        // Names of users may have spaces.
        None if matches!(name, "defaults.loopback_users" | "management.basic_auth_users") => {
            text.split([',', ';']).map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
        }
        // A space separates paths, unless it is part of the path of an existing file.
        None if PATHS.contains(&name) => {
            let items = text.split([',', ';']).map(str::trim);
            let paths = items
                .flat_map(|item| if Path::new(item).is_file() { vec![item] } else { address::split(item).collect() });
            paths.map(str::to_owned).collect()
        }
        None => address::split(text).map(str::to_owned).collect(),
    };
    Ok(Value::Array(items.into_iter().map(Value::String).collect()))
}

/// `cluster.nodes`: `name=host:port` with separators between, the same as a list, a table of names and addresses, or TOML's own list of tables.
fn nodes(value: Value) -> anyhow::Result<Value> {
    let entry = |name: &str, peer: &str| -> anyhow::Result<Value> {
        let port = address::usual_port("cluster.nodes").context("nodes have a usual port")?;
        let peer = address::whole(peer.trim(), port).with_context(|| format!("node '{name}'"))?;
        Ok(Value::Table(Table::from_iter([
            ("name".to_owned(), Value::String(name.to_owned())),
            ("peer".to_owned(), Value::String(peer)),
        ])))
    };
    let listed = |text: &str| -> anyhow::Result<Vec<Value>> {
        // Spaces may stand between nodes, and around the sign within one.
        let text = unquoted(text).split('=').map(str::trim).collect::<Vec<_>>().join("=");
        let items = address::split(&text).map(|item| {
            let (name, peer) = item.split_once('=').filter(|(name, _)| !name.is_empty()).with_context(|| {
                format!("'{item}' is not a valid entry: nodes are given as name=host:port, separated by commas")
            })?;
            entry(name, peer)
        });
        items.collect()
    };
    let items = match value {
        Value::String(text) => listed(&text)?,
        Value::Table(table) => {
            let peer =
                |peer: &Value| peer.as_str().context("nodes are given as name = \"host:port\"").map(str::to_owned);
            table.iter().map(|(name, value)| entry(name, &peer(value)?)).collect::<anyhow::Result<_>>()?
        }
        Value::Array(items) => {
            let mut all = Vec::new();
            for item in items {
                match (
                    item.as_str(),
                    item.get("name").and_then(Value::as_str),
                    item.get("peer").and_then(Value::as_str),
                ) {
                    (Some(text), _, _) => all.extend(listed(text)?),
                    (None, Some(name), Some(peer)) if item.as_table().is_some_and(|item| item.len() == 2) => {
                        all.push(entry(name, peer)?);
                    }
                    // What is wrong with it is told when it is read as an entry.
                    (None, _, _) => all.push(item),
                }
            }
            all
        }
        _ => bail!("nodes are given as name=host:port, separated by commas"),
    };
    Ok(Value::Array(items))
}

fn tables(value: Value) -> anyhow::Result<Value> {
    let Value::String(text) = value else { return Ok(value) };
    let text = format!("list = {text}");
    nesting::check(&text)?;
    let table: Table = toml::from_str(&text).context("it must be a list in TOML syntax")?;
    table.get("list").filter(|value| value.is_array()).cloned().context("it must be a list")
}

/// The value, if the configuration takes it for this setting.
fn accepted(name: &str, value: Value) -> anyhow::Result<Value> {
    let (section, key) = name.split_once('.').context("a key has a section")?;
    let read = |value: Value| {
        let keys = Table::from_iter([(key.to_owned(), value)]);
        Table::from_iter([(section.to_owned(), Value::Table(keys))]).try_into::<Config>()
    };
    let Err(error) = read(value.clone()) else { return Ok(value) };
    let Value::Integer(number) = value else { bail!("{}", error.message()) };
    if number < 0 {
        bail!("{number} is below 0");
    }
    let limits =
        [i64::from(u16::MAX), i64::from(u32::MAX)].into_iter().filter(|most| read(Value::Integer(*most)).is_ok());
    match limits.max() {
        Some(most) => bail!("{number} is too large: it can be at most {most}"),
        None => bail!("{}", error.message()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value that the configuration has when this stands in a file.
    fn read(name: &str, written: &str) -> anyhow::Result<Value> {
        let (section, key) = name.split_once('.').unwrap();
        let value = toml::from_str::<Table>(&format!("value = {written}"))?["value"].clone();
        typed(name, &Table::try_from(Config::default())?[section][key], value)
    }

    #[test]
    fn nodes_are_taken_in_every_usual_form() {
        let expected =
            read("cluster.nodes", r#"[{name = "a", peer = "h1:25672"}, {name = "b", peer = "h2:2"}]"#).unwrap();
        for written in [
            r#""a=h1,b=h2:2""#,
            r#""a=h1:25672; b=h2:2""#,
            r#""a = h1:25672 b = h2:2""#,
            r#""'a=h1:25672,b=h2:2'""#,
            "\"\"\"\na=h1\nb=h2:2\n\"\"\"",
            r#"["a=h1", "b=h2:2"]"#,
            r#"["a=h1;b=h2:2"]"#,
            r#"{a = "h1", b = "h2:2"}"#,
        ] {
            assert_eq!(read("cluster.nodes", written).unwrap(), expected, "{written}");
        }
        for (written, said) in [
            (r#""h1:1,h2:2""#, "'h1:1'"),
            (r#""a=h1:x""#, "node 'a'"),
            (r#"[{name = "a"}]"#, "peer"),
            (r#"[{name = "a", peer = "h1:1", port = 1}]"#, "port"),
            ("3", "name=host:port"),
        ] {
            let error = format!("{:#}", read("cluster.nodes", written).unwrap_err());
            assert!(error.contains(said), "{written}: {error}");
        }
    }

    #[test]
    fn lists_are_taken_with_any_separator_and_as_one_text() {
        for written in
            [r#""PLAIN;AMQPLAIN""#, r#"["PLAIN AMQPLAIN"]"#, r#""PLAIN, AMQPLAIN""#, r#"["PLAIN", "AMQPLAIN"]"#]
        {
            assert_eq!(read("auth.mechanisms", written).unwrap().as_array().unwrap().len(), 2, "{written}");
        }
        let users = read("defaults.loopback_users", r#""guest;the boss""#).unwrap();
        assert_eq!(users.as_array().unwrap()[1].as_str(), Some("the boss"));
        assert_eq!(read("cluster.seeds", r#""h1;h2:2""#).unwrap().as_array().unwrap()[0].as_str(), Some("h1:25672"));
    }

    #[test]
    fn one_value_is_taken_as_a_text_or_as_a_number() {
        assert_eq!(read("limits.heartbeat_s", r#""30""#).unwrap(), Value::Integer(30));
        assert_eq!(read("limits.heartbeat_s", "30").unwrap(), Value::Integer(30));
        assert_eq!(read("memory.high_watermark", "1").unwrap(), Value::Float(1.0));
        assert_eq!(read("log.json", r#""yes""#).unwrap(), Value::Boolean(true));
        assert_eq!(read("defaults.password", "12345").unwrap(), Value::String("12345".to_owned()));
        assert_eq!(
            read("listen.amqp", r#"["127.0.0.1", "::1"]"#).unwrap(),
            Value::String("127.0.0.1:5672,[::1]:5672".to_owned())
        );
        for (name, written, said) in [
            ("limits.channel_max", "70000", "at most 65535"),
            ("limits.channel_max", "-1", "below 0"),
            ("limits.channel_max", "[1]", "a single value"),
            ("storage.memory_mb", "-5", "below 0"),
        ] {
            let error = read(name, written).unwrap_err().to_string();
            assert!(error.contains(said), "{name} = {written}: {error}");
        }
    }

    #[test]
    fn the_path_of_an_existing_file_may_have_spaces() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("revoked (copy 2).pem").display().to_string();
        std::fs::write(&file, "").unwrap();
        let paths = read("tls.revoked", &format!("['{file}', 'a.pem b.pem']")).unwrap();
        assert_eq!(paths, Value::from(vec![file.as_str(), "a.pem", "b.pem"]));
    }

    #[test]
    fn texts_stay_as_they_are() {
        assert_eq!(read("defaults.password", r#"" 'a; b' ""#).unwrap(), Value::String(" 'a; b' ".to_owned()));
    }
}
