//! Tests two links on a connection that allows two channels.

use amqp_codec::{frame::decode_frame, methods::basic};
use amqp091_client::{CloseReason, Message};
use serde_json::json;

use super::*;
use crate::{definition::shovel, end::Requests};

fn setup() -> (Channels, [Channel; 2]) {
    let definition = json!({"src-uri": "amqp://localhost", "src-queue": "q", "dest-uri": "amqp://"});
    let spec = Arc::new(shovel::read("s", &definition).unwrap().0);
    let mut channels = Channels::new(&Arc::default());
    channels.open(Opened { channel_max: 2, frame_max: 4096, ..Opened::default() });
    let links = std::array::from_fn(|_| {
        let number = channels.attach(&Arc::default()).unwrap().unwrap();
        let mut link = Channel::new(number, &spec, &ShortStr::EMPTY);
        assert!(matches!(take(&mut channels, &mut link, true).as_deref(), Ok([Event::Opened(_)])));
        link
    });
    assert_eq!(sent(&mut channels), ["1 channel.open", "2 channel.open"]);
    (channels, links)
}

fn take(channels: &mut Channels, link: &mut Channel, has_room: bool) -> Result<Vec<Event>, Error> {
    let mut events = Events::new();
    channels.exchange(link, &mut events, has_room)?;
    Ok(events.into())
}

fn sent(channels: &mut Channels) -> Vec<String> {
    let frames = std::iter::from_fn(|| decode_frame(&mut channels.output, 0).unwrap());
    frames.map(|frame| format!("{} {}", frame.channel, Method::decode(frame.payload).unwrap().name())).collect()
}

fn delivery() -> client::Event {
    let method = basic::Deliver::default().into();
    client::Event::Message(Message { method, properties: vec![0; 2].into(), body: vec![0; BATCH_BYTES].into() })
}

fn refusal() -> client::Event {
    client::Event::ChannelClosed(CloseReason { code: 404, text: String::new() })
}

#[test]
fn a_refusal_concerns_one_link_and_drops_its_late_frames() {
    let (mut channels, [mut first, mut second]) = setup();
    channels.receive(1, refusal());
    first.ack(1);
    second.ack(1);
    assert!(matches!(take(&mut channels, &mut first, true), Err(Error::Refused { code: 404, .. })));
    take(&mut channels, &mut second, true).unwrap();
    assert_eq!(sent(&mut channels), ["1 channel.open", "2 basic.ack"]);
}

#[test]
fn a_channel_is_free_only_when_the_broker_has_closed_it() {
    for is_orderly in [true, false] {
        let (mut channels, [mut first, _]) = setup();
        if is_orderly {
            first.close();
            take(&mut channels, &mut first, true).unwrap();
            channels.receive(1, refusal());
        }
        channels.detach(1);
        channels.receive(1, delivery());
        assert_eq!(sent(&mut channels), ["1 channel.close"]);
        assert_eq!(channels.attach(&Arc::default()), Ok(None));
        channels.receive(1, client::Event::Method(channel::CloseOk.into()));
        assert_eq!(channels.waiting_bytes(), 0);
        assert_eq!(channels.attach(&Arc::default()), Ok(Some(1)));
    }
}

#[test]
fn a_channel_that_the_broker_has_closed_is_not_closed_again() {
    let (mut channels, [mut first, _]) = setup();
    channels.receive(1, refusal());
    first.close();
    take(&mut channels, &mut first, true).unwrap_err();
    channels.detach(1);
    assert!(sent(&mut channels).is_empty());
    assert!(channels.may_have_room());
}

#[test]
fn messages_pass_those_of_a_link_without_room() {
    let (mut channels, [mut first, mut second]) = setup();
    for number in [1, 1, 2] {
        channels.receive(number, delivery());
    }
    assert!(take(&mut channels, &mut first, false).unwrap().is_empty());
    assert_eq!(take(&mut channels, &mut second, true).unwrap().len(), 1);
    assert!(!channels.is_held_up_by(1));
    channels.is_paused = true;
    assert!(channels.is_held_up_by(1) && !channels.is_held_up_by(2));
    assert_eq!(take(&mut channels, &mut first, true).unwrap().len(), 1);
    channels.detach(1);
    assert_eq!(channels.waiting_bytes(), 0);
}

#[test]
fn all_links_learn_of_an_alarm_and_get_their_confirms_before_the_end() {
    let (mut channels, links) = setup();
    channels.set_alarm(Some(ShortStr::from_static("disk")));
    for link in &links {
        channels.receive(link.number, client::Event::Method(basic::Ack::default().into()));
    }
    channels.end(Error::lost("reset"));
    for mut link in links {
        let events = take(&mut channels, &mut link, true).unwrap();
        assert!(matches!(events[..], [Event::Blocked(Some(_)), Event::Confirm(..)]));
        assert_eq!(take(&mut channels, &mut link, true).unwrap_err(), Error::lost("reset"));
    }
}
