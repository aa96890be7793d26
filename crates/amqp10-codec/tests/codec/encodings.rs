//! The descriptors, field orders and defaults of the specification.

use amqp10_codec::{
    Attach, Begin, Close, Control, Coordinator, Declare, Declared, DecodeError, DeliveryTag, Detach, Discharge,
    Disposition, Durability, End, Error, ExpiryPolicy, Flow, Map, Modified, Open, Outcome, Performative, Received,
    ReceiverSettleMode, Role, SenderSettleMode, Source, Symbol, Target, TransactionalState, Transfer, Value, condition,
    sasl::{self, Sasl},
};
use bytes::Bytes;

use crate::{bytes, decode, encoded};

/// Checks that the bytes mean this, and that its own encoding does too.
fn means(text: &str, expected: impl Into<Performative>) {
    let expected = expected.into();
    assert_eq!(decode(text).unwrap(), expected, "{text}");
    assert_eq!(Performative::decode(&mut encoded(&expected)).unwrap(), expected);
}

fn symbols(names: &[&str]) -> Vec<Symbol> {
    names.iter().map(|name| Symbol::from(*name)).collect()
}

/// The map that is encoded as `c1 05 02 a301 'k' 41`.
fn map() -> Map {
    Map::of_symbols([("k", Value::Bool(true))])
}

fn with_state(state: impl Into<amqp10_codec::DeliveryState>) -> Disposition {
    Disposition { role: Role::Receiver, state: Some(state.into()), ..Disposition::default() }
}

#[test]
fn connections_and_sessions_have_their_fields_in_order() {
    let open = Open {
        container_id: "c".into(),
        hostname: Some("h".into()),
        max_frame_size: 512,
        channel_max: 7,
        idle_time_out: 9,
        outgoing_locales: symbols(&["a"]),
        incoming_locales: symbols(&["b"]),
        offered_capabilities: symbols(&["c", "d"]),
        desired_capabilities: symbols(&["e"]),
        properties: map(),
    };
    let text = "005310 c0290a a101 'c' a101 'h' 7000000200 600007 5209
        a301 'a' a301 'b' e00602a3 01 'c' 01 'd' a301 'e' c10502a301 'k' 41";
    means(text, Box::new(open));
    let begin = Begin {
        remote_channel: Some(1),
        next_outgoing_id: 2,
        incoming_window: 3,
        outgoing_window: 4,
        handle_max: 5,
        offered_capabilities: symbols(&["a"]),
        desired_capabilities: symbols(&["b"]),
        properties: map(),
    };
    means("005311 c01908 600001 5202 5203 5204 5205 a301 'a' a301 'b' c10502a301 'k' 41", begin);
    let error = Some(Error { condition: "c".into(), description: Some("d".into()), info: map() });
    let encoding = "00531d c00e03 a301 'c' a101 'd' c10502a301 'k' 41";
    means(&format!("005316 c01703 5203 41 {encoding}"), Detach { handle: 3, closed: true, error: error.clone() });
    means(&format!("005317 c01401 {encoding}"), End { error: error.clone() });
    means(&format!("005318 c01401 {encoding}"), Close { error });
}

#[test]
fn an_attach_and_its_termini_have_their_fields_in_order() {
    let source = Source {
        address: Some("s".into()),
        durable: Durability::UnsettledState,
        expiry_policy: ExpiryPolicy::Never,
        timeout: 5,
        dynamic: true,
        dynamic_node_properties: Map::default(),
        distribution_mode: Some("copy".into()),
        filter: map(),
        default_outcome: Some(Outcome::RELEASED),
        outcomes: symbols(&["o"]),
        capabilities: symbols(&["c"]),
    };
    let target = Target {
        address: Some("t".into()),
        durable: Durability::Configuration,
        expiry_policy: ExpiryPolicy::LinkDetach,
        timeout: 6,
        dynamic: true,
        dynamic_node_properties: map(),
        capabilities: symbols(&["c"]),
    };
    let attach = Attach {
        name: "n".into(),
        handle: 3,
        role: Role::Receiver,
        snd_settle_mode: SenderSettleMode::Settled,
        rcv_settle_mode: ReceiverSettleMode::Second,
        source: Some(source),
        target: Some(target.into()),
        unsettled: Map::default(),
        incomplete_unsettled: true,
        initial_delivery_count: Some(0),
        max_message_size: 8,
        offered_capabilities: symbols(&["a"]),
        desired_capabilities: symbols(&["b"]),
        properties: map(),
    };
    let text = "005312 c0710e a101 'n' 5203 41 5001 5001
        005328 c0280b a101 's' 5202 a305 'never' 5205 41 40 a304 'copy' c10502a301 'k' 41 00532645 a301 'o' a301 'c'
        005329 c02007 a101 't' 5201 a30b 'link-detach' 5206 41 c10502a301 'k' 41 a301 'c'
        c10100 41 43 5308 a301 'a' a301 'b' c10502a301 'k' 41";
    means(text, Box::new(attach));
    let target = Some(Coordinator { capabilities: symbols(&["c"]) }.into());
    means("005312 c01107 a100 43 42 40 40 40 005330 c00401 a301 'c'", Box::new(Attach { target, ..Attach::default() }));
}

#[test]
fn flows_and_transfers_have_their_fields_in_order() {
    let flow = Flow {
        next_incoming_id: Some(1),
        incoming_window: 2,
        next_outgoing_id: 3,
        outgoing_window: 4,
        handle: Some(5),
        delivery_count: Some(6),
        link_credit: Some(7),
        available: Some(8),
        drain: true,
        echo: false,
        properties: map(),
    };
    means("005313 c01a0b 5201 5202 5203 5204 5205 5206 5207 5208 41 42 c10502a301 'k' 41", flow);
    let transfer = Transfer {
        handle: 1,
        delivery_id: Some(2),
        delivery_tag: DeliveryTag::new(b"t"),
        message_format: Some(3),
        settled: Some(false),
        more: true,
        rcv_settle_mode: Some(ReceiverSettleMode::First),
        state: Some(Outcome::ACCEPTED.into()),
        resume: false,
        aborted: true,
        batchable: false,
    };
    means("005314 c0150b 5201 5202 a001 't' 5203 42 41 5000 00532445 42 41 42", transfer);
}

#[test]
fn delivery_states_have_their_descriptors_and_fields() {
    let disposition = Disposition { first: 1, last: Some(2), settled: true, ..with_state(Outcome::ACCEPTED) };
    means("005315 c00c06 41 5201 5202 41 00532445 42", disposition);
    let (txn_id, outcome) = (Bytes::from_static(b"x"), Some(Outcome::RELEASED));
    let modified = Modified { delivery_failed: true, undeliverable_here: false, message_annotations: map() };
    let error = Error { condition: "c".into(), ..Error::default() };
    for (state, expected) in [
        ("005323 c00502 5201 5302", with_state(Received { section_number: 1, section_offset: 2 })),
        ("005325 c00a01 00531d c00401 a301 'c'", with_state(Outcome::rejected(error))),
        ("005327 c00a03 41 42 c10502a301 'k' 41", with_state(Outcome::from(modified))),
        ("005333 c00401 a001 'x'", with_state(Outcome::from(Declared { txn_id: txn_id.clone() }))),
        ("005334 c00802 a001 'x' 00532645", with_state(TransactionalState { txn_id, outcome })),
    ] {
        means(&format!("005315 c0{:02x}05 41 43 40 40 {state}", 5 + bytes(state).len()), expected);
    }
}

#[test]
fn null_and_missing_fields_have_their_defaults_and_are_not_written() {
    let Performative::Open(open) = decode("005310 c00502 a101 'c' 40").unwrap() else { panic!() };
    assert_eq!((open.max_frame_size, open.channel_max, open.idle_time_out), (u32::MAX, u16::MAX, 0));
    assert_eq!(encoded(&open), bytes("005310 c00401 a101 'c'"));
    assert_eq!(Source::default().expiry_policy, ExpiryPolicy::SessionEnd);
    assert_eq!(Attach::default().snd_settle_mode, SenderSettleMode::Mixed);
    assert_eq!(encoded(&Transfer { more: true, ..Transfer::default() }), bytes("005314 c00706 43 40404040 41"));
}

#[test]
fn all_encodings_of_a_performative_are_read() {
    for text in [
        "005317 45",
        "005317 c00100",
        "00800000000000000017 d0 00000005 00000001 40",
        "00a30d 'amqp:end:list' 45",
        "005317 c00503 40 5207 41",
    ] {
        means(text, End::default());
    }
}

#[test]
fn an_invalid_performative_names_its_fault() {
    let invalid = |owner, field| DecodeError::InvalidField { owner, field };
    let long_tag = format!("005314 c02603 43 43 a021 {}", "00".repeat(33));
    let many_symbols =
        format!("005310 d0 00000114 00000006 a100 40404040 f0 00000105 00000100 a3 {}", "00".repeat(256));
    for (text, expected) in [
        ("005310 45", DecodeError::MissingField { owner: "amqp:open:list", field: "container_id" }),
        ("005310 c00401 a101ff", invalid("amqp:open:list", "container_id")),
        ("005316 c00301 54ff", invalid("amqp:detach:list", "handle")),
        ("005312 c00704 a100 43 42 5003", invalid("amqp:attach:list", "snd_settle_mode")),
        ("005317 c00501 00532445", invalid("amqp:end:list", "error")),
        ("005317 c00501 00531d45", DecodeError::MissingField { owner: "amqp:error:list", field: "condition" }),
        (&long_tag, invalid("amqp:transfer:list", "delivery_tag")),
        (&many_symbols, invalid("amqp:open:list", "outgoing_locales")),
        ("005319 45", DecodeError::Unexpected),
        ("005317 40", DecodeError::Unexpected),
        ("005317 45 00", DecodeError::UnexpectedPayload),
        ("005317 c005", message::amqp10::DecodeError::CutShort.into()),
        ("005317 c00e01 00531d c00803 a300 40 c1020240", message::amqp10::DecodeError::WrongCount.into()),
    ] {
        assert_eq!(decode(text), Err(expected), "{text}");
    }
}

#[test]
fn the_payload_of_a_transfer_is_a_slice_of_its_frame() {
    let frame = bytes("005314 c00201 43 'payload'");
    let mut body = frame.clone();
    Performative::decode(&mut body).unwrap();
    assert_eq!((&body[..], body.as_ptr()), (&b"payload"[..], frame[7..].as_ptr()));
}

#[test]
fn sasl_frames_are_read_and_do_not_show_their_secrets() {
    let secret = Bytes::from_static(b"pw");
    let init = sasl::Init { mechanism: "P".into(), initial_response: Some(secret.clone()), hostname: Some("h".into()) };
    let outcome = sasl::Outcome { code: sasl::Code::Ok, additional_data: Some(Bytes::new()) };
    for (text, expected) in [
        ("005340 c00401 a301 'P'", Sasl::from(sasl::Mechanisms { sasl_server_mechanisms: symbols(&["P"]) })),
        ("005341 c00b03 a301 'P' a002 'pw' a101 'h'", init.into()),
        ("005342 c00301 a000", sasl::Challenge::default().into()),
        ("005343 c00501 a002 'pw'", sasl::Response { response: secret }.into()),
        ("005344 c00502 5000 a000", outcome.into()),
    ] {
        assert_eq!(Sasl::decode(&bytes(text)).unwrap(), expected);
        assert_eq!(Sasl::decode(&encoded(&expected)).unwrap(), expected);
        assert!(!format!("{expected:?}").contains("pw"));
    }
}

#[test]
fn a_coordinator_reads_declare_and_discharge() {
    let discharge = Control::from(Discharge { txn_id: Bytes::from_static(b"x"), fail: true });
    assert_eq!(Control::from_message(&bytes("00537045 005377 005332 c00502 a001 'x' 41")), Ok(discharge.clone()));
    assert_eq!(Control::from_message(&discharge.to_message()), Ok(discharge));
    assert_eq!(Control::from_message(&bytes("005377 005331 45")), Ok(Declare::default().into()));
    let distributed = Control::from_message(&bytes("005377 005331 c00301 5207")).unwrap();
    assert!(matches!(distributed, Control::Declare(Declare { global_id: Some(_) })));
    for other in ["", "005375 a000", "005377 40", "005377 00533145 005377 00533145"] {
        assert!(Control::from_message(&bytes(other)).is_err(), "{other}");
    }
}

#[test]
fn a_map_is_searched_by_symbols_and_strings() {
    let map = Map::new([(Value::Binary(b"a"), Value::Int(1)), (Value::String(b"a"), Value::Int(2))]);
    assert_eq!((map.get("a"), map.get("b"), map.entries().count()), (Some(Value::Int(2)), None, 2));
}

#[test]
fn the_text_of_an_error_stays_on_one_line() {
    assert_eq!(Error::new(condition::NOT_FOUND, "ä\nb").to_string(), "amqp:not-found: ä\\nb");
    assert_eq!(Error { condition: "a\n".into(), ..Error::default() }.to_string(), "a\\n");
}
