//! Tests of the way of a message.

use metadata::{
    Bind, Bootstrap, Command, DeclareExchange, DeclareQueue, HashAlgorithm, Home, PasswordHash, Permissions, PutPolicy,
    PutUser, Reply, SetPermissions, SetTopicPermissions, Target, TopicPermissions, VhostDefaults,
};
use types::{FieldValue, GroupId, NodeId, Timestamp};

use super::*;
use crate::services::tables::Tables;

const VHOST: ShortStr = ShortStr::from_static("/");

struct Site(Machine);

fn s(text: &'static str) -> ShortStr {
    ShortStr::from_static(text)
}

fn table(fields: &[(&'static str, FieldValue)]) -> FieldTable {
    FieldTable(fields.iter().map(|(name, value)| (s(name), value.clone())).collect())
}

fn text(text: &'static str) -> FieldValue {
    FieldValue::LongStr(text.into())
}

impl Site {
    /// Topic exchange `orders` with queues `eu`, `new` and the alternate exchange `rest`; `rest` leads to the queue `rest`.
    fn new() -> Self {
        let mut site = Site(Machine::latest());
        let password = PasswordHash { algorithm: HashAlgorithm::Sha256, salted: Bytes::from_static(&[0; 36]) };
        let (user, defaults) = (s("guest"), VhostDefaults::default());
        site.apply(Command::Bootstrap(Bootstrap { vhost: VHOST, user, password, defaults }));
        site.exchange("orders", "topic", table(&[("alternate-exchange", text("rest"))]));
        site.exchange("rest", "fanout", FieldTable::default());
        for name in ["eu", "new", "rest"] {
            site.queue(name, FieldTable::default());
        }
        site.bind("orders", Target::Queue(s("eu")), "eu.#");
        site.bind("orders", Target::Queue(s("new")), "*.new");
        site.bind("rest", Target::Queue(s("rest")), "");
        site
    }

    fn apply(&mut self, command: Command) {
        let (reply, _) = self.0.apply(&command, Timestamp(1));
        assert!(!matches!(reply, Reply::Refused(_)), "{command:?}: {reply:?}");
    }

    fn exchange(&mut self, name: &'static str, kind: &'static str, arguments: FieldTable) {
        let (name, kind, internal) = (s(name), s(kind), name == "internal");
        let new = DeclareExchange {
            vhost: VHOST,
            name,
            kind,
            durable: true,
            auto_delete: false,
            internal,
            arguments,
            history: None,
        };
        self.apply(Command::DeclareExchange(new));
    }

    fn queue(&mut self, name: &'static str, arguments: FieldTable) {
        self.apply(Command::DeclareQueue(DeclareQueue {
            vhost: VHOST,
            name: s(name),
            default_type: None,
            replicas: None,
            server_named: false,
            durable: true,
            auto_delete: false,
            exclusive: false,
            arguments,
            connection: metadata::ConnectionId::default(),
            home: Home { node: NodeId(1), boot: 1 },
            group: GroupId(1),
        }));
    }

    fn bind(&mut self, source: &'static str, destination: Target, key: &'static str) {
        let (source, routing_key, arguments) = (s(source), s(key), FieldTable::default());
        let connection = metadata::ConnectionId::default();
        self.apply(Command::Bind(Bind { vhost: VHOST, source, destination, routing_key, arguments, connection }));
    }

    fn ask(&self, inquiry: &Inquiry, fullness: Option<Fullness>) -> Way {
        let tables = Tables::default();
        tables.rebuild(&self.0);
        let here = Here {
            spelling: auth::Spelling::Literal,
            is_local: &|_| true,
            fullness: &|_| fullness,
            random: 7,
            wants_near: true,
        };
        find(&self.0, &tables.read(), inquiry, here).unwrap()
    }

    fn way(&self, exchange: &'static str, key: &'static str) -> Way {
        self.ask(&to(exchange, key), None)
    }
}

fn to(exchange: &'static str, key: &'static str) -> Inquiry {
    Inquiry { vhost: VHOST, exchange: s(exchange), routing_key: s(key), ..Inquiry::default() }
}

/// `from -> to: why` for each step.
fn legs(way: &Way) -> Vec<String> {
    let name = |place: usize| way.places[place].name.to_string();
    way.legs.iter().map(|leg| format!("{} -> {}: {}", name(leg.from), name(leg.to), leg.why)).collect()
}

fn codes(way: &Way) -> Vec<&'static str> {
    way.places.iter().flat_map(|place| &place.notes).map(|note| note.code).collect()
}

#[test]
fn a_message_goes_by_the_bindings_that_match() {
    let way = Site::new().way("orders", "eu.new");
    assert_eq!(legs(&way), ["orders -> eu: `eu.new` matches `eu.#`", "orders -> new: `eu.new` matches `*.new`"]);
    assert_eq!((way.fate(), way.queue_count, &*way.summary()), (Fate::Queued, 2, "the message is routed to 2 queues"));
    assert_eq!(way.near, []);
}

#[test]
fn a_way_that_takes_too_many_steps_is_cut() {
    let mut site = Site::new();
    let pattern = format!("{}never", "#.*.".repeat(60)).leak();
    site.bind("orders", Target::Queue(s("new")), pattern);
    let ask = |count| {
        let keys = FieldValue::Array(vec![FieldValue::LongStr(["w"; 100].join(".").into()); count]);
        site.ask(&Inquiry { headers: table(&[("CC", keys)]), ..to("orders", "eu.new") }, None)
    };
    let (few, many) = (ask(10), ask(20_000));
    assert_eq!((few.is_cut, few.queue_count), (false, 2));
    assert!(legs(&few).contains(&"orders -> new: `eu.new` matches `*.new`".to_owned()), "{:?}", legs(&few));
    assert_eq!((many.is_cut, many.queue_count), (true, 2));
    assert!(legs(&many).iter().all(|leg| leg.ends_with("one of many bindings between the two matches")));
    assert_eq!(many.near, []);
}

#[test]
fn a_cut_way_does_not_claim_that_no_binding_matches() {
    let mut site = Site::new();
    site.bind("orders", Target::Queue(s("new")), format!("{}never", "#.*.".repeat(60)).leak());
    let mut keys = vec![FieldValue::LongStr(["w"; 100].join(".").into()); 20_000];
    keys.push(text("eu.new"));
    let way = site.ask(&Inquiry { headers: table(&[("CC", FieldValue::Array(keys))]), ..to("orders", "w") }, None);
    assert_eq!((way.is_cut, codes(&way)), (true, vec![]));
    assert!(way.summary().starts_with("the route is too long to trace"), "{}", way.summary());
}

#[test]
fn what_matches_nothing_goes_to_the_alternate_exchange() {
    let way = Site::new().way("orders", "us.old");
    let expected = [
        "orders -> rest: no binding matches, so the alternate exchange gets the message",
        "rest -> rest: every bound destination gets the message",
    ];
    assert_eq!(legs(&way), expected);
    let near: Vec<_> = way.near.iter().map(|near| (near.destination.to_string(), &*near.differs)).collect();
    let (eu, new) = ("word 1 is `us`, not `eu`", "word 2 is `old`, not `new`");
    assert_eq!(near, [("eu".to_owned(), eu), ("new".to_owned(), new)]);
}

#[test]
fn a_message_that_goes_nowhere_says_why() {
    let mut site = Site::new();
    site.exchange("direct", "direct", FieldTable::default());
    site.exchange("internal", "fanout", FieldTable::default());
    site.exchange("hole", "direct", table(&[("alternate-exchange", text("gone"))]));
    site.bind("direct", Target::Queue(s("eu")), "EU");
    for (exchange, key, fate, code, summary) in [
        (
            "direct",
            "eu",
            Fate::Unroutable,
            "no-binding",
            "no queue gets the message: no binding of the exchange `direct` matches, and it has no alternate exchange",
        ),
        (
            "",
            "nobody",
            Fate::Unroutable,
            "no-queue",
            "no queue gets the message: there is no queue whose name is the routing key",
        ),
        ("hole", "a", Fate::Unroutable, "no-such-alternate", "no queue gets the message: there is no exchange `gone`"),
        ("none", "a", Fate::Refused, "no-exchange", "no exchange 'none' in vhost '/'"),
        ("internal", "a", Fate::Refused, "internal", "cannot publish to internal exchange 'internal' in vhost '/'"),
    ] {
        let way = site.way(exchange, key);
        assert_eq!((way.fate(), codes(&way), &*way.summary()), (fate, vec![code], summary), "{exchange} {key}");
    }
    assert!(site.way("direct", "eu").near[0].differs.ends_with("they differ only in case"));
    let missing = Inquiry { vhost: s("none"), ..Inquiry::default() };
    let here = Here {
        spelling: auth::Spelling::Literal,
        is_local: &|_| true,
        fullness: &|_| None,
        random: 0,
        wants_near: true,
    };
    assert_eq!(find(&site.0, &Table::new(), &missing, here), None);
}

#[test]
fn rights_are_checked_for_the_user_who_is_named() {
    let mut site = Site::new();
    let password = PasswordHash { algorithm: HashAlgorithm::Sha256, salted: Bytes::from_static(&[0; 36]) };
    site.apply(Command::PutUser(PutUser { user: s("ann"), password: Some(password), tags: Vec::new() }));
    let ann = Inquiry { user: Some(s("ann")), ..to("orders", "eu.new") };
    let refused =
        |site: &Site, inquiry: &Inquiry| (site.ask(inquiry, None).refusal.unwrap().0, codes(&site.ask(inquiry, None)));
    assert_eq!(refused(&site, &ann), (530, vec!["no-permission"]));
    let permissions =
        |write: &str| Permissions { configure: String::new(), write: write.to_owned(), read: String::new() };
    let set = |write| {
        Command::SetPermissions(SetPermissions { user: s("ann"), vhost: VHOST, permissions: permissions(write) })
    };
    site.apply(set("^mine"));
    assert_eq!(refused(&site, &ann), (403, vec!["no-permission"]));
    site.apply(set("^orders$"));
    assert_eq!(site.ask(&ann, None).fate(), Fate::Queued);
    let permissions = TopicPermissions { write: r"^us\.".to_owned(), read: String::new() };
    let (user, vhost, exchange) = (s("ann"), VHOST, s("orders"));
    site.apply(Command::SetTopicPermissions(SetTopicPermissions { user, vhost, exchange, permissions }));
    assert_eq!(refused(&site, &ann), (403, vec!["no-topic-permission"]));
    let as_another = Inquiry { user_id: Some(s("bob")), routing_key: s("us.new"), ..ann };
    assert_eq!(refused(&site, &as_another), (406, vec!["invalid"]));
}

#[test]
fn queues_that_cannot_keep_the_message_say_so() {
    let mut site = Site::new();
    let full = [("x-max-length", FieldValue::I64(3)), ("x-overflow", text("reject-publish"))];
    site.queue("full", table(&full));
    site.queue("quick", table(&[("x-message-ttl", FieldValue::I64(0))]));
    let ask = |name, ready, consumers| site.ask(&to("", name), Some(Fullness { ready, ready_bytes: 0, consumers }));
    let (lost, kept) = (ask("full", 3, 0), ask("full", 2, 0));
    assert_eq!((lost.fate(), codes(&lost)), (Fate::Lost, vec!["full-rejects"]));
    assert_eq!((kept.fate(), codes(&kept)), (Fate::Queued, vec!["max-length"]));
    assert_eq!((ask("quick", 0, 0).fate(), ask("quick", 0, 1).fate()), (Fate::Lost, Fate::Queued));
    let short_lived = Inquiry { expiration: Some(s("0")), ..to("", "eu") };
    assert_eq!(site.ask(&short_lived, Some(Fullness::default())).fate(), Fate::Lost);
    let wrong = Inquiry { expiration: Some(s("soon")), ..to("", "eu") };
    assert_eq!(site.ask(&wrong, None).refusal.unwrap().0, 406);
}

#[test]
fn a_stream_keeps_the_message_until_retention_drops_it() {
    let mut site = Site::new();
    // A cluster accepts streams once it has a signing key.
    let name = ShortStr::from_bytes(Bytes::from([metadata::senders::KEY_PREFIX, b"1"].concat())).unwrap();
    site.apply(Command::PutGlobalParameter(metadata::PutGlobalParameter { name, value: "{}".to_owned() }));
    let arguments =
        [("x-queue-type", text("stream")), ("x-max-age", text("1h")), ("x-max-length-bytes", FieldValue::I64(100))];
    site.queue("events", table(&arguments));
    let short_lived = Inquiry { expiration: Some(s("0")), ..to("", "events") };
    let way = site.ask(&short_lived, Some(Fullness { ready: 9, ready_bytes: 900, consumers: 0 }));
    assert_eq!((way.fate(), codes(&way)), (Fate::Queued, vec!["retention", "retention"]));
    let stream = way.places.iter().find(|place| place.is_destination()).unwrap();
    assert_eq!(stream.kind, PlaceKind::Stream);
    assert_eq!(stream.notes[0].text, "the stream drops the message after 3600 s");
}

#[test]
fn the_way_after_death_is_followed_also_in_circles() {
    let mut site = Site::new();
    site.exchange("dead", "direct", FieldTable::default());
    site.queue("retry", table(&[("x-dead-letter-exchange", text("")), ("x-dead-letter-routing-key", text("eu"))]));
    site.bind("dead", Target::Queue(s("retry")), "eu");
    let policy = PutPolicy {
        vhost: VHOST,
        name: s("letters"),
        pattern: "^eu$".to_owned(),
        priority: 0,
        apply_to: s("queues"),
        definition: table(&[("dead-letter-exchange", text("dead"))]),
        operator: false,
    };
    site.apply(Command::PutPolicy(policy));
    let way = site.way("", "eu");
    let expected = [
        " -> eu: the default exchange sends to the queue whose name is the routing key",
        "eu -> dead: dead letters of `eu` are routed here, with the routing key `eu`",
        "dead -> retry: the routing key is the binding key",
        "retry -> : dead letters of `retry` are routed here, with the routing key `eu`",
    ];
    assert_eq!(legs(&way), expected);
    assert_eq!(way.places[1].policy, Some(s("letters")));
    let after: Vec<_> = way.places.iter().map(|place| (place.is_after_death, place.level)).collect();
    assert_eq!(after, [(false, 0), (false, 1), (true, 2), (true, 3)]);
    assert_eq!((way.queue_count, way.fate()), (1, Fate::Queued));
}

#[test]
fn a_wide_exchange_is_cut_and_counted() {
    let mut site = Site::new();
    site.exchange("all", "fanout", FieldTable::default());
    for number in 0..700 {
        let name: &'static str = Box::leak(format!("q{number}").into_boxed_str());
        site.queue(name, FieldTable::default());
        site.bind("all", Target::Queue(s(name)), "");
    }
    let way = site.way("all", "");
    assert!(way.is_cut && way.places.len() <= 500 && way.legs.len() <= 1_000);
    assert_eq!((way.queue_count, way.fate()), (700, Fate::Queued));
}
