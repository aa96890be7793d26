//! Seeds for AMQP 1.0 and for filters.

use amqp10_codec::{
    Attach, Begin, Close, Control, DeliveryTag, Detach, Discharge, Disposition, End, Error, Flow, Map, Modified, Open,
    Outcome, Performative, Role, Source, Target, Transfer, Value, condition, sasl,
};

use super::Seed;
use crate::{input::piece, targets::amqp10_encoded as encoded};

pub(super) fn seeds() -> Vec<Seed> {
    let init = sasl::Init { mechanism: "PLAIN".into(), initial_response: Some("\0u\0p".into()), hostname: None };
    let discharge = Control::from(Discharge { txn_id: "t".into(), fail: true });
    let mut seeds = vec![
        Seed::new("amqp10_frames", "attach", encoded(&attach(Role::Receiver))),
        Seed::new("amqp10_frames", "sasl", encoded(&init)),
        Seed::new("amqp10_frames", "discharge", discharge.to_message()),
        Seed::new("amqp10_frames", "address", "/queues/a%2Fb"),
        Seed::new("amqp10_connection", "publisher", conversation(publisher())),
        Seed::new("amqp10_connection", "consumer", conversation(consumer())),
    ];
    let properties =
        encoded(&Map::new([(Value::String(b"n"), Value::Int(2)), (Value::String(b"s"), Value::String(b"ab"))]));
    for (name, filter) in [
        ("jms", &b"n * 2 BETWEEN 1 AND 4.5 AND s LIKE 'a_%' ESCAPE '!' AND JMSType IS NULL"[..]),
        ("sql", b"a.n % 2 = 0 AND ([s] IN ('ab', 0x0A) OR p.creation_time < UTC() - 5)"),
        ("map", &properties),
    ] {
        seeds.push(Seed::new("filters", name, [&piece(filter)[..], b"\0\x53\x74", &properties].concat()));
    }
    seeds
}

fn attach(role: Role) -> Performative {
    let source = Source {
        address: Some("/queues/q".into()),
        filter: Map::of_symbols([("f", Value::Ulong(1))]),
        default_outcome: Some(Outcome::RELEASED),
        capabilities: vec!["queue".into()],
        ..Source::default()
    };
    let (source, target) = (Some(source), Some(Target::default().into()));
    Box::new(Attach { name: "l".into(), role, source, target, ..Attach::default() }).into()
}

fn publisher() -> Vec<Performative> {
    let first = Transfer { delivery_id: Some(0), delivery_tag: DeliveryTag::new(b"t"), ..Transfer::default() };
    let begun = Transfer { delivery_id: Some(1), more: true, ..first.clone() };
    vec![attach(Role::Sender), first.into(), begun.into(), Transfer::default().into()]
}

fn consumer() -> Vec<Performative> {
    let flow = Flow { incoming_window: 3, handle: Some(0), link_credit: Some(5), drain: true, ..Flow::default() };
    let state = Some(Outcome::from(Modified { delivery_failed: true, ..Modified::default() }).into());
    let disposition = Disposition { role: Role::Receiver, last: Some(1), state, ..Disposition::default() };
    vec![attach(Role::Receiver), flow.into(), Flow { incoming_window: 9, ..Flow::default() }.into(), disposition.into()]
}

/// Wraps the frames of one link in a session and a connection.
fn conversation(link: Vec<Performative>) -> Vec<u8> {
    let open = Box::new(Open { max_frame_size: 512, ..Open::default() });
    let close = Close { error: Some(Error::new(condition::INTERNAL_ERROR, "e")) };
    let end: [Performative; 3] = [Detach::default().into(), End::default().into(), close.into()];
    let all = [open.into(), Begin::default().into()].into_iter().chain(link).chain(end);
    [7].into_iter().chain(all.flat_map(|frame| piece(&[&[0], &encoded(&frame)[..]].concat()))).collect()
}
