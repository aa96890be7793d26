//! What the audit log says of clients that ask for what they have no right to.

use std::net::{IpAddr, Ipv4Addr};

use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{basic, connection},
};
use metadata::{Command, Permissions, PutUser, SetPermissions};

use crate::{
    client::{Client, consume, short},
    fake::{Fake, password},
    log::Log,
};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The limits of the audit log count by the user's name: each test has a user of its own.
fn put(fake: &Fake, user: &str, write: &str) {
    fake.change(Command::PutUser(PutUser { user: short(user), password: Some(password("pw")), tags: vec![] }));
    let permissions = Permissions { configure: ".*".into(), write: write.into(), read: ".*".into() };
    fake.change(Command::SetPermissions(SetPermissions { user: short(user), vhost: short("/"), permissions }));
}

fn refusals(log: &Log) -> Vec<String> {
    log.lines().into_iter().filter(|line| line.starts_with("WARN access ")).collect()
}

#[tokio::test(start_paused = true)]
async fn each_refusal_of_a_right_has_one_entry() {
    let (log, _guard) = Log::audit();
    let (fake, broker) = Fake::start();
    put(&fake, "refused", "^x$");
    let mut client = Client::log_in(&broker, "refused", "pw", LOOPBACK).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    client.publish("amq.direct", "secret key", "secret body");
    let text = "write access to exchange 'amq.direct' in vhost '/' refused for user 'refused'";
    client.expect_channel_error(ReplyCode::AccessRefused, text).await;
    let who = r#"user="refused" remote=127.0.0.1:0 protocol="amqp" outcome="refused""#;
    assert_eq!(refusals(&log), [format!(r#"WARN access {who} reason="{text}""#)]);
}

#[tokio::test(start_paused = true)]
async fn a_message_in_another_users_name_has_an_entry() {
    let (log, _guard) = Log::audit();
    let (fake, broker) = Fake::start();
    put(&fake, "pretender", ".*");
    let mut client = Client::log_in(&broker, "pretender", "pw", LOOPBACK).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    let properties = BasicProperties { user_id: Some(short("guest")), ..BasicProperties::default() };
    client.publish_with("", "q", false, &properties, "m");
    client.work();
    let text = "user_id property set to 'guest' but authenticated user was 'pretender'";
    client.expect_channel_error(ReplyCode::PreconditionFailed, text).await;
    let lines = refusals(&log);
    assert!(lines.len() == 1 && lines[0].ends_with(&format!(r#"reason="{text}""#)), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn mistakes_are_no_refusals() {
    let (log, _guard) = Log::audit();
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    client.send(1, basic::Consume { exclusive: true, ..consume("q", "a") });
    client.expect::<basic::ConsumeOk>().await;
    client.send(1, consume("q", "b"));
    client.expect_channel_error(ReplyCode::AccessRefused, "queue 'q' in vhost '/' in exclusive use").await;
    let mut client = Client::connect(&broker).await;
    client.send(1, basic::Get { queue: short("nowhere"), no_ack: false });
    client.expect_channel_error(ReplyCode::NotFound, "no queue 'nowhere' in vhost '/'").await;
    assert_eq!(refusals(&log), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn a_consumer_that_ends_with_a_renewed_secret_has_an_entry() {
    let (log, _guard) = Log::audit();
    let (fake, broker) = Fake::start();
    put(&fake, "demoted", ".*");
    let mut client = Client::log_in(&broker, "demoted", "pw", LOOPBACK).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    client.declare("q").await;
    client.consume("q", "c").await;
    let permissions = Permissions { configure: ".*".into(), write: ".*".into(), read: String::new() };
    fake.change(Command::SetPermissions(SetPermissions { user: short("demoted"), vhost: short("/"), permissions }));
    client.send(0, connection::UpdateSecret { new_secret: "new".into(), reason: short("renewed") });
    client.expect::<basic::Cancel>().await;
    let lines = refusals(&log);
    let text = r#"reason="read access to queue 'q' in vhost '/' refused for user 'demoted'""#;
    assert!(lines.len() == 1 && lines[0].ends_with(text), "{lines:?}");
}
