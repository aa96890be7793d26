//! Repeats the bindings of a federated exchange at its upstream, as RabbitMQ does.
//!
//! They lead from the upstream exchange to an internal one, to which the link's queue is bound. AMQP cannot list
//! bindings, so each connection builds a new internal exchange and then deletes the old one with its stale bindings.

use std::collections::{BTreeMap, VecDeque};

use broker_core::request::{Binding, Call, DeclareExchange, DeleteExchange, Destination};
use bytes::BytesMut;
use metadata::ExchangeKind;
use routing::Site;
use types::{FieldTable, FieldValue, ShortStr};

use super::{ensure, exists, queue_binding};
use crate::{
    end::{End, Error},
    rewrite::site_fields,
    run::Link,
    spec::{Federated, Queue},
    tables::{self, text},
};

const BOUND_FROM: &str = "x-bound-from";
/// The most changes that wait for their answers during the setup.
const PIPELINED_MAX: usize = 256;

/// The bindings that a link has made at its upstream.
pub(crate) struct Bindings {
    federated: Federated,
    internal: ShortStr,
    upstream: Site,
    /// This link's entry in `x-bound-from`, without the hops.
    entry: FieldTable,
    /// The arguments of each, by its routing key and those arguments encoded.
    made: BTreeMap<(ShortStr, BytesMut), FieldTable>,
}

impl Bindings {
    pub(super) async fn declare(
        link: &Link,
        federated: &Federated,
        end: &mut End,
        queue: &ShortStr,
    ) -> Result<Self, Error> {
        let metadata::Exchange { vhost, name, kind, durable, auto_delete, arguments, .. } =
            federated.downstream.clone();
        if !exists(end.call(check(&federated.name)).await)? {
            let (exchange, kind) = (federated.name.clone(), ShortStr::from_static(kind.as_str()));
            end.call(Call::DeclareExchange(DeclareExchange {
                exchange,
                kind,
                durable,
                auto_delete,
                arguments,
                ..Default::default()
            }))
            .await?;
        }
        ensure(end, &Queue { name: queue.clone(), arguments: federated.queue_arguments.clone(), ..Queue::default() })
            .await?;
        let [first, second] = internal_exchanges(queue);
        let (old, internal) = if exists(end.call(check(&first)).await)? { (first, second) } else { (second, first) };
        let site = link.node.site(&vhost);
        end.call(declare_internal(&internal, &site, federated.hops_max)).await?;
        end.call(Call::Bind(queue_binding(internal.clone(), queue, ShortStr::EMPTY))).await?;
        let mut entry = site_fields(&site);
        tables::set(&mut entry, "exchange", text(format_args!("{vhost}:{name}")));
        let mut bindings = Bindings {
            federated: federated.clone(),
            internal,
            upstream: end.site.clone(),
            entry,
            made: BTreeMap::new(),
        };
        let mut calls = bindings.changes(link).ok_or_else(|| Error::lost("the link was stopped or changed"))?;
        while !calls.is_empty() {
            let count = calls.len().min(PIPELINED_MAX);
            calls.drain(..count).for_each(|call| end.requests().call(call));
            for _ in 0..count {
                end.answer().await?;
            }
        }
        exists(end.call(Call::DeleteExchange(DeleteExchange { exchange: old, ..DeleteExchange::default() })).await)?;
        Ok(bindings)
    }

    /// Returns calls that fail if somebody has deleted one of the exchanges, and with it the bindings.
    pub(crate) fn checks(&self) -> [Call; 2] {
        [&self.federated.name, &self.internal].map(check)
    }

    /// Returns the calls that bring the upstream's bindings up to date. Returns `None` if the link is about to
    /// end: it could repeat an unbind and miss the bind that follows, and messages would not wait for it.
    pub(crate) fn changes(&mut self, link: &Link) -> Option<VecDeque<Call>> {
        let machine = link.node.broker.read_metadata();
        if !link.is_current(&machine) {
            return None;
        }
        let (downstream, mut wanted) = (&self.federated.downstream, BTreeMap::new());
        for binding in machine.bindings_from(downstream.vhost.as_bytes(), &downstream.name) {
            if let Some(mut arguments) = self.passed_on(binding.arguments) {
                // Brokers ignore the order of arguments.
                arguments.0.sort_by(|one, other| one.0.cmp(&other.0));
                let mut encoded = BytesMut::new();
                message::field_table::encode(&arguments, &mut encoded);
                wanted.insert((binding.routing_key.clone(), encoded), arguments);
            }
        }
        drop(machine);
        let binding = |((key, _), arguments): (&(ShortStr, BytesMut), &FieldTable)| Binding {
            source: self.federated.name.clone(),
            destination: Destination::Exchange(self.internal.clone()),
            routing_key: key.clone(),
            arguments: arguments.clone(),
            no_wait: false,
        };
        let added = wanted.iter().filter(|(key, _)| !self.made.contains_key(key)).map(binding).map(Call::Bind);
        let removed = self.made.iter().filter(|(key, _)| !wanted.contains_key(key)).map(binding).map(Call::Unbind);
        let calls = added.chain(removed).collect();
        self.made = wanted;
        Some(calls)
    }

    /// Returns the arguments of a binding at the upstream; `None` if it has no hops left, or comes from there.
    fn passed_on(&self, arguments: &FieldTable) -> Option<FieldTable> {
        let mut entries = tables::items(arguments.get(BOUND_FROM).cloned());
        let hops = match entries.first() {
            Some(FieldValue::Table(last)) => last.get("hops")?.as_i64()?.saturating_sub(1),
            _ => i64::MAX,
        };
        let hops = i16::try_from(hops.min(self.federated.hops_max.into())).ok()?;
        if hops <= 0 || self.upstream.is_among(&entries) {
            return None;
        }
        let (mut arguments, mut entry) = (arguments.clone(), self.entry.clone());
        tables::set(&mut entry, "hops", FieldValue::I16(hops));
        entries.insert(0, FieldValue::Table(entry));
        // No message has the header `x-bound-from`. This cluster checks the other `x-` headers when it routes again.
        if arguments.get("x-match").and_then(FieldValue::as_str) == Some("all-with-x") {
            tables::set(&mut arguments, "x-match", text("all"));
        }
        tables::set(&mut arguments, BOUND_FROM, FieldValue::Array(entries));
        Some(arguments)
    }
}

/// Returns the two names that the internal exchange of a link's queue has in turn.
pub(super) fn internal_exchanges(queue: &ShortStr) -> [ShortStr; 2] {
    ["A", "B"].map(|suffix| ShortStr::truncated(&format!("{queue} {suffix}")))
}

fn check(exchange: &ShortStr) -> Call {
    let kind = ShortStr::from_static(ExchangeKind::Fanout.as_str());
    Call::DeclareExchange(DeclareExchange {
        exchange: exchange.clone(),
        kind,
        passive: true,
        ..DeclareExchange::default()
    })
}

fn declare_internal(name: &ShortStr, downstream: &Site, hops_max: i16) -> Call {
    let mut arguments = tables::of([
        ("x-max-hops", FieldValue::I64(hops_max.into())),
        ("x-downstream-name", text(&downstream.cluster_name)),
        ("x-downstream-vhost", text(&downstream.vhost)),
        ("x-internal-purpose", text("federation")),
    ]);
    tables::set(&mut arguments, "x-downstream-id", downstream.cluster_id.as_ref().map(text));
    Call::DeclareExchange(DeclareExchange {
        exchange: name.clone(),
        kind: ShortStr::from_static(ExchangeKind::FederationUpstream.as_str()),
        durable: true,
        auto_delete: true,
        internal: true,
        arguments,
        ..DeclareExchange::default()
    })
}
