//! A client that writes frames as `COMMAND name:value ... |body`, with `; ` between them.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use broker_core::{Broker, ProtocolConnection};
use bytes::BytesMut;
use protocol_stomp::StompConnection;
use stomp_codec::{Command, Decoder, Frame, Version};
use types::Timestamp;

pub(crate) struct Peer {
    pub(crate) server: StompConnection,
    pub(crate) now: Timestamp,
    pub(crate) last: Option<Frame>,
    /// The id of the last message with each body.
    pub(crate) ids: BTreeMap<String, String>,
}

impl Peer {
    pub(crate) fn new(broker: &Arc<Broker>) -> Peer {
        let (address, now) = (SocketAddr::from((Ipv4Addr::LOCALHOST, 1)), Timestamp(0));
        let server = StompConnection::new(broker, Arc::default(), address, address, now).over_websocket();
        Peer { server, now, last: None, ids: BTreeMap::new() }
    }

    pub(crate) async fn log_in(broker: &Arc<Broker>, user: &str, password: &str) -> Peer {
        let mut peer = Peer::new(broker);
        assert_eq!(
            peer.ask(&format!("CONNECT accept-version:1.2 login:{user} passcode:{password}")).await,
            "CONNECTED"
        );
        peer
    }

    pub(crate) async fn ask(&mut self, frames: &str) -> String {
        let mut bytes = BytesMut::new();
        for frame in frames.split("; ") {
            let (head, body) = frame.split_once(" |").unwrap_or((frame, ""));
            bytes.extend_from_slice(format!("{}\n\n{body}\0", head.replace(' ', "\n")).as_bytes());
        }
        self.server.receive(self.now, &mut bytes, false);
        self.heard().await
    }

    /// Returns the frames that the server can send now: a MESSAGE as its body, any other with its `message` and `receipt-id`.
    pub(crate) async fn heard(&mut self) -> String {
        let mut pieces = Vec::new();
        // Proposals run as tasks of this thread's runtime.
        for _ in 0..50 {
            self.server.on_mail();
            self.server.flush(self.now);
            while self.server.is_behind() {
                self.server.resume();
            }
            self.server.transmit(&mut pieces);
            tokio::task::yield_now().await;
        }
        pieces.into_iter().map(|piece| self.read(piece.into())).collect::<Vec<_>>().join("; ")
    }

    /// Returns a header of the last frame.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.last.as_ref()?.header(name)?).ok()
    }

    /// Returns the body of the last frame.
    pub(crate) fn body(&self) -> String {
        String::from_utf8_lossy(&self.last.as_ref().unwrap().body).into_owned()
    }

    fn read(&mut self, mut piece: BytesMut) -> String {
        if piece == "\n" {
            return "heartbeat".to_owned();
        }
        let frame = Decoder::default().decode(&mut piece, Version::V12, usize::MAX).unwrap().unwrap();
        assert!(piece.is_empty(), "a piece has more than a frame");
        let command = self.last.insert(frame).command;
        if command == Command::Message {
            self.ids.insert(self.body(), self.header("message-id").unwrap().to_owned());
            return self.body();
        }
        let words = [Some(command.as_str()), self.header("message"), self.header("receipt-id")];
        words.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }
}
