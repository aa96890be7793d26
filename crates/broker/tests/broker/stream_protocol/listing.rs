//! The connections, publishers and subscriptions that operators see.

use test_streams::{Error, Frame, Request, Start};
use tokio::time::sleep;
use types::FieldValue;

use super::{QUIET, STREAM, declare_publisher, expect_confirm, messages, publish, send, start, subscription};

#[tokio::test(start_paused = true)]
async fn a_connection_is_listed_until_an_operator_closes_it() {
    let (_fake, broker, mut client) = start().await;
    let listed = broker.list_connections().await;
    let [connection] = &listed[..] else { panic!("{listed:?}") };
    assert_eq!(connection.protocol, "stream");
    assert_eq!(
        [&connection.user, &connection.vhost, &connection.auth_mechanism].map(ToString::to_string),
        ["guest", "/", "PLAIN"]
    );
    assert_eq!((connection.frame_max, connection.heartbeat_s, connection.channels.len()), (1024 * 1024, 0, 0));
    assert_eq!(connection.client_properties.get("product").and_then(FieldValue::as_str), Some("test-streams"));
    assert!(broker.close_connection(connection.serial, "maintenance"));
    assert_eq!(client.expect().await, Err(Error::Lost));
    drop(client);
    sleep(QUIET).await;
    assert_eq!(broker.connection_count(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_publisher_is_listed_with_its_unconfirmed_messages() {
    let (fake, broker, mut client) = start().await;
    let listed = broker.clients().remove(0);
    declare_publisher(&mut client, "app").await;
    let publisher = listed.stream_publishers().remove(0);
    assert!(publisher.id == 0 && publisher.reference == "app" && publisher.stream == STREAM, "{publisher:?}");
    fake.hold();
    send(&mut client, &[1, 2]);
    sleep(QUIET).await;
    assert_eq!((publisher.published(), publisher.confirmed()), (2, 0));
    fake.release();
    expect_confirm(&mut client, &[1, 2]).await;
    assert_eq!((publisher.published(), publisher.confirmed()), (2, 2));
    client.call(Request::DeletePublisher { id: 0 }).await.unwrap();
    assert!(listed.stream_publishers().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_subscription_is_listed_with_its_credit_and_its_position() {
    let (_fake, broker, mut client) = start().await;
    let listed = broker.clients().remove(0);
    publish(&broker, &[&[1, 2], &[3]]).await;
    client.call(subscription(Start::First, 1, &[])).await.unwrap();
    assert_eq!(messages(&mut client).await, "0=1 1=2");
    let reader = listed.stream_consumers().remove(0);
    assert_eq!((reader.credit(), reader.consumed(), reader.next_offset()), (0, 2, Some(2)));
    client.send(Request::Credit { id: 0, credit: 5 }).unwrap();
    assert_eq!(messages(&mut client).await, "2=3");
    assert_eq!((reader.credit(), reader.consumed(), reader.next_offset()), (4, 3, Some(3)));
    client.call(Request::Unsubscribe { id: 0 }).await.unwrap();
    assert!(listed.stream_consumers().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_member_of_a_group_is_listed_as_active_once_it_has_answered() {
    let (_fake, broker, mut client) = start().await;
    let listed = broker.clients().remove(0);
    client.call(subscription(Start::First, 1, &[("single-active-consumer", "true"), ("name", "app")])).await.unwrap();
    let Ok(Frame::ConsumerUpdate { correlation, .. }) = client.expect().await else { panic!("no update") };
    let member = listed.stream_consumers().remove(0);
    assert_eq!((member.is_single_active, member.is_active(), member.next_offset()), (true, false, None));
    client.send(Request::ConsumerUpdateResponse { correlation, start: None }).unwrap();
    sleep(QUIET).await;
    assert_eq!((member.is_active(), member.next_offset()), (true, Some(0)));
}
