//! Chunks of a named publisher whose answers are lost with a leader.

use broker_core::stream_admin::{EntryKind, Key, Name};

use super::{STREAM, declare_publisher, expect_confirm, expect_nothing, expect_unavailable, send, start};

#[tokio::test(start_paused = true)]
async fn a_chunk_without_an_answer_is_confirmed_only_if_the_stream_has_its_id() {
    let (fake, broker, mut client) = start().await;
    let stream = broker.read_metadata().queue(b"/", STREAM.as_bytes()).unwrap().id;
    declare_publisher(&mut client, "app").await;
    fake.hold();
    send(&mut client, &[1, 2]);
    expect_nothing(&mut client).await;
    fake.release_without_answers();
    expect_confirm(&mut client, &[1, 2]).await;

    fake.hold();
    send(&mut client, &[3]);
    expect_nothing(&mut client).await;
    let applied = fake.apply_held();
    // The stream then looks as if it had refused the chunk.
    let key = Key::Name(Name::new(b"app").unwrap());
    assert_eq!(broker.delete_stream_entry(stream, EntryKind::PublishingId, key).await, Ok(true));
    fake.answers_are_lost(applied);
    expect_unavailable(&mut client, STREAM).await;
}
