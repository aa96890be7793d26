//! Requests for administration between nodes, typed and through the released interface.
#![expect(deprecated, reason = "the released interface keeps working")]

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use replication::{
    ASK_BYTES_MAX, AskError, BoxFuture, PeerAnswer, PeerAsk, RequestHandler, RequestHandlers,
    requests::{LinkRequest, ManagementRequest, Nothing, PeerRequest},
};
use types::NodeId;

use crate::{
    cluster::{Cluster, Node, TIMERS},
    recorder::{DEADLINE, until},
};

/// Says who answers whom what; but too much when it is asked for much, and nothing when it is asked to be silent.
struct Echo(NodeId);

impl PeerAnswer for Echo {
    fn answer(&self, from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        let node = self.0;
        Box::pin(async move {
            match &question[..] {
                b"much" => Bytes::from(vec![0; ASK_BYTES_MAX + 1]),
                b"silence" => std::future::pending().await,
                _ => Bytes::from(format!("{node} to {from}: {}", question.len())),
            }
        })
    }
}

fn ask(node: &Node, to: NodeId, question: impl Into<Bytes>, limit: Duration) -> Result<Bytes, AskError> {
    node.runtime().block_on(node.replication.ask(to, question.into(), limit))
}

#[test]
fn a_node_asks_all_nodes_and_is_told_when_one_does_not_answer() {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    let (asking, other) = (cluster.node(0), cluster.node(1).id);
    let early = ask(asking, other, "early", DEADLINE);
    assert!(matches!(early, Err(AskError::Refused(_))), "{early:?}");
    for node in cluster.nodes() {
        node.replication.answer_with(Arc::new(Echo(node.id)));
    }
    let nodes = asking.replication.nodes();
    assert_eq!(nodes.len(), 3);
    for node in nodes {
        let large = vec![7; ASK_BYTES_MAX];
        let expected = format!("{node} to {}: {ASK_BYTES_MAX}", asking.id);
        assert_eq!(ask(asking, node, large, DEADLINE), Ok(Bytes::from(expected)));
        assert_eq!(ask(asking, node, vec![7; ASK_BYTES_MAX + 1], DEADLINE), Err(AskError::TooLarge));
        assert_eq!(ask(asking, node, "much", DEADLINE), Err(AskError::TooLarge));
        let start = Instant::now();
        assert_eq!(ask(asking, node, "silence", Duration::from_millis(50)), Err(AskError::Timeout));
        assert!(start.elapsed() < DEADLINE);
    }
    assert_eq!(ask(asking, NodeId(99), "", DEADLINE), Err(AskError::NoSuchNode));
    cluster.kill(1);
    let asking = cluster.node(0);
    until("it is known to be gone", || !asking.replication.is_live(other));
    assert_eq!(ask(asking, other, "", DEADLINE), Err(AskError::Down));
    cluster.revive(1, TIMERS);
    let (asking, back) = (cluster.node(0), cluster.node(1));
    back.replication.answer_with(Arc::new(Echo(back.id)));
    until("it is back", || asking.replication.is_live(other));
    let answer = ask(asking, other, "again", DEADLINE);
    assert_eq!(answer, Ok(Bytes::from(format!("{other} to {}: 5", asking.id))));
}

/// Answers with the request that it got.
struct Mirror;

impl<R: std::fmt::Debug> RequestHandler<R> for Mirror {
    fn handle(&self, request: R) -> BoxFuture<Bytes> {
        Box::pin(std::future::ready(format!("{request:?}").into()))
    }
}

#[test]
fn a_request_reaches_its_handler_in_either_encoding() {
    let cluster = Cluster::in_memory();
    cluster.settle();
    let (asking, typed, released) = (cluster.node(0), cluster.node(1), cluster.node(2));
    typed
        .replication
        .serve_requests(RequestHandlers { management: Some(Arc::new(Mirror)), ..RequestHandlers::default() });
    released.replication.answer_with(Arc::new(Echo(released.id)));
    let request = |to: &Node, request: PeerRequest| {
        asking.runtime().block_on(asking.replication.request(to.id, request, DEADLINE))
    };
    let definitions = || PeerRequest::from(ManagementRequest::Definitions(Nothing {}));

    assert_eq!(request(typed, definitions()).unwrap(), "Definitions(Nothing)");
    assert_eq!(ask(asking, typed.id, r#""definitions""#, DEADLINE).unwrap(), "Definitions(Nothing)");
    assert_eq!(request(typed, LinkRequest::List(Nothing {}).into()).unwrap(), "", "it has no handler for links");
    assert_eq!(ask(asking, typed.id, "unknown", DEADLINE).unwrap(), "");
    let large = ManagementRequest::LoginCache(vec![0; ASK_BYTES_MAX].into());
    assert_eq!(request(typed, large.into()), Err(AskError::TooLarge));

    assert_eq!(request(released, definitions()).unwrap(), format!("{} to {}: 13", released.id, asking.id));
    let text = ask(asking, released.id, "which voters have caught up", DEADLINE).unwrap();
    assert!(text.starts_with(b"caught up"), "{text:?}");
}
