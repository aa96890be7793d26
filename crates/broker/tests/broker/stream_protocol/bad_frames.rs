//! Bytes that are not a request cost the client its connection, and nobody else anything.

use test_streams::{Code, Entry, Error, Request};

use super::{Client, Link, connect, content, declare_publisher, expect_confirm, send, start};

/// Puts the size before a frame's content.
fn frame(content: &[u8]) -> Vec<u8> {
    [&u32::try_from(content.len()).unwrap().to_be_bytes()[..], content].concat()
}

async fn expect_closed(client: &mut Client, what: &str, expected: Code) {
    let closed = client.expect().await;
    assert!(matches!(closed, Err(Error::Closed(code, _)) if code == expected), "{what}: {closed:?}");
    assert_eq!(client.expect().await, Err(Error::Lost), "{what}");
}

#[tokio::test(start_paused = true)]
async fn a_bad_frame_closes_its_connection_and_nothing_behind_it_counts() {
    let (_fake, broker, mut bystander) = start().await;
    let publish = |entry| Request::Publish { publisher: 0, entries: &[entry] }.encode(0).to_vec();
    // Each is an id and a compressed sub-entry that claims 65,535 messages in no bytes.
    let sub_entries = [&[0_u8; 8][..], &[0x90, 0xff, 0xff], &[0; 8]].concat().repeat(5);
    let many = [&[0_u8, 2, 0, 1, 0, 0, 0, 0, 5][..], &sub_entries].concat();
    for (what, bytes, code) in [
        ("an empty frame", frame(&[]), Code::UnknownFrame),
        ("an unknown key", frame(&[0x70, 0, 0, 1, 0, 0, 0, 1]), Code::UnknownFrame),
        ("an unknown version", frame(&[0, 0x17, 0, 9]), Code::UnknownFrame),
        ("a string beyond the frame", frame(&[0, 0x0e, 0, 1, 0, 0, 0, 1, 0, 9, b's']), Code::UnknownFrame),
        ("a count beyond the frame", frame(&[0, 2, 0, 1, 0, 0x7f, 0xff, 0xff, 0xff]), Code::UnknownFrame),
        ("an empty sub-entry", publish(Entry { id: 1, filter: None, bodies: Vec::new() }), Code::UnknownFrame),
        ("a size beyond the limit", (1024 * 1024 + 1_u32).to_be_bytes().to_vec(), Code::FrameTooLarge),
        ("too many messages", frame(&many), Code::FrameTooLarge),
    ] {
        let mut client = connect(&broker).await;
        declare_publisher(&mut client, "").await;
        client.transport.write(&[bytes, publish(Entry::new(2, "behind"))].concat()).unwrap();
        expect_closed(&mut client, what, code).await;
    }
    declare_publisher(&mut bystander, "").await;
    send(&mut bystander, &[7]);
    expect_confirm(&mut bystander, &[7]).await;
    assert_eq!(content(&broker).await, "0=7");
}

#[tokio::test(start_paused = true)]
async fn frames_before_the_login_have_a_lower_limit() {
    let (_fake, broker, _) = start().await;
    for bytes in [(64 * 1024 + 1_u32).to_be_bytes().to_vec(), b"AMQP\0\0\x09\x01".to_vec()] {
        let mut client = Client::new(Link::open(&broker));
        client.transport.write(&bytes).unwrap();
        expect_closed(&mut client, "before the login", Code::FrameTooLarge).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_frame_may_arrive_byte_by_byte() {
    let (_fake, broker, mut client) = start().await;
    declare_publisher(&mut client, "").await;
    let bytes = Request::Publish { publisher: 0, entries: &[Entry::new(1, "slow")] }.encode(0);
    bytes.chunks(1).for_each(|byte| client.transport.write(byte).unwrap());
    expect_confirm(&mut client, &[1]).await;
    assert_eq!(content(&broker).await, "0=slow");
}
