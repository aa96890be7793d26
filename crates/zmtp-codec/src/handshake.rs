//! The greeting, and the commands with which a client introduces itself.
//!
//! The server lets the client name its mechanism and its socket type first, and follows. So one port serves them all.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};

use crate::{
    Entropy, Error, ServerKey,
    curve::{Cipher, Welcomed},
    frame::{self, Kind, data_of, take_array, take_field},
};

/// The signature and the version, for which libzmq waits before it names its mechanism.
pub(crate) const GREETING_START: &[u8] = b"\xff\0\0\0\0\0\0\0\0\x7f\x03\x01";
/// The largest command of the handshake. Unit: bytes.
pub(crate) const COMMAND_BYTES_MAX: usize = 8192;

/// The version that both sides speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Has no commands after the handshake.
    V30,
    /// Adds PING, PONG, SUBSCRIBE and CANCEL.
    V31,
}

/// The type of a client's socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are ZeroMQ's")]
pub enum SocketType {
    Push,
    Pull,
    Pub,
    Sub,
    Req,
    Dealer,
}

/// A client's mechanism, with what identifies the client.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// Nothing.
    Null,
    /// A user name and a password, which are not checked yet.
    Plain(Bytes, Bytes),
    /// A public key in Z85, whose secret key the client has proved to hold.
    Curve(String),
}

/// A client that waits for READY.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its login.
    pub credentials: Credentials,
    /// Its socket type.
    pub socket_type: SocketType,
    properties: Vec<(Bytes, Bytes)>,
}

/// The mechanisms that a server accepts besides NULL.
#[derive(Debug)]
pub struct Mechanisms {
    /// If true, clients may log in with PLAIN. If false, the server refuses PLAIN.
    pub allows_plain: bool,
    /// The key and the source of randomness for CURVE. With `None`, the server refuses CURVE.
    pub curve: Option<(ServerKey, Entropy)>,
}

/// The input that is expected next.
#[derive(Debug)]
pub(crate) enum Step {
    Greeting(Mechanisms),
    NullReady,
    PlainHello,
    PlainInitiate(Credentials),
    CurveHello(ServerKey, Entropy),
    CurveInitiate(Welcomed),
}

impl SocketType {
    /// Returns the metadata of the socket that the server plays for it.
    pub(crate) fn opposite(self) -> &'static [u8] {
        match self {
            Self::Push => b"\x0bSocket-Type\0\0\0\x04PULL",
            Self::Pull => b"\x0bSocket-Type\0\0\0\x04PUSH",
            Self::Pub => b"\x0bSocket-Type\0\0\0\x03SUB",
            Self::Sub => b"\x0bSocket-Type\0\0\0\x03PUB",
            Self::Req | Self::Dealer => b"\x0bSocket-Type\0\0\0\x06ROUTER",
        }
    }
}

impl Peer {
    /// Returns a property of the client's metadata. Names are case-insensitive.
    pub fn property(&self, name: &str) -> Option<&Bytes> {
        find(&self.properties, name)
    }

    fn decode(credentials: Credentials, mut metadata: BytesMut) -> Result<Self, Error> {
        let mut properties = Vec::new();
        while !metadata.is_empty() {
            properties.push((take_field(&mut metadata, 1)?.freeze(), take_field(&mut metadata, 4)?.freeze()));
        }
        let socket_type = match find(&properties, "Socket-Type").map(|name| &name[..]) {
            Some(b"PUSH") => SocketType::Push,
            Some(b"PULL") => SocketType::Pull,
            Some(b"PUB") => SocketType::Pub,
            Some(b"SUB") => SocketType::Sub,
            Some(b"REQ") => SocketType::Req,
            Some(b"DEALER") => SocketType::Dealer,
            _ => return Err(Error::UnknownSocketType),
        };
        Ok(Peer { credentials, socket_type, properties })
    }
}

impl Step {
    /// Takes and answers the greeting and the commands that have arrived. Returns the client after its last command.
    pub(crate) fn advance(
        &mut self,
        version: &mut Option<Version>,
        input: &mut BytesMut,
        out: &mut BytesMut,
    ) -> Result<Option<(Peer, Option<Cipher>)>, Error> {
        if let Step::Greeting(Mechanisms { allows_plain, curve }) = self {
            let Some((spoken, mechanism)) = greet(input, *allows_plain, out)? else { return Ok(None) };
            *version = Some(spoken);
            *self = match mechanism.as_str() {
                "NULL" => Step::NullReady,
                "PLAIN" if *allows_plain => Step::PlainHello,
                "PLAIN" => return Err(Error::PlainNotAllowed),
                "CURVE" => {
                    curve.take().map(|(key, entropy)| Step::CurveHello(key, entropy)).ok_or(Error::NoServerKey)?
                }
                _ => return Err(Error::UnknownMechanism),
            };
        }
        while let Some((_, body)) = frame::take(input, COMMAND_BYTES_MAX)? {
            let (credentials, metadata, cipher) = match self {
                Step::PlainHello => {
                    let mut data = data_of("HELLO", body)?;
                    let (user, password) = (take_field(&mut data, 1)?, take_field(&mut data, 1)?);
                    frame::put(out, Kind::Command, &[b"\x07WELCOME"]);
                    *self = Step::PlainInitiate(Credentials::Plain(user.freeze(), password.freeze()));
                    continue;
                }
                Step::CurveHello(key, entropy) => {
                    *self = Step::CurveInitiate(key.welcome(data_of("HELLO", body)?, *entropy, out)?);
                    continue;
                }
                Step::Greeting(_) => return Err(Error::NoGreeting),
                Step::NullReady => (Credentials::Null, data_of("READY", body)?, None),
                Step::PlainInitiate(credentials) => (credentials.clone(), data_of("INITIATE", body)?, None),
                Step::CurveInitiate(welcomed) => {
                    let (cipher, key, metadata) = welcomed.initiate(data_of("INITIATE", body)?)?;
                    (Credentials::Curve(key), metadata, Some(cipher))
                }
            };
            return Ok(Some((Peer::decode(credentials, metadata)?, cipher)));
        }
        Ok(None)
    }
}

impl fmt::Debug for Credentials {
    /// Leaves out the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Credentials::Null => f.write_str("Null"),
            Credentials::Plain(user, _) => f.debug_tuple("Plain").field(user).finish_non_exhaustive(),
            Credentials::Curve(key) => f.debug_tuple("Curve").field(key).finish(),
        }
    }
}

/// Takes the client's greeting, and completes the server's. Returns the version and the mechanism.
fn greet(input: &mut BytesMut, allows_plain: bool, out: &mut BytesMut) -> Result<Option<(Version, String)>, Error> {
    let byte = |at: usize| input.get(at).copied().unwrap_or(GREETING_START[at]);
    if byte(0) != 0xff || byte(9) != 0x7f || byte(10) < 3 {
        return Err(Error::NoGreeting);
    }
    let Ok(greeting) = take_array::<64>(input) else { return Ok(None) };
    let version = if greeting[10..12] == [3, 0] { Version::V30 } else { Version::V31 };
    let mechanism = String::from_utf8_lossy(&greeting[12..32]).trim_end_matches('\0').to_owned();
    if mechanism == "PLAIN" && !allows_plain {
        // A client sends its password as soon as the server's greeting names PLAIN too.
        out.put_slice(b"CURVE");
        out.put_bytes(0, 15);
    } else {
        out.put_slice(&greeting[12..32]);
    }
    out.put_u8((mechanism != "NULL").into());
    out.put_bytes(0, 31);
    Ok(Some((version, mechanism)))
}

fn find<'a>(properties: &'a [(Bytes, Bytes)], name: &str) -> Option<&'a Bytes> {
    properties.iter().find(|(other, _)| other.eq_ignore_ascii_case(name.as_bytes())).map(|(_, value)| value)
}
