//! Streams: the switch to data format 3, and queries through a node that does not lead.

use bytes::Bytes;
use metadata::{ConnectionId, DeclareQueue, Home, PutVhost};
use queue::Command;
use replication::{Groups, Metadata, create_command};
use stream::{Answer, Membership, Name, Query, Role};
use types::{ConsumerKey, FieldTable, FieldValue, GroupId, ShortStr};

use crate::{
    cluster::Cluster,
    recorder::{DEADLINE, until},
};

const GROUP: GroupId = GroupId(1);

#[test]
fn a_follower_learns_of_a_change_of_role() {
    let cluster = Cluster::in_memory();
    cluster.settle();
    let node = cluster.node((cluster.leader(GROUP) + 1) % 3);
    let vhost = ShortStr::from_static("/");
    node.propose(metadata::Command::PutVhost(PutVhost { vhost: vhost.clone(), ..PutVhost::default() }));
    let mut arguments = FieldTable::default();
    arguments.push(ShortStr::from_static("x-queue-type"), FieldValue::LongStr(Bytes::from_static(b"stream")));
    let declared = node.propose(metadata::Command::DeclareQueue(DeclareQueue {
        vhost,
        name: ShortStr::from_static("s"),
        default_type: None,
        replicas: None,
        server_named: false,
        durable: true,
        auto_delete: false,
        exclusive: false,
        arguments,
        connection: ConnectionId { node: node.id, serial: 1 },
        home: Home { node: node.id, boot: node.boot },
        group: GROUP,
    }));
    let metadata::Reply::Queue { queue: stream, .. } = declared else { panic!("{declared:?}") };

    let (session, create) = (node.session(1), create_command(&node.replication.read(), stream));
    let join = |number| {
        let group = Some(Membership { name: Name::new(b"g").unwrap(), partition: 0 });
        Command::Stream(stream::Command::Subscribe { stream, number, exclusive: false, group })
    };
    node.submit(GROUP, session, 0, vec![create, join(1), join(2)]);
    node.recorder.answers(session, GROUP, 1);
    let consumer = ConsumerKey { session, number: 2 };
    let role = |known| node.replication.query_stream(GROUP, stream, Query::Role { consumer, known });
    node.runtime().block_on(async {
        assert_eq!(tokio::time::timeout(DEADLINE, role(None)).await, Ok(Answer::Role(Role::Waiting)));
        let detach = async { node.submit(GROUP, session, 1, vec![Command::Detach { queue: stream, number: 1 }]) };
        let (changed, ()) = tokio::join!(tokio::time::timeout(DEADLINE, role(Some(Role::Waiting))), detach);
        assert_eq!(changed, Ok(Answer::Role(Role::Active { epoch: 2 })));
    });
    until("all replicas have the stream", || {
        cluster.nodes().all(|node| node.replication.local_stream_state(GROUP, stream).is_some())
    });
}
