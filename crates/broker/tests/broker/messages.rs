//! Messages in the hands of operators: moved while leaders change, and fetched by a client without a socket.

use std::{net::SocketAddr, sync::Arc};

use amqp_codec::{
    ReplyCode,
    methods::queue::{Declare, DeclareOk, Delete, Purge},
};
use broker_core::{AdminError, Broker, ClientError, Moved, Settlement};
use queue::Command;
use replication::Metadata;
use types::{FieldTable, FieldValue, QueueId};

use crate::{
    client::{Client, short},
    fake::Fake,
};

/// Two queues, the first of them with these messages.
pub(crate) async fn queues(fake: &Fake, client: &mut Client, messages: &[&str]) -> [QueueId; 2] {
    for name in ["from", "to"] {
        client.declare(name).await;
    }
    for message in messages {
        client.publish("", "from", message);
    }
    client.heard_so_far().await;
    ["from", "to"].map(|name| Metadata::read(fake).queue(b"/", name.as_bytes()).unwrap().id)
}

pub(crate) async fn bodies(broker: &Broker, queue: QueueId) -> Vec<Vec<u8>> {
    let seen = broker.look_at(queue, 0, 100, 1000).await.unwrap();
    seen.messages.into_iter().map(|message| message.body.to_vec()).collect()
}

/// Does something to the chunk with such a command, once it is held back.
async fn meddle(fake: &Fake, client: &mut Client, is_meant: fn(&Command) -> bool, meddle: fn(&Fake)) {
    loop {
        client.heard_so_far().await;
        let last = fake.log().pop().unwrap();
        if last.commands.iter().any(is_meant) {
            return meddle(fake);
        }
        fake.release();
        fake.hold();
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_stops_at_a_full_queue_that_drops_its_head() {
    // A queue in memory takes no part in an atomic commit.
    for durable in [true, false] {
        let (fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        let [source, _] = queues(&fake, &mut client, &["a", "b", "c", "d"]).await;
        let arguments = FieldTable(vec![(short("x-max-length"), FieldValue::I32(3))]);
        client.send(1, Declare { queue: short("small"), durable, arguments, ..Default::default() });
        client.expect::<DeclareOk>().await;
        client.publish("", "small", "old");
        client.heard_so_far().await;
        let target = Metadata::read(&*fake).queue(b"/", b"small").unwrap().id;
        let moved = broker.move_messages(source, target, None).await;
        assert_eq!(moved, Ok(Moved { messages: 2, stopped: Some(ClientError::Rejected) }));
        assert_eq!(bodies(&broker, target).await, [&b"old"[..], b"a", b"b"]);
        assert_eq!(bodies(&broker, source).await, [b"c", b"d"]);
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_majority_no_purge_or_deletion_is_proposed() {
    let (fake, broker) = Fake::start();
    let (mut purger, mut deleter) = (Client::connect(&broker).await, Client::connect(&broker).await);
    let [queue, _] = queues(&fake, &mut purger, &["a"]).await;
    fake.set_lacks_majority(true);
    assert_eq!(broker.purge_queue(queue).await, Err(AdminError::NoMajority));
    assert_eq!(broker.delete_queue(queue, false, false).await, Err(AdminError::NoMajority));
    let deletion = broker.change(metadata::Command::DeleteVhost { vhost: short("/") });
    assert_eq!(deletion.await, Err(AdminError::NoMajority));
    purger.send(1, Purge { queue: short("from"), ..Default::default() });
    deleter.send(1, Delete { queue: short("from"), ..Default::default() });
    for (mut client, done) in [(purger, "purged"), (deleter, "deleted")] {
        let text = format!(
            "queue 'from' in vhost '/' was not {done}: no majority of its replicas can be reached, try again later"
        );
        client.expect_connection_error(ReplyCode::InternalError, &text).await;
    }
    assert_eq!(bodies(&broker, queue).await, [b"a"]);
}

#[tokio::test(start_paused = true)]
async fn a_move_that_is_given_up_leaves_the_messages_where_they_were() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let [source, target] = queues(&fake, &mut client, &["a", "b"]).await;
    fake.hold();
    {
        let moving = broker.move_messages(source, target, None);
        let held = meddle(&fake, &mut client, |command| matches!(command, Command::Transaction(_)), Fake::forget_held);
        tokio::select! {
            _ = moving => panic!("it waits"),
            () = held => {}
        }
    }
    assert_eq!(bodies(&broker, source).await, [b"a", b"b"]);
    assert!(bodies(&broker, target).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn what_a_client_without_a_socket_has_not_settled_goes_back() {
    let (fake, broker) = Fake::start();
    let mut other = Client::connect(&broker).await;
    queues(&fake, &mut other, &["a"]).await;
    let mut client = open(&broker, "guest", "/").await.unwrap();
    let got = client.get(short("from")).await.unwrap().unwrap();
    assert_eq!((&got.body[..], got.redelivered, got.message_count), (&b"a"[..], false, 0));
    assert_eq!(client.get(short("from")).await, Ok(None));
    drop(client);
    let mut client = open(&broker, "guest", "/").await.unwrap();
    let got = client.get(short("from")).await.unwrap().unwrap();
    assert!(got.redelivered);
    client.settle(got.delivery_tag, Settlement::Ack).await.unwrap();
    drop(client);
    assert_eq!(open(&broker, "guest", "/").await.unwrap().get(short("from")).await, Ok(None));
    assert_eq!(broker.connection_count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_without_a_socket_is_refused_as_others_are() {
    let (_, broker) = Fake::start();
    for (user, vhost, code) in [("nobody", "/", 403), ("guest", "none", 530)] {
        let refused = open(&broker, user, vhost).await.unwrap_err();
        assert!(matches!(&refused, ClientError::Refused { code: answered, .. } if *answered == code), "{refused:?}");
    }
    let refused = open(&broker, "guest", "/").await.unwrap().get(short("none")).await.unwrap_err();
    let text = "NOT_FOUND - no queue 'none' in vhost '/'".to_owned();
    assert_eq!(refused, ClientError::Refused { code: 404, text });
}

pub(crate) async fn open(
    broker: &Arc<Broker>,
    user: &str,
    vhost: &str,
) -> Result<broker_core::LocalClient, ClientError> {
    broker.open_client_as(&short(user), None, SocketAddr::from(([127, 0, 0, 1], 1)), &short(vhost)).await
}
