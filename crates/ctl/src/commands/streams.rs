//! `quorate ctl streams`: streams with their publishers, consumers and stored offsets, and super streams.

use anyhow::{Context, Result};
use clap::{Subcommand, builder::NonEmptyStringValueParser};
use serde_json::{Value, json};

use super::arguments::VHOST;
use crate::{
    client::{Client, part},
    output::{self, Format, columns},
    tracking::{List, OFFSETS, PUBLISHING_IDS},
    units,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Streams {
    /// Lists streams
    List(Within),
    /// Lists the publishers that use the stream protocol
    Publishers(Within),
    /// Lists the consumers of streams with their lag, for both protocols
    Consumers(Within),
    /// Lists the stored offsets of a stream
    Offsets(Named),
    /// Lists the last publishing id of each named publisher of a stream
    PublishingIds(Named),
    /// Stores an offset for a consumer name
    SetOffset {
        #[command(flatten)]
        stream: Named,
        /// The name of the consumer or publisher
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        reference: String,
        /// The offset to store
        offset: u64,
    },
    /// Deletes a stored offset
    DeleteOffset(Entry),
    /// Deletes a publishing id; messages that its publisher sends again are then stored twice
    DeletePublishingId(Entry),
    /// Creates a super stream
    AddSuper {
        #[command(flatten)]
        stream: Named,
        /// Number of partitions
        #[arg(long, default_value_t = 3)]
        partitions: u32,
        /// Create one partition for each of these keys, separated by commas
        #[arg(long, conflicts_with = "partitions")]
        binding_keys: Option<String>,
        /// A JSON object such as {"x-max-age":"7D"}
        #[arg(long, default_value = "{}")]
        arguments: String,
    },
    /// Deletes a super stream with its partitions and their messages
    DeleteSuper(Named),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Within {
    /// Only those in this virtual host
    #[arg(long, short = 'p')]
    vhost: Option<String>,
    #[command(flatten)]
    view: View,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Named {
    /// The stream's name
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    name: String,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Entry {
    #[command(flatten)]
    stream: Named,
    /// The name of the consumer or publisher
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    reference: String,
    /// The reference is the hash of an entry that has no name
    #[arg(long)]
    hash: bool,
}

pub(super) fn act(client: &Client, command: &Streams, format: Format) -> Result<String> {
    let show = |items: &[Value], paths: &[&str]| -> Result<String> { Ok(output::list(items, &columns(paths), format)) };
    match command {
        Streams::List(within) => {
            let mut queues = within.list(client, "queues")?;
            queues.retain(|queue| queue["type"] == "stream");
            let paths =
                ["vhost", "name", "messages", "message_bytes", "first_offset", "next_offset", "consumers", "leader"];
            return within.view.show(&queues, &paths, format);
        }
        Streams::Publishers(within) => {
            let paths = ["queue.vhost", "queue.name", "reference", "published", "confirmed", "connection_details.name"];
            return within.view.show(&within.list(client, "stream/publishers")?, &paths, format);
        }
        Streams::Consumers(within) => {
            let all = consumers(&within.list(client, "consumers")?, &within.list(client, "stream/consumers")?);
            let paths = ["vhost", "stream", "name", "protocol", "state", "offset", "offset_lag", "connection"];
            return within.view.show(&all, &paths, format);
        }
        Streams::Offsets(Named { name, vhost }) => {
            return show(&OFFSETS.read(client, vhost, name)?, &["name", "hash", "offset", "offset_lag"]);
        }
        Streams::PublishingIds(Named { name, vhost }) => {
            return show(&PUBLISHING_IDS.read(client, vhost, name)?, &["name", "hash", "publishing_id"]);
        }
        Streams::SetOffset { stream: Named { name, vhost }, reference, offset } => {
            client.put(&format!("{}/{}", OFFSETS.path(vhost, name), part(reference)), &json!({"offset": offset}))?;
        }
        Streams::DeleteOffset(entry) => client.delete(&entry.path(OFFSETS), None)?,
        Streams::DeletePublishingId(entry) => client.delete(&entry.path(PUBLISHING_IDS), None)?,
        Streams::AddSuper { stream, partitions, binding_keys, arguments } => {
            let mut body = match binding_keys {
                Some(keys) => json!({"binding-keys": keys}),
                None => json!({"partitions": partitions}),
            };
            body["arguments"] = serde_json::from_str(arguments).context("arguments is not JSON")?;
            units::resolve(&mut body["arguments"]);
            client.put(&stream.super_stream(), &body)?;
        }
        Streams::DeleteSuper(stream) => client.delete(&stream.super_stream(), None)?,
    }
    Ok(String::new())
}

impl Within {
    fn list(&self, client: &Client, kind: &str) -> Result<Vec<Value>> {
        let path = self.vhost.as_ref().map_or_else(|| kind.to_owned(), |vhost| format!("{kind}/{}", part(vhost)));
        Ok(client.get(&path)?.as_array().cloned().unwrap_or_default())
    }
}

impl Named {
    fn super_stream(&self) -> String {
        format!("stream/super-streams/{}/{}", part(&self.vhost), part(&self.name))
    }
}

impl Entry {
    fn path(&self, list: List) -> String {
        let query = if self.hash { "?hash=true" } else { "" };
        format!("{}/{}{query}", list.path(&self.stream.vhost, &self.stream.name), part(&self.reference))
    }
}

/// Merges the AMQP consumers that read a stream with the subscriptions of the stream protocol.
fn consumers(over_amqp: &[Value], subscriptions: &[Value]) -> Vec<Value> {
    let row = |consumer: &Value, protocol: &str, name: &Value, connection: &Value| {
        json!({
            "vhost": consumer["queue"]["vhost"], "stream": consumer["queue"]["name"], "name": name, "protocol": protocol,
            "state": consumer["activity_status"], "offset": consumer["offset"], "offset_lag": consumer["offset_lag"],
            "connection": connection,
        })
    };
    let over_amqp = over_amqp.iter().filter(|one| one.get("offset").is_some());
    let over_amqp = over_amqp.map(|one| {
        // A node of a release without AMQP 1.0 does not name the protocol.
        let protocol = one["protocol"].as_str().unwrap_or("AMQP 0-9-1");
        row(one, protocol, &one["consumer_tag"], &one["channel_details"]["connection_name"])
    });
    let subscriptions = subscriptions
        .iter()
        .map(|one| row(one, "stream", &one["properties"]["name"], &one["connection_details"]["name"]));
    over_amqp.chain(subscriptions).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::commands::{Args, Topic};

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    fn parse(line: &str) -> Result<Streams, clap::Error> {
        let Topic::Streams(command) = Cli::try_parse_from(line.split(' '))?.args.topic else { panic!("{line}") };
        Ok(command)
    }

    #[test]
    fn an_entry_is_named_by_its_reference_or_its_hash() {
        for (line, expected) in [
            ("ctl --vhost v streams delete-offset s a/b", "quorate/streams/v/s/offsets/a%2Fb"),
            ("ctl streams delete-offset s 00ff --hash", "quorate/streams/%2F/s/offsets/00ff?hash=true"),
        ] {
            let Streams::DeleteOffset(entry) = parse(line).unwrap() else { panic!("{line}") };
            assert_eq!(entry.path(OFFSETS), expected);
        }
    }

    #[test]
    fn a_super_stream_has_a_number_of_partitions_or_binding_keys() {
        assert!(parse("ctl streams add-super s --binding-keys a,b").is_ok());
        assert!(parse("ctl streams add-super s --binding-keys a,b --partitions 2").is_err());
    }

    #[test]
    fn an_empty_name_is_refused() {
        for line in ["ctl streams add-super ", "ctl streams set-offset s  1", "ctl streams delete-offset s "] {
            assert_eq!(parse(line).unwrap_err().kind(), clap::error::ErrorKind::InvalidValue, "{line}");
        }
    }

    #[test]
    fn consumers_of_queues_are_not_listed_with_those_of_streams() {
        let over_amqp = [
            json!({"consumer_tag": "of a queue"}),
            json!({"consumer_tag": "tag", "offset": null, "offset_lag": 7}),
            json!({"consumer_tag": "link", "protocol": "AMQP 1-0", "offset": 1, "offset_lag": 2}),
        ];
        let all = consumers(&over_amqp, &[json!({"properties": {"name": "billing"}, "offset_lag": 0})]);
        let shown = output::list(&all, &columns(&["name", "protocol", "offset_lag"]), Format::Csv);
        assert_eq!(shown, "name,protocol,offset_lag\ntag,AMQP 0-9-1,7\nlink,AMQP 1-0,2\nbilling,stream,0\n");
    }
}
