//! Beginning sessions, and attaching and detaching links.

use amqp10_codec::{
    Attach, Begin, Detach, End, Error, Flow, Map, Open, Outcome, Performative, Role, SenderSettleMode, Value, condition,
};
use amqp10_connection::{Config, DetachCause, Event, LinkOptions, NotSent};

use crate::client::{Client, Got, attach, begin, credit, seqs, transfer};

fn detach(handle: u32, closed: bool) -> Detach {
    Detach { handle, closed, error: None }
}

#[test]
fn the_server_uses_the_lowest_channels_and_handles() {
    let mut client = Client::opened(Config::default(), Open { channel_max: 0, ..Open::default() });
    client.channel = 9;
    client.send(Begin { handle_max: 0, ..begin(1) });
    assert!(matches!(client.got()[..], [Got::Frame(0, Performative::Begin(Begin { remote_channel: Some(9), .. }), _)]));
    let link = client.ask(attach(77, Role::Receiver));
    client.server.accept_link(link, LinkOptions::default());
    let [Got::Frame(0, Performative::Attach(answer), _)] = &client.got()[..] else { panic!() };
    assert_eq!((&*answer.name, answer.handle, answer.role), ("link-77", 0, Role::Sender));
    assert_eq!((answer.initial_delivery_count, answer.snd_settle_mode), (Some(0), SenderSettleMode::Unsettled));
    client.send(attach(78, Role::Receiver));
    client.expect_error("session", condition::RESOURCE_LIMIT_EXCEEDED);
    client.channel = 8;
    client.send(begin(1));
    client.expect_error("connection", condition::RESOURCE_LIMIT_EXCEEDED);
}

#[test]
fn a_link_that_waits_for_the_broker_holds_up_no_other() {
    let mut client = Client::new();
    let slow = client.ask(attach(0, Role::Receiver));
    client.send(credit(0, 0, 5));
    assert_eq!((client.events(), client.server.sendable(slow)), (vec![], 0));
    client.link(attach(1, Role::Sender));
    client.publish(transfer(1, 0), b"x");
    assert!(matches!(client.event(), Event::Message(_)));
    client.server.accept_link(slow, LinkOptions::default());
    assert_eq!(client.event(), Event::Credit { link: slow, credit: 5, drain: false, echo: false });
}

#[test]
fn a_refused_link_gets_an_attach_without_termini_and_its_frames_are_ignored() {
    let mut client = Client::new();
    let (link, error) = (client.ask(attach(0, Role::Sender)), Error::new(condition::NOT_FOUND, "no queue"));
    client.server.detach(link, error.clone());
    let [Performative::Attach(answer), Performative::Detach(detached)] = &client.frames()[..] else { panic!() };
    assert_eq!((&answer.source, &answer.target, &detached.error), (&None, &None, &Some(error.clone())));
    assert_eq!(client.detached().cause, DetachCause::Server(error.clone()));
    client.server.release_link(link);
    client.server.accept_link(link, LinkOptions::default());
    client.server.detach(link, error);
    client.publish(transfer(0, 0), b"x");
    client.send(Flow { echo: true, ..credit(0, 0, 0) });
    client.send(detach(0, true));
    assert_eq!((client.events(), client.frames()), (vec![], vec![]));
    assert_ne!(client.link(attach(0, Role::Sender)), link);
}

#[test]
fn a_detach_is_answered_after_the_last_outcomes_and_its_handle_is_free_at_once() {
    for closed in [false, true] {
        let mut client = Client::new();
        let old = client.link(attach(0, Role::Sender));
        client.publish(transfer(0, 0), b"x");
        client.skip();
        client.send(detach(0, closed));
        assert_eq!((client.detached().cause, client.frames()), (DetachCause::Client { closed }, vec![]));
        let new = client.ask(attach(0, Role::Receiver));
        client.server.confirm(old, seqs(1, 1), Outcome::ACCEPTED.into());
        client.server.release_link(old);
        client.server.accept_link(new, LinkOptions::default());
        let [Performative::Disposition(_), answer, Performative::Attach(attached)] = &client.frames()[..] else {
            panic!()
        };
        assert_eq!((answer, attached.handle), (&detach(0, closed).into(), 1));
    }
}

#[test]
fn a_link_that_is_detached_before_its_answer_still_gets_one() {
    let mut client = Client::new();
    let link = client.ask(attach(0, Role::Receiver));
    client.send(detach(0, true));
    client.server.detach(link, Error::new(condition::RESOURCE_LOCKED, "in use"));
    assert!(matches!(
        client.frames()[..],
        [Performative::Attach(_), Performative::Detach(Detach { error: Some(_), .. })]
    ));
    assert_eq!(client.detached().cause, DetachCause::Client { closed: true });
}

#[test]
fn an_end_is_answered_when_all_links_are_released() {
    let mut client = Client::new();
    let links = [0, 1].map(|handle| client.consumer(attach(handle, Role::Receiver), 1));
    client.send(End::default());
    let is_ended = |event: &Event| matches!(event, Event::Detached(detached) if detached.cause == DetachCause::Ended);
    assert_eq!(client.events().into_iter().filter(is_ended).count(), 2);
    assert_eq!(client.deliver(links[0], 1, 1), Err(NotSent::Detached));
    client.send(begin(1));
    client.server.release_link(links[0]);
    assert!(matches!(client.got()[..], [Got::Frame(1, Performative::Begin(_), _)]));
    client.server.release_link(links[1]);
    assert_eq!(client.got(), [Got::Frame(0, End::default().into(), "".into())]);
}

#[test]
fn an_error_of_a_session_leaves_the_others_alone() {
    let without_handle = Flow { handle: None, ..credit(0, 0, 1) };
    for (frame, expected) in [
        (Performative::from(transfer(5, 0)), condition::UNATTACHED_HANDLE),
        (credit(5, 0, 1).into(), condition::UNATTACHED_HANDLE),
        (detach(5, true).into(), condition::UNATTACHED_HANDLE),
        (without_handle.into(), condition::INVALID_FIELD),
    ] {
        let mut client = Client::new();
        let other = client.consumer(attach(0, Role::Receiver), 1);
        client.channel = 1;
        client.send(begin(1));
        let link = client.link(attach(0, Role::Sender));
        client.send(frame);
        client.expect_error("session", expected);
        let detached = client.detached();
        assert_eq!((detached.link, detached.cause), (link, DetachCause::Failed));
        client.send(attach(1, Role::Sender));
        client.send(End::default());
        assert_eq!((client.events(), client.frames(), client.server.sendable(other)), (vec![], vec![], 1));
    }
}

#[test]
fn a_link_beyond_a_limit_is_refused_without_the_broker() {
    let unsettled = Map::new([(Value::Binary(b"tag"), Value::Null)]);
    for (attach, expected) in [
        (Attach { unsettled, ..attach(0, Role::Sender) }, condition::NOT_IMPLEMENTED),
        (Attach { name: "n".repeat(4097), ..attach(0, Role::Sender) }, condition::INVALID_FIELD),
    ] {
        let mut client = Client::new();
        client.send(attach);
        client.expect_error("link", expected);
        assert_eq!(client.events(), []);
    }
    let mut client = Client::with(Config { links_max: 2, ..Config::default() }, Open::default());
    for handle in 0..2 {
        client.link(attach(handle, Role::Sender));
    }
    for _ in 0..5 {
        client.send(attach(2, Role::Sender));
        client.expect_error("link", condition::RESOURCE_LIMIT_EXCEEDED);
        client.send(detach(2, true));
    }
    (2..5).for_each(|handle| client.send(attach(handle, Role::Sender)));
    client.expect_error("connection", condition::RESOURCE_LIMIT_EXCEEDED);
}

#[test]
fn an_error_is_shortened_to_fit_and_an_attach_that_cannot_fit_closes_the_connection() {
    let mut client = Client::with_small_frames();
    let link = client.link(attach(0, Role::Sender));
    client.server.detach(link, Error::new(condition::NOT_FOUND, "€".repeat(500)));
    assert!(client.expect_error("link", condition::NOT_FOUND).description.unwrap().starts_with("€€"));
    client.skip();
    let link = client.ask(Attach { name: "n".repeat(512), ..attach(1, Role::Sender) });
    client.server.accept_link(link, LinkOptions::default());
    assert_eq!(client.frames(), [], "no credit for a link that the client has not seen");
    client.expect_error("connection", condition::FRAME_SIZE_TOO_SMALL);
}
