//! Encodes the replies of `/management`.

use amqp10_codec::Value;
use broker_core::{
    Failure, FailureKind, QueueDescription,
    request::{Binding, Destination},
};
use bytes::{BufMut, Bytes, BytesMut};
use message::{
    amqp10::{SectionKind, put, put_list, put_map, put_section, put_string_array},
    put_table,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use sha2::{Digest, Sha256};
use types::{FieldTable, FieldValue, ShortStr};

/// All but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A status of HTTP, and an encoded value.
#[derive(Debug)]
pub(super) struct Reply {
    status: u16,
    body: Bytes,
}

/// Writes a map whose keys are strings.
#[derive(Default)]
struct Fields {
    count: usize,
    entries: BytesMut,
}

impl Fields {
    /// Adds a key, and returns the buffer to which its value has to be appended.
    fn key(&mut self, key: &str) -> &mut BytesMut {
        self.count += 1;
        put(&mut self.entries, Value::String(key.as_bytes()));
        &mut self.entries
    }

    fn text(&mut self, key: &str, text: &ShortStr) {
        put(self.key(key), Value::String(text.to_string_lossy().as_bytes()));
    }

    fn put(&self, out: &mut BytesMut) {
        put_map(out, self.count, |out| out.put_slice(&self.entries));
    }
}

impl Reply {
    /// Its body is null.
    pub(super) const NO_CONTENT: Reply = Reply { status: 204, body: Bytes::from_static(&[0x40]) };

    fn new(status: u16, write: impl FnOnce(&mut BytesMut)) -> Self {
        let mut body = BytesMut::new();
        write(&mut body);
        Reply { status, body: body.freeze() }
    }

    pub(super) fn refusal(status: u16, text: &str) -> Self {
        Reply::new(status, |out| put(out, Value::String(text.as_bytes())))
    }

    /// `not_found` is the status for a resource that does not exist, which for a binding is 400 in RabbitMQ.
    pub(super) fn of_failure(failure: &Failure, not_found: u16) -> Self {
        let status = match failure.kind {
            FailureKind::AccessRefused | FailureKind::NotAllowed => 403,
            FailureKind::NotFound => not_found,
            FailureKind::PreconditionFailed if failure.text.starts_with("inequivalent") => 409,
            FailureKind::PreconditionFailed | FailureKind::Locked | FailureKind::NotImplemented => 400,
            FailureKind::Internal => 503,
        };
        Reply::refusal(status, &failure.text)
    }

    pub(super) fn message_count(count: u64) -> Self {
        let mut fields = Fields::default();
        put(fields.key("message_count"), Value::Ulong(count));
        Reply::new(200, |out| fields.put(out))
    }

    pub(super) fn queue(status: u16, mut queue: QueueDescription, messages: u64, consumers: u32) -> Self {
        let mut fields = Fields::default();
        fields.text("name", &queue.name);
        fields.text("vhost", &queue.vhost);
        put(fields.key("durable"), Value::Bool(queue.durable));
        put(fields.key("auto_delete"), Value::Bool(queue.auto_delete));
        put(fields.key("exclusive"), Value::Bool(queue.exclusive));
        put(fields.key("type"), Value::String(queue.kind.as_bytes()));
        if queue.arguments.get("x-queue-type").is_none() {
            queue.arguments.push(ShortStr::from_static("x-queue-type"), FieldValue::LongStr(queue.kind.into()));
        }
        put_table(fields.key("arguments"), &queue.arguments);
        // RabbitMQ's clients need a string, so it is empty during an election.
        put(fields.key("leader"), Value::String(queue.leader.unwrap_or_default().as_bytes()));
        put_string_array(fields.key("replicas"), queue.replicas.iter().map(String::as_bytes));
        put(fields.key("message_count"), Value::Ulong(messages));
        put(fields.key("consumer_count"), Value::Uint(consumers));
        Reply::new(status, |out| fields.put(out))
    }

    /// Lists the bindings that differ from `binding` only in their arguments.
    pub(super) fn bindings(binding: &Binding, all_arguments: &[FieldTable]) -> Self {
        let (field, parameter, destination) = match &binding.destination {
            Destination::Queue(name) => ("destination_queue", "dstq", name),
            Destination::Exchange(name) => ("destination_exchange", "dste", name),
        };
        let [source, to, key] =
            [&binding.source, destination, &binding.routing_key].map(|name| percent_encode(name.as_bytes(), ENCODED));
        let put_binding = |out: &mut BytesMut, arguments: &FieldTable| {
            let mut fields = Fields::default();
            fields.text("source", &binding.source);
            fields.text(field, destination);
            fields.text("binding_key", &binding.routing_key);
            put_table(fields.key("arguments"), arguments);
            let location = format!("/bindings/src={source};{parameter}={to};key={key};args={}", hash_of(arguments));
            put(fields.key("location"), Value::String(location.as_bytes()));
            fields.put(out);
        };
        Reply::new(200, |out| {
            put_list(out, all_arguments.len(), |out| all_arguments.iter().for_each(|one| put_binding(out, one)));
        })
    }

    /// Returns the message. `correlation_id` is encoded.
    pub(super) fn encode(&self, correlation_id: &[u8]) -> Bytes {
        let (mut out, status) = (BytesMut::new(), self.status.to_string());
        put_list(put_section(&mut out, SectionKind::Properties), 6, |out| {
            for field in [Value::Null, Value::Null, Value::Null, Value::String(status.as_bytes()), Value::Null] {
                put(out, field);
            }
            out.put_slice(correlation_id);
        });
        let mut properties = Fields::default();
        put(properties.key("http:response"), Value::String(b"1.1"));
        properties.put(put_section(&mut out, SectionKind::ApplicationProperties));
        put_section(&mut out, SectionKind::Value).put_slice(&self.body);
        out.freeze()
    }
}

/// Returns the name of a binding's arguments in its location; empty for none.
pub(super) fn hash_of(arguments: &FieldTable) -> String {
    if arguments.is_empty() {
        return String::new();
    }
    let mut encoded = BytesMut::new();
    put_table(&mut encoded, arguments);
    hex::encode(Sha256::digest(&encoded))
}
