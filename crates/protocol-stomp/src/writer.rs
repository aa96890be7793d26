//! Writes the server's frames.

use broker_core::Output;
use bytes::{BufMut, Bytes};
use stomp_codec::{Command, HeadWriter, Version};

use crate::error::Error;

/// The output of a connection.
#[derive(Debug, Default)]
pub(crate) struct Writer {
    pub(crate) version: Version,
    pub(crate) is_websocket: bool,
    output: Output,
    /// Over WebSocket, the size of each frame and heartbeat in the output's buffer. Unit: bytes.
    sizes: Vec<usize>,
}

impl Writer {
    pub(crate) fn frame(&mut self, command: Command, body: Option<Bytes>, headers: impl FnOnce(&mut HeadWriter<'_>)) {
        let before = self.bytes();
        let mut head = HeadWriter::new(command, self.version, self.output.buffer());
        headers(&mut head);
        if let Some(body) = &body {
            head.header("content-length", body.len().to_string());
        }
        head.finish();
        if self.is_websocket {
            self.output.buffer().put_slice(&body.unwrap_or_default());
            self.output.buffer().put_u8(0);
            self.sizes.push(self.bytes() - before);
        } else {
            self.output.put_body(body.unwrap_or_default());
            // RabbitMQ sends this optional line feed too, for clients that read by lines.
            self.output.buffer().put_slice(b"\0\n");
        }
    }

    pub(crate) fn error(&mut self, error: &Error) {
        self.frame(Command::Error, Some(error.text.clone().into()), |head| {
            head.header("message", &*error.title);
            error.receipt.iter().for_each(|id| head.header("receipt-id", id));
            head.header("content-type", "text/plain");
            head.header("version", Version::ALL.map(Version::as_str).join(","));
        });
    }

    pub(crate) fn heartbeat(&mut self) {
        if self.bytes() == 0 {
            self.output.buffer().put_u8(b'\n');
            self.sizes.extend(self.is_websocket.then_some(1));
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.output.bytes()
    }

    pub(crate) fn take(&mut self, pieces: &mut Vec<Bytes>) {
        pieces.extend(self.sizes.drain(..).map(|size| self.output.buffer().split_to(size).freeze()));
        self.output.take(pieces);
    }

    pub(crate) fn trim(&mut self) {
        self.output.trim();
        self.sizes.shrink_to_fit();
    }
}
