//! Links on which the client receives: credit, drain and the session's window.

use amqp10_codec::{Attach, Detach, Flow, Map, Performative, Role, SenderSettleMode, Transfer, condition};
use amqp10_connection::{Event, NotSent};

use crate::client::{Client, Got, attach, credit, seqs, window};

fn receiver() -> Attach {
    attach(0, Role::Receiver)
}

#[test]
fn credit_counts_what_is_in_flight_and_may_be_lowered() {
    let mut client = Client::new();
    let link = client.consumer(receiver(), 2);
    assert_eq!([1, 2, 3].map(|seq| client.deliver(link, seq, 1)), [Ok(()), Ok(()), Err(NotSent::NoCredit)]);
    for (seen, granted, left) in [(0, 5, 3), (2, 5, 5), (1, 0, 0), (9, 100, 0)] {
        client.send(credit(0, seen, granted));
        assert_eq!(client.event(), Event::Credit { link, credit: left, drain: false, echo: false });
        assert_eq!(client.server.sendable(link), left);
    }
}

#[test]
fn a_drain_is_answered_once_with_the_count_advanced() {
    for (granted, messages, count) in [(5, 2, 5), (2, 2, 2), (0, 0, 0), (u32::MAX, 0, u32::MAX / 2)] {
        let mut client = Client::new();
        let link = client.link(receiver());
        client.server.drained(link);
        client.send(Flow { drain: true, ..credit(0, 0, granted) });
        assert_eq!(client.event(), Event::Credit { link, credit: granted, drain: granted > 0, echo: false });
        (1..=messages).for_each(|seq| client.deliver(link, seq, 1).unwrap());
        client.server.drained(link);
        let mut frames = client.frames();
        let Some(Performative::Flow(flow)) = frames.pop() else { panic!() };
        assert_eq!((flow.delivery_count, flow.link_credit, flow.drain), (Some(count), Some(0), true));
        assert!(frames.iter().all(|frame| matches!(frame, Performative::Transfer(_))), "{frames:?}");
    }
}

#[test]
fn a_drain_that_the_client_has_withdrawn_keeps_its_credit() {
    let mut client = Client::new();
    let link = client.link(receiver());
    client.send(Flow { drain: true, ..credit(0, 0, 5) });
    client.send(credit(0, 0, 5));
    client.server.drained(link);
    assert_eq!((client.frames(), client.server.sendable(link)), (vec![], 5));
}

#[test]
fn an_echo_is_answered_by_the_broker() {
    let mut client = Client::new();
    let link = client.link(receiver());
    client.send(Flow { echo: true, ..credit(0, 0, 3) });
    assert_eq!(client.event(), Event::Credit { link, credit: 3, drain: false, echo: true });
    client.server.report_flow(link, Some(7), Map::default());
    let flow = client.flow();
    assert_eq!((flow.handle, flow.link_credit, flow.available), (Some(0), Some(3), Some(7)));
}

#[test]
fn a_closed_window_holds_back_transfers_and_the_flow_that_counts_them_but_nothing_else() {
    let mut client = Client::with_small_frames();
    let link = client.link(receiver());
    client.send(Flow { drain: true, incoming_window: 2, ..credit(0, 0, 9) });
    assert_eq!(client.server.sendable(link), 2);
    client.deliver(link, 1, 1200).unwrap();
    client.deliver(link, 2, 10).unwrap();
    client.server.drained(link);
    let mut got = client.got();
    assert_eq!((got.len(), client.server.sendable(link)), (2, 0));
    client.send(Flow { echo: true, ..window(2, 0) });
    assert_eq!(client.flow().next_outgoing_id, 2);
    client.events();
    client.send(window(2, 3));
    got.extend(client.got());
    assert_eq!((client.event(), client.server.unfinished_bytes()), (Event::WindowOpened, 0));
    assert!(matches!(got.pop(), Some(Got::Frame(_, Performative::Flow(Flow { delivery_count: Some(9), .. }), _))));
    let (mut parts, mut bytes) = (Vec::new(), 0);
    for got in got {
        let Got::Frame(_, Performative::Transfer(Transfer { delivery_id, more, .. }), payload) = got else { panic!() };
        parts.push((delivery_id, more));
        bytes += payload.len();
    }
    assert_eq!((parts, bytes), (vec![(Some(0), true), (None, true), (None, false), (Some(1), false)], 1210));
}

#[test]
fn a_detach_hands_back_what_is_unsettled_or_unsent() {
    for (snd_settle_mode, unsettled, unsent) in
        [(SenderSettleMode::Mixed, vec![seqs(1, 2)], vec![3]), (SenderSettleMode::Settled, vec![], vec![2, 3])]
    {
        let mut client = Client::with_small_frames();
        let link = client.consumer(Attach { snd_settle_mode, ..receiver() }, 9);
        client.send(window(0, 2));
        [(1, 1), (2, 1000), (3, 1)].into_iter().for_each(|(seq, len)| client.deliver(link, seq, len).unwrap());
        client.skip();
        client.send(Detach::default());
        let detached = client.detached();
        assert_eq!((detached.unsettled, detached.unsent), (unsettled, unsent));
        client.send(window(2, 100));
        assert_eq!(client.frames(), []);
    }
}

#[test]
fn a_message_above_the_limit_of_the_client_detaches_its_link() {
    let mut client = Client::new();
    let link = client.consumer(Attach { max_message_size: 10, ..receiver() }, 9);
    assert_eq!([client.deliver(link, 1, 10), client.deliver(link, 2, 11)], [Ok(()), Err(NotSent::TooLarge)]);
    client.expect_error("link", condition::MESSAGE_SIZE_EXCEEDED);
    assert_eq!(client.detached().unsettled, [seqs(1, 1)]);
}
