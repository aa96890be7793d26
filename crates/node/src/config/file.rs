//! The file of settings: TOML, with errors that name the line and the setting that was meant.

use std::{ops::Range, path::Path};

use anyhow::{Context, bail};
use toml::{Spanned, Table, Value, de::DeTable};
use types::text::line_at;

use super::{nesting, rabbitmq, spelling, text, values};

/// The settings of a file, each of its type. `defaults` tells which there are.
///
/// # Errors
/// When the file cannot be read, or for the first thing in it that is no setting or no value of one.
pub(super) fn read(path: &Path, defaults: &Table) -> anyhow::Result<Table> {
    let text = text::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    settings(&text, defaults).with_context(|| format!("{} is not a valid configuration", path.display()))
}

/// Returns the settings in the text of a file, each of its type.
pub(super) fn settings(text: &str, defaults: &Table) -> anyhow::Result<Table> {
    if let Some(told) = rabbitmq::recognise(text) {
        bail!(told);
    }
    nesting::check(text)?;
    let table: Table = toml::from_str(text).map_err(|error| with_hint(&error, text))?;
    let places = DeTable::parse(text)?;
    let mut settings = Table::new();
    for (section, keys) in table {
        let place = places.get_ref().get_key_value(section.as_str()).context("both have read the same text")?;
        let line = |span: Range<usize>| line_at(text.as_bytes(), span.start);
        let Some(known) = defaults.get(&section).and_then(Value::as_table) else {
            let what = if keys.is_table() { "section" } else { "setting" };
            bail!(
                "line {}: there is no {what} {section}, {}",
                line(place.0.span()),
                section_hint(&section, &keys, defaults)
            );
        };
        let Value::Table(keys) = keys else {
            bail!("line {}: {section} is a section; put its settings under [{section}]", line(place.0.span()));
        };
        let mut typed = Table::new();
        for (key, value) in keys {
            let name = format!("{section}.{key}");
            let at = place.1.get_ref().as_table().and_then(|keys| keys.get_key_value(key.as_str()));
            let line = line(at.map_or_else(|| place.0.span(), |(key, _): (&Spanned<_>, _)| key.span()));
            let Some(default) = known.get(&key) else {
                bail!("line {line}: there is no setting {name}, {}", spelling::hint(&name));
            };
            let value = values::typed(&name, default, value).with_context(|| format!("line {line}: {name}"))?;
            typed.insert(key, value);
        }
        settings.insert(section, Value::Table(typed));
    }
    Ok(settings)
}

/// TOML's error, and what is behind it as a rule.
fn with_hint(error: &toml::de::Error, text: &str) -> anyhow::Error {
    let line = error.span().and_then(|span| text.lines().nth(line_at(text.as_bytes(), span.start) - 1));
    let is_value = ["string", "number", "float", "integer", "mantissa", "digit", "newline", "value"];
    let is_unquoted = is_value.iter().any(|word| error.message().contains(word));
    let error = anyhow::Error::msg(error.to_string().trim_end().to_owned());
    match line.and_then(text::paste_hint) {
        Some(hint) => error.context(hint),
        None if is_unquoted => error.context("strings, addresses and numbers with units must be in quotes"),
        None => error,
    }
}

/// Which section was meant, or where the setting belongs.
fn section_hint(section: &str, keys: &Value, defaults: &Table) -> String {
    if let Some(known) = defaults.keys().find(|known| spelling::is_slip(section, known)) {
        return format!("did you mean {known}?");
    }
    match keys.as_table().and_then(|keys| keys.keys().next()) {
        Some(key) => format!("{} (for {key})", spelling::hint(&format!("{section}.{key}"))),
        None => spelling::hint(section),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;

    fn read(text: &str) -> Result<Table, String> {
        settings(text, &Table::try_from(Config::default()).unwrap()).map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn a_file_becomes_settings_of_their_types() {
        let table = read(
            "listen.amqp = \"10.0.0.1\"\n[limits]\nheartbeat_s = \"1min\"\n[[cluster.nodes]]\nname = \"a\"\npeer = \"h\"\n",
        );
        let table = table.unwrap();
        assert_eq!(table["listen"]["amqp"].as_str(), Some("10.0.0.1:5672"));
        assert_eq!(table["limits"]["heartbeat_s"].as_integer(), Some(60));
        assert_eq!(table["cluster"]["nodes"][0]["peer"].as_str(), Some("h:25672"));
    }

    #[test]
    fn deep_nesting_and_a_very_long_name_are_refused() {
        let opening = format!("{{{} = ", ["a"; 79].join("."));
        let deep = format!("node.name = {}1{}", opening.repeat(79), "}".repeat(79));
        assert!(read(&deep).unwrap_err().contains("at most 32 are allowed"));
        assert!(read(&format!("node.name = {}", "[".repeat(10_000))).is_err());
        assert!(
            read(&format!("node.{} = 1", "a".repeat(500_000))).unwrap_err().contains("no setting has a similar name")
        );
    }

    #[test]
    fn a_file_without_an_end_is_refused() {
        let error = super::read(Path::new("/dev/zero"), &Table::new()).unwrap_err();
        assert!(format!("{error:#}").contains("larger than 16 MiB"));
    }

    #[test]
    fn what_is_wrong_is_told_with_its_line_and_what_was_meant() {
        for (text, said) in [
            (
                "[node]\nname = \"a\"\nnodes = \"a=h\"\n",
                &["line 3: there is no setting node.nodes", "cluster.nodes", "[cluster]"][..],
            ),
            ("[node]\n\nnmae = \"a\"\n", &["line 3", "node.name"]),
            ("frame_max = 4096\n", &["line 1: there is no setting frame_max", "limits.frame_max", "[limits]"]),
            ("[limit]\nframe_max = 4096\n", &["line 1: there is no section limit", "limits"]),
            ("[queues]\nqueue_type = \"quorum\"\n", &["there is no section queues", "defaults.queue_type"]),
            ("node = \"a\"\n", &["line 1", "[node]"]),
            ("[limits]\n\nchannel_max = \"many\"\n", &["line 3: limits.channel_max", "'many'", "a whole number"]),
            ("[node]\nname = node1\n", &["line 2", "in quotes"]),
            ("[cluster]\nheal_after_ms = 10s\n", &["line 2", "in quotes"]),
            ("[listen]\namqp = 0.0.0.0:5672\n", &["line 2", "in quotes"]),
            ("[node]\nname = \u{201c}a\u{201d}\n", &["line 2", "in quotes"]),
            ("listeners.tcp.default = 5672\n", &["RabbitMQ", "listen.amqp", "quorate config convert"]),
            ("```toml\n[node]\n```\n", &["line 1", "Markdown"]),
            ("[node]\nname =\u{a0}\"a\"\n", &["line 2", "no-break space"]),
        ] {
            let error = read(text).unwrap_err();
            assert!(said.iter().all(|said| error.contains(said)), "{text}: {error}");
        }
    }
}
