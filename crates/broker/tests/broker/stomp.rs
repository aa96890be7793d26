//! STOMP, frame by frame.

mod connections;
mod peer;
mod receipts;
mod subscriptions;
mod transactions;

use std::sync::Arc;

use broker_core::Broker;

pub(crate) use self::peer::Peer;
use crate::{client::Client, fake::Fake};

/// Returns a broker with the queue `q`, a client of AMQP 0-9-1, and one of STOMP.
async fn start() -> (Arc<Fake>, Arc<Broker>, Client, Peer) {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    let peer = Peer::log_in(&broker, "guest", "guest").await;
    (fake, broker, client, peer)
}
