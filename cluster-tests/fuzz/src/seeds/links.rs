//! Seeds for a remote broker's replies to a link. In each valid conversation two messages are forwarded.

use amqp_codec::{
    EncodeMethod, frame,
    methods::{basic, channel, confirm, connection, queue},
};
use amqp10_codec::{
    Attach, Begin, DeliveryTag, Detach, Disposition, Encode, Error, Flow, Open, Outcome, ProtocolHeader, Role, Source,
    Target, Transfer, condition, sasl,
};
use bytes::BytesMut;

use super::Seed;
use crate::{
    input::piece,
    targets::{UNFRAMED, amqp10_encoded as encoded},
};

/// Delivery annotations, a routing key among the message annotations, and data.
const SECTIONS: &[u8] =
    b"\0\x53\x71\xC1\x01\0\0\x53\x72\xC1\x13\x02\xA3\x0Dx-routing-key\xA1\x01k\0\x53\x75\xA0\x04body";

pub(super) fn seeds() -> Vec<Seed> {
    [amqp091(), amqp10()].concat()
}

fn amqp091() -> Vec<Seed> {
    let opening = [
        method(&connection::Start::default()),
        method(&connection::Tune { frame_max: 4096, ..Default::default() }),
        method(&connection::OpenOk),
        method(&queue::DeclareOk::default()),
    ]
    .concat();
    // The properties are a header `a` and a message id.
    let header =
        |size: u64| read(2, &[b"\0\x3C\0\0", &size.to_be_bytes()[..], b"\x20\x80\0\0\0\x04\x01at\x01\x02id"].concat());
    let deliver =
        |delivery_tag, size| [method(&basic::Deliver { delivery_tag, ..Default::default() }), header(size)].concat();
    let source = [
        method(&basic::ConsumeOk::default()),
        deliver(1, 0),
        deliver(2, 4),
        read(3, b"bo"),
        read(3, b"dy"),
        deliver(3, 1 << 40),
        method(&basic::Cancel::default()),
    ];
    let destination = [
        method(&confirm::SelectOk),
        method(&connection::Blocked::default()),
        method(&basic::Ack { delivery_tag: 1, multiple: false }),
        method(&basic::Nack { delivery_tag: 2, multiple: false, requeue: false }),
        method(&basic::Return::default()),
        header(0),
        method(&basic::Ack { delivery_tag: 3, multiple: true }),
        method(&basic::Ack { delivery_tag: 0, multiple: true }),
        method(&channel::Close { reply_code: 406, ..Default::default() }),
    ];
    vec![
        seed("amqp091-destination", 0, &[&opening, &destination.concat()]),
        seed("amqp091-source", 1, &[&opening, &source.concat()]),
    ]
}

fn amqp10() -> Vec<Seed> {
    let login = [
        read(UNFRAMED, &ProtocolHeader::Sasl.bytes()),
        read(1, &encoded(&sasl::Mechanisms { sasl_server_mechanisms: vec!["ANONYMOUS".into()] })),
        read(1, &encoded(&sasl::Outcome { code: sasl::Code::Ok, additional_data: None })),
        read(UNFRAMED, &ProtocolHeader::Amqp.bytes()),
    ]
    .concat();
    let open = performative(&Open { max_frame_size: 512, idle_time_out: 1000, ..Open::default() });
    let begin = performative(&Begin { incoming_window: 3, ..Begin::default() });
    let (source, target) = (Some(Source::default()), Some(Target::default().into()));
    let attach = performative(&Attach {
        name: "0".into(),
        source,
        target,
        initial_delivery_count: Some(0),
        ..Attach::default()
    });
    let opening = [&login[..], &open, &begin, &attach].concat();
    let flow = |incoming_window| {
        performative(&Flow { incoming_window, handle: Some(0), link_credit: Some(9), echo: true, ..Flow::default() })
    };
    let settle = |first, last, outcome: Outcome| {
        let (last, state) = (Some(last), Some(outcome.into()));
        performative(&Disposition { role: Role::Receiver, first, last, settled: true, state, ..Disposition::default() })
    };
    let transfer = |id, more, payload| {
        let transfer =
            Transfer { delivery_id: Some(id), delivery_tag: DeliveryTag::new(b"t"), more, ..Transfer::default() };
        read(0, &[&encoded(&transfer)[..], payload].concat())
    };
    let transfers =
        [transfer(7, false, SECTIONS), transfer(8, true, &SECTIONS[..9]), transfer(8, false, &SECTIONS[9..])].concat();
    let outcomes = [flow(3), flow(20), settle(0, 1, Outcome::ACCEPTED), settle(2, 2, Outcome::RELEASED)].concat();
    let detach =
        performative(&Detach { error: Some(Error::new(condition::RESOURCE_DELETED, "e")), ..Detach::default() });
    vec![
        seed("amqp10-destination", 2, &[&opening, &outcomes, &detach]),
        seed("amqp10-source", 3, &[&opening, &transfers, &flow(3), &detach]),
        seed("begin-without-open", 2, &[&login, &begin, &attach, &flow(100_000)]),
        seed("begin-twice", 2, &[&opening, &flow(3), &begin]),
        seed("transfer-to-a-sender", 2, &[&opening, &transfers]),
    ]
}

fn seed(name: &str, scene: u8, reads: &[&[u8]]) -> Seed {
    Seed::new("link_replies", name, [vec![scene], reads.concat()].concat())
}

fn read(kind: u8, body: &[u8]) -> Vec<u8> {
    piece(&[&[kind], body].concat())
}

fn method(method: &impl EncodeMethod) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    frame::encode_method(&mut bytes, 1, method);
    read(1, &frame::decode_frame(&mut bytes, 0).ok().flatten().expect("it is a whole frame").payload)
}

fn performative(performative: &impl Encode) -> Vec<u8> {
    read(0, &encoded(performative))
}
