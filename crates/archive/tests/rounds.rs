//! A follower against a model of a cluster: whatever happens to the files, a round is exact or is passed over.
#![cfg(test)]

use std::{
    cell::Cell,
    collections::BTreeMap,
    io::{self, Read, Write},
    rc::Rc,
};

use archive::{
    Base, GroupWriter, Item, Manifest, Mark, Origin, Reader,
    rounds::{Choice, Chosen, Claim, Error, Folder, FolderMut, Follower, Gap, Keep, Memory, Packing, Stored, list},
};
use bytes::{Bytes, BytesMut};

const BLOB_BYTES: u64 = 100;

/// One shard group, and metadata that never changes.
#[derive(Clone, Default)]
struct Cluster {
    id: u8,
    time_ms: u64,
    last_index: u64,
    /// An empty one cannot be read.
    blobs: BTreeMap<u64, Bytes>,
    is_left_out: bool,
}

/// Fails to read the indexes of its first two rounds.
#[derive(Debug)]
struct Failing(Memory);

struct BadSector;

/// An empty part of a download, at which something else happens.
struct Meanwhile<F>(F);

/// Fails from its nth change on, as a process that is killed there.
#[derive(Debug)]
struct Dying(Memory, Rc<Cell<u32>>);

impl Cluster {
    /// Adds blobs, keeps those that `stays` chooses, and lets ten seconds pass.
    fn work(&mut self, added: u64, stays: impl Fn(u64) -> bool) {
        for index in self.last_index + 1..=self.last_index + added {
            self.blobs.insert(index, format!("{}{index:099}", self.id).into());
        }
        self.blobs.retain(|index, _| stays(*index));
        (self.last_index, self.time_ms) = (self.last_index + added + 1, self.time_ms + 10_000);
    }

    fn state(&self) -> Bytes {
        self.last_index.to_string().into()
    }

    fn round(&self, base: &Base) -> BytesMut {
        let held = |group| base.of_group(group).filter(|_| base.origin.cluster_id == [self.id]);
        let mut marks = Vec::from([1, self.last_index + 1].map(|next_index| Mark { term: 1, next_index }));
        if self.is_left_out {
            marks[1] = held(1).map(|(mark, _)| mark).unwrap_or_default();
        }
        let origin = Origin { cluster_id: vec![self.id], generation: self.id.into(), marks };
        let manifest = Manifest {
            id: self.time_ms + u64::from(self.id),
            time_ms: self.time_ms,
            shards: 1,
            left_out: Vec::from_iter(self.is_left_out.then_some(1)),
            origin: Some(origin),
            ..Manifest::default()
        };
        let (mut out, mut writer) = (BytesMut::from(manifest.encode()), GroupWriter::new(manifest.id, 0));
        if held(0).is_none_or(|(_, wanted)| !wanted.is_empty()) {
            writer.segment(0, b"metadata", &mut out);
        }
        writer.end(&mut out);
        writer = GroupWriter::new(manifest.id, 1);
        if self.is_left_out {
            writer.end(&mut out);
            return out;
        }
        writer.segment(0, &self.state(), &mut out);
        writer.live(&self.blobs.keys().copied().collect(), &mut out);
        for (index, blob) in &self.blobs {
            if held(1).is_none_or(|(mark, wanted)| *index >= mark.next_index || wanted.contains(*index)) {
                writer.blob(*index, blob, &mut out);
            }
        }
        writer.end(&mut out);
        out
    }

    fn items(&self) -> Vec<Item> {
        let blobs = self
            .blobs
            .iter()
            .filter(|(_, blob)| !blob.is_empty())
            .map(|(index, blob)| Item::Blob(*index, blob.clone()));
        let states = [Item::Segment(0, "metadata".into()), Item::End, Item::Segment(0, self.state())];
        states.into_iter().chain(blobs).chain([Item::End]).collect()
    }

    fn send(&self, follower: &mut Follower) -> Result<Stored, Error> {
        follower.store(&mut &self.round(&follower.base())[..])
    }
}

impl Dying {
    fn change(&self) -> io::Result<()> {
        self.1.set(self.1.get().checked_sub(1).ok_or(io::ErrorKind::Other)?);
        Ok(())
    }
}

impl Folder for Dying {
    fn names(&self) -> io::Result<Vec<String>> {
        self.0.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        self.0.open(name)
    }
}

impl FolderMut for Dying {
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        self.change()?;
        self.0.create(name, fill)
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.change()?;
        self.0.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.change()
    }
}

impl Folder for Failing {
    fn names(&self) -> io::Result<Vec<String>> {
        self.0.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        if name.ends_with("1.round") || name.ends_with("2.round") { Ok(Box::new(BadSector)) } else { self.0.open(name) }
    }
}

impl FolderMut for Failing {
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        self.0.create(name, fill)
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.0.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for BadSector {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::ErrorKind::Other.into())
    }
}

impl<F: FnMut()> Read for Meanwhile<F> {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0();
        Ok(0)
    }
}

/// Returns a follower that keeps only the last two rounds.
fn follow(folder: impl FolderMut + 'static) -> Follower {
    follow_with(folder, Some("all:1s"))
}

fn follow_with(folder: impl FolderMut + 'static, keep: Option<&str>) -> Follower {
    let keep = keep.map(|rule| rule.parse().unwrap());
    Follower::open(Box::new(folder), Packing::new(false, Vec::new()).unwrap(), keep, &mut |_| {}).unwrap()
}

fn numbers(folder: &Memory) -> Vec<u64> {
    list(folder).unwrap().iter().map(|(number, _)| *number).collect()
}

fn copy(folder: &Memory) -> Memory {
    let copy = Memory::default();
    copy.files().clone_from(&folder.files());
    copy
}

/// Returns the items of the chosen round, and the number of complaints.
fn join(folder: &Memory, at_ms: Option<u64>) -> Result<(Vec<Item>, usize), Error> {
    join_as(folder, Choice { at_ms, accepts_partial: false })
}

fn join_partial(folder: &Memory) -> Result<(Vec<Item>, usize), Error> {
    join_as(folder, Choice { at_ms: Some(u64::MAX), accepts_partial: true })
}

fn join_as(folder: &Memory, choice: Choice) -> Result<(Vec<Item>, usize), Error> {
    let mut complaints = 0;
    let chosen = Chosen::choose(Box::new(folder.clone()), Vec::new(), choice, &mut |_, _| complaints += 1)?;
    complaints += chosen.damage().len() + chosen.summary().gaps.len();
    let mut reader = Reader::open(chosen.read())?;
    Ok((std::iter::from_fn(|| reader.next_item().transpose()).collect::<Result<_, _>>()?, complaints))
}

/// Returns a directory with three rounds, each of which needs files of the earlier ones, and their clusters.
fn three_rounds(id: u8) -> (Memory, Vec<Cluster>) {
    let (folder, mut cluster) = (Memory::default(), Cluster { id, ..Cluster::default() });
    let mut follower = follow(folder.clone());
    let round = |_| {
        cluster.work(4, |index| index % 3 > 0);
        cluster.send(&mut follower).unwrap();
        cluster.clone()
    };
    let history = (0..3).map(round).collect();
    (folder, history)
}

#[test]
fn each_round_is_exact_and_brings_only_what_is_new() {
    let (folder, mut cluster, mut history) = (Memory::default(), Cluster::default(), Vec::new());
    for _ in 0..5 {
        cluster.work(6, |index| index != 2);
        let stored = cluster.send(&mut follow(folder.clone())).unwrap();
        assert_eq!(stored.blob_bytes, if history.is_empty() { 5 } else { 6 } * BLOB_BYTES);
        history.push(cluster.clone());
    }
    assert_eq!(folder.files().keys().filter(|name| name.ends_with("-0.state")).count(), 1);
    for cluster in history {
        assert_eq!(join(&folder, Some(cluster.time_ms + 9999)).unwrap(), (cluster.items(), 0));
    }
    assert!(matches!(join(&folder, Some(9999)), Err(Error::NoRound)));
}

#[test]
fn stuck_messages_pin_little_space_and_cost_at_most_a_fifth_more() {
    let (folder, mut cluster, mut sent) = (Memory::default(), Cluster::default(), 0);
    let mut follower = follow(folder.clone());
    for _ in 0..40 {
        let old = cluster.last_index;
        cluster.work(200, |index| index > old || index % 201 == 1);
        sent += cluster.send(&mut follower).unwrap().blob_bytes;
        follower.prune(u64::MAX).unwrap();
        assert_eq!(join(&folder, None).unwrap(), (cluster.items(), 0));
    }
    let new = 40 * 200 * BLOB_BYTES;
    assert!(sent > new && sent <= new * 6 / 5, "{sent}");
    assert!(folder.files().keys().filter(|name| name.ends_with(".blobs")).count() <= 6);
}

#[test]
fn more_interleaved_files_than_can_be_open_are_joined() {
    let (folder, mut cluster) = (Memory::default(), Cluster::default());
    let mut follower = follow(folder.clone());
    cluster.work(50, |_| true);
    let old = std::mem::take(&mut cluster.blobs);
    for (index, blob) in old {
        cluster.work(1, |_| true);
        cluster.blobs.insert(index, blob);
        let mut base = follower.base();
        base.wanted.iter_mut().skip(1).for_each(|wanted| *wanted = [index].into_iter().collect());
        follower.store(&mut &cluster.round(&base)[..]).unwrap();
    }
    assert_eq!(join(&folder, None).unwrap(), (cluster.items(), 0));
}

#[test]
fn any_damage_gives_an_older_round_or_a_refusal_and_is_repaired() {
    let ((whole, history), (foreign, _)) = (three_rounds(0), three_rounds(1));
    for (name, content) in copy(&whole).files().iter() {
        let flipped = |at: usize| [&content[..at], &[content[at] ^ 1], &content[at + 1..]].concat().into();
        let mut changes = vec![
            None,
            Some(Bytes::new()),
            Some(content.slice(..content.len() - 1)),
            foreign.files().get(name).cloned(),
        ];
        changes.extend((0..content.len()).step_by(17).map(|at| Some(flipped(at))));
        for change in changes {
            let folder = copy(&whole);
            folder.files().remove(name);
            folder.files().extend(change.map(|change| (name.clone(), change)));
            match join_partial(&folder) {
                Ok((items, 0)) => assert_eq!(items, history[2].items(), "{name}"),
                Ok((items, _)) => {
                    assert!(history.iter().any(|old| items.iter().all(|item| old.items().contains(item))))
                }
                Err(error) => assert!(name.ends_with("-0.state") || name.ends_with(".list"), "{name}: {error}"),
            }
            match join(&folder, Some(u64::MAX)) {
                Ok((items, 0)) => assert_eq!(items, history[2].items(), "{name}"),
                Ok((items, _)) => assert!(history[..2].iter().any(|old| old.items() == items), "{name}"),
                Err(error) => assert!(matches!(error, Error::NoWholeRound) && name.contains("01"), "{name}: {error}"),
            }
            history[2].send(&mut follow(folder.clone())).unwrap();
            assert_eq!(join(&folder, Some(u64::MAX)).unwrap(), (history[2].items(), 0), "{name}");
        }
    }
}

#[test]
fn a_running_follower_finds_damage_and_fetches_only_that_again() {
    for (name, content, blobs) in [
        ("0000000002-1.blobs", None, 2),
        ("0000000002-1.blobs", Some("x"), 2),
        ("0000000002.list", Some("x"), 2),
        ("0000000001-0.state", None, 0),
    ] {
        let ((folder, history), mut complaints) = (three_rounds(0), 0);
        let mut follower = follow(folder.clone());
        folder.files().remove(name);
        folder.files().extend(content.map(|content: &'static str| (name.to_owned(), content.into())));
        follower.scrub(&mut |_| complaints += 1).unwrap();
        assert_eq!((complaints, history[2].send(&mut follower).unwrap().blob_bytes), (1, blobs * BLOB_BYTES));
        assert_eq!(join(&folder, None).unwrap(), (history[2].items(), 0));
    }
}

#[test]
fn a_follower_that_dies_at_any_write_leaves_only_whole_rounds() {
    let (whole, mut history) = three_rounds(0);
    history.push(history[2].clone());
    history[3].work(3, |index| index > 10);
    for changes in 0.. {
        let folder = copy(&whole);
        let mut follower = follow(Dying(folder.clone(), Rc::new(Cell::new(changes))));
        let result = history[3].send(&mut follower).and_then(|_| follower.prune(u64::MAX));
        for (_, summary) in list(&folder).unwrap() {
            let time_ms = summary.unwrap().manifest.time_ms;
            let then = history.iter().find(|cluster| cluster.time_ms == time_ms).unwrap();
            assert_eq!(join(&folder, Some(time_ms)).unwrap(), (then.items(), 0), "{changes}");
        }
        assert!(join(&folder, None).is_ok());
        history[3].send(&mut follow(folder.clone())).unwrap();
        assert_eq!(join(&folder, None).unwrap(), (history[3].items(), 0));
        if result.is_ok() {
            return assert!(changes > 8);
        }
    }
}

#[test]
fn rounds_that_break_off_or_lack_a_blob_are_refused_and_do_not_pile_up() {
    let (folder, mut history) = three_rounds(0);
    let (mut follower, count) = (follow(folder.clone()), folder.files().len());
    history[2].work(2, |_| true);
    let round = history[2].round(&follower.base());
    for length in 0..round.len() {
        assert!(follower.store(&mut &round[..length]).is_err());
        assert!(folder.files().len() <= count + 2);
    }
    history[2].blobs.insert(3, "was dead".into());
    assert!(matches!(history[2].send(&mut follower), Err(Error::Incomplete(1))));
    assert_eq!(follower.base(), Base::default());
    history[2].send(&mut follower).unwrap();
    assert_eq!(join(&folder, None).unwrap(), (history[2].items(), 0));
}

#[test]
fn the_last_round_of_a_replaced_cluster_stays_and_a_restore_has_to_choose() {
    let (folder, history) = three_rounds(0);
    let (mut follower, mut other) = (follow(folder.clone()), Cluster { id: 1, time_ms: 90_000, ..Cluster::default() });
    folder.files().insert("1.round".to_owned(), "not ours".into());
    for round in 0..4 {
        other.work(20, |_| true);
        assert_eq!(other.send(&mut follower).unwrap().is_of_other_cluster, round == 0);
        follower.prune(u64::MAX).unwrap();
    }
    assert_eq!(numbers(&folder), [3, 6, 7]);
    assert!(matches!(join(&folder, None), Err(Error::OtherCluster(3))));
    assert_eq!(join(&folder, Some(other.time_ms)).unwrap().0, other.items());
    assert_eq!(join(&folder, Some(90_000)).unwrap().0, history[2].items());
    assert!(folder.files().contains_key("1.round"));
    let choice = Choice { at_ms: Some(90_000), accepts_partial: false };
    let old = Chosen::choose(Box::new(folder.clone()), Vec::new(), choice, &mut |_, _| {}).unwrap();
    assert_eq!(old.summary().manifest.origin.as_ref().unwrap().generation, 1);
    folder.files().remove("0000000003.round");
    follower.prune(u64::MAX).unwrap();
    assert!(!folder.files().contains_key("0000000003-1.blobs"));
}

#[test]
fn a_directory_with_the_name_of_a_file_is_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("0000000001-9.blobs")).unwrap();
    let mut follower = follow(Claim::take(folder.path()).unwrap());
    Cluster::default().send(&mut follower).unwrap();
    follower.prune(u64::MAX).unwrap();
}

#[test]
fn clusters_that_take_turns_keep_one_round_each() {
    let folder = Memory::default();
    let mut follower = follow(folder.clone());
    for (id, turn) in [0, 1, 2].into_iter().cycle().zip(1..=9) {
        Cluster { id, time_ms: turn * 10_000, ..Cluster::default() }.send(&mut follower).unwrap();
        follower.prune(u64::MAX).unwrap();
    }
    assert_eq!(numbers(&folder), [7, 8, 9]);
}

#[test]
fn a_round_whose_index_cannot_be_read_keeps_its_files() {
    let (folder, history) = three_rounds(0);
    let (mut follower, mut purged) = (follow(Failing(folder.clone())), history[2].clone());
    for _ in 0..3 {
        purged.work(0, |_| false);
        purged.send(&mut follower).unwrap();
        follower.prune(u64::MAX).unwrap();
    }
    assert_eq!(numbers(&folder), [1, 2, 5, 6]);
    assert_eq!(join(&folder, Some(history[1].time_ms)).unwrap(), (history[1].items(), 0));
}

#[test]
fn one_clock_that_is_ahead_deletes_nothing() {
    const DAYS_MS: u64 = 2 * 86_400_000;
    for (node_ahead_ms, follower_ahead_ms) in [(DAYS_MS, 0), (0, DAYS_MS)] {
        let (folder, history) = three_rounds(0);
        let mut follower = follow_with(folder.clone(), Some("all:1h"));
        Cluster { time_ms: 40_000 + node_ahead_ms, ..history[2].clone() }.send(&mut follower).unwrap();
        follower.prune(40_000 + follower_ahead_ms).unwrap();
        assert_eq!(numbers(&folder), [1, 2, 3, 4]);
    }
}

#[test]
fn a_follower_without_a_rule_takes_that_of_the_last_round() {
    let (folder, mut cluster) = (Memory::default(), Cluster::default());
    for keep in [Some("all:7d"), None, None, None] {
        cluster.time_ms += 86_400_000;
        let mut follower = follow_with(folder.clone(), keep);
        cluster.send(&mut follower).unwrap();
        follower.prune(u64::MAX).unwrap();
    }
    assert_eq!(numbers(&folder), [1, 2, 3, 4]);
    follow(folder.clone()).prune(u64::MAX).unwrap();
    assert_eq!(numbers(&folder), [3, 4]);
}

#[test]
fn a_follower_does_not_end_the_encryption_of_a_directory() {
    let folder = Memory::default();
    let key = include_str!("../../../cluster-tests/links/packed/recipient.txt").trim();
    let open = |keys| Follower::open(Box::new(folder.clone()), Packing::new(false, keys).unwrap(), None, &mut |_| {});
    Cluster::default().send(&mut open(vec![key.parse().unwrap()]).unwrap()).unwrap();
    assert!(matches!(open(Vec::new()), Err(Error::Encrypted)));
}

#[test]
fn a_second_follower_stops_and_deletes_nothing_of_the_first() {
    let (folder, history) = three_rounds(0);
    let [mut first, mut second] = [0, 1].map(|_| follow(folder.clone()));
    history[2].send(&mut first).unwrap();
    second.prune(u64::MAX).unwrap();
    assert!(matches!(history[2].send(&mut second), Err(Error::OtherFollower)));
    assert_eq!(join(&folder, None).unwrap(), (history[2].items(), 0));
}

#[test]
fn a_round_is_not_stored_if_a_file_that_it_needs_is_deleted_while_it_comes() {
    for name in ["0000000001-0.state", "0000000002-1.blobs", "0000000002.list", "0000000004-1.state"] {
        let (folder, mut history) = three_rounds(0);
        let mut follower = follow(folder.clone());
        history[2].work(2, |_| true);
        let round = history[2].round(&follower.base());
        let (most, end) = round.split_at(round.len() - 1);
        let deletion = Meanwhile(|| assert!(folder.files().remove(name).is_some()));
        let refused = follower.store(&mut most.chain(deletion).chain(end));
        assert!(matches!(&refused, Err(Error::Missing(missing)) if missing == name), "{name}: {refused:?}");
        assert_eq!(numbers(&folder), [1, 2, 3]);
        follower.scrub(&mut |_| {}).unwrap();
        history[2].send(&mut follower).unwrap();
        assert_eq!(join(&folder, None).unwrap(), (history[2].items(), 0));
    }
}

#[test]
fn a_missing_round_is_reported_if_it_may_be_nearer_to_the_time() {
    let (folder, history) = three_rounds(0);
    folder.files().remove("0000000002.round");
    for (at_ms, complaints) in [(10_000, 0), (25_000, 1)] {
        assert_eq!(join(&folder, Some(at_ms)).unwrap(), (history[0].items(), complaints));
    }
}

#[test]
fn a_damaged_file_that_all_rounds_need_costs_only_its_blobs_from_the_damage_on() {
    let (folder, mut history) = three_rounds(0);
    let mut file = folder.files()["0000000001-1.blobs"].to_vec();
    let in_last_blob = file.len() - 30;
    file[in_last_blob] ^= 1;
    folder.files().insert("0000000001-1.blobs".to_owned(), file.into());
    assert!(matches!(join(&folder, None), Err(Error::NoWholeRound)));
    history[2].blobs.remove(&4);
    assert_eq!(join_partial(&folder).unwrap(), (history[2].items(), 1));
}

#[test]
fn a_group_that_is_left_out_stays_as_it_was_and_never_displaces_the_whole_rounds() {
    let (folder, history) = three_rounds(0);
    let (mut follower, mut cluster) = (follow(folder.clone()), Cluster { is_left_out: true, ..history[2].clone() });
    for age_s in [10, 20, 30] {
        cluster.work(1, |_| true);
        assert_eq!(cluster.send(&mut follower).unwrap().summary.gaps, [Gap::Older { group: 1, age_s }]);
        follower.prune(u64::MAX).unwrap();
    }
    assert_eq!(numbers(&folder), [2, 3, 5, 6]);
    assert_eq!(join(&folder, None).unwrap().0, history[2].items());
    assert_eq!(join_partial(&folder).unwrap(), (history[2].items(), 1));
    cluster.is_left_out = false;
    assert_eq!(cluster.send(&mut follower).unwrap().blob_bytes, 3 * BLOB_BYTES);
    assert_eq!(join(&folder, None).unwrap(), (cluster.items(), 0));
}

#[test]
fn a_group_that_is_left_out_takes_nothing_from_another_history_or_a_damaged_state() {
    for (id, removed) in [(1, ""), (0, "0000000003-1.state")] {
        let (folder, history) = three_rounds(0);
        folder.files().remove(removed);
        let (mut follower, cluster) = (follow(folder.clone()), Cluster { id, ..history[2].clone() });
        let stored = Cluster { is_left_out: true, ..cluster.clone() }.send(&mut follower).unwrap();
        assert_eq!(stored.summary.gaps, [Gap::Absent(1)]);
        assert_eq!(join_partial(&folder).unwrap().0, [Item::Segment(0, "metadata".into()), Item::End, Item::End]);
        cluster.send(&mut follower).unwrap();
        assert_eq!(join_partial(&folder).unwrap(), (cluster.items(), 0));
    }
}

#[test]
fn a_blob_that_the_cluster_cannot_read_is_asked_for_until_it_comes() {
    let (folder, mut cluster) = (Memory::default(), Cluster::default());
    let mut follower = follow(folder.clone());
    cluster.work(3, |_| true);
    let mut damaged = cluster.clone();
    damaged.blobs.insert(2, Bytes::new());
    for _ in 0..2 {
        assert_eq!(damaged.send(&mut follower).unwrap().summary.gaps, [Gap::Bodies(1)]);
        assert_eq!(join_partial(&folder).unwrap(), (damaged.items(), 1));
    }
    assert!(matches!(join(&folder, None), Err(Error::NoWholeRound)));
    assert_eq!(cluster.send(&mut follower).unwrap().blob_bytes, BLOB_BYTES);
    assert_eq!(join(&folder, None).unwrap(), (cluster.items(), 0));
}

#[test]
fn other_layers_begin_with_a_full_copy() {
    let (folder, history) = three_rounds(0);
    let mut follower =
        Follower::open(Box::new(folder.clone()), Packing::new(true, Vec::new()).unwrap(), None, &mut |_| {}).unwrap();
    assert_eq!(follower.base(), Base::default());
    history[2].send(&mut follower).unwrap();
    assert_eq!(join(&folder, None).unwrap(), (history[2].items(), 0));
}

#[test]
fn the_rule_keeps_all_recent_rounds_and_the_first_of_each_step() {
    let folder = Memory::default();
    let mut follower = follow_with(folder.clone(), Some("all:1m,1h:3h"));
    for seconds in (0..=5 * 3600 + 600).step_by(30) {
        Cluster { time_ms: seconds * 1000, ..Cluster::default() }.send(&mut follower).unwrap();
        follower.prune(u64::MAX).unwrap();
    }
    let times =
        Vec::from_iter(list(&folder).unwrap().into_iter().map(|(_, summary)| summary.unwrap().manifest.time_ms));
    assert_eq!(times, [10_800, 14_400, 18_000, 18_540, 18_570, 18_600].map(|seconds| seconds * 1000));
    for bad in ["", "1h", "all:0s", "0s:1h", "all:1h,", "all:99999999999d", "all:1", "1d:1h"] {
        assert!(bad.parse::<Keep>().is_err(), "{bad}");
    }
}

#[test]
fn a_request_is_written_as_ever_and_bounded() {
    let origin = Origin { cluster_id: vec![9], generation: 2, marks: vec![Mark { term: 3, next_index: 300 }] };
    let base = Base { id: 7, origin, wanted: vec![[4, 5, 8].into_iter().collect()] };
    assert_eq!(base.encode()[..], [7, 1, 9, 2, 1, 3, 0xac, 2, 1, 2, 4, 2, 2, 1]);
    assert_eq!(Base::decode(base.encode()).as_ref(), Some(&base));
    let wide = Base { wanted: vec![(0..100_000).step_by(2).collect()], ..base };
    let bounded = Base::decode(wide.encode()).unwrap();
    assert!(bounded.encode().len() < 5000 && (0..100_000).step_by(2).all(|index| bounded.wanted[0].contains(index)));
}
