//! Encodes messages for the client.

use broker_core::Output;
use bytes::Bytes;
use message::multipart::FRAMES_MAX;
use zmtp_codec::{Entropy, Limits, Mechanisms, Server, frame::Kind};

use crate::Config;

#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) server: Server,
    pub(crate) output: Output,
}

impl Wire {
    pub(crate) fn new(config: &Config) -> Self {
        let limits = Limits { bytes: config.message_bytes_max.try_into().unwrap_or(usize::MAX), frames: FRAMES_MAX };
        let entropy: Entropy = rand::fill;
        let curve = config.curve_key.clone().map(|key| (key, entropy));
        let mut output = Output::default();
        Wire {
            server: Server::new(limits, Mechanisms { allows_plain: config.allows_plain, curve }, output.buffer()),
            output,
        }
    }

    pub(crate) fn send(&mut self, frames: impl IntoIterator<Item = Bytes>) {
        let mut frames = frames.into_iter().peekable();
        while let Some(body) = frames.next() {
            let kind = if frames.peek().is_some() { Kind::More } else { Kind::Last };
            let rest = self.server.begin_frame(kind, body, self.output.buffer());
            self.output.put_body(rest);
        }
    }
}
