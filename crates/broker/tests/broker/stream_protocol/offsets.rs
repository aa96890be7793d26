//! Stored offsets, also those of a connection that is ending, and a stream's statistics.

use std::sync::Arc;

use broker_core::Broker;
use test_streams::{Code, Content, Error, Frame, Request};
use tokio::time::sleep;

use super::{Client, FORMATS, QUIET, STREAM, code, connect, content, expect_nothing, publish, start, start_in};
use crate::client::short;

fn store(client: &mut Client, name: &str, offset: u64) {
    client.send(Request::StoreOffset { name, stream: STREAM, offset }).unwrap();
}

async fn query(client: &mut Client, name: &str) -> Option<u64> {
    client.query(Request::QueryOffset { name, stream: STREAM }).await.unwrap()
}

/// Queries on a new connection, when all others have nothing left to do.
async fn query_later(broker: &Arc<Broker>, name: &str) -> Option<u64> {
    sleep(QUIET).await;
    query(&mut connect(broker).await, name).await
}

#[tokio::test(start_paused = true)]
async fn the_last_stored_offset_counts_and_takes_no_offset_of_the_stream() {
    for format in FORMATS {
        let (_fake, broker, mut client) = start_in(format).await;
        assert_eq!(query(&mut client, "app").await, None);
        for offset in [7, 0, 1 << 62, 3] {
            store(&mut client, "app", offset);
            assert_eq!(query(&mut client, "app").await, Some(offset), "{format:?}");
        }
        publish(&broker, &[&[1]]).await;
        assert_eq!(content(&broker).await, "0=1");
    }
}

#[tokio::test(start_paused = true)]
async fn an_offset_belongs_to_one_name_and_one_stream_and_is_no_publishing_id() {
    for format in FORMATS {
        let (_fake, _broker, mut client) = start_in(format).await;
        client.call(Request::Create { stream: "other", arguments: &[] }).await.unwrap();
        store(&mut client, "app", 7);
        assert_eq!(query(&mut client, "ap").await, None);
        assert_eq!(client.query(Request::QueryOffset { name: "app", stream: "other" }).await, Ok(None));
        assert_eq!(client.query(Request::QueryPublisherSequence { name: "app", stream: STREAM }).await, Ok(Some(0)));
        let missing = Request::QueryOffset { name: "app", stream: "missing" };
        assert_eq!(code(&mut client, missing).await, Code::StreamDoesNotExist);
    }
}

#[tokio::test(start_paused = true)]
async fn a_query_waits_for_the_offsets_before_it() {
    for format in FORMATS {
        let (fake, _broker, mut client) = start_in(format).await;
        store(&mut client, "app", 1);
        assert_eq!(query(&mut client, "app").await, Some(1));
        fake.hold();
        store(&mut client, "app", 2);
        client.send(Request::QueryOffset { name: "app", stream: STREAM }).unwrap();
        expect_nothing(&mut client).await;
        fake.release();
        let answer = client.expect().await;
        assert!(matches!(&answer, Ok(Frame::Response(it)) if it.content == Content::Number(2)), "{answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_offsets_of_a_lost_connection_are_stored() {
    for format in FORMATS {
        let (fake, broker, mut client) = start_in(format).await;
        fake.hold();
        // Its response cannot be sent, so the server notices the loss with the offsets still unread.
        client.send(Request::QueryOffset { name: "a", stream: STREAM }).unwrap();
        store(&mut client, "a", 1);
        store(&mut client, "b", 2);
        drop(client);
        sleep(QUIET).await;
        fake.release();
        assert_eq!([query_later(&broker, "a").await, query_later(&broker, "b").await], [Some(1), Some(2)]);
    }
}

#[tokio::test(start_paused = true)]
async fn after_an_operator_has_closed_a_connection_only_its_offsets_count() {
    let (_fake, broker, mut client) = start().await;
    assert_eq!(broker.close_connections_of_user(&short("guest"), "maintenance"), 1);
    assert_eq!(client.expect().await, Err(Error::Lost), "without Close, so that the client connects again");
    client.send(Request::Delete { stream: STREAM }).unwrap();
    store(&mut client, "app", 4);
    drop(client);
    assert_eq!(query_later(&broker, "app").await, Some(4));
}

#[tokio::test(start_paused = true)]
async fn an_offset_behind_a_bad_frame_does_not_count() {
    let (_fake, broker, client) = start().await;
    let offset = Request::StoreOffset { name: "app", stream: STREAM, offset: 4 }.encode(0);
    client.transport.write(&[&[0_u8; 4][..], &offset].concat()).unwrap();
    drop(client);
    assert_eq!(query_later(&broker, "app").await, None);
}

#[tokio::test(start_paused = true)]
async fn statistics_follow_publishes_and_retention() {
    async fn stats(client: &mut Client) -> [i64; 3] {
        let response = client.call(Request::StreamStats { stream: STREAM }).await;
        let Ok(Content::Stats(stats)) = response else { panic!("{response:?}") };
        ["first_chunk_id", "committed_chunk_id", "committed_offset"].map(|name| stats[name])
    }
    for format in FORMATS {
        let (fake, broker, mut client) = start_in(format).await;
        client.call(Request::Delete { stream: STREAM }).await.unwrap();
        client.call(Request::Create { stream: STREAM, arguments: &[("max-age", "10s")] }).await.unwrap();
        assert_eq!(stats(&mut client).await, [-1; 3]);
        publish(&broker, &[&[1, 2]]).await;
        fake.pass_ms(8_000);
        publish(&broker, &[&[3, 4]]).await;
        assert_eq!(stats(&mut client).await, [0, 2, 3]);
        fake.pass_ms(4_000);
        assert_eq!(stats(&mut client).await, [2, 2, 3]);
        assert_eq!(content(&broker).await, "2=3 3=4");
    }
}
