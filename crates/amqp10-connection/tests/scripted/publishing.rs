//! Links on which the client sends.

use amqp10_codec::{
    Attach, Detach, Disposition, Error, Flow, Open, Outcome, Performative, ReceiverSettleMode, Role, SenderSettleMode,
    TransactionalState, Transfer, condition,
};
use amqp10_connection::{Config, Event, LinkOptions, Message};

use crate::client::{Client, attach, credit, disposition, seqs, transfer};

fn sender() -> Attach {
    attach(0, Role::Sender)
}

fn tag() -> amqp10_codec::DeliveryTag {
    transfer(0, 0).delivery_tag.unwrap()
}

fn more(handle: u32) -> Transfer {
    Transfer { handle, more: true, ..Transfer::default() }
}

#[test]
fn a_batch_is_confirmed_by_one_disposition_for_each_run_of_ids() {
    let mut client = Client::new();
    let (link, _other) = (client.link(sender()), client.link(attach(1, Role::Sender)));
    for (handle, id) in [(0, u32::MAX - 1), (0, u32::MAX), (0, 0), (0, 1), (0, 2), (0, 3), (1, 4), (0, 5)] {
        client.publish(transfer(handle, id), b"x");
    }
    let message = Message { link, seq: Some(7), tag: tag(), txn_id: None, payload: "x".into() };
    assert_eq!(client.events()[7], Event::Message(message));
    client.skip();
    client.server.confirm(link, seqs(4, 4), Outcome::RELEASED.into());
    client.server.confirm(link, seqs(1, 7), Outcome::ACCEPTED.into());
    let mut expected = vec![Performative::from(disposition(1, 1, Outcome::RELEASED))];
    let accepted = [(u32::MAX - 1, u32::MAX), (0, 0), (2, 3), (5, 5)];
    expected.extend(accepted.map(|(first, last)| disposition(first, last, Outcome::ACCEPTED).into()));
    assert_eq!(client.frames(), expected);
}

#[test]
fn in_the_mode_second_the_client_settles_unless_a_transfer_asks_for_first() {
    let mut client = Client::new();
    let link = client.link(Attach { rcv_settle_mode: ReceiverSettleMode::Second, ..sender() });
    client.publish(transfer(0, 0), b"x");
    client.publish(Transfer { rcv_settle_mode: Some(ReceiverSettleMode::First), ..transfer(0, 1) }, b"x");
    client.skip();
    client.server.confirm(link, seqs(1, 2), Outcome::ACCEPTED.into());
    let unsettled = Disposition { settled: false, ..disposition(0, 0, Outcome::ACCEPTED) };
    assert_eq!(client.frames(), [unsettled.into(), disposition(1, 1, Outcome::ACCEPTED).into()]);
}

#[test]
fn the_frames_of_two_links_are_joined_apart_and_an_aborted_message_is_dropped() {
    let mut client = Client::new();
    let (link, _other) = (client.link(sender()), client.link(attach(1, Role::Sender)));
    let state = Some(TransactionalState { txn_id: "t".into(), outcome: None }.into());
    client.publish(Transfer { more: true, state, ..transfer(0, 0) }, b"a");
    client.publish(Transfer { more: true, ..transfer(1, 1) }, b"dropped");
    client.publish(Transfer { settled: Some(true), ..more(0) }, b"b");
    assert_eq!((client.events(), client.server.unfinished_bytes()), (vec![], 9));
    client.publish(Transfer { aborted: true, ..more(1) }, b"");
    client.publish(Transfer { more: false, ..more(0) }, b"c");
    let message = Message { link, seq: None, tag: tag(), txn_id: Some("t".into()), payload: "abc".into() };
    assert_eq!((client.event(), client.server.unfinished_bytes()), (Event::Message(message), 0));
}

#[test]
fn withheld_credit_is_not_renewed_but_for_links_that_always_have_some() {
    let mut client = Client::new();
    client.link(Attach { initial_delivery_count: Some(u32::MAX), ..sender() });
    client.server.withhold_credit(true);
    (0..128).for_each(|id| client.publish(transfer(0, id), &[0; 1024]));
    assert_eq!((client.events().len(), client.frames()), (128, vec![]));
    for (handle, always_has_credit) in [(1, false), (2, true)] {
        let link = client.ask(attach(handle, Role::Sender));
        client.server.accept_link(link, LinkOptions { always_has_credit, ..LinkOptions::default() });
        assert_eq!(client.frames().len(), 1 + usize::from(always_has_credit));
    }
    client.publish(transfer(1, 128), b"x");
    client.expect_error("link", condition::TRANSFER_LIMIT_EXCEEDED);
    client.server.withhold_credit(false);
    let flow = client.flow();
    assert_eq!((flow.handle, flow.delivery_count, flow.link_credit), (Some(0), Some(127), Some(4096)));
    assert_eq!(flow.next_incoming_id, Some(129));
}

#[test]
fn an_echo_has_the_credit_that_is_left_after_the_count_of_the_sender() {
    let mut client = Client::new();
    client.link(sender());
    client.send(Flow { echo: true, ..credit(0, 28, 0) });
    let flow = client.flow();
    assert_eq!((flow.delivery_count, flow.link_credit, flow.echo), (Some(28), Some(100), false));
    client.send(Flow { echo: true, ..Flow::default() });
    assert_eq!(client.flow().handle, None);
}

#[test]
fn a_bad_transfer_ends_only_its_link() {
    let mode = |snd_settle_mode| Attach { snd_settle_mode, ..sender() };
    let begun = || Transfer { more: true, ..transfer(0, 0) };
    let settled = || Transfer { settled: Some(true), ..transfer(0, 0) };
    let second = Some(ReceiverSettleMode::Second);
    for (attach, transfers, expected) in [
        (sender(), vec![Transfer { delivery_id: None, ..begun() }], condition::INVALID_FIELD),
        (sender(), vec![Transfer { delivery_tag: None, ..begun() }], condition::INVALID_FIELD),
        (sender(), vec![begun(), transfer(0, 1)], condition::INVALID_FIELD),
        (sender(), vec![Transfer { rcv_settle_mode: second, ..begun() }], condition::INVALID_FIELD),
        (sender(), vec![Transfer { resume: true, ..begun() }], condition::NOT_IMPLEMENTED),
        (sender(), vec![Transfer { message_format: Some(1), ..settled() }], condition::NOT_IMPLEMENTED),
        (sender(), vec![begun(), more(0), more(0), more(0)], condition::MESSAGE_SIZE_EXCEEDED),
        (mode(SenderSettleMode::Settled), vec![transfer(0, 0)], condition::INVALID_FIELD),
        (mode(SenderSettleMode::Unsettled), vec![settled()], condition::INVALID_FIELD),
        (attach(0, Role::Receiver), vec![transfer(0, 0)], condition::NOT_ALLOWED),
    ] {
        let mut client = Client::with(Config { message_bytes_max: 3, ..Config::default() }, Open::default());
        let link = client.link(attach);
        transfers.into_iter().for_each(|transfer| client.publish(transfer, b"x"));
        client.expect_error("link", expected);
        assert_eq!((client.detached().link, client.server.unfinished_bytes()), (link, 0));
    }
}

#[test]
fn an_unsettled_message_of_another_format_is_rejected() {
    let mut client = Client::new();
    client.link(sender());
    client.publish(Transfer { message_format: Some(0x8001_3700), ..transfer(0, 0) }, b"x");
    let error = Error::new(condition::NOT_IMPLEMENTED, "message-format 0x80013700 is not supported; use 0");
    assert_eq!(
        (client.frames().remove(0), client.events()),
        (disposition(0, 0, Outcome::rejected(error)).into(), vec![])
    );
}

#[test]
fn incomplete_messages_are_bounded_for_the_whole_connection() {
    let config = Config { message_bytes_max: 4, unfinished_bytes_max: 6, ..Config::default() };
    let mut client = Client::with(config, Open::default());
    for handle in 0..3 {
        client.link(attach(handle, Role::Sender));
        client.publish(Transfer { more: true, ..transfer(handle, handle) }, b"abc");
    }
    client.expect_error("link", condition::RESOURCE_LIMIT_EXCEEDED);
    client.send(Detach { handle: 0, closed: true, error: None });
    assert_eq!(client.server.unfinished_bytes(), 3);
}
