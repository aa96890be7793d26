//! Turns a client's bytes into messages and commands, and encodes the server's, whatever the mechanism.

use bytes::{Bytes, BytesMut};

use crate::{
    Credentials, Error, Mechanisms, Peer, SocketType, Version,
    curve::{Cipher, OVERHEAD_BYTES},
    frame::{self, Kind, take_array, take_field},
    handshake::{COMMAND_BYTES_MAX, GREETING_START, Step},
};

/// The longest context of a PING. Unit: bytes.
const CONTEXT_BYTES_MAX: usize = 16;

/// The bounds of a message.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The size of all its frames together. Unit: bytes.
    pub bytes: usize,
    /// The number of its frames.
    pub frames: usize,
}

/// Something that a client has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Its part of the handshake. It has to be accepted or refused before more input is taken.
    Handshake(Peer),
    /// The frames of a message: at least one.
    Message(Vec<Bytes>),
    /// A SUB socket's prefix, in the form of either version.
    Subscribe(Bytes),
    /// The end of one such subscription.
    Cancel(Bytes),
    /// A PING, which is already answered.
    Ping {
        /// The silence after which the client wants to be disconnected; zero: never. Unit: milliseconds.
        ttl_ms: u64,
    },
    /// The answer to [`Server::ping`] with this number.
    Pong(u64),
    /// A command without a meaning for the server.
    Ignored,
}

/// The server's side of one connection. Its methods append to `out` what is to be sent.
#[derive(Debug)]
pub struct Server {
    limits: Limits,
    /// `None` after the client's part of it.
    handshake: Option<Box<Step>>,
    version: Option<Version>,
    is_plain: bool,
    cipher: Option<Cipher>,
    accepted: Option<SocketType>,
    /// The start of the next message.
    frames: Vec<Bytes>,
    frame_bytes: usize,
}

impl Server {
    /// Returns the size of the frames of an incomplete message. Unit: bytes.
    pub fn unfinished_bytes(&self) -> usize {
        self.frame_bytes
    }

    /// Begins the greeting.
    pub fn new(limits: Limits, mechanisms: Mechanisms, out: &mut BytesMut) -> Self {
        out.extend_from_slice(GREETING_START);
        let handshake = Some(Box::new(Step::Greeting(mechanisms)));
        Server {
            limits,
            handshake,
            version: None,
            is_plain: false,
            cipher: None,
            accepted: None,
            frames: Vec::new(),
            frame_bytes: 0,
        }
    }

    /// Returns the version, once the client's greeting is complete.
    pub fn version(&self) -> Option<Version> {
        self.version
    }

    /// Takes input up to the next event. Returns `None` if that needs more.
    ///
    /// # Errors
    /// When the client breaks the protocol or a limit.
    pub fn take(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Option<Event>, Error> {
        if let Some(step) = &mut self.handshake {
            let Some((peer, cipher)) = step.advance(&mut self.version, input, out)? else { return Ok(None) };
            (self.handshake, self.cipher) = (None, cipher);
            self.is_plain = matches!(peer.credentials, Credentials::Plain(..));
            return Ok(Some(Event::Handshake(peer)));
        }
        while let Some((kind, body)) = self.take_frame(input)? {
            if kind == Kind::Command {
                return self.on_command(body, out).map(Some);
            }
            if body.len() > self.limits.bytes - self.frame_bytes {
                return Err(Error::TooLarge(self.limits.bytes));
            }
            if self.frames.len() == self.limits.frames {
                return Err(Error::TooManyFrames(self.limits.frames));
            }
            self.frame_bytes += body.len();
            self.frames.push(body.freeze());
            if kind == Kind::Last {
                return Ok(Some(self.end_message()));
            }
        }
        Ok(None)
    }

    /// Sends READY to a client of this type, and subscribes to all messages of a PUB socket.
    pub fn accept(&mut self, socket_type: SocketType, out: &mut BytesMut) {
        self.accepted = Some(socket_type);
        match &mut self.cipher {
            Some(cipher) => cipher.put_ready(out, socket_type.opposite()),
            None => frame::put(out, Kind::Command, &[b"\x05READY", socket_type.opposite()]),
        }
        match (socket_type, self.version) {
            (SocketType::Pub, Some(Version::V30)) => self.put(out, Kind::Last, [&[1], &[]]),
            (SocketType::Pub, _) => self.put(out, Kind::Command, [b"\x09SUBSCRIBE", &[]]),
            _ => {}
        }
    }

    /// Sends the ERROR that libzmq reports as a failed authentication.
    pub fn refuse_login(&self, out: &mut BytesMut) {
        // libzmq's PLAIN compares with the C string "\x05ERROR", in which the E is a third hexadecimal digit.
        frame::put(out, Kind::Command, &[if self.is_plain { b"\x5eRROR" } else { b"\x05ERROR" }, b"\x03400"]);
    }

    /// Sends ERROR, if the client can take a command now. libzmq never reconnects after one in the handshake.
    pub fn error(&mut self, reason: &str, out: &mut BytesMut) {
        let mut data = vec![0];
        for byte in reason.bytes().take(u8::MAX.into()) {
            data.push(if byte.is_ascii_graphic() { byte } else { b' ' });
            data[0] += 1;
        }
        match (self.version, self.accepted) {
            (Some(_), None) => frame::put(out, Kind::Command, &[b"\x05ERROR", &data]),
            (Some(Version::V31), Some(_)) => self.put(out, Kind::Command, [b"\x05ERROR", &data]),
            _ => {}
        }
    }

    /// Sends a PING with a number as its context.
    pub fn ping(&mut self, number: u64, out: &mut BytesMut) {
        self.put(out, Kind::Command, [b"\x04PING\0\0", &number.to_be_bytes()]);
    }

    /// Begins a frame, and returns the bytes that have to follow: its body, unless that is encrypted.
    #[must_use]
    pub fn begin_frame(&mut self, kind: Kind, body: Bytes, out: &mut BytesMut) -> Bytes {
        if let Some(cipher) = &mut self.cipher {
            cipher.put_frame(out, kind, [&body, &[]]);
            return Bytes::new();
        }
        frame::put_head(out, kind, body.len());
        body
    }

    fn put(&mut self, out: &mut BytesMut, kind: Kind, pieces: [&[u8]; 2]) {
        match &mut self.cipher {
            Some(cipher) => cipher.put_frame(out, kind, pieces),
            None => frame::put(out, kind, &pieces),
        }
    }

    fn take_frame(&mut self, input: &mut BytesMut) -> Result<Option<(Kind, BytesMut)>, Error> {
        let overhead = if self.cipher.is_some() { OVERHEAD_BYTES } else { 0 };
        let room = (self.limits.bytes - self.frame_bytes).max(COMMAND_BYTES_MAX).saturating_add(overhead);
        match (frame::take(input, room), &mut self.cipher) {
            (Err(Error::TooLarge(_)), _) => Err(Error::TooLarge(self.limits.bytes)),
            (Ok(Some((_, body))), Some(cipher)) => cipher.open_frame(body).map(Some),
            (other, _) => other,
        }
    }

    fn end_message(&mut self) -> Event {
        self.frame_bytes = 0;
        let frames = std::mem::take(&mut self.frames);
        match (self.accepted, frames.as_slice()) {
            (Some(SocketType::Sub), [only]) if only.starts_with(&[1]) => Event::Subscribe(only.slice(1..)),
            (Some(SocketType::Sub), [only]) if only.starts_with(&[0]) => Event::Cancel(only.slice(1..)),
            _ => Event::Message(frames),
        }
    }

    fn on_command(&mut self, mut data: BytesMut, out: &mut BytesMut) -> Result<Event, Error> {
        // Otherwise each small frame of a message could keep a large buffer alive.
        if data.len() > COMMAND_BYTES_MAX {
            return Err(Error::TooLarge(COMMAND_BYTES_MAX));
        }
        let is_sub = self.accepted == Some(SocketType::Sub);
        Ok(match &take_field(&mut data, 1)?[..] {
            b"SUBSCRIBE" if is_sub => Event::Subscribe(data.freeze()),
            b"CANCEL" if is_sub => Event::Cancel(data.freeze()),
            b"PING" => {
                let ttl_ms = u64::from(u16::from_be_bytes(take_array(&mut data)?)) * 100;
                data.truncate(CONTEXT_BYTES_MAX);
                self.put(out, Kind::Command, [b"\x04PONG", &data]);
                Event::Ping { ttl_ms }
            }
            b"PONG" => data[..].try_into().map(u64::from_be_bytes).map_or(Event::Ignored, Event::Pong),
            b"ERROR" => return Err(Error::OfPeer(take_field(&mut data, 1)?.escape_ascii().to_string())),
            _ => Event::Ignored,
        })
    }
}
