//! Prints the messages that `queues peek` and `messages search` have found.

use serde_json::Value;

use crate::{
    bytes,
    output::{self, Format, columns, look_up, text},
    terminal::{self, laid_out, visible},
};

/// The part of a body that a table shows. Unit: bytes.
const TABLE_BODY: u64 = 60;
/// The part of a body that a terminal shows. Unit: bytes.
const TERMINAL_BODY: u64 = 64 * 1024;
/// The fields that stand before a message's properties.
const HEAD: [&str; 10] = [
    "id",
    "origin",
    "origin_unverified",
    "delayed_until",
    "parked.reason",
    "parked.cause",
    "sender.user",
    "exchange",
    "routing_key",
    "payload_bytes",
];

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Bodies {
    /// Show at most this much of each body; by default 64KiB on a terminal, 60 bytes in a piped table, and otherwise all
    #[arg(long, value_name = "BYTES", value_parser = bytes::parsed)]
    truncate: Option<u64>,
}

impl Bodies {
    /// Returns how many bytes of each body to ask for.
    pub(super) fn bytes_max(&self, format: Format) -> u64 {
        self.truncate.unwrap_or_else(|| match (format, terminal::width()) {
            (Format::Table, Some(_)) => TERMINAL_BODY,
            (Format::Table, None) => TABLE_BODY,
            _ => u32::MAX.into(),
        })
    }

    /// Formats whole messages for a terminal and as JSON. The other formats have the columns `paths`.
    pub(super) fn show(&self, messages: &[Value], paths: &[&str], format: Format) -> String {
        match (format, terminal::width()) {
            (Format::Table, Some(_)) => {
                messages.iter().map(|message| whole(message, self.bytes_max(format))).collect::<Vec<_>>().join("\n")
            }
            (Format::Json, _) => {
                let with_columns = |message: &Value| {
                    let mut all = message.clone();
                    paths.iter().for_each(|path| all[path] = look_up(message, path).clone());
                    all
                };
                format!("{:#}\n", messages.iter().map(with_columns).collect::<Value>())
            }
            _ => output::list(messages, &columns(paths), format),
        }
    }
}

/// Formats a message with a line for each field. The body is indented, so that it cannot pose as another message.
fn whole(message: &Value, bytes_max: u64) -> String {
    let fields = |value: &'_ Value| value.as_object().cloned().unwrap_or_default();
    let mut properties = fields(&message["properties"]);
    let headers = properties.remove("headers").unwrap_or_default();
    let head = HEAD.map(|path| (path.to_owned(), text(look_up(message, path))));
    let lines = head
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .chain(properties.into_iter().map(|(name, value)| (name, text(&value))))
        // As JSON, since a selector tells 1 from '1'.
        .chain(fields(&headers).into_iter().map(|(name, value)| (format!("header {name}"), value.to_string())));
    let mut shown: String = lines.map(|(name, value)| visible(&format!("{name}: {value}")) + "\n").collect();
    shown += if message["payload_encoding"] == "base64" { "payload in base64" } else { "payload" };
    if message["payload_bytes"].as_u64() > Some(bytes_max) {
        shown += &format!(", cut at {bytes_max} bytes (see --truncate)");
    }
    shown + ":\n    " + &laid_out(&text(&message["payload"])).replace('\n', "\n    ") + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_body_cannot_pose_as_a_field() {
        let message = json!({
            "id": "7", "payload_bytes": 9, "payload": "a\nid: 8", "properties": {"type": "t\nid: 9", "headers": {"n": "1"}},
        });
        let expected = "id: 7\npayload_bytes: 9\ntype: t\\nid: 9\nheader n: \"1\"\n\
                        payload, cut at 7 bytes (see --truncate):\n    a\n    id: 8\n";
        assert_eq!(whole(&message, 7), expected);
    }
}
