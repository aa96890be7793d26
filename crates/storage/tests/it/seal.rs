//! The metadata of a store that has a key.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
};

use bytes::Bytes;
use capabilities::DataFormat;
use storage::{Checkpoint, Completion, Error, LogRecord, LogStore, Options, RocksStore, SealKeys, damage};
use types::GroupId;

const SECRET: Bytes = Bytes::from_static(b"the-password-of-a-link");

/// Opens the store with a key for each letter; `-` is the line `none`.
fn open(path: &Path, letters: &str) -> Result<Arc<RocksStore>, Error> {
    let line = |letter: char| if letter == '-' { "none".to_owned() } else { letter.to_string().repeat(32) };
    let mut options = Options::new(Arc::new(|error| panic!("{error}")));
    if !letters.is_empty() {
        options.keys = letters.chars().map(line).collect::<Vec<_>>().join("\n").parse().unwrap();
    }
    RocksStore::open(path, options)
}

fn wait(start: impl FnOnce(Completion)) {
    let (done, result) = mpsc::channel();
    start(Box::new(move |outcome| done.send(outcome).unwrap()));
    result.recv().unwrap().unwrap();
}

fn write(store: &RocksStore, index: u64) {
    store.recover(GroupId::META).unwrap();
    wait(|done| store.append(GroupId::META, vec![LogRecord { index, head: SECRET, blob: Bytes::new() }], done));
    wait(|done| {
        store.write_checkpoint(GroupId::META, Checkpoint { meta: "m".into(), segments: vec![(0, SECRET)] }, done)
    });
}

fn check(store: &RocksStore) {
    assert_eq!(store.recover(GroupId::META).unwrap().last.unwrap().head, SECRET);
    assert_eq!(store.read_log(GroupId::META, 0..1, 1).unwrap()[0].head, SECRET);
    assert_eq!(store.read_heads(GroupId::META, 0..1, 1).unwrap()[0].head, SECRET);
    assert_eq!(store.read_checkpoint(GroupId::META).unwrap().unwrap().segments, [(0, SECRET)]);
}

fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    fs::read_dir(path)
        .unwrap()
        .map(|file| file.unwrap().path())
        .map(|file| (file.clone(), fs::read(file).unwrap()))
        .collect()
}

fn has_secret(path: &Path) -> bool {
    files(path).values().any(|bytes| bytes.windows(SECRET.len()).any(|part| part == SECRET))
}

#[test]
fn a_key_is_set_rotated_and_removed_and_no_file_keeps_the_plain_text() {
    let folder = tempfile::tempdir().unwrap();
    let steps = [("", true), ("", true), ("a", false), ("ba", false), ("b", false), ("-b", true), ("", true)];
    for (index, (keys, is_plain)) in (0..).zip(steps) {
        let store = open(folder.path(), keys).unwrap();
        if index > 0 {
            check(&store);
        }
        write(&store, index);
        drop(store);
        assert_eq!(has_secret(folder.path()), is_plain, "{keys}");
    }
}

#[test]
fn a_change_of_the_key_never_lowers_the_format() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(open(folder.path(), "a").unwrap().data_format(), 4);
    open(folder.path(), "a").unwrap().raise_format(DataFormat::V5).unwrap();
    for keys in ["ba", "b", "-b", ""] {
        assert_eq!(open(folder.path(), keys).unwrap().data_format(), 5, "{keys}");
    }
}

#[test]
fn a_wrong_or_missing_key_changes_no_file() {
    let folder = tempfile::tempdir().unwrap();
    write(&open(folder.path(), "a").unwrap(), 0);
    drop(open(folder.path(), "ba").unwrap());
    let before = files(folder.path());
    assert!(matches!(open(folder.path(), ""), Err(Error::KeyMissing)));
    assert!(matches!(open(folder.path(), "a"), Err(Error::KeyWrong)));
    assert!(files(folder.path()) == before);
    check(&open(folder.path(), "b").unwrap());
}

#[test]
fn a_missing_key_is_not_taken_for_damage() {
    let folder = tempfile::tempdir().unwrap();
    write(&open(&damage::store(folder.path()), "a").unwrap(), 0);
    assert!(matches!(damage::set_aside(folder.path(), false), Err(damage::SetAsideError::Undamaged(_))));
    assert!(matches!(damage::check_key(folder.path(), SealKeys::default()), Err(Error::KeyMissing)));
}
