//! Requests for administration between nodes.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use replication::{
    ASK_BYTES_MAX, AskError, BoxFuture, PeerAsk, RequestHandler, RequestHandlers,
    requests::{LinkRequest, ManagementRequest, Nothing, PeerRequest},
};
use types::NodeId;

use crate::{
    cluster::{Cluster, Node, TIMERS},
    recorder::{DEADLINE, until},
};

/// Says who answers how large a question; but too much when it is asked for much, and nothing when it is asked to be silent.
struct Echo(NodeId);

impl RequestHandler<ManagementRequest> for Echo {
    fn handle(&self, request: ManagementRequest) -> BoxFuture<Bytes> {
        let node = self.0;
        let ManagementRequest::LoginCache(question) = request else { panic!("{request:?}") };
        Box::pin(async move {
            match &question[..] {
                b"much" => Bytes::from(vec![0; ASK_BYTES_MAX + 1]),
                b"silence" => std::future::pending().await,
                _ => Bytes::from(format!("{node}: {}", question.len())),
            }
        })
    }
}

fn serve(node: &Node) {
    let handlers = RequestHandlers { management: Some(Arc::new(Echo(node.id))), ..RequestHandlers::default() };
    node.replication.serve_requests(handlers);
}

fn ask(node: &Node, to: NodeId, question: impl Into<Bytes>, limit: Duration) -> Result<Bytes, AskError> {
    let request = PeerRequest::from(ManagementRequest::LoginCache(question.into()));
    node.runtime().block_on(node.replication.request(to, request, limit))
}

#[test]
fn a_node_asks_all_nodes_and_is_told_when_one_does_not_answer() {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    let (asking, other) = (cluster.node(0), cluster.node(1).id);
    let early = ask(asking, other, "early", DEADLINE);
    assert!(matches!(early, Err(AskError::Refused(_))), "{early:?}");
    for node in cluster.nodes() {
        serve(node);
    }
    let nodes = asking.replication.nodes();
    assert_eq!(nodes.len(), 3);
    for node in nodes {
        // The rest is for the encoding of the request.
        let large = vec![7; ASK_BYTES_MAX - 16];
        let expected = format!("{node}: {}", large.len());
        assert_eq!(ask(asking, node, large, DEADLINE), Ok(Bytes::from(expected)));
        assert_eq!(ask(asking, node, vec![7; ASK_BYTES_MAX], DEADLINE), Err(AskError::TooLarge));
        assert_eq!(ask(asking, node, "much", DEADLINE), Err(AskError::TooLarge));
        assert_eq!(ask(asking, node, "silence", Duration::from_millis(50)), Err(AskError::Timeout));
    }
    assert_eq!(ask(asking, NodeId(99), "", DEADLINE), Err(AskError::NoSuchNode));
    cluster.kill(1);
    let asking = cluster.node(0);
    until("it is known to be gone", || !asking.replication.is_live(other));
    assert_eq!(ask(asking, other, "", DEADLINE), Err(AskError::Down));
    cluster.revive(1, TIMERS);
    let (asking, back) = (cluster.node(0), cluster.node(1));
    serve(back);
    until("it is back", || asking.replication.is_live(other));
    let answer = ask(asking, other, "again", DEADLINE);
    assert_eq!(answer, Ok(Bytes::from(format!("{other}: 5"))));
}

#[test]
fn a_request_without_a_handler_gets_an_empty_answer() {
    let cluster = Cluster::in_memory();
    cluster.settle();
    let (asking, other) = (cluster.node(0), cluster.node(1));
    serve(other);
    let request = asking.replication.request(other.id, LinkRequest::List(Nothing {}).into(), DEADLINE);
    assert_eq!(asking.runtime().block_on(request).unwrap(), "");
}
