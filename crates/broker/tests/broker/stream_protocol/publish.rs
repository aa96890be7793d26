//! Publishers: confirms, deduplication and alarms.

use test_streams::{Code, Entry, Frame, Request};

use super::{
    Client, FORMATS, STREAM, code, connect, content, declare_publisher, expect_confirm, expect_nothing,
    expect_unavailable, publish, send, start, start_in,
};
use crate::quotas;

async fn publishing_id(client: &mut Client, name: &str) -> u64 {
    client.query(Request::QueryPublisherSequence { name, stream: STREAM }).await.unwrap().unwrap()
}

async fn send_confirmed(client: &mut Client, ids: &[u64]) {
    send(client, ids);
    expect_confirm(client, ids).await;
}

#[tokio::test(start_paused = true)]
async fn a_message_is_confirmed_when_its_group_has_applied_it() {
    for format in FORMATS {
        let (fake, broker, mut client) = start_in(format).await;
        declare_publisher(&mut client, "").await;
        fake.hold();
        send(&mut client, &[1, 2]);
        expect_nothing(&mut client).await;
        fake.release();
        expect_confirm(&mut client, &[1, 2]).await;
        fake.hold();
        send(&mut client, &[3]);
        expect_nothing(&mut client).await;
        fake.release_without_answers();
        expect_confirm(&mut client, &[3]).await;
        assert_eq!(content(&broker).await, "0=1 1=2 2=3");
    }
}

#[tokio::test(start_paused = true)]
async fn each_message_of_a_sub_entry_has_an_offset_and_all_share_one_id() {
    for format in FORMATS {
        let (_fake, broker, mut client) = start_in(format).await;
        declare_publisher(&mut client, "app").await;
        let entries = [Entry { id: 5, filter: None, bodies: vec!["a".into(), "b".into()] }, Entry::new(6, "c")];
        for _ in 0..2 {
            client.send(Request::Publish { publisher: 0, entries: &entries }).unwrap();
            expect_confirm(&mut client, &[5, 6]).await;
        }
        assert_eq!(content(&broker).await, "0=a 1=b 2=c");
    }
}

#[tokio::test(start_paused = true)]
async fn ids_and_names_of_publishers_are_checked() {
    let (_fake, _broker, mut client) = start().await;
    declare_publisher(&mut client, "app").await;
    let (longest, too_long) = ("n".repeat(256), "n".repeat(257));
    for (id, name, stream, expected) in [
        (0, "other", STREAM, Code::PreconditionFailed),
        (1, "app", STREAM, Code::PreconditionFailed),
        (1, too_long.as_str(), STREAM, Code::PreconditionFailed),
        (1, "other", "missing", Code::StreamDoesNotExist),
        (1, longest.as_str(), STREAM, Code::Ok),
    ] {
        assert_eq!(code(&mut client, Request::DeclarePublisher { id, name, stream }).await, expected, "{id} {name}");
    }
    assert_eq!(code(&mut client, Request::DeletePublisher { id: 0 }).await, Code::Ok);
    assert_eq!(code(&mut client, Request::DeletePublisher { id: 0 }).await, Code::PublisherDoesNotExist);
    send(&mut client, &[9]);
    let errors = vec![(9, Code::PublisherDoesNotExist)];
    assert_eq!(client.expect().await, Ok(Frame::PublishError { publisher: 0, errors }));
}

#[tokio::test(start_paused = true)]
async fn a_named_publishers_duplicates_are_confirmed_and_not_stored() {
    for format in FORMATS {
        let (_fake, broker, mut client) = start_in(format).await;
        assert_eq!(publishing_id(&mut client, "app").await, 0);
        declare_publisher(&mut client, "app").await;
        send_confirmed(&mut client, &[0, 1, 5]).await;
        send(&mut client, &[6, 6]);
        expect_confirm(&mut client, &[6]).await;
        let mut again = connect(&broker).await;
        declare_publisher(&mut again, "app").await;
        send_confirmed(&mut again, &[3, 6, 7]).await;
        assert_eq!(publishing_id(&mut client, "app").await, 7);
        assert_eq!(content(&broker).await, "0=0 1=1 2=5 3=6 4=7", "{format:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn publishers_with_other_names_or_none_are_not_deduplicated() {
    for format in FORMATS {
        let (_fake, broker, _) = start_in(format).await;
        for name in ["a", "b"] {
            let mut client = connect(&broker).await;
            declare_publisher(&mut client, name).await;
            send_confirmed(&mut client, &[1]).await;
        }
        publish(&broker, &[&[1], &[1]]).await;
        assert_eq!(content(&broker).await, "0=1 1=1 2=1 3=1");
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_chunk_no_later_id_is_stored_so_that_a_resend_loses_nothing() {
    for format in FORMATS {
        let (fake, broker, mut client) = start_in(format).await;
        declare_publisher(&mut client, "app").await;
        fake.hold();
        for id in [1, 2] {
            send(&mut client, &[id]);
            expect_nothing(&mut client).await;
        }
        fake.fail_held();
        expect_unavailable(&mut client, STREAM).await;
        assert_eq!(publishing_id(&mut client, "app").await, 0);
        declare_publisher(&mut client, "app").await;
        send_confirmed(&mut client, &[1, 2]).await;
        assert_eq!(content(&broker).await, "0=1 1=2");
    }
}

#[tokio::test(start_paused = true)]
async fn an_alarm_holds_publishes_back_and_lets_consumers_read() {
    let (_fake, broker, mut client) = start().await;
    declare_publisher(&mut client, "").await;
    send_confirmed(&mut client, &[1]).await;
    broker.set_alarm(Some("low on disk"));
    expect_nothing(&mut client).await;
    send(&mut client, &[2]);
    expect_nothing(&mut client).await;
    assert_eq!(content(&broker).await, "0=1");
    broker.set_alarm(None);
    expect_confirm(&mut client, &[2]).await;
    assert_eq!(content(&broker).await, "0=1 1=2");
}

#[tokio::test(start_paused = true)]
async fn filter_values_count_as_stored_bytes() {
    let (fake, _broker, mut client) = start().await;
    quotas::set(&fake, quotas::VHOST, "max-stored-bytes", Some(10_000));
    declare_publisher(&mut client, "").await;
    let entry = Entry { filter: Some("f".repeat(20_000)), ..Entry::new(1, "m") };
    client.send(Request::Publish { publisher: 0, entries: &[entry] }).unwrap();
    expect_confirm(&mut client, &[1]).await;
    send(&mut client, &[2]);
    expect_nothing(&mut client).await;
}
