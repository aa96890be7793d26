//! The window under confirms, rejections and lost connections.

use std::collections::BTreeSet;

use message::{BasicProperties, Format, Stored};
use proptest::{collection::vec, prelude::*};
use types::MessageRecord;

use super::*;

fn key(tag: u64) -> ShortStr {
    ShortStr::truncated(&format!("k{}", tag % 3))
}

fn delivery(tag: u64) -> Delivery {
    let properties = BasicProperties { message_id: Some(ShortStr::truncated(&tag.to_string())), ..Default::default() };
    let message = MessageRecord {
        exchange: ShortStr::EMPTY,
        routing_key: key(tag),
        properties: properties.to_bytes(),
        body: "b".into(),
    };
    Delivery {
        tag,
        stored: Stored::new(Format::Amqp091, message),
        is_redelivered: false,
        id: None,
        is_too_large: false,
    }
}

fn window(count: u64) -> Window {
    let mut window = Window::new();
    (1..=count).for_each(|tag| window.push(delivery(tag), None, false));
    window
}

fn send(window: &mut Window) -> Vec<u64> {
    std::iter::from_fn(|| window.next_to_send().map(|delivery| delivery.tag)).collect()
}

#[test]
fn rejected_messages_are_sent_again_in_order_and_slowly_at_first() {
    let mut window = window(5);
    assert_eq!(send(&mut window), [1, 2, 3, 4, 5]);
    window.confirmed(&(1..=1), &Outcome::Accepted);
    window.confirmed(&(1..=5), &Outcome::Rejected);
    assert_eq!((window.take_done().tag, send(&mut window), window.awaits_retry()), (Some(1), vec![], true));
    window.retry();
    assert_eq!(send(&mut window), [2]);
    window.confirmed(&(6..=6), &Outcome::Accepted);
    assert_eq!((send(&mut window), window.obstacle()), (vec![3, 4], None));
}

#[test]
fn the_message_for_which_a_channel_was_closed_is_found_and_outlives_its_source() {
    let mut window = window(3);
    send(&mut window);
    window.destination_lost(Some("no"));
    assert_eq!((send(&mut window), window.obstacle()), (vec![1], None));
    window.confirmed(&(1..=1), &Outcome::Accepted);
    assert_eq!(send(&mut window), [2]);
    window.destination_lost(Some("no"));
    assert_eq!(window.obstacle().unwrap().message, "the message with message-id '2', exchange '' and routing key 'k2'");
    window.source_lost();
    assert_eq!((window.take_done().tag, send(&mut window)), (None, vec![2]));
    window.confirmed(&(1..=1), &Outcome::Accepted);
    assert_eq!((window.take_done(), window.bytes()), (Done { forwarded: 1, ..Done::default() }, 0));
}

#[test]
fn a_message_without_its_body_is_never_sent() {
    let mut window = window(1);
    window.push(Delivery { is_too_large: true, ..delivery(2) }, None, false);
    assert_eq!(send(&mut window), [1]);
    window.confirmed(&(1..=u64::MAX), &Outcome::Accepted);
    window.retry();
    assert_eq!((send(&mut window), window.take_done().tag, window.len()), (vec![], Some(1), 1));
}

proptest! {
    #[test]
    fn nothing_is_acknowledged_before_it_has_arrived_and_all_arrives_in_the_end(steps in vec((0..8_u8, 0..20_usize), 0..80)) {
        let (mut window, mut arrived, mut acked) = (window(20), BTreeSet::new(), 0);
        let (mut in_flight, mut published) = (Vec::new(), 0);
        for (step, choice) in steps.into_iter().chain([(7, 0); 60]) {
            for tag in send(&mut window) {
                published += 1;
                in_flight.push((published, tag));
            }
            if in_flight.is_empty() {
                window.retry();
            } else if step < 2 {
                window.destination_lost((step == 0).then_some("no"));
                (in_flight, published) = (Vec::new(), 0);
            } else {
                let (number, tag) = in_flight.remove(choice % in_flight.len());
                match step {
                    2 => window.returned(&ShortStr::EMPTY, &key(tag)),
                    3 => {}
                    _ => drop(arrived.insert(tag)),
                }
                window.confirmed(&(number..=number), if step == 3 { &Outcome::Rejected } else { &Outcome::Accepted });
            }
            acked = window.take_done().tag.unwrap_or(acked);
            prop_assert!((1..=acked).all(|tag| arrived.contains(&tag)));
        }
        prop_assert_eq!((acked, window.bytes(), window.obstacle()), (20, 0, None));
    }
}
