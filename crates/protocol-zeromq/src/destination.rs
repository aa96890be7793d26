//! Finds a connection's destination in its login name, its metadata and the settings, and plans the calls that open it.

use broker_core::request::{self, Binding, Call, DeclareQueue, FindQueue, Prefetch, Purpose, Subscribe};
use percent_encoding::percent_decode;
use types::{FieldTable, FieldValue, ShortStr};
use zmtp_codec::{Peer, SocketType};

use crate::{
    Config,
    connection::Role,
    deliver::{Consumer, Mode},
    end::{Cause, End},
    publish::Publisher,
};

/// The bounds of a SUB socket's temporary queue, which is in memory.
const TEMPORARY_LIMITS: [(&str, i64); 2] = [("x-max-length", 100_000), ("x-max-length-bytes", 64 * 1024 * 1024)];

/// The names that a client has given.
#[derive(Debug, Default)]
pub(crate) struct Destination {
    pub(crate) vhost: Option<ShortStr>,
    queue: Option<ShortStr>,
    exchange: Option<ShortStr>,
    key: Option<ShortStr>,
}

impl Destination {
    /// Reads `[VHOST:]USER[?NAME=VALUE&...]`, and returns the user too. The metadata has the names that it leaves out.
    pub(crate) fn parse(login: &[u8], peer: &Peer) -> Result<(ShortStr, Self), End> {
        let (mut user, options) = split_at_last(login, b'?').unwrap_or((login, &[]));
        let mut named = Destination::default();
        for option in options.split(|byte| *byte == b'&').filter(|option| !option.is_empty()) {
            let found = named
                .fields()
                .into_iter()
                .find_map(|(name, field)| Some((field, option.strip_prefix(name.as_bytes())?.strip_prefix(b"=")?)));
            let (field, value) = found.ok_or_else(|| {
                Cause::Invalid.with("the user name has an unknown option: use vhost=, queue=, exchange= or key=")
            })?;
            *field = Some(short(percent_decode(value).collect())?);
        }
        if let (None, Some((vhost, rest))) = (&named.vhost, split_at_last(user, b':')) {
            (named.vhost, user) = (Some(short(vhost.to_vec())?), rest);
        }
        for (name, field) in named.fields().into_iter().filter(|(_, field)| field.is_none()) {
            *field = peer.property(&format!("X-{name}")).map(|value| short(value.to_vec())).transpose()?;
        }
        if [&named.queue, &named.exchange].into_iter().flatten().any(ShortStr::is_empty) {
            return Err(Cause::Invalid.with("the name of a queue or an exchange may not be empty"));
        }
        Ok((short(user.to_vec())?, named))
    }

    /// Returns what the connection does, and the calls that have to succeed first.
    pub(crate) fn plan(mut self, socket_type: SocketType, config: &Config) -> Result<(Role, Vec<Call>), End> {
        match (socket_type, &self.queue, &self.exchange) {
            (SocketType::Sub, _, None) | (SocketType::Pub, None, None) => self.exchange = Some(config.exchange.clone()),
            (SocketType::Pull, None, _) | (_, None, None) => self.queue.clone_from(&config.queue),
            _ => {}
        }
        if self.key.is_some() && self.exchange.is_none() {
            return Err(Cause::Invalid.with("a key needs an exchange"));
        }
        let publisher = |exchange, key| Role::Publisher(Publisher::new(socket_type, exchange, key));
        match (socket_type, self.queue.clone(), self.exchange.clone()) {
            (SocketType::Sub, None, _) => {
                let queue = ShortStr::truncated(&format!("zeromq-subscription-{:032x}", rand::random::<u128>()));
                Ok(self.plan_consumer(Mode::TemporarySub, queue, config))
            }
            (SocketType::Sub, Some(queue), _) => Ok(self.plan_consumer(Mode::DurableSub, queue, config)),
            (SocketType::Pull, Some(queue), _) => Ok(self.plan_consumer(Mode::Pull, queue, config)),
            (SocketType::Pull, None, _) | (_, None, None) => Err(Cause::Invalid
                .with("no queue is named: log in as USER?queue=NAME, send the property X-Queue, or set zeromq.queue")),
            (_, _, Some(exchange)) => Ok((publisher(exchange.clone(), self.key), vec![Call::CheckExchange(exchange)])),
            (_, Some(queue), None) => {
                Ok((publisher(ShortStr::EMPTY, Some(queue.clone())), find_or_declare(queue, Purpose::Publish)))
            }
        }
    }

    fn plan_consumer(self, mode: Mode, queue: ShortStr, config: &Config) -> (Role, Vec<Call>) {
        let is_temporary = mode == Mode::TemporarySub;
        let mut calls = if is_temporary {
            let limits = TEMPORARY_LIMITS.map(|(name, limit)| (ShortStr::from_static(name), FieldValue::I64(limit)));
            let (queue, arguments) = (queue.clone(), FieldTable(limits.into()));
            vec![Call::DeclareQueue(DeclareQueue { queue, exclusive: true, arguments, ..DeclareQueue::default() })]
        } else {
            find_or_declare(queue.clone(), Purpose::Consume)
        };
        calls.extend(self.exchange.map(|source| {
            Call::Bind(Binding {
                source,
                destination: request::Destination::Queue(queue.clone()),
                routing_key: self.key.unwrap_or_else(|| ShortStr::from_static("#")),
                arguments: FieldTable::default(),
                no_wait: false,
            })
        }));
        calls.push(Call::SetPrefetch(Prefetch { count: config.prefetch, is_shared: false }));
        calls.push(Call::Subscribe(Subscribe {
            consumer_tag: queue.clone(),
            queue,
            no_ack: is_temporary,
            ..Subscribe::default()
        }));
        (Role::Consumer(Consumer::new(mode)), calls)
    }

    fn fields(&mut self) -> [(&'static str, &mut Option<ShortStr>); 4] {
        [
            ("vhost", &mut self.vhost),
            ("queue", &mut self.queue),
            ("exchange", &mut self.exchange),
            ("key", &mut self.key),
        ]
    }
}

/// The second call is skipped if the first finds the queue.
fn find_or_declare(queue: ShortStr, purpose: Purpose) -> Vec<Call> {
    vec![
        Call::FindQueue(FindQueue { queue: queue.clone(), purpose }),
        Call::DeclareQueue(DeclareQueue { queue, durable: true, ..DeclareQueue::default() }),
    ]
}

fn split_at_last(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    text.iter().rposition(|byte| *byte == separator).map(|at| (&text[..at], &text[at + 1..]))
}

fn short(name: Vec<u8>) -> Result<ShortStr, End> {
    let name = ShortStr::from_bytes(name.into())
        .ok()
        .filter(|name| name.as_str().is_some_and(|text| !text.contains(['\r', '\n'])));
    name.ok_or_else(|| Cause::Invalid.with("a name has at most 255 bytes of UTF-8, and no line breaks"))
}
