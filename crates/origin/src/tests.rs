//! Stamps as they are stored, and what the views make of them. The tests of `clients/python` check signatures with an
//! implementation of their own.

use amqp_codec::BasicProperties;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::Bytes;
use types::{BlobBuilder, FieldTable, FieldValue, MessageRecord, RecordParts, ShortStr};

use super::*;

/// A dead letter as format 2 stores it, and a message as format 1 does.
const FORMAT_2: &[u8] =
    b"\x01x\x01k\x02\0\0\xc0\x14\xa1\x05\x04\x03\x02\x01\x09\0\0\0\xac\x02\x04nova\x02\x01q\0\0body";
const FORMAT_1: &[u8] = b"\x01x\x01k\x02\0\0\0\0\0body";

fn nova() -> Sender<'static> {
    Sender {
        authority: Authority::Keystone,
        mechanism: Mechanism::named(b"PLAIN"),
        user: b"nova",
        certificate: None,
        connection: 0x01_0203_0405,
        sequence: 300,
        time_s: 9,
        hop: Some(Hop { reason: HopReason::named("expired"), queue: b"q" }),
    }
}

fn record(sender: &Sender<'_>, properties: &BasicProperties) -> Bytes {
    let (mut blob, mut stamp, properties) = (BlobBuilder::default(), Vec::new(), properties.to_bytes());
    sender.encode(&mut stamp);
    let parts = RecordParts { exchange: b"x", routing_key: b"k", properties: &properties, body: &["body".into()] };
    blob.push_stamped(&parts, &stamp, true);
    blob.finish().record(0).unwrap()
}

fn shown(view: View, record: Bytes) -> BasicProperties {
    let mut messages = [Stamped::decode(record).unwrap()];
    view.show(&mut messages, None).unwrap();
    BasicProperties::decode(messages[0].message.properties.clone()).unwrap()
}

fn texts(headers: &FieldTable) -> Vec<String> {
    let text = |value: &FieldValue| value.as_str().map_or_else(|| value.as_i64().unwrap().to_string(), str::to_owned);
    headers.0.iter().map(|(name, value)| format!("{name}={}", text(value))).collect()
}

#[test]
fn records_of_both_formats_are_read() {
    assert_eq!(record(&nova(), &BasicProperties::default()), FORMAT_2);
    let [old, new] = [FORMAT_1, FORMAT_2].map(|record| Stamped::decode(record.into()).unwrap());
    assert_eq!((old.sender(), new.sender()), (Sender::default(), nova()));
    assert_eq!(old.message, new.message);
    assert!(MessageRecord::is_dead_letter(&FORMAT_2.into()));
    assert_eq!(texts(&shown(View::Headers, FORMAT_1.into()).headers.unwrap()), ["x-sender-auth=unknown"]);
}

#[test]
fn stamps_of_every_length_are_kept_and_cut_ones_name_nobody() {
    for len in 0..=255 {
        let sender = Sender { user: &[b'u'; 255][..len], certificate: Some(&[7; 32]), sequence: u64::MAX, ..nova() };
        let whole = record(&sender, &BasicProperties::default());
        let stamped = Stamped::decode(whole.clone()).unwrap();
        assert_eq!((stamped.sender(), &stamped.message.body[..]), (sender, &b"body"[..]));
        assert!((0..stamped.stamp.len()).all(|cut| Sender::of(&stamped.stamp[..cut]) == Sender::default()));
        assert!((0..whole.len() - 4).all(|cut| Stamped::decode(whole.slice(..cut)).is_err()));
    }
}

#[test]
fn views_replace_what_the_publisher_claims() {
    let names = ["x-sender", "X-Sender", "x-sender-cert", "x-sender-signature", "x-senders", "x-sender"];
    let claims = names.map(|name| (ShortStr::from_static(name), FieldValue::LongStr("admin".into())));
    let user_id = Some(ShortStr::from_static("admin"));
    let published = BasicProperties { headers: Some(FieldTable(claims.into())), user_id, ..BasicProperties::default() };
    let show = |view| shown(view, record(&nova(), &published));
    assert_eq!(show(View::Off), published);
    assert_eq!(show(View::UserId).user_id.unwrap(), "nova");
    assert_eq!(
        texts(&show(View::Headers).headers.unwrap()).join(" "),
        "x-senders=admin x-sender=nova x-sender-auth=keystone/PLAIN x-sender-connection=4328719365 \
         x-sender-hop=expired/q x-sender-seq=300 x-sender-time=9"
    );
}

#[test]
fn each_proof_leads_to_the_root_in_trees_of_every_size() {
    for count in 1..=65 {
        let leaves: Vec<tree::Hash> = (0..count).map(|leaf| [leaf; 32]).collect();
        let (tree, mut proof) = (tree::Tree::new(leaves.clone()), Vec::new());
        for (place, leaf) in leaves.iter().enumerate() {
            tree.proof(place, &mut proof);
            let siblings =
                proof.chunks(44).map(|text| URL_SAFE_NO_PAD.decode(&text[..43]).unwrap().try_into().unwrap());
            let root = siblings.fold(*leaf, |node, sibling| tree::parent(&node, &sibling));
            assert_eq!(URL_SAFE_NO_PAD.encode(root), tree.root(), "leaf {place} of {count}");
        }
    }
}

#[test]
fn a_retired_key_is_published_as_before_and_cannot_sign() {
    // The key of RFC 8037, appendix A.
    let seed = URL_SAFE_NO_PAD.decode("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A").unwrap();
    let key = Key::new(seed.try_into().unwrap(), 5);
    let stored = r#"{"created_s":5,"public":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo","seed":null}"#;
    assert_eq!(serde_json::from_str::<Key>(stored).unwrap(), key.retired());
    assert_eq!(key.retired().jwk(), key.jwk());
    assert!(key.signer().is_some() && key.retired().signer().is_none());
}
