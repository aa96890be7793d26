//! Reads the verb, the path and the body of a request to `/management`.

use amqp10_codec::Value;
use broker_core::request::{
    Binding, Call, DeclareExchange, DeclareQueue, DeleteExchange, DeleteQueue, Destination, Purge,
};
use bytes::Bytes;
use percent_encoding::percent_decode_str;
use types::{FieldTable, FieldValue, ShortStr};

use super::reply::Reply;

/// A request that was understood.
pub(super) enum Operation {
    /// Declares a queue or, passively, describes it.
    Queue(DeclareQueue),
    /// A call whose response is the reply.
    Call(Call),
    ListBindings(Binding),
    /// Removes the binding whose arguments have this hash.
    Unbind(Binding, String),
    SetToken(Bytes),
}

/// The fields of a body, a query or a binding's location.
struct Fields(FieldTable);

impl Operation {
    /// # Errors
    /// The reply, if the request is invalid.
    pub(super) fn parse(verb: Value<'_>, path: Value<'_>, body: Value<'_>) -> Result<Self, Reply> {
        let [verb, target] =
            [verb, path].map(|text| str::from_utf8(text.as_bytes().unwrap_or_default()).unwrap_or_default());
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        Ok(match (verb, path.split('/').take(5).collect::<Vec<_>>().as_slice()) {
            ("GET", ["", "queues", queue]) => {
                Operation::Queue(DeclareQueue { queue: name(queue)?, passive: true, ..DeclareQueue::default() })
            }
            ("PUT", ["", "queues", queue]) => Operation::Queue(Fields::of_body(body)?.queue(name(queue)?)?),
            ("DELETE", ["", "queues", queue]) => {
                Operation::Call(Call::DeleteQueue(DeleteQueue { queue: name(queue)?, ..DeleteQueue::default() }))
            }
            ("DELETE", ["", "queues", queue, "messages"]) => {
                Operation::Call(Call::Purge(Purge { queue: name(queue)?, no_wait: false }))
            }
            ("PUT", ["", "exchanges", exchange]) => {
                Operation::Call(Call::DeclareExchange(Fields::of_body(body)?.exchange(name(exchange)?)?))
            }
            ("DELETE", ["", "exchanges", exchange]) => Operation::Call(Call::DeleteExchange(DeleteExchange {
                exchange: name(exchange)?,
                ..Default::default()
            })),
            ("POST", ["", "bindings"]) => {
                let names = ["source", "destination_queue", "destination_exchange", "binding_key"];
                Operation::Call(Call::Bind(Fields::of_body(body)?.binding(names)?))
            }
            ("GET", ["", "bindings"]) => {
                let pairs =
                    form_urlencoded::parse(query.as_bytes()).map(|(key, value)| (key, value.into_owned().into()));
                Operation::ListBindings(Fields::of_pairs(pairs).binding(["src", "dstq", "dste", "key"])?)
            }
            ("DELETE", ["", "bindings", location]) => {
                let pairs = location.split(';').filter_map(|pair| pair.split_once('='));
                let fields = Fields::of_pairs(pairs.map(|(key, value)| (key, percent_decode_str(value).collect())));
                let hash = fields.text("args")?.unwrap_or_default().to_string_lossy();
                Operation::Unbind(fields.binding(["src", "dstq", "dste", "key"])?, hash)
            }
            ("PUT", ["", "auth", "tokens"]) => {
                let token = body.as_bytes().ok_or_else(|| bad("the body must be the token"))?;
                Operation::SetToken(Bytes::copy_from_slice(token))
            }
            _ => {
                let request = ShortStr::truncated(&format!("{verb} {target}"));
                return Err(bad(&format!("/management has no operation '{request}'")));
            }
        })
    }
}

impl Fields {
    fn of_body(body: Value<'_>) -> Result<Self, Reply> {
        let table = if body == Value::Null { Some(FieldTable::default()) } else { message::table_of(body) };
        table.map(Fields).ok_or_else(|| bad("the body must be a map"))
    }

    fn of_pairs(pairs: impl Iterator<Item = (impl AsRef<str>, Bytes)>) -> Self {
        let fields = pairs.map(|(key, value)| (ShortStr::truncated(key.as_ref()), FieldValue::LongStr(value)));
        Fields(FieldTable(fields.collect()))
    }

    fn get(&self, name: &str) -> Option<&FieldValue> {
        self.0.get(name).filter(|value| **value != FieldValue::Void)
    }

    fn flag(&self, name: &str, default: bool) -> Result<bool, Reply> {
        match self.get(name) {
            None => Ok(default),
            Some(FieldValue::Bool(is_set)) => Ok(*is_set),
            Some(_) => Err(bad(&format!("'{name}' must be a boolean"))),
        }
    }

    fn text(&self, name: &str) -> Result<Option<ShortStr>, Reply> {
        let text = |value: &FieldValue| match value {
            FieldValue::LongStr(text) => ShortStr::from_bytes(text.clone()).ok(),
            _ => None,
        };
        let invalid = || bad(&format!("'{name}' must be a string of at most 255 bytes"));
        self.get(name).map(|value| text(value).ok_or_else(invalid)).transpose()
    }

    fn arguments(&self) -> Result<FieldTable, Reply> {
        match self.get("arguments") {
            None => Ok(FieldTable::default()),
            Some(FieldValue::Table(arguments)) => Ok(arguments.clone()),
            Some(_) => Err(bad("'arguments' must be a map")),
        }
    }

    fn queue(&self, queue: ShortStr) -> Result<DeclareQueue, Reply> {
        Ok(DeclareQueue {
            queue,
            durable: self.flag("durable", true)?,
            exclusive: self.flag("exclusive", false)?,
            auto_delete: self.flag("auto_delete", false)?,
            arguments: self.arguments()?,
            ..DeclareQueue::default()
        })
    }

    fn exchange(&self, exchange: ShortStr) -> Result<DeclareExchange, Reply> {
        Ok(DeclareExchange {
            exchange,
            kind: self.text("type")?.unwrap_or(const { ShortStr::from_static("direct") }),
            durable: self.flag("durable", true)?,
            auto_delete: self.flag("auto_delete", false)?,
            internal: self.flag("internal", false)?,
            arguments: self.arguments()?,
            ..DeclareExchange::default()
        })
    }

    fn binding(&self, [source, queue, exchange, key]: [&str; 4]) -> Result<Binding, Reply> {
        let destination = match (self.text(queue)?, self.text(exchange)?) {
            (Some(queue), None) if !queue.is_empty() => Destination::Queue(queue),
            (None, Some(exchange)) => Destination::Exchange(exchange),
            _ => return Err(bad(&format!("a binding needs either '{queue}' or '{exchange}'"))),
        };
        Ok(Binding {
            source: self.text(source)?.ok_or_else(|| bad(&format!("a binding needs '{source}'")))?,
            destination,
            routing_key: self.text(key)?.unwrap_or_default(),
            arguments: self.arguments()?,
            no_wait: false,
        })
    }
}

/// Decodes the name of a queue or an exchange. To the core, an empty one would mean the queue that was declared last.
fn name(segment: &str) -> Result<ShortStr, Reply> {
    let name: Bytes = percent_decode_str(segment).filter(|byte| !matches!(byte, b'\r' | b'\n')).collect();
    ShortStr::from_bytes(name)
        .ok()
        .filter(|name| !name.is_empty())
        .ok_or_else(|| bad("a name must have 1 to 255 bytes"))
}

fn bad(text: &str) -> Reply {
    Reply::refusal(400, text)
}
