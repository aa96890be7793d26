//! Feeds each target with every file of its corpus, and with changed copies of it that are the same on every machine.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use fuzz::targets;

/// The number of changed copies of each file. They take a second or two in all.
const CHANGES: u64 = 2000;
/// The same for the targets that take far longer than a decoder.
const SLOW_CHANGES: u64 = 200;
const SLOW: [&str; 9] = [
    "http_requests",
    "metrics_requests",
    "websocket_handshakes",
    "archives",
    "archive_contents",
    "rounds",
    "link_replies",
    "certificates",
    "revocation_lists",
];

/// Lets one target run at a time, since memory is counted for the whole process.
static TURN: Mutex<()> = Mutex::new(());

fn folder(name: &str) -> PathBuf {
    Path::new(&env::var_os("CARGO_MANIFEST_DIR").unwrap()).join(name)
}

/// The files of a corpus, by name.
fn corpus(target: &str) -> Vec<(PathBuf, Vec<u8>)> {
    let files = fs::read_dir(folder("corpus").join(target)).unwrap();
    let mut paths: Vec<PathBuf> = files.map(|file| file.unwrap().path()).collect();
    paths.sort();
    paths.into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Numbers without a pattern (xorshift64*), the same ones for the same seed.
struct Numbers(u64);

impl Numbers {
    fn next(&mut self, below: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        let number = self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 32;
        usize::try_from(number).unwrap() % below.max(1)
    }
}

/// A copy with some bytes changed, taken out or put in twice.
fn changed(bytes: &[u8], numbers: &mut Numbers) -> Vec<u8> {
    let mut copy = bytes.to_vec();
    for _ in 0..=numbers.next(4) {
        let at = numbers.next(copy.len());
        let end = (at + numbers.next(9)).min(copy.len());
        match numbers.next(6) {
            0 => copy.truncate(at),
            1 => drop(copy.drain(at..end)),
            2 => copy.splice(at..at, bytes[at.min(bytes.len())..end.min(bytes.len())].to_vec()).for_each(drop),
            3 => copy.iter_mut().skip(at).take(1).for_each(|byte| *byte = [0, 1, 0x7f, 0x80, 0xff][at % 5]),
            _ => copy.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1 << (end % 8)),
        }
    }
    copy
}

/// An input, which is printed if its target panics. It is not printed before: what tests print is kept, and kept memory
/// is counted.
struct Input<'a> {
    from: &'a Path,
    bytes: &'a [u8],
}

impl Drop for Input<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("from {}: {:?}", self.from.display(), self.bytes);
        }
    }
}

fn feed(target: targets::Target, from: &Path, bytes: &[u8]) {
    let _told = Input { from, bytes };
    target(bytes);
}

fn replay(name: &str) {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let (_, target) = targets::ALL.iter().find(|(known, _)| *known == name).unwrap();
    let changes = match env::var("FUZZ_CHANGES") {
        Ok(count) => count.parse().expect("FUZZ_CHANGES is a number"),
        Err(_) if SLOW.contains(&name) => SLOW_CHANGES,
        Err(_) => CHANGES,
    };
    target(b"");
    for (path, bytes) in corpus(name) {
        feed(*target, &path, &bytes);
        for seed in 1..=changes {
            let copy = changed(&bytes, &mut Numbers(seed));
            feed(*target, &path, &copy);
        }
    }
}

macro_rules! targets {
    ($($name:ident)*) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];

        $(#[test]
        fn $name() {
            replay(stringify!($name));
        })*
    };
}

targets! {
    frames methods tables headers connection topics definitions metadata_commands metadata_snapshots chunks checkpoints
    peer_messages raft_records logins stream_frames messages amqp10_frames amqp10_connection filters mqtt_packets
    stomp_frames zmtp_frames http_requests metrics_requests websocket_frames websocket_handshakes archives
    archive_contents rounds link_replies certificates revocation_lists
}

#[test]
fn the_seeds_of_links_get_as_far_as_forwarding() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    for name in ["amqp091-source", "amqp091-destination", "amqp10-source", "amqp10-destination"] {
        let seed = fs::read(folder("corpus/link_replies").join(name)).unwrap();
        assert_eq!(targets::link_transcript(&seed).1.forwarded, 2, "{name}");
    }
}

#[test]
fn every_target_is_replayed_and_has_a_binary_and_a_corpus() {
    let known: Vec<&str> = targets::ALL.iter().map(|(name, _)| *name).collect();
    assert_eq!(known, NAMES);
    for name in known {
        assert!(folder("fuzz_targets").join(name).with_extension("rs").is_file(), "{name} has no binary");
        assert!(corpus(name).len() > 1, "{name} has no corpus");
    }
    assert_eq!(fs::read_dir(folder("fuzz_targets")).unwrap().count(), NAMES.len());
    assert_eq!(fs::read_dir(folder("corpus")).unwrap().count(), NAMES.len());
}
