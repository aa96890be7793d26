//! A client that publishes deposits, and repeats those of all nodes until they are confirmed.

use std::{net::SocketAddr, thread, time::Duration};

use amqp_codec::BasicProperties;
use anyhow::Result;
use rand::{RngExt, rngs::StdRng};
use test_streams::bank::{DEDUPLICATION_HEADER, Kind, Ledger, Message};
use types::{FieldValue, ShortStr};

use super::Shared;
use crate::amqp::{Client, table};

/// The pause between two deposits.
const PAUSE: Duration = Duration::from_millis(30);

/// Publishes, and sooner or later cuts the connection before a confirm.
pub(super) fn run(shared: &Shared, node: SocketAddr, rng: &mut StdRng) -> Result<()> {
    let mut client = open(node)?;
    while shared.goes_on() {
        let deposit = shared.ledger.next_deposit(&mut |count| rng.random_range(0..count));
        send(&mut client, deposit)?;
        if rng.random_ratio(1, 10) {
            break;
        }
        client.wait_for_confirm()?;
        shared.ledger.confirmed(deposit);
        thread::sleep(PAUSE);
    }
    Ok(())
}

/// Publishes every deposit that has no confirm yet.
pub(super) fn repeat_unconfirmed(ledger: &Ledger, node: SocketAddr) -> Result<()> {
    let mut client = open(node)?;
    while let Some(deposit) = ledger.repeat_unconfirmed() {
        send(&mut client, deposit)?;
        client.wait_for_confirm()?;
        ledger.confirmed(deposit);
    }
    client.close()
}

fn open(node: SocketAddr) -> Result<Client> {
    let mut client = Client::open(node, "bank publisher")?;
    client.confirm_select()?;
    Ok(client)
}

fn send(client: &mut Client, deposit: Message) -> Result<()> {
    let body = deposit.to_string();
    let mut properties = BasicProperties::default();
    if deposit.queue.kind == Kind::InboxByMessageId {
        properties.message_id = Some(ShortStr::truncated(&body));
    } else {
        properties.headers = Some(table(DEDUPLICATION_HEADER, FieldValue::LongStr(body.clone().into())));
    }
    client.publish_to(("", deposit.queue.name), false, &properties, body.as_bytes())?;
    client.flush()
}
