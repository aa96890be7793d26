//! Changes a received message into the one that is published: its format, its route, and RabbitMQ's headers.

use std::sync::Arc;

use message::{BasicProperties, Format, Stored};
use replication::clock;
use routing::{HopLimit, Site};
use types::{FieldTable, FieldValue, RecordError, ShortStr};

use crate::{
    Kind,
    end::{Delivery, End},
    run::Link,
    spec::{Protocol, Spec, Target},
    tables::{self, text},
};

const OFFSET: &str = "x-stream-offset";
const DELIVERY_COUNT: &str = "x-delivery-count";
const MARK: &str = "x-shovel-mark";
const SHOVELLED: &str = "x-shovelled";
/// The most entries of a header that grows with each move. Nothing else stops a circle of shovels or queues.
const MOVES_MAX: usize = 32;

type HeaderEdits = Vec<(&'static str, Option<FieldValue>)>;

#[derive(Debug)]
pub(crate) struct Rewriter {
    spec: Arc<Spec>,
    kind: Kind,
    /// The format that the destination or the edits need; `None` if any will do.
    format: Option<Format>,
    /// The link's entry in `x-shovelled` or `x-received-from`, as far as it is the same for all messages.
    entry: FieldTable,
}

/// The headers of a message that concern the link itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    pub(crate) offset: Option<u64>,
    pub(crate) has_skipped_mark: bool,
}

impl Rewriter {
    pub(crate) fn new(link: &Link, source: &End) -> Self {
        let (spec, kind) = (Arc::clone(&link.spec), link.id.kind);
        let [from, to] = spec.ends();
        let mut entry = tables::of([("uri", text(&source.uri)), (from.names[0].0, text(&from.names[0].1))]);
        match kind {
            Kind::Queue => {}
            Kind::Exchange => entry.0.extend(site_fields(&source.site).0),
            Kind::Shovel => {
                entry = tables::of([
                    ("shovelled-by", text(&link.node.config.cluster_name)),
                    ("shovel-type", text("dynamic")),
                    ("shovel-name", text(&link.id.name)),
                    ("shovel-vhost", text(&link.id.vhost)),
                    ("src-uri", text(&source.uri)),
                    ("dest-uri", text(&to.uri)),
                ]);
                for (side, end) in [("src", from), ("dest", to)] {
                    let named = |(what, name): (&str, _)| {
                        (ShortStr::truncated(&format!("{side}-{}", what.replace('_', "-"))), text(name))
                    };
                    entry.0.extend(end.names.into_iter().map(named));
                }
            }
        }
        let needs_tables = kind != Kind::Shovel || spec.edits.adds_forward_headers;
        let format = match spec.to.protocol {
            Protocol::Amqp10 => Some(Format::Amqp10),
            _ => (needs_tables || spec.to.local_vhost().is_none()).then_some(Format::Amqp091),
        };
        Rewriter { spec, kind, format, entry }
    }

    pub(crate) fn apply(&self, delivery: &mut Delivery) -> Found {
        let [offset, count, mark] = delivery.stored.find_headers([OFFSET, DELIVERY_COUNT, MARK]);
        let found = Found {
            offset: offset.as_ref().and_then(|offset| offset.as_i64()?.try_into().ok()),
            has_skipped_mark: mark.is_some() && mark == self.spec.edits.skipped_mark.as_ref().map(text),
        };
        // These describe the delivery, not the message.
        let edits = [(OFFSET, offset), (DELIVERY_COUNT, count)]
            .into_iter()
            .filter_map(|(name, value)| value.map(|_| (name, None)));
        // A message with damaged properties goes on as it is, so that the destination refuses it and the status names it.
        self.edit(delivery, edits.collect()).ok();
        let message = &mut delivery.stored.message;
        match &self.spec.target {
            Target::Queue { keeps_routing: true, .. } | Target::Address(_) => {}
            Target::Queue { queue, .. } => {
                (message.exchange, message.routing_key) = (ShortStr::EMPTY, queue.name.clone())
            }
            Target::Exchange { name, key } => {
                name.iter().for_each(|name| message.exchange.clone_from(name));
                key.iter().for_each(|key| message.routing_key.clone_from(key));
            }
        }
        found
    }

    fn edit(
        &self,
        Delivery { stored, is_redelivered, .. }: &mut Delivery,
        mut headers: HeaderEdits,
    ) -> Result<(), RecordError> {
        let Spec { edits, target, to, .. } = &*self.spec;
        let has_user_id = || {
            stored.view().may_have_options() && stored.view().options().is_ok_and(|options| options.user_id.is_some())
        };
        if edits.properties.is_some() || (edits.clears_user_id && has_user_id()) {
            stored.convert(Format::Amqp091)?;
            let mut properties = BasicProperties::decode(stored.message.properties.clone()).map_err(|_| RecordError)?;
            properties.user_id.take_if(|_| edits.clears_user_id);
            stored.message.properties =
                overwritten(properties, edits.properties.as_deref().cloned().unwrap_or_default()).to_bytes();
        }
        self.format.map_or(Ok(()), |format| stored.convert(format))?;
        let would_route_cc_again = match target {
            Target::Queue { .. } => to.local_vhost().is_none(),
            Target::Exchange { key, .. } => key.is_some(),
            Target::Address(_) => true,
        };
        if would_route_cc_again {
            stored.disable_cc()?;
        }
        match self.kind {
            Kind::Shovel => self.add_shovel_headers(stored, &mut headers),
            Kind::Exchange | Kind::Queue => self.add_federation_headers(stored, *is_redelivered, &mut headers),
        }
        if headers.is_empty() { Ok(()) } else { stored.edit_headers(headers) }
    }

    fn add_shovel_headers(&self, stored: &Stored, headers: &mut HeaderEdits) {
        let edits = &self.spec.edits;
        if edits.adds_forward_headers && stored.format == Format::Amqp10 {
            let names = ["x-opt-shovelled-by", "x-opt-shovel-type", "x-opt-shovel-name"];
            headers.extend(names.map(|name| (name, self.entry.get(name.trim_start_matches("x-opt-")).cloned())));
        } else if edits.adds_forward_headers {
            let [earlier] = stored.find_headers([SHOVELLED]);
            let entries = [FieldValue::Table(self.entry.clone())].into_iter().chain(tables::items(earlier));
            headers.push((SHOVELLED, Some(FieldValue::Array(entries.take(MOVES_MAX).collect()))));
        }
        if edits.adds_timestamp {
            headers.push(("x-shovelled-timestamp", Some(FieldValue::I64((clock::now().0 / 1000).cast_signed()))));
        }
        headers.extend(edits.mark.as_ref().map(|mark| (MARK, Some(text(mark)))));
    }

    fn add_federation_headers(&self, stored: &Stored, is_redelivered: bool, headers: &mut HeaderEdits) {
        let [earlier, original] = stored.find_headers([HopLimit::HEADER, "x-original-exchange"]);
        let (mut entries, mut entry) = (tables::items(earlier), self.entry.clone());
        tables::set(&mut entry, "redelivered", FieldValue::Bool(is_redelivered));
        if self.kind == Kind::Queue {
            let mut visits = 0;
            entries.retain(|other| match other {
                FieldValue::Table(other) if ["uri", "queue"].iter().all(|name| other.get(name) == entry.get(name)) => {
                    visits = other.get("visit-count").and_then(FieldValue::as_i64).unwrap_or(1);
                    false
                }
                _ => true,
            });
            entries.truncate(MOVES_MAX - 1);
            tables::set(&mut entry, "visit-count", FieldValue::I64(visits.saturating_add(1)));
            if original.is_none() {
                headers.push(("x-original-exchange", Some(FieldValue::LongStr(stored.message.exchange.bytes()))));
                headers.push(("x-original-routing-key", Some(FieldValue::LongStr(stored.message.routing_key.bytes()))));
            }
        }
        entries.insert(0, FieldValue::Table(entry));
        headers.push((HopLimit::HEADER, Some(FieldValue::Array(entries))));
    }
}

/// Returns the fields by which [`Site::is_among`] finds a site.
pub(crate) fn site_fields(site: &Site) -> FieldTable {
    let mut fields = tables::of([("cluster-name", text(&site.cluster_name)), ("vhost", text(&site.vhost))]);
    tables::set(&mut fields, "cluster-id", site.cluster_id.as_ref().map(text));
    fields
}

fn overwritten(old: BasicProperties, new: BasicProperties) -> BasicProperties {
    BasicProperties {
        content_type: new.content_type.or(old.content_type),
        content_encoding: new.content_encoding.or(old.content_encoding),
        headers: new.headers.or(old.headers),
        delivery_mode: new.delivery_mode.or(old.delivery_mode),
        priority: new.priority.or(old.priority),
        correlation_id: new.correlation_id.or(old.correlation_id),
        reply_to: new.reply_to.or(old.reply_to),
        expiration: new.expiration.or(old.expiration),
        message_id: new.message_id.or(old.message_id),
        timestamp: new.timestamp.or(old.timestamp),
        type_: new.type_.or(old.type_),
        user_id: new.user_id.or(old.user_id),
        app_id: new.app_id.or(old.app_id),
        cluster_id: new.cluster_id.or(old.cluster_id),
    }
}
