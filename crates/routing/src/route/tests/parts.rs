//! Routing that pauses.

use super::*;

static KEYS: [Bytes; 2] = [Bytes::from_static(b"b"), Bytes::from_static(b"c")];

fn ids(queues: &[crate::QueueRef]) -> Vec<u64> {
    queues.iter().map(|queue| queue.queue.0).collect()
}

#[test]
fn each_key_is_looked_up_in_the_table_of_its_time() {
    let mut world = World::new();
    world.exchange("t", ExchangeKind::Topic, Some(""));
    world.bind_queue("t", "a", 1);
    let message = Message { more_keys: &KEYS, ..Message::with_key(b"a") };
    assert_eq!(world.part("t", &message), None);
    world.bind_queue("t", "a", 2);
    world.bind_queue("t", "c", 3);
    assert_eq!(world.part("t", &message), None);
    assert!(world.routes.is_paused());
    assert!(matches!(world.part("t", &message), Some(RouteOutcome::Routed(_))));
    assert_eq!((ids(world.routes.queues()), world.routes.is_paused()), (vec![1, 3], false));
}

#[test]
fn an_exchange_that_is_deleted_meanwhile_is_missing() {
    let mut world = World::new();
    world.exchange("d", ExchangeKind::Direct, None);
    world.bind_queue("d", "a", 1);
    let message = Message { more_keys: &KEYS, ..Message::with_key(b"a") };
    assert_eq!(world.part("d", &message), None);
    assert!(world.table.delete_exchange(&VHOST, &s("d")));
    assert_eq!(world.part("d", &message), Some(RouteOutcome::NoSuchExchange));
    assert!(world.routes.is_empty() && !world.routes.is_paused());
}

#[test]
fn routing_another_message_whole_forgets_the_pause() {
    let mut world = World::new();
    world.exchange("d", ExchangeKind::Direct, None);
    world.bind_queue("d", "a", 1);
    assert_eq!(world.part("d", &Message { more_keys: &KEYS, ..Message::with_key(b"a") }), None);
    assert_eq!(world.route("", "q2"), [2]);
}

#[test]
fn delays_chance_and_what_forbids_caching_outlast_pauses() {
    let mut world = World::new();
    world.exchange("first", ExchangeKind::Fanout, None);
    world.declare("late", NewExchange { delayed: true, ..plain(ExchangeKind::Topic) });
    world.exchange("z", ExchangeKind::Fanout, None);
    for random in ["r1", "r2"] {
        world.exchange(random, ExchangeKind::Random, None);
        world.bind_exchange("first", "", random);
        (3..=9).for_each(|queue| world.bind_queue(random, "", queue));
    }
    world.bind_exchange("first", "", "late");
    world.bind_exchange("late", "#", "z");
    world.bind_exchange("z", "", "late");
    world.bind_queue("late", "c", 1);
    world.bind_queue("z", "", 2);
    let properties = Headers { headers: Some(fields(&[("x-delay", FieldValue::I32(5))])), ..Headers::default() };
    for (random, more_keys) in (0..20).zip([&[][..], &KEYS].into_iter().cycle()) {
        let message = Message { more_keys, properties: &properties, random, ..Message::with_key(b"a") };
        let (queues, routed) = world.send("first", &message);
        let delayed = ids(world.routes.delayed());
        assert_eq!(delayed, if more_keys.is_empty() { vec![2] } else { vec![1, 2] });
        assert_eq!(world.part("first", &message), None);
        assert_eq!((0..20).find_map(|_| world.part("first", &message)), Some(RouteOutcome::Routed(routed)));
        assert_eq!((ids(world.routes.queues()), ids(world.routes.delayed())), (queues, delayed));
    }
}
