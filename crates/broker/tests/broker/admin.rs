//! What operators do to queues, while leaders change.

use amqp_codec::methods::queue;
use broker::AdminError;
use capabilities::DataFormat;
use metadata::{Command, Permissions, PutPolicy, SetPermissions};
use replication::Metadata;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    client::{Client, short},
    fake::Fake,
};

#[tokio::test]
async fn a_deletion_that_is_refused_is_refused_though_the_answer_was_lost() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    client.publish("", "q", "m");
    client.heard_so_far().await;
    let id = Metadata::read(&*fake).queue(b"/", b"q").unwrap().id;
    fake.hold();
    let lose = async {
        client.heard_so_far().await;
        fake.release_without_answers();
    };
    let (refused, ()) = tokio::join!(broker.delete_queue(id, false, true), lose);
    assert!(matches!(refused, Err(AdminError::Refused { code: 406, .. })), "{refused:?}");
    client.send(1, queue::Declare { queue: short("q"), passive: true, ..queue::Declare::default() });
    assert_eq!(client.expect::<queue::DeclareOk>().await.message_count, 1);
}

#[tokio::test]
async fn a_purge_whose_answer_was_lost_drops_nothing_that_came_since() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    client.publish("", "q", "old");
    client.heard_so_far().await;
    let id = Metadata::read(&*fake).queue(b"/", b"q").unwrap().id;
    fake.hold();
    let lose = async {
        client.heard_so_far().await;
        let applied = fake.apply_held();
        client.publish("", "q", "new");
        client.heard_so_far().await;
        fake.answers_are_lost(applied);
    };
    let (purged, ()) = tokio::join!(broker.purge_queue(id), lose);
    assert_eq!(purged, Ok(0));
    client.send(1, queue::Declare { queue: short("q"), passive: true, ..queue::Declare::default() });
    assert_eq!(client.expect::<queue::DeclareOk>().await.message_count, 1);
}

#[tokio::test]
async fn patterns_with_look_around_wait_until_all_nodes_know_them() {
    let (fake, broker) = Fake::start_in(DataFormat::V1);
    let policy = |pattern: &str| {
        let definition = FieldTable(vec![(short("max-length"), FieldValue::I64(1))]);
        let (vhost, name, apply_to) = (short("/"), short("p"), ShortStr::EMPTY);
        let pattern = pattern.to_owned();
        Command::PutPolicy(PutPolicy { vhost, name, pattern, priority: 0, apply_to, definition, operator: false })
    };
    let permission = |write: &str| {
        let permissions = Permissions { configure: String::new(), write: write.to_owned(), read: String::new() };
        Command::SetPermissions(SetPermissions { user: short("guest"), vhost: short("/"), permissions })
    };
    fake.set_old_member(Some("node 2 (b)"));
    for command in [policy(r"^(?!amq\.)"), permission(r"^(?!amq\.)")] {
        let Err(AdminError::Refused { text, .. }) = broker.change(command).await else { panic!("it was taken") };
        assert_eq!(
            text,
            "node 2 (b) runs an older version that does not support look-around in patterns: upgrade it first"
        );
    }
    assert!(broker.change(policy("^q")).await.is_ok() && broker.change(permission("^q")).await.is_ok());
    fake.set_old_member(None);
    assert!(
        broker.change(policy(r"^(?!amq\.)")).await.is_ok() && broker.change(permission(r"^(?!amq\.)")).await.is_ok()
    );
    assert!(broker.read_metadata().has_look_around());
}
