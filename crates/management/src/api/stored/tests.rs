//! Tests of the comparison, with the answers that nodes would give.

use bytes::Bytes;
use types::Blob;

use super::*;
use crate::answers::stored::messages;

const NODES: [&str; 3] = ["a", "b", "c"];

fn blob(bodies: [&'static [u8]; 3]) -> Blob {
    let mut builder = types::BlobBuilder::default();
    for body in bodies {
        let body = [Bytes::from_static(body)];
        builder.push(&types::RecordParts { exchange: b"", routing_key: b"", properties: &[0, 0], body: &body });
    }
    builder.finish()
}

/// Compares a page. Each node's text has one letter for the content of each entry, or `-` if it cannot read it.
fn page(nodes: &[&str]) -> Comparison {
    let hashes = |entries: &str| {
        let content = |letter: u8| if letter == b'-' { Vec::new() } else { vec![letter] };
        let items = (1..).zip(entries.bytes().map(|letter| item(&content(letter), Value::Null)));
        Hashes { items: items.collect(), next: None }
    };
    compare(&NODES.iter().zip(nodes).map(|(node, entries)| ((*node).to_owned(), hashes(entries))).collect(), 7)
}

/// Returns the kind and the nodes of each finding among the copies of one entry.
fn findings(blobs: [&Blob; 3]) -> Value {
    let hashes = |blob: &Blob| Hashes { items: messages(blob.as_bytes().clone()), next: None };
    let answers = NODES.iter().zip(blobs).map(|(node, blob)| ((*node).to_owned(), hashes(blob))).collect();
    let findings = altered_messages(&answers, StoredQuestion::default());
    findings.iter().map(|finding| json!([finding["kind"], finding["nodes"]])).collect()
}

#[test]
fn an_unreadable_copy_is_damaged_however_many_others_are() {
    for (nodes, damaged, readable) in [
        (&["x", "x", "-"][..], json!(["c"]), 2),
        (&["-", "x", "-"], json!(["a", "c"]), 1),
        (&["-", "-", "-"], json!(["a", "b", "c"]), 0),
        (&["-"], json!(["a"]), 0),
    ] {
        let page = page(nodes);
        assert_eq!(page.damaged, [json!({"nodes": damaged, "group": 7, "entry": 1, "readable": readable})]);
        assert_eq!((page.compared, page.alone), (u64::from(readable == 2), u64::from(readable == 1)), "{nodes:?}");
        assert_eq!(page.differing, None, "{nodes:?}");
    }
}

#[test]
fn damaged_entries_do_not_end_a_page() {
    let page = page(&[&"-".repeat(2000), &"x".repeat(2000), &"x-".repeat(1000)]);
    assert_eq!((page.damaged.len(), page.differing, page.next), (2000, None, None));
}

#[test]
fn readable_copies_are_compared_beside_a_damaged_one() {
    let page = page(&["x--", "xxx", "xyx"]);
    assert_eq!((page.damaged.len(), page.differing, page.next), (1, Some(2), Some(3)));
    let [one, other] = [blob([b"job", b"note", b"job"]), blob([b"job", b"nose", b"job"])];
    assert_eq!(findings([&Blob::default(), &one, &other]), json!([["differs", ["b", "c"]]]));
}

#[test]
fn a_trimmed_copy_is_no_finding_but_an_altered_one_is() {
    let whole = blob([b"job", b"note", b"job"]);
    assert_eq!(findings([&whole, &whole, &whole.trimmed(|slot| slot == 1)]), json!([]));
    let altered = blob([b"job", b"nose", b"job"]).trimmed(|slot| slot == 1);
    assert_eq!(findings([&whole, &whole, &altered]), json!([["differs", ["c"]]]));
}

#[test]
fn records_that_cannot_be_decoded_are_named_even_as_a_majority() {
    let whole = blob([b"job", b"note", b"job"]);
    let mut builder = types::BlobBuilder::default();
    builder.push_record(b"\xffshort");
    let broken = builder.finish();
    assert_eq!(findings([&broken, &whole, &broken]), json!([["undecodable", ["a", "c"]]]));
}

#[test]
fn the_minority_is_named_and_without_a_majority_all_are() {
    for (contents, named) in [("xxx", ""), ("x", ""), ("xyx", "b"), ("xy", "ab"), ("xyz", "abc")] {
        let items: Vec<_> = contents.bytes().map(|content| item(&[content], Value::Null)).collect();
        let copies: Vec<_> = NODES.into_iter().zip(&items).collect();
        assert_eq!(dissent(&copies).map(|(nodes, _)| nodes.concat()).unwrap_or_default(), named);
    }
}
