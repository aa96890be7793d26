//! Destinations, their queues, and acknowledgements.

use broker_core::Broker;

use super::{Peer, start};

fn queues(broker: &Broker) -> Vec<String> {
    let machine = broker.read_metadata();
    machine.queues_in_vhost(b"/").map(|queue| queue.name.to_string()).filter(|name| name != "q").collect()
}

#[tokio::test(start_paused = true)]
async fn a_message_names_its_destination() {
    for (subscribed, sent, named) in [
        ("/amq/queue/q", "q", "/queue/q"),
        ("/topic/a.*", "/exchange/amq.topic/a.ä%", "/topic/a.%C3%A4%25"),
        ("/topic/a/b", "/topic/a%2Fb", "/topic/a/b"),
        ("/topic/a%2Fb", "/topic/a/b", "/topic/a%2Fb"),
        ("/exchange/amq.direct", "/exchange/amq.direct/", "/exchange/amq.direct"),
        ("/exchange/amq.fanout", "/exchange/amq.fanout/k", "/exchange/amq.fanout/k"),
    ] {
        let (_fake, broker, _, mut peer) = start().await;
        assert_eq!(peer.ask(&format!("SUBSCRIBE destination:{subscribed}; SEND destination:{sent} |a")).await, "a");
        assert_eq!(peer.header("destination"), Some(named));
        assert_eq!(peer.ask(&format!("UNSUBSCRIBE destination:{subscribed}; SEND destination:{sent} |b")).await, "");
        assert!(queues(&broker).is_empty());
    }
}

/// The names are those that RabbitMQ 4.2.5 has given.
#[tokio::test(start_paused = true)]
async fn a_durable_subscription_has_the_queue_of_rabbitmq() {
    for (topic, id, name, is_active) in [
        ("news.*", "s1", "PtzBZjGV8Yh0Yh6qvm32Vg", true),
        ("ä%2Fb%25", "ü", "BTZreYkgQ4FGaHbgF1i3Og", true),
        ("e", "", "F3ERzY6M2L4HdLVWQBU-tg", false),
    ] {
        let (_fake, broker, _, mut peer) = start().await;
        let headers = format!("destination:/topic/{topic} id:{id} durable:true auto-delete:false");
        peer.ask(&format!("SUBSCRIBE {headers}; UNSUBSCRIBE id:{id}; SEND destination:/topic/{topic} |a")).await;
        assert_eq!(queues(&broker), [format!("stomp-subscription-{name}")]);
        if is_active {
            assert_eq!(peer.ask(&format!("SUBSCRIBE {headers}")).await, "a");
        }
        assert_eq!(peer.ask(&format!("UNSUBSCRIBE {headers} receipt:1")).await, "RECEIPT 1");
        assert!(queues(&broker).is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_binding_leaves_no_queue() {
    let (_fake, broker, _, mut peer) = start().await;
    assert_eq!(
        peer.ask("SUBSCRIBE id:s destination:/exchange/none exclusive:false receipt:1").await,
        "ERROR not_found 1"
    );
    assert!(queues(&broker).is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_covers_what_its_mode_says_and_no_other_subscription() {
    for (mode, verb, again, left) in [
        ("auto", "ACK", "", 0),
        ("client", "ACK", "", 1),
        ("client", "NACK", "a; b", 3),
        ("client", "NACK requeue:false", "", 1),
        ("client-individual", "ACK", "", 2),
        ("client-individual", "NACK", "b", 3),
    ] {
        let (_fake, _broker, mut client, mut peer) = start().await;
        assert_eq!(peer.ask("SUBSCRIBE id:o destination:other ack:client; SEND destination:other |o").await, "o");
        ["a", "b", "c"].into_iter().for_each(|body| client.publish("", "q", body));
        assert_eq!(peer.ask(&format!("SUBSCRIBE id:s destination:q ack:{mode}")).await, "a; b; c");
        let frame = format!("{verb} id:{}", peer.ids["b"]);
        assert_eq!(peer.ask(&format!("{frame}; {frame}")).await, again);
        assert_eq!(peer.header("redelivered") == Some("true"), !again.is_empty());
        assert_eq!(peer.ask("DISCONNECT receipt:1").await, "RECEIPT 1");
        assert_eq!(client.declare("q").await.message_count, left, "{mode} {verb}");
        assert_eq!(client.declare("other").await.message_count, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn the_prefetch_and_the_ids_belong_to_one_subscriber() {
    let (_fake, broker, mut client, mut peer) = start().await;
    ["a", "b", "c", "d"].into_iter().for_each(|body| client.publish("", "q", body));
    assert_eq!(peer.ask("SUBSCRIBE id:s destination:q ack:client prefetch-count:1").await, "a");
    assert_eq!(peer.ask(&format!("ACK id:{} receipt:1", peer.ids["a"])).await, "RECEIPT 1; b");
    assert_eq!(peer.ask("UNSUBSCRIBE id:s; SUBSCRIBE id:s destination:q ack:client").await, "c; d");
    peer.ask(&format!("ACK id:{}; DISCONNECT", peer.ids["d"])).await;
    let mut next = Peer::log_in(&broker, "guest", "guest").await;
    assert_eq!(next.ask("SUBSCRIBE id:s destination:q ack:client").await, "b");
    assert_eq!((next.header("redelivered"), next.header("x-delivery-count")), (Some("true"), None));
    assert_eq!(next.ask(&format!("ACK id:{}", peer.ids["a"])).await, "ERROR Invalid header");
}

#[tokio::test(start_paused = true)]
async fn replies_reach_their_temporary_queue() {
    let (_fake, broker, _, mut peer) = start().await;
    let mut server = Peer::log_in(&broker, "guest", "guest").await;
    server.ask("SUBSCRIBE id:s destination:q").await;
    for name in ["/temp-queue/a", "/temp-queue/b", "/temp-queue/a"] {
        assert_eq!(peer.ask(&format!("SEND destination:q reply-to:{name} receipt:1 |ask")).await, "RECEIPT 1");
        assert_eq!(server.heard().await, "ask");
        server.ask(&format!("SEND destination:{} |reply", server.header("reply-to").unwrap())).await;
        assert_eq!((peer.heard().await.as_str(), peer.header("subscription")), ("reply", Some(name)));
    }
    assert_eq!(queues(&broker).len(), 2);
    peer.ask("DISCONNECT").await;
    assert!(queues(&broker).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_selector_reads_headers_as_numbers_and_by_their_names() {
    let (_fake, _broker, _, mut peer) = start().await;
    peer.ask("SUBSCRIBE id:s destination:/topic/t selector:amount>100AND(type=='order')AND(order-type!='old')").await;
    let send = |amount| format!("SEND destination:/topic/t type:order order-type:new amount:{amount} |{amount}");
    assert_eq!(peer.ask(&format!("{}; {}", send(60), send(500))).await, "500");
}
