//! The headers of STOMP.

use bytes::Bytes;
use message::{
    BasicProperties,
    stomp::{to_headers, to_properties},
};
use types::{FieldTable, FieldValue, ShortStr};

fn headers(text: &str) -> Vec<(Bytes, Bytes)> {
    let pairs = text.split(' ').map(|pair| pair.split_once(':').unwrap());
    pairs.map(|(name, value)| (name.to_owned().into(), value.to_owned().into())).collect()
}

#[test]
fn only_the_headers_of_the_message_are_stored() {
    let kept = "content-type:a amqp-message-id:b user-id:c persistent:true priority:3 timestamp:4 own:d";
    let properties = to_properties(&headers(&format!("destination:q receipt:1 transaction:t {kept}"))).unwrap();
    assert_eq!(properties.headers.as_ref().unwrap().0.len(), 1);
    assert_eq!(to_headers(properties), headers(kept));
}

#[test]
fn a_header_that_does_not_fit_is_refused() {
    let long = "x".repeat(256);
    for text in ["priority:256", "timestamp:now", &format!("type:{long}"), &format!("{long}:a")] {
        assert!(to_properties(&headers(text)).is_err(), "{text}");
    }
}

#[test]
fn no_header_passes_for_another() {
    let names = ["user-id", " user-id", "x-sender\u{feff}", "ack", "content-length", "", "n", "n"];
    let mut table = FieldTable(names.into_iter().map(ShortStr::from_static).zip((0..).map(FieldValue::I32)).collect());
    table.push(ShortStr::from_static("binary"), FieldValue::LongStr(Bytes::from_static(b"\xff")));
    assert_eq!(to_headers(BasicProperties { headers: Some(table), ..BasicProperties::default() }), headers("n:6"));
}
