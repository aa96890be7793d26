//! No character of a name widens or shifts a topic permission, or the subscription that it allows.

use amqp_codec::{Method, methods::queue};
use auth::{Pattern, Spelling, Variables};
use message::mqtt::routing_key;
use metadata::{Command, Permissions, PutUser, SetPermissions};
use proptest::prelude::*;

use super::{
    LOOPBACK,
    over_time::{binding, deliveries, permit_topics, start},
};
use crate::{
    client::{Client, short},
    fake::password,
};

/// Few pieces, so that names and topics often resemble each other.
const TEXT: &str = r"(a|a|\.|\.|/|/|\*|\+|#|\||\\|\$|\(|ä|\{vhost\}){1,3}";

fn pattern(variable: &str, name: &str, spelling: Spelling) -> Pattern {
    let who = Variables { username: name.as_bytes(), vhost: b"a", hosts: &[name.to_owned()] };
    Pattern::new(&who.expand_keys(&format!(r"^d\.{variable}\."), Some(name.as_bytes()), spelling)).unwrap()
}

proptest! {
    #[test]
    fn an_mqtt_client_gets_exactly_the_level_that_is_its_name(name in TEXT, other in TEXT) {
        let lookalikes = [name.replace('.', "/"), name.replace('/', "."), "+".into(), "*".into(), "#".into()];
        for variable in ["{client_id}", "{username}", "{san}"] {
            let pattern = pattern(variable, &name, Spelling::Level);
            for middle in lookalikes.iter().chain([&name, &other]) {
                let filter = format!("d/{middle}/#");
                let is_own = filter.split('/').nth(1) == Some(&name) && !["+", "#", "*"].contains(&&*name);
                let key = routing_key(filter.as_bytes()).unwrap();
                prop_assert_eq!(pattern.matches(key.as_bytes()), is_own, "{}", filter);
            }
        }
    }

    #[test]
    fn a_literal_name_matches_only_itself_and_is_no_wildcard(name in TEXT, other in TEXT) {
        let pattern = pattern("{username}", &name, Spelling::Literal);
        let is_plain = name.split('.').all(|word| word != "*" && word != "#");
        for key in [&name, &other].map(|middle| format!("d.{middle}.x")) {
            let is_own = key.starts_with(&format!("d.{name}."));
            prop_assert_eq!(pattern.matches(key.as_bytes()), is_own && is_plain, "{}", key);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn over_amqp_a_dotted_name_is_literal_unless_that_is_another_users_topic() {
    let (fake, broker) = start().await;
    permit_topics(&fake, "app", r"^d\.{username}\.");
    for (name, key, is_allowed) in [
        ("pump.7", "d.pump.7.x", true),
        ("app.7", "d.app/7.x", true),
        ("app.7", "d.app.7.x", false),
        ("app/7", "d.app/7.x", false),
    ] {
        fake.change(Command::PutUser(PutUser { user: short(name), password: Some(password("pw")), tags: vec![] }));
        let permissions = Permissions { configure: ".*".into(), write: ".*".into(), read: ".*".into() };
        fake.change(Command::SetPermissions(SetPermissions { user: short(name), vhost: short("/"), permissions }));
        permit_topics(&fake, name, r"^d\.{username}\.");
        let mut client = Client::log_in(&broker, name, "pw", LOOPBACK).await;
        client.open_vhost("/").await;
        client.open_channel(1).await;
        client.publish("amq.topic", key, "m");
        let is_closed = client.heard_so_far().await.iter().any(|heard| matches!(heard.method, Method::ChannelClose(_)));
        assert_eq!(!is_closed, is_allowed, "{name} with {key}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dotted_names_consumer_ends_when_its_keys_become_another_users() {
    let (fake, broker) = start().await;
    for name in ["pump.7", "pump"] {
        fake.change(Command::PutUser(PutUser { user: short(name), password: Some(password("pw")), tags: vec![] }));
        let permissions = Permissions { configure: ".*".into(), write: ".*".into(), read: ".*".into() };
        fake.change(Command::SetPermissions(SetPermissions { user: short(name), vhost: short("/"), permissions }));
    }
    permit_topics(&fake, "pump.7", r"^d\.{username}\.");
    let mut client = Client::log_in(&broker, "pump.7", "pw", LOOPBACK).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    client.declare("s").await;
    client.send(1, queue::Bind { routing_key: short("d.pump.7.#"), ..binding("s") });
    client.expect::<queue::BindOk>().await;
    client.consume("s", "tag").await;
    let mut publisher = Client::connect(&broker).await;
    for (user, count) in [("app", 1), ("pump", 0)] {
        permit_topics(&fake, user, r"^d\.{username}\.");
        publisher.publish("amq.topic", "d.pump.7.x", "m");
        publisher.heard_so_far().await;
        assert_eq!(deliveries(&mut client).await, count, "{user}");
    }
}
