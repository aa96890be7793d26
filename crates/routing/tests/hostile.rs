//! Bindings and keys that would keep a matcher busy for ever which tries one way after the other: that these tests end is what they
//! show.

use routing::{Binding, Destination, ExchangeKind, Message, NewExchange, RouteOutcome, Routes, Table};
use types::{FieldTable, GroupId, QueueId, ShortStr};

const VHOST: ShortStr = ShortStr::from_static("/");
const EXCHANGE: ShortStr = ShortStr::from_static("t");
const QUEUE: QueueId = QueueId(1);

/// A topic exchange that is bound to one queue with these keys.
fn bound(keys: &[String]) -> Table {
    let mut table = Table::new();
    let arguments = &FieldTable::default();
    let kind = ExchangeKind::Topic;
    table.declare_vhost(&VHOST);
    let new = NewExchange { kind, delayed: false, internal: false, history: None, alternate: None, arguments };
    assert!(table.declare_exchange(&VHOST, &EXCHANGE, &new));
    table.declare_queue(&VHOST, &ShortStr::from_static("q"), QUEUE, GroupId(1));
    for key in keys {
        let key = ShortStr::copy_from(key).expect("a binding key has 255 bytes at most");
        let destination = Destination::Queue(QUEUE);
        assert!(table.bind(&VHOST, &Binding { source: &EXCHANGE, destination, routing_key: &key, arguments }));
    }
    table
}

fn is_routed(table: &Table, key: &str) -> bool {
    let mut routes = Routes::new();
    match table.route(VHOST.as_bytes(), EXCHANGE.as_bytes(), &Message::with_key(key.as_bytes()), &mut routes) {
        RouteOutcome::Routed(_) => !routes.queues().is_empty(),
        RouteOutcome::NoSuchExchange => panic!("it was declared"),
    }
}

#[test]
fn many_wildcards_in_a_row_are_matched_in_passing() {
    let long = |last: &str| format!("{}{last}", "a.".repeat(126));
    let hashes = format!("{}b", "#.".repeat(127));
    let table = bound(std::slice::from_ref(&hashes));
    assert!(is_routed(&table, &long("b")));
    assert!(!is_routed(&table, &long("a")));
    let mixed = format!("{}b", "#.a.".repeat(63));
    let table = bound(std::slice::from_ref(&mixed));
    assert!(is_routed(&table, &long("b")));
    assert!(!is_routed(&table, &long("a")));
}

#[test]
fn bindings_that_share_their_wildcards_are_matched_together() {
    // Each way through the words of the key is open: 3^7 bindings, and none of them matches the last word.
    let words = |number: usize| (0..7).map(move |at| ["#", "*", "a"][number / 3_usize.pow(at) % 3]);
    let keys: Vec<String> =
        (0..3_usize.pow(7)).map(|number| words(number).chain(["b"]).collect::<Vec<_>>().join(".")).collect();
    let table = bound(&keys);
    assert!(!is_routed(&table, &format!("{}a", "a.".repeat(126))));
    assert!(is_routed(&table, &format!("{}b", "a.".repeat(126))));
}

#[test]
fn the_deepest_trie_is_matched_and_freed() {
    let (dots, stars) = (".".repeat(255), format!("#{}", ".*".repeat(127)));
    let mut table = bound(&[dots.clone(), stars]);
    assert!(is_routed(&table, &dots));
    assert!(table.delete_queue(&VHOST, &ShortStr::from_static("q"), QUEUE));
    assert!(!is_routed(&table, &dots));
}

#[test]
fn a_long_cycle_of_bindings_and_alternate_exchanges_takes_no_stack() {
    const LENGTH: usize = 20_000;
    let mut table = bound(&["#".to_owned()]);
    // Downwards, so that each exchange is the least of those visited so far.
    let name = |number: usize| ShortStr::truncated(&format!("{:05}", LENGTH - number % LENGTH));
    let (arguments, routing_key) = (&FieldTable::default(), &ShortStr::EMPTY);
    for number in 0..LENGTH {
        let (kind, alternate) = (ExchangeKind::Fanout, Some(name(number + 1)));
        let new = NewExchange { kind, delayed: false, internal: false, history: None, alternate, arguments };
        assert!(table.declare_exchange(&VHOST, &name(number), &new));
    }
    let links = (1..LENGTH).step_by(2).map(|number| (name(number), name(number + 1)));
    for (source, next) in links.chain([(name(LENGTH - 1), EXCHANGE)]) {
        let destination = Destination::Exchange(&next);
        assert!(table.bind(&VHOST, &Binding { source: &source, destination, routing_key, arguments }));
    }
    let mut routes = Routes::new();
    let outcome = table.route(VHOST.as_bytes(), name(0).as_bytes(), &Message::with_key(b"key"), &mut routes);
    assert!(matches!(outcome, RouteOutcome::Routed(_)));
    assert_eq!((routes.queues().len(), routes.further_exchanges().count()), (1, LENGTH + 1));
}
