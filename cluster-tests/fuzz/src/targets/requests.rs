//! Hands whole HTTP requests to the routers of a node whose metadata and queues are in memory.

#[expect(dead_code, reason = "the broker's own tests use the rest")]
#[expect(clippy::unwrap_used, reason = "it is test code, and a panic is a finding")]
#[path = "../../../../crates/broker/tests/broker/fake.rs"]
mod fake;
mod view;

use std::{cell::RefCell, sync::Arc};

use management::fuzzing::{Answer, Port, Ports};
use replication::Metadata;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::runtime::{Builder, Runtime};

use self::{fake::Fake, view::OneNode};
use crate::memory;

/// The bearer token with administrator rights.
pub(crate) const TOKEN: &str = "secret";

/// The memory that a request may take whatever its size: regular expressions while they are compiled, samples, and the
/// check of a password. Unit: bytes.
const REQUEST_BYTES: usize = 64 * 1024 * 1024;
/// Most headers of a request, as in the server.
const HEADERS_MAX: usize = 100;

thread_local! {
    /// A node that no request has changed yet. Building one takes much longer than most requests.
    static UNCHANGED: RefCell<Option<Node>> = const { RefCell::new(None) };
}

struct Node {
    fake: Arc<Fake>,
    ports: Ports,
    runtime: Runtime,
}

/// Sends the input to the management port. Everything after the request's head is its body.
pub fn http_requests(data: &[u8]) {
    request(Port::Management, data);
}

/// Sends the input to the port that has only the metrics.
pub fn metrics_requests(data: &[u8]) {
    request(Port::Metrics, data);
}

/// Returns the status of the answer; `None` when the input does not begin with the head of a request.
pub(crate) fn request(port: Port, data: &[u8]) -> Option<u16> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    let Ok(httparse::Status::Complete(head_bytes)) = head.parse(data) else { return None };
    let (method, target) = (head.method?, head.path?);
    let headers: Vec<_> = head.headers.iter().map(|header| (header.name, header.value)).collect();
    let has_login = headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("authorization"));

    let node = UNCHANGED.take().unwrap_or_else(Node::start);
    let before = node.changes();
    let answering = node.ports.answer(port, (method, target), &headers, &data[head_bytes..]);
    let answer = memory::bounded(data.len(), REQUEST_BYTES, || node.runtime.block_on(answering));
    if node.changes() == before {
        UNCHANGED.set(Some(node));
    } else {
        assert!(has_login && port == Port::Management, "nothing is changed without a login");
        node.fake.read().check().expect("a request breaks nothing");
    }
    let Answer { status, is_json, body } = answer?;
    assert_ne!(status, 500, "{body:?}");
    if is_json && method != "HEAD" {
        serde_json::from_slice::<IgnoredAny>(&body).expect("an answer is what it is declared to be");
    }
    Some(status)
}

impl Node {
    /// Starts a node with the user `guest`, and a queue `q` that is bound to an exchange `x`.
    fn start() -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime can be built");
        let (fake, broker) = runtime.block_on(async { Fake::start() });
        let definitions = json!({
            "exchanges": [{"name": "x", "type": "topic"}],
            "queues": [{"name": "q", "arguments": {"x-max-length": 10}}],
            "bindings": [{"source": "x", "destination": "q", "routing_key": "a.#"}],
        });
        runtime.block_on(management::import(&broker, &definitions, None)).expect("the definitions are sound");
        Node { fake, ports: Ports::new(Arc::new(OneNode), broker, TOKEN), runtime }
    }

    /// Returns how many changes of the metadata and of queues were proposed.
    fn changes(&self) -> (usize, usize) {
        (self.fake.proposed(), self.fake.log().len())
    }
}
