//! The node `/management`.

use amqp10_codec::{Encode, Map, Value};
use bytes::BytesMut;

use super::start;

#[tokio::test(start_paused = true)]
async fn a_refused_request_has_a_status_and_the_links_go_on() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let pair = peer.management().await;
    let transient: &[_] = &[("durable", Value::Bool(false))];
    for (request, body, status) in [
        ("PUT /queues/a%20b", &[][..], 201),
        ("PUT /queues/a%20b", &[], 200),
        ("PUT /queues/a%20b", transient, 409),
        ("PUT /queues/x", &[("durable", Value::Int(1))], 400),
        ("PUT /queues/", &[], 400),
        ("PUT /queues/amq.own", &[], 403),
        ("GET /queues/none", &[], 404),
        ("DELETE /queues/none/messages", &[], 404),
        ("PUT /exchanges/x", &[("type", Value::String(b"nonsense"))], 400),
        ("PUT /exchanges/x", &[], 204),
        ("POST /bindings", &[("source", Value::String(b"x"))], 400),
        ("PATCH /nothing", &[], 400),
        ("GET /queues/a%20b", &[], 200),
    ] {
        assert_eq!(peer.ask(pair, request, body).await.0, status, "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_binding_with_arguments_is_deleted_by_its_location() {
    let (_fake, broker, _client, mut peer) = start().await;
    let (pair, mut encoded) = (peer.management().await, BytesMut::new());
    Map::of_symbols([("k", Value::Int(1))]).encode(&mut encoded);
    let text = |text: &'static str| Value::String(text.as_bytes());
    let plain = [("source", text("amq.headers")), ("destination_queue", text("q")), ("binding_key", text("a;b"))];
    let with_arguments = [&plain[..], &[("arguments", Value::read(&mut &encoded[..]).unwrap())]].concat();
    for body in [&plain[..], &with_arguments] {
        assert_eq!(peer.ask(pair, "POST /bindings", body).await.0, 204);
    }
    let (_, listed) = peer.ask(pair, "GET /bindings?src=amq.headers&dstq=q&key=a%3Bb", &[]).await;
    for (left, binding) in [1, 0].into_iter().zip(listed.value().as_sequence().unwrap()) {
        let Value::Map(fields) = binding.unwrap() else { panic!() };
        let location = str::from_utf8(fields.lookup(["location"]).unwrap()[0].unwrap().as_bytes().unwrap()).unwrap();
        assert_eq!(peer.ask(pair, &format!("DELETE {location}"), &[]).await.0, 204);
        assert_eq!(broker.read_metadata().bindings(b"/").count(), left);
    }
    assert_eq!(broker.read_metadata().bindings(b"/").count(), 0);
}
