//! Both formats of addresses.

use amqp10_codec::address::{self, Address, InvalidAddress};
use bytes::Bytes;
use types::ShortStr;

fn name(text: &str) -> ShortStr {
    ShortStr::copy_from(text).unwrap()
}

fn exchange(exchange: &str, routing_key: &str) -> Address {
    Address::Exchange { exchange: name(exchange), routing_key: name(routing_key) }
}

#[test]
fn each_form_is_parsed() {
    for (text, expected) in [
        ("/queues/a%2fb%20%C3%BC+ö", Address::Queue(name("a/b ü+ö"))),
        ("/exchanges/x/k%2F1", exchange("x", "k/1")),
        ("/exchanges/x/", exchange("x", "")),
        ("/exchanges/x", exchange("x", "")),
        ("/management", Address::Management),
        ("/amq/queue/a%2Fb%20", Address::Queue(name("a/b%20"))),
        ("/queue/q", Address::DeclaredQueue(name("q"))),
        ("/queue", Address::BySubject(name(""))),
        ("/exchange/x/k", exchange("x", "k")),
        ("/exchange//q", exchange("", "q")),
        ("/exchange/x", Address::BySubject(name("x"))),
        ("/topic/a.#", exchange("amq.topic", "a.#")),
        ("orders/100%", Address::Name(name("orders/100%"))),
    ] {
        assert_eq!(Address::parse(text), Ok(expected), "{text}");
    }
}

#[test]
fn an_invalid_address_names_its_fault() {
    for (texts, expected) in [
        (
            vec!["/", "/queues", "/queues/a/b", "/exchanges/x/k/l", "/topics/t", "/management/x"],
            InvalidAddress::UnknownForm,
        ),
        (vec!["", "/queues/", "/queue/", "/amq/queue/"], InvalidAddress::EmptyName),
        (vec!["/queues/%", "/queues/%2", "/queues/%%20", "/exchanges/x/%zz"], InvalidAddress::InvalidEscape),
        (vec!["/exchanges/", "/exchanges//q", "/exchanges/amq.default/q"], InvalidAddress::DefaultExchange),
        (vec![&"q".repeat(256), &format!("/queues/{}", "%20".repeat(256)), &"/".repeat(9999)], InvalidAddress::TooLong),
    ] {
        for text in texts {
            assert_eq!(Address::parse(text), Err(expected), "{text}");
        }
    }
}

#[test]
fn any_name_has_an_address() {
    assert_eq!(address::of_queue(&name("a.b/c d")), "/queues/a.b%2Fc%20d");
    for byte in 0..=u8::MAX {
        let name = ShortStr::from_bytes(Bytes::from(vec![byte; 255])).unwrap();
        assert_eq!(Address::parse(&address::of_queue(&name)), Ok(Address::Queue(name.clone())));
        let expected = Address::Exchange { exchange: name.clone(), routing_key: name.clone() };
        assert_eq!(Address::parse(&address::of_exchange(&name, &name)), Ok(expected));
    }
}
