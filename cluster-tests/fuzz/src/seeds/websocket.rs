//! Seeds for WebSocket.

use super::Seed;

/// The first byte of each input, for reads of seven bytes.
const READS: u8 = 6;

pub(super) fn seeds() -> Vec<Seed> {
    let fragments: [(u8, &[u8]); 5] =
        [(0x02, b"AMQP"), (0x89, b"ping"), (0x80, b"\0\x01\0\0more"), (0x8A, b""), (0x88, b"\x03\xE8bye")];
    vec![
        frames("fragments", &fragments),
        frames("text", &[(0x82, &[0xFF; 126]), (0x01, b"SEND\n\n\xC3"), (0x80, b"\xBC\0")]),
        Seed::new("websocket_frames", "endless", *b"\0\x82\xFF\x7F\xFF\xFF\xFF\xFF\xFF\xFF\xFFmaskdata"),
        request("browser", "Host: broker\r\nOrigin: https://app.example\r\nSec-WebSocket-Protocol: v12.stomp, mqtt"),
        request("library", "Host: [::1]:5672\r\nOrigin: http://[::1]:5672\r\nSec-WebSocket-Protocol: amqp"),
        request("foreign", "Host: localhost\r\nOrigin: https://app.example\r\nOrigin: null"),
    ]
}

/// Encodes a client's frames, each from its first byte and its data.
fn frames(name: &str, frames: &[(u8, &[u8])]) -> Seed {
    let (mut bytes, mask) = (vec![READS], b"mask");
    for (first, data) in frames {
        match u8::try_from(data.len()).expect("a frame of a seed is short") {
            length @ ..126 => bytes.extend([*first, 0x80 | length]),
            length => bytes.extend([*first, 0x80 | 126, 0, length]),
        }
        bytes.extend(mask);
        bytes.extend(data.iter().zip(mask.iter().cycle()).map(|(byte, key)| byte ^ key));
    }
    Seed::new("websocket_frames", name, bytes)
}

fn request(name: &str, lines: &str) -> Seed {
    let request = format!(
        "GET /ws HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: AAECAwQFBgcICQoLDA0ODw==\r\n{lines}\r\n\r\n"
    );
    Seed::new("websocket_handshakes", name, [&[READS], request.as_bytes()].concat())
}
