//! A WebSocket client's handshake and frames.

use std::io;

use amqp_server::fuzzing;
use tungstenite::{
    Message, WebSocket,
    handshake::derive_accept_key,
    protocol::{Role, WebSocketConfig},
};

use crate::{input::Input, memory};

const LISTED_ORIGIN: &str = "https://app.example";

/// Takes the size of the reads from the first byte, and frames from the rest. The result must not depend on that size, it
/// has to have the messages that tungstenite reads, and tungstenite has to read the output.
pub fn websocket_frames(data: &[u8]) {
    let mut input = Input(data);
    let read_bytes = 1 + usize::from(input.byte());
    for is_text in [false, true] {
        let echo = memory::bounded(data.len(), 0, || fuzzing::echo(input.0, usize::MAX, is_text));
        assert_eq!(echo, fuzzing::echo(input.0, read_bytes, is_text), "the result depends on where the input is cut");
        let allowed = messages(input.0, Role::Server).take_while(|message| is_text || !message.is_text());
        assert!(echo.payload.starts_with(&payload(allowed)), "a valid message is lost or changed");
        let sent: Vec<_> = messages(&echo.output, Role::Client).collect();
        assert!(sent.last().is_some_and(Message::is_close), "the output is invalid after {sent:?}");
        assert_eq!(payload(sent.into_iter()), echo.payload);
    }
}

/// Returns the messages before the first error.
fn messages(bytes: &[u8], role: Role) -> impl Iterator<Item = Message> {
    let config = WebSocketConfig::default().read_buffer_size(256).max_frame_size(Some(bytes.len()));
    let mut socket = WebSocket::from_partially_read(io::empty(), bytes.to_vec(), role, Some(config));
    std::iter::from_fn(move || socket.read().ok())
}

fn payload(messages: impl Iterator<Item = Message>) -> Vec<u8> {
    messages.filter(|message| message.is_binary() || message.is_text()).flat_map(Message::into_data).collect()
}

/// Takes the size of the reads from the first byte, and a request from the rest. The response has to be valid HTTP and
/// independent of that size, and must not accept a foreign origin or choose a subprotocol that was not offered.
pub fn websocket_handshakes(data: &[u8]) {
    let (mut input, origins) = (Input(data), [LISTED_ORIGIN.to_owned()]);
    let read_bytes = 1 + usize::from(input.byte());
    let responses = memory::bounded(data.len(), 0, || fuzzing::handshake(input.0, usize::MAX, &origins));
    assert_eq!(responses, fuzzing::handshake(input.0, read_bytes, &origins));
    for bytes in responses.iter().flatten() {
        let mut headers = [httparse::EMPTY_HEADER; 8];
        let mut response = httparse::Response::new(&mut headers);
        let Ok(httparse::Status::Complete(head_bytes)) = response.parse(bytes) else { panic!("not HTTP: {bytes:?}") };
        if response.code == Some(101) {
            check_accepted(input.0, response.headers);
        } else {
            assert_eq!(values(response.headers, "content-length"), [(bytes.len() - head_bytes).to_string().as_bytes()]);
        }
    }
}

fn check_accepted(bytes: &[u8], response: &[httparse::Header<'_>]) {
    let mut headers = [httparse::EMPTY_HEADER; 256];
    let mut request = httparse::Request::new(&mut headers);
    assert!(request.parse(bytes).is_ok_and(|status| status.is_complete()));
    let asked = |name| values(request.headers, name);
    assert_eq!(values(response, "sec-websocket-accept"), [derive_accept_key(asked("sec-websocket-key")[0]).as_bytes()]);
    let host = asked("host").first().copied().unwrap_or_default();
    let allowed = [LISTED_ORIGIN.into(), [b"http://", host].concat(), [b"https://", host].concat()];
    for origin in asked("origin") {
        assert!(allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(origin)), "a foreign origin is accepted");
    }
    let offered = asked("sec-websocket-protocol").join(&b',');
    for chosen in values(response, "sec-websocket-protocol") {
        assert!(offered.split(|byte| *byte == b',').any(|name| name.trim_ascii() == chosen));
    }
}

fn values<'a>(headers: &[httparse::Header<'a>], name: &str) -> Vec<&'a [u8]> {
    headers.iter().filter(|header| header.name.eq_ignore_ascii_case(name)).map(|header| header.value).collect()
}
