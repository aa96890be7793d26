//! Founders that hear each other's answers: when they agree, when they do not, and who is let in.

use storage::sim::{SimStore, SyncMode};

use super::*;

pub(super) const NAMES: [&str; 3] = ["a", "b", "c"];

pub(super) fn config(name: &str) -> Config {
    let founder = |name: &str| Founder { name: name.to_owned(), address: format!("{name}.example:5680") };
    Config {
        cluster_name: "test".to_owned(),
        name: name.to_owned(),
        founders: NAMES.map(founder).to_vec(),
        seeds: Vec::new(),
        address: None,
        shards: 4,
        timers: crate::Timers::default(),
        scrub: crate::Scrub::default(),
        checkpoints: crate::Checkpoints::default(),
        environment: crate::Environment::default(),
    }
}

fn disk() -> Arc<dyn LogStore> {
    Arc::new(SimStore::new(SyncMode::Immediate))
}

fn open(config: &Config) -> Founding {
    Founding::open(config, &disk()).unwrap()
}

fn three() -> [Founding; 3] {
    NAMES.map(|name| open(&config(name)))
}

/// A node, where it is reached, and whether it is of the version before founders told what they would found.
struct There<'a>(&'a str, &'a Founding, bool);

impl There<'_> {
    fn answer(&self, request: &FoundRequest) -> FoundReply {
        let reply = self.1.answer(request);
        if self.2 { FoundReply { plan: None, ..reply } } else { reply }
    }
}

/// One round of asking, where those of `there` answer: each on the machine of its place.
fn ask_at(asking: &Founding, there: &[There<'_>]) -> (Heard, Vec<String>) {
    let mut answered = asking.own_answer();
    let mut missing = Vec::new();
    for founder in asking.others() {
        let asked = there.iter().find(|there| founder.address.split('.').next() == Some(there.0));
        let reply = asked.map(|there| there.answer(&asking.request()));
        match asking.hear(founder, reply, &mut answered, &mut missing) {
            Heard::Nothing => {}
            decided => return (decided, missing),
        }
    }
    (asking.agreed(&answered, &mut missing).map_or(Heard::Nothing, |record| Heard::Record(Box::new(record))), missing)
}

/// The same, with each on the machine of its name.
fn ask(asking: &Founding, there: &[&Founding]) -> (Heard, Vec<String>) {
    let there: Vec<_> = there.iter().map(|founding| There(&founding.config.name, founding, false)).collect();
    ask_at(asking, &there)
}

/// What is founded once all have asked each other.
fn found(asking: &Founding, there: &[&Founding]) -> FoundReply {
    let all: Vec<_> = there.iter().copied().chain([asking]).collect();
    for founding in &all {
        ask(founding, &all);
    }
    match ask(asking, there).0 {
        Heard::Record(record) => *record,
        other => panic!("all founders are there and agree: {other:?}"),
    }
}

/// What founders wait for that found nothing, however often they ask.
fn found_nothing(asking: &Founding, there: &[&Founding]) -> Vec<String> {
    let all: Vec<_> = there.iter().copied().chain([asking]).collect();
    for founding in all.iter().chain(&all) {
        let (heard, _) = ask(founding, &all);
        assert!(matches!(heard, Heard::Nothing), "{heard:?}");
    }
    ask(asking, there).1
}

#[test]
fn founders_of_one_mind_found_the_same_cluster_whoever_is_first() {
    let [a, b, c] = three();
    let records = [found(&a, &[&b, &c]), found(&b, &[&c, &a]), found(&c, &[&a, &b])];
    for (founding, record) in [&a, &b, &c].into_iter().zip(&records) {
        let identity = founding.identity(record, &disk()).unwrap();
        assert_eq!(identity.cluster_id, records[0].cluster_id);
        assert_eq!(identity.shards, 4);
        let names: Vec<_> = identity.members.iter().map(|(id, member)| (id.0, member.name.as_str())).collect();
        assert_eq!(names, [(1, "a"), (2, "b"), (3, "c")]);
        assert_eq!(identity.members[&identity.node].name, founding.config.name);
    }
}

#[test]
fn nothing_is_founded_before_all_founders_answer() {
    let [a, b, _] = three();
    assert_eq!(found_nothing(&a, &[&b]), ["c (no answer at c.example:5680)"]);
}

#[test]
fn other_disks_make_another_cluster() {
    let ([a, b, c], [x, y, z]) = (three(), three());
    assert_ne!(found(&a, &[&b, &c]).cluster_id, found(&x, &[&y, &z]).cluster_id);
}

#[test]
fn founders_that_are_configured_otherwise_are_told_the_setting_and_both_values() {
    let [a, b, _] = three();
    type Change = fn(&mut Config);
    let others: [(Change, &str, &str); 4] = [
        (|config| config.shards = 5, "cluster.shards is 4 here and 5 there", "cluster.shards is 5 here and 4 there"),
        (
            |config| drop(config.founders.remove(1)),
            "cluster.nodes names a, b, c here and a, c there",
            "cluster.nodes names a, c here and a, b, c there",
        ),
        (
            |config| config.founders[0].address = "nowhere.example:1".to_owned(),
            "cluster.nodes has 'a' at a.example:5680 here and at nowhere.example:1 there",
            "no answer at nowhere.example:1",
        ),
        (
            |config| config.cluster_name = "other".to_owned(),
            "cluster.name is 'test' here and 'other' there",
            "cluster.name is 'other' here and 'test' there",
        ),
    ];
    for (differ, told_a, told_c) in others {
        let mut config = config("c");
        differ(&mut config);
        let c = open(&config);
        // From the second round on, each has been asked by the other.
        found_nothing(&c, &[&a, &b]);
        for (asking, there, who, why) in [(&a, [&b, &c], "c", told_a), (&c, [&a, &b], "a", told_c)] {
            let missing = found_nothing(asking, &there);
            assert!(missing.contains(&format!("{who} ({why})")), "{missing:?}");
        }
    }
}

#[test]
fn the_same_name_twice_and_exchanged_addresses_are_told_apart() {
    let [a, b, c] = three();
    let second_a = open(&config("a"));
    let told = |there: &[There<'_>]| ask_at(&a, there).1.join("; ");
    let twice = told(&[There("b", &second_a, false), There("c", &c, false)]);
    assert!(twice.contains("b (the node at b.example:5680 has this node's name: node.name is 'a' there"), "{twice}");
    let exchanged = told(&[There("b", &c, false), There("c", &b, false)]);
    assert!(
        exchanged.contains("b (cluster.nodes gives it the address b.example:5680, where 'c' answers"),
        "{exchanged}"
    );
    let itself = told(&[There("b", &a, false), There("c", &c, false)]);
    assert!(
        itself.contains("b (cluster.nodes gives it the address b.example:5680, which is that of this node, 'a')"),
        "{itself}"
    );
    let stranger = open(&Config { name: "x".to_owned(), address: Some("x.example:1".to_owned()), ..config("a") });
    let unknown = told(&[There("b", &stranger, false), There("c", &c, false)]);
    assert!(unknown.contains("where node.name is 'x'"), "{unknown}");
}

#[test]
fn addresses_may_be_written_otherwise_when_they_lead_to_the_same_nodes() {
    let [a, b, _] = three();
    let mut otherwise = config("c");
    for founder in &mut otherwise.founders {
        founder.address = founder.address.replace("example", "alias");
    }
    let c = open(&otherwise);
    let records = [found(&a, &[&b, &c]), found(&b, &[&c, &a]), found(&c, &[&a, &b])];
    assert!(records.iter().all(|record| record.cluster_id == records[0].cluster_id));
    // The same words that lead one of them to another disk.
    let other_b = open(&config("b"));
    let [a, b, c] = three();
    for _ in 0..3 {
        for (asking, b) in [(&a, &b), (&b, &b), (&other_b, &b), (&c, &other_b)] {
            let there = [There("a", &a, false), There("b", b, false), There("c", &c, false)];
            let heard = ask_at(asking, &there).0;
            assert!(matches!(heard, Heard::Nothing), "{heard:?}");
        }
    }
}

#[test]
fn founders_that_leave_the_number_of_groups_open_agree_on_one_for_the_cores_of_all() {
    let plan = |shards, shards_for_cores| Answered {
        uuid: Bytes::new(),
        plan: Some(FoundingPlan { shards, shards_for_cores, ..Default::default() }),
    };
    let among = |plans: [Answered; 3]| {
        let answered = NAMES.map(str::to_owned).into_iter().zip(plans).collect();
        plan::shards(&Config { shards: 0, ..config("a") }, &answered)
    };
    assert_eq!(among([plan(0, 2), plan(0, 4), plan(0, 8)]), 14);
    assert_eq!(among([plan(0, 2), plan(7, 4), plan(0, 8)]), 7, "what one is told holds for all");
    let open_number = |name| open(&Config { shards: 0, ..config(name) });
    let (a, b, c) = (open_number("a"), open_number("b"), open(&config("c")));
    assert_eq!(found(&a, &[&b, &c]).shards, 4);
}

#[test]
fn a_founder_of_the_version_before_founds_the_same_cluster() {
    let with_uuid = |name: &str| Founding { uuid: name.repeat(16).into(), ..open(&config(name)) };
    let [a, b, c] = NAMES.map(with_uuid);
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    // What that version makes of the same configuration and the same disks.
    assert_eq!(hex(&a.founders), "c754c9268c8d27812c3df367eab523eb581397262a7efbec91326412b5b2e7e5");
    for _ in 0..2 {
        for (asking, there) in
            [(&a, [There("b", &b, false), There("c", &c, true)]), (&b, [There("a", &a, false), There("c", &c, true)])]
        {
            if let Heard::Record(record) = ask_at(asking, &there).0 {
                assert_eq!(hex(&record.cluster_id), "decad49a57396d11dcf71663899324a6");
                return;
            }
        }
    }
    panic!("nothing was founded with a founder of the version before");
}

#[test]
fn founders_in_different_zones_take_turns_so_that_neighbours_are_apart() {
    let six = || ["a", "b", "c", "d", "e", "f"].into_iter().zip(["w1", "w1", "w2", "w2", "w3", "w3"]);
    let founders: Vec<Founder> =
        six().map(|(name, _)| Founder { name: name.to_owned(), address: format!("{name}.example:5680") }).collect();
    let all: Vec<Founding> = six()
        .map(|(name, zone)| {
            let founding = open(&Config { founders: founders.clone(), ..config(name) });
            founding.standing_in(&ShortStr::from_static(zone))
        })
        .collect();
    let others = |at: usize| {
        all.iter().enumerate().filter(|(other, _)| *other != at).map(|(_, other)| other).collect::<Vec<_>>()
    };
    let records: Vec<FoundReply> = (0..all.len()).map(|at| found(&all[at], &others(at))).collect();
    assert!(
        records.iter().all(|record| record.cluster_id == records[0].cluster_id && record.members == records[0].members)
    );
    let names: String = records[0].members.iter().map(|member| member.name.as_str()).collect();
    assert_eq!(names, "acebdf");
    let identity = all[3].identity(&records[3], &disk()).unwrap();
    let zones: BTreeMap<&str, &str> = six().collect();
    for (group, placement) in &identity.founded.placements {
        let there = placement.voters.iter().map(|node| zones[identity.members[node].name.as_str()]);
        assert_eq!(there.collect::<std::collections::BTreeSet<_>>().len(), 3, "{group}");
    }
    // One that has not told its zone: the order is that of the names, as in versions without zones.
    let unknown = open(&Config { founders, ..config("f") });
    let record = found(&unknown, &others(5));
    assert_eq!(record.members.iter().map(|member| member.name.as_str()).collect::<String>(), "abcdef");
}

#[test]
fn a_founder_of_the_version_before_that_is_configured_otherwise_takes_no_part() {
    let [a, b, _] = three();
    let c = open(&Config { shards: 5, ..config("c") });
    for _ in 0..3 {
        let (heard, missing) = ask_at(&a, &[There("b", &b, false), There("c", &c, true)]);
        assert!(matches!(heard, Heard::Nothing), "{heard:?}");
        assert!(missing[0].contains("set them to the same values on all nodes"), "{missing:?}");
    }
}

#[test]
fn the_order_in_which_founders_are_configured_does_not_matter() {
    let [a, b, _] = three();
    let mut reversed = config("c");
    reversed.founders.reverse();
    let c = open(&reversed);
    assert_eq!(found(&a, &[&b, &c]).cluster_id, found(&c, &[&a, &b]).cluster_id);
}

#[test]
fn a_node_of_another_cluster_tells_nothing_of_itself() {
    let [a, b, _] = three();
    let c = open(&Config { cluster_name: "other".to_owned(), ..config("c") });
    assert_eq!(c.answer(&a.request()), FoundReply::default());
    assert_eq!(found_nothing(&a, &[&b, &c]), ["c (cluster.name is 'test' here and 'other' there)"]);
}

#[test]
fn a_late_founder_takes_the_cluster_that_is_there() {
    let [a, b, c] = three();
    let record = found(&a, &[&b, &c]);
    *a.record.write() = Some(record.clone());
    let taken = found(&b, &[&a]);
    let identity = b.identity(&taken, &disk()).unwrap();
    assert_eq!((identity.cluster_id, identity.node), (record.cluster_id, NodeId(2)));
}

#[test]
fn a_founder_with_a_replaced_disk_has_to_ask_whether_it_may_join() {
    let [a, b, c] = three();
    let record = found(&a, &[&b, &c]);
    *a.record.write() = Some(record.clone());
    let wiped = open(&config("b"));
    let heard = ask(&wiped, &[&a, &c]).0;
    assert!(matches!(&heard, Heard::Cluster(id) if *id == record.cluster_id), "{heard:?}");
}

#[test]
fn a_cluster_that_was_founded_before_is_joined_and_no_other_is_founded() {
    let wiped = || three().map(|founding| founding.knowing("1a2b"));
    let [a, b, c] = wiped();
    let missing = found_nothing(&a, &[&b, &c]);
    assert_eq!(missing, ["a member of the cluster 1a2b"]);
    // One that does not know it founds nothing either: the others take no part.
    let [unaware, _, _] = three();
    assert!(!found_nothing(&unaware, &[&b, &c]).is_empty());
    let [x, y, z] = three();
    let record = found(&x, &[&y, &z]);
    *x.record.write() = Some(record.clone());
    assert!(matches!(ask(&b, &[&x]).0, Heard::Cluster(id) if id == record.cluster_id));
}

#[test]
fn a_node_that_is_no_founder_never_founds() {
    let newcomer = Config { name: "d".to_owned(), address: Some("d.example:5680".to_owned()), ..config("a") };
    let d = open(&newcomer);
    let [a, b, c] = three();
    for _ in 0..3 {
        let (heard, missing) = ask(&d, &[&a, &b, &c]);
        assert!(matches!(heard, Heard::Nothing), "{heard:?}");
        assert_eq!(missing, ["a cluster to join, since cluster.nodes does not name 'd'"]);
    }
    let record = found(&a, &[&b, &c]);
    *a.record.write() = Some(record);
    assert!(matches!(ask(&d, &[&a]).0, Heard::Cluster(_)));
}

#[tokio::test]
async fn a_seed_that_does_not_answer_keeps_a_node_from_founding() {
    let alone = Config { founders: config("a").founders[..1].to_vec(), ..config("a") };
    let seeded = Config { seeds: vec!["127.0.0.1:1".to_owned()], ..alone.clone() };
    let mut missing = Vec::new();
    assert_eq!(open(&seeded).round(&mut missing).await, None);
    assert_eq!(missing, ["127.0.0.1:1"]);
    assert!(open(&alone).round(&mut missing).await.is_some());
}

#[tokio::test]
async fn a_node_that_was_let_in_knows_its_place_after_a_restart_and_whom_it_knew_last() {
    let store = disk();
    let newcomer = Config { name: "d".to_owned(), address: Some("d.example:1".to_owned()), ..config("a") };
    let d = Founding::open(&newcomer, &store).unwrap();
    let member = |node, name: &str, uuid: &Bytes| Member {
        node,
        name: name.to_owned(),
        uuid: uuid.clone(),
        address: format!("{name}.example:1"),
    };
    let members = vec![member(1, "x", &Bytes::from_static(b"x")), member(7, "d", &d.uuid)];
    let reply = JoinReply { node: 7, members, shards: 4, refused: String::new() };
    let record = joined(Bytes::from_static(b"cluster"), reply);
    store.write_node_value(CLUSTER, record.encode_to_vec().into()).unwrap();
    let identity = Founding::open(&newcomer, &store).unwrap().complete(&store, &|_| {}).await.unwrap();
    assert_eq!((identity.node, identity.members.len()), (NodeId(7), 2));
    assert!(identity.founded.placements.is_empty());
    let mut now = identity.founded.clone();
    now.members.remove(&NodeId(1));
    remember(&store, &now).unwrap();
    let identity = Founding::open(&newcomer, &store).unwrap().complete(&store, &|_| {}).await.unwrap();
    assert_eq!(identity.members.keys().copied().collect::<Vec<_>>(), [NodeId(7)]);
}

#[test]
fn a_node_that_knows_nobody_or_cannot_be_found_is_told_so() {
    let refuse = |config: &Config| Founding::open(config, &disk()).unwrap_err();
    let stranger = Config { name: "d".to_owned(), ..config("a") };
    let refused = refuse(&stranger);
    assert!(matches!(&refused, FoundingError::NoAddress(name) if name == "d"), "{refused}");
    let refused = refuse(&Config { founders: Vec::new(), ..stranger });
    assert!(matches!(&refused, FoundingError::NotAFounder(name) if name == "d"), "{refused}");
}

#[tokio::test]
async fn a_node_with_data_knows_its_cluster_without_asking_and_follows_moved_addresses() {
    let store = disk();
    let [_, b, c] = three();
    let first = Founding::open(&config("a"), &store).unwrap();
    let record = found(&first, &[&b, &c]);
    store.write_node_value(CLUSTER, record.encode_to_vec().into()).unwrap();
    let mut moved = config("a");
    moved.founders[2].address = "new.example:1".to_owned();
    let again = Founding::open(&moved, &store).unwrap();
    assert_eq!(again.uuid, first.uuid, "the uuid is made once");
    assert_eq!(again.answer(&b.request()), record);
    let identity = again.complete(&store, &|_| {}).await.unwrap();
    assert_eq!((identity.node, &identity.cluster_id), (NodeId(1), &record.cluster_id));
    assert_eq!(identity.members[&NodeId(3)].address, "new.example:1");
    assert_eq!(identity.members[&NodeId(2)].address, "b.example:5680");
}

#[tokio::test]
async fn data_of_another_node_or_damaged_data_is_refused() {
    let store = disk();
    let [_, b, c] = three();
    let first = Founding::open(&config("a"), &store).unwrap();
    store.write_node_value(CLUSTER, found(&first, &[&b, &c]).encode_to_vec().into()).unwrap();
    let renamed = Founding::open(&config("b"), &store).unwrap().complete(&store, &|_| {}).await.unwrap_err();
    assert!(matches!(&renamed, FoundingError::OtherName(name) if name == "a"), "{renamed}");
    store.write_node_value(UUID, Bytes::from_static(b"another")).unwrap();
    let foreign = Founding::open(&config("a"), &store).unwrap().complete(&store, &|_| {}).await.unwrap_err();
    assert!(matches!(&foreign, FoundingError::OtherDisk(name) if name == "a"), "{foreign}");
    store.write_node_value(CLUSTER, Bytes::from_static(&[0xff; 9])).unwrap();
    assert!(matches!(Founding::open(&config("a"), &store), Err(FoundingError::Damaged(_))));
}

#[tokio::test]
async fn a_cluster_keeps_the_name_that_its_data_was_founded_with() {
    let store = disk();
    let alone = |cluster_name: &str| Config {
        cluster_name: cluster_name.to_owned(),
        founders: config("a").founders[..1].to_vec(),
        ..config("a")
    };
    let start = |config: Config| {
        let store = Arc::clone(&store);
        async move { Founding::open(&config, &store).unwrap().complete(&store, &|_| {}).await }
    };
    let founded = start(alone("first")).await.unwrap();
    let refused = start(alone("second")).await.unwrap_err().to_string();
    assert!(refused.contains("belongs to the cluster 'first', but cluster.name is 'second'"), "{refused}");
    assert_eq!(start(alone("first")).await.unwrap(), founded);
}
