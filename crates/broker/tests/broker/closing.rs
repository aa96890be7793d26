//! Pending errors, returned messages and replies reach the client before its channel or connection closes.

use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{basic, channel, connection, exchange, queue, tx},
};

use crate::{
    client::{Client, consume, short},
    fake::Fake,
};

#[derive(Clone, Copy)]
enum Closes {
    Channel,
    Connection,
}

impl Closes {
    const BOTH: [Closes; 2] = [Closes::Channel, Closes::Connection];

    /// Sends the close in one write with the frames batched so far.
    fn send(self, client: &mut Client) {
        match self {
            Closes::Channel => client.send(1, channel::Close { reply_code: 200, ..channel::Close::default() }),
            Closes::Connection => client.send(0, connection::Close { reply_code: 200, ..connection::Close::default() }),
        }
    }

    async fn expect_ok(self, client: &mut Client) {
        match self {
            Closes::Channel => _ = client.expect::<channel::CloseOk>().await,
            Closes::Connection => _ = client.expect::<connection::CloseOk>().await,
        }
    }
}

fn batch_mandatory(client: &mut Client, key: &str) {
    client.publish_with("", key, true, &BasicProperties::default(), "m");
}

#[tokio::test(start_paused = true)]
async fn a_missing_exchange_is_reported_and_nothing_behind_it_is_stored() {
    for closes in Closes::BOTH {
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        client.declare("q").await;
        for exchange in ["", "missing", ""] {
            client.batch_publish(exchange, "q", "m");
        }
        closes.send(&mut client);
        client.expect_channel_error(ReplyCode::NotFound, "no exchange 'missing' in vhost '/'").await;
        closes.expect_ok(&mut client).await;
        assert_eq!(Client::connect(&broker).await.declare("q").await.message_count, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_mandatory_message_is_returned() {
    for closes in Closes::BOTH {
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        batch_mandatory(&mut client, "missing");
        closes.send(&mut client);
        client.expect::<basic::Return>().await;
        closes.expect_ok(&mut client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_mandatory_message_is_returned_before_a_later_error() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    batch_mandatory(&mut client, "missing");
    client.ack(9, false);
    client.expect::<basic::Return>().await;
    client.expect_channel_error(ReplyCode::PreconditionFailed, "unknown delivery tag 9").await;
}

#[tokio::test(start_paused = true)]
async fn a_close_waits_for_a_mandatory_message_in_flight_unless_it_is_to_be_confirmed() {
    for confirms in [false, true] {
        let (fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        client.declare("q").await;
        if confirms {
            client.select_confirms().await;
        }
        fake.hold();
        batch_mandatory(&mut client, "q");
        Closes::Channel.send(&mut client);
        if !confirms {
            assert!(client.heard_so_far().await.is_empty());
            fake.release();
        }
        Closes::Channel.expect_ok(&mut client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn methods_are_answered_and_the_error_of_one_without_an_answer_is_reported() {
    for closes in Closes::BOTH {
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        client.batch(1, queue::Declare { queue: short("q"), durable: true, ..queue::Declare::default() });
        let (queue, exchange) = (short("q"), short("missing"));
        client.batch(1, queue::Bind { queue, exchange, no_wait: true, ..queue::Bind::default() });
        closes.send(&mut client);
        client.expect::<queue::DeclareOk>().await;
        client.expect_channel_error(ReplyCode::NotFound, "no exchange 'missing' in vhost '/'").await;
        closes.expect_ok(&mut client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_is_answered() {
    for closes in Closes::BOTH {
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        client.declare("q").await;
        client.send(1, tx::Select {});
        client.expect::<tx::SelectOk>().await;
        client.batch_publish("", "q", "m");
        client.batch(1, tx::Commit {});
        closes.send(&mut client);
        client.expect::<tx::CommitOk>().await;
        closes.expect_ok(&mut client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_of_the_connection_is_reported() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.batch(1, queue::Declare { queue: short("q"), exclusive: true, no_wait: true, ..queue::Declare::default() });
    client.batch(1, basic::Qos::default());
    client.batch(1, exchange::Declare { exchange: short("x"), type_: short("direct"), ..exchange::Declare::default() });
    client.batch(1, consume("q", "twice"));
    client.batch(1, consume("q", "twice"));
    Closes::Connection.send(&mut client);
    client.expect::<basic::QosOk>().await;
    client.expect::<exchange::DeclareOk>().await;
    client.expect::<basic::ConsumeOk>().await;
    assert_eq!(client.expect::<connection::Close>().await.reply_code, ReplyCode::NotAllowed.code());
    Closes::Connection.expect_ok(&mut client).await;
}

#[tokio::test(start_paused = true)]
async fn a_draining_channel_gets_no_deliveries() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
    client.declare("q").await;
    client.send(1, basic::Consume { no_ack: true, ..consume("q", "c") });
    client.expect::<basic::ConsumeOk>().await;
    fake.hold_metadata();
    client.batch(1, queue::Declare { queue: short("slow"), no_wait: true, ..queue::Declare::default() });
    Closes::Channel.send(&mut client);
    other.publish("", "q", "m");
    assert!(client.heard_so_far().await.is_empty());
    fake.release_metadata();
    Closes::Channel.expect_ok(&mut client).await;
    assert_eq!(other.declare("q").await.message_count, 1);
}

/// Gives each of three channels as many consumers as a connection ends in one step.
async fn consume_much(client: &mut Client) {
    client.declare("q").await;
    for channel in 1..=3 {
        if channel > 1 {
            client.open_channel(channel).await;
        }
        for number in 0..1000 {
            client.send(channel, consume("q", &number.to_string()));
            client.expect::<basic::ConsumeOk>().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn very_many_consumers_end_in_steps_and_before_the_close_is_answered() {
    let (_fake, broker) = Fake::start();
    let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
    consume_much(&mut client).await;
    Closes::Connection.send(&mut client);
    assert_eq!(other.declare("q").await.consumer_count, 2000);
    Closes::Connection.expect_ok(&mut client).await;
    assert_eq!(other.declare("q").await.consumer_count, 0);
}

#[tokio::test(start_paused = true)]
async fn very_many_consumers_of_a_lost_client_end_in_steps_and_lose_no_message() {
    let (_fake, broker) = Fake::start();
    let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
    consume_much(&mut client).await;
    client.hang_up();
    other.publish("", "q", "m");
    assert_eq!(other.declare("q").await.consumer_count, 2000);
    while !client.handler.is_finished() {
        client.mail().await;
    }
    let declared = other.declare("q").await;
    assert_eq!((declared.consumer_count, declared.message_count), (0, 1));
}
