//! The client's outcomes.

use amqp10_codec::{
    Attach, Declared, Detach, Disposition, Modified, Outcome, Received, ReceiverSettleMode, Role, Source,
    TransactionalState, condition,
};
use amqp10_connection::{Event, LinkId, Settlement};
use types::SeqRange;

use crate::client::{Client, attach, disposition, seqs};

/// Returns a client that holds the deliveries 0 to 2, which are the broker's 11 to 13.
fn holding(attach: Attach) -> (Client, LinkId) {
    let mut client = Client::new();
    let link = client.consumer(attach, 9);
    (11..=13).for_each(|seq| client.deliver(link, seq, 1).unwrap());
    client.skip();
    (client, link)
}

fn settlement(client: &mut Client) -> Settlement {
    let Event::Settled(settlement) = client.event() else { panic!() };
    settlement
}

fn settled(client: &mut Client) -> Vec<(LinkId, SeqRange)> {
    let range = |event| if let Event::Settled(one) = event { (one.link, one.seqs) } else { panic!("{event:?}") };
    client.events().into_iter().map(range).collect()
}

fn answer(first: u32, last: u32) -> Disposition {
    Disposition { role: Role::Sender, ..disposition(first, last, Outcome::ACCEPTED) }
}

#[test]
fn a_range_is_split_by_link_and_settles_each_delivery_once() {
    let (mut client, first) = holding(attach(0, Role::Receiver));
    let second = client.consumer(attach(1, Role::Receiver), 9);
    client.deliver(second, 1, 1).unwrap();
    client.send(disposition(1, 1, Outcome::ACCEPTED));
    assert_eq!(settled(&mut client), [(first, seqs(12, 12))]);
    client.send(disposition(4, 9, Outcome::ACCEPTED));
    client.send(disposition(7, 9, Outcome::ACCEPTED));
    client.send(Disposition { role: Role::Sender, ..disposition(0, 3, Outcome::ACCEPTED) });
    assert_eq!(settled(&mut client), []);
    client.send(disposition(u32::MAX - 5, 1 << 30, Outcome::ACCEPTED));
    assert_eq!(settled(&mut client), [(first, seqs(11, 11)), (first, seqs(13, 13)), (second, seqs(1, 1))]);
}

#[test]
fn a_disposition_that_makes_no_sense_settles_nothing() {
    for bad in [disposition(1, 0, Outcome::ACCEPTED), disposition(0, 0, Outcome::from(Declared::default()))] {
        let (mut client, _) = holding(attach(0, Role::Receiver));
        client.send(bad);
        client.expect_error("session", condition::INVALID_FIELD);
        assert_eq!(client.detached().unsettled, [seqs(11, 13)]);
    }
}

#[test]
fn settling_without_an_outcome_has_the_default_of_the_source() {
    let failed = Outcome::from(Modified { delivery_failed: true, ..Modified::default() });
    for (default_outcome, expected) in [(Some(Outcome::ACCEPTED), Outcome::ACCEPTED), (None, failed)] {
        let source = Some(Source { default_outcome, ..Source::default() });
        let (mut client, _) = holding(Attach { source, ..attach(0, Role::Receiver) });
        client.send(Disposition { settled: false, ..disposition(0, 0, Received::default()) });
        assert_eq!(client.events(), []);
        client.send(disposition(0, 0, Received::default()));
        assert_eq!(settlement(&mut client).outcome, expected);
    }
}

#[test]
fn an_unsettled_outcome_is_settled_at_once_but_in_the_mode_second_by_the_broker() {
    for rcv_settle_mode in [ReceiverSettleMode::First, ReceiverSettleMode::Second] {
        let (mut client, _) = holding(Attach { rcv_settle_mode, ..attach(0, Role::Receiver) });
        client.send(Disposition { settled: false, ..disposition(1, 2, Outcome::ACCEPTED) });
        let receipt = settlement(&mut client).receipt;
        assert_eq!(receipt.is_some(), rcv_settle_mode == ReceiverSettleMode::Second);
        if let Some(receipt) = receipt {
            assert_eq!(client.frames(), []);
            client.server.settle(receipt);
        }
        assert_eq!(client.frames(), [answer(1, 2).into()]);
    }
}

#[test]
fn after_a_rollback_the_client_holds_its_unsettled_deliveries_again() {
    let (mut client, _) = holding(attach(0, Role::Receiver));
    let state = TransactionalState { txn_id: "t".into(), outcome: Some(Outcome::ACCEPTED) };
    let receipts = [0, 1, 2].map(|id| {
        client.send(Disposition { settled: false, ..disposition(id, id, state.clone()) });
        let settlement = settlement(&mut client);
        assert_eq!((settlement.txn_id, settlement.outcome), (Some("t".into()), Outcome::ACCEPTED));
        settlement.receipt.unwrap()
    });
    let [first, second, third] = receipts;
    assert!(client.frames().is_empty() && client.server.reopen(second) && client.server.reopen(first));
    client.send(disposition(1, 2, Outcome::RELEASED));
    assert_eq!(settlement(&mut client).seqs, seqs(12, 12));
    client.send(Detach::default());
    assert_eq!((client.detached().unsettled, client.server.reopen(third)), (vec![seqs(11, 11)], false));
}
