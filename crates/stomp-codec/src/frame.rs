//! Versions, commands and frames.

use std::fmt;

use bytes::Bytes;

/// A version of STOMP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Version {
    /// 1.0, which has no escapes.
    V10,
    /// 1.1, which has no escape for a carriage return.
    V11,
    /// 1.2.
    #[default]
    V12,
}

/// The first line of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub enum Command {
    Send,
    Ack,
    Nack,
    Message,
    Receipt,
    Subscribe,
    Unsubscribe,
    Begin,
    Commit,
    Abort,
    Connect,
    Stomp,
    Connected,
    Disconnect,
    Error,
}

/// A frame of either side.
#[derive(Clone, PartialEq, Eq)]
pub struct Frame {
    /// Its command.
    pub command: Command,
    /// Its headers without escapes. Of those with the same name, only the first is kept.
    pub headers: Vec<(Bytes, Bytes)>,
    /// Its body.
    pub body: Bytes,
}

impl Version {
    /// All versions, in ascending order.
    pub const ALL: [Version; 3] = [Version::V10, Version::V11, Version::V12];

    /// Returns the highest version in the value of `accept-version`, if it has a known one.
    pub fn negotiate(accepted: &[u8]) -> Option<Version> {
        let offers = || accepted.split(|byte| *byte == b',').map(<[u8]>::trim_ascii);
        Self::ALL.into_iter().rfind(|version| offers().any(|offer| offer == version.as_str().as_bytes()))
    }

    /// Returns its number.
    pub fn as_str(self) -> &'static str {
        match self {
            Version::V10 => "1.0",
            Version::V11 => "1.1",
            Version::V12 => "1.2",
        }
    }
}

impl Command {
    pub(crate) const ALL: [(Command, &'static str); 15] = [
        (Command::Send, "SEND"),
        (Command::Ack, "ACK"),
        (Command::Nack, "NACK"),
        (Command::Message, "MESSAGE"),
        (Command::Receipt, "RECEIPT"),
        (Command::Subscribe, "SUBSCRIBE"),
        (Command::Unsubscribe, "UNSUBSCRIBE"),
        (Command::Begin, "BEGIN"),
        (Command::Commit, "COMMIT"),
        (Command::Abort, "ABORT"),
        (Command::Connect, "CONNECT"),
        (Command::Stomp, "STOMP"),
        (Command::Connected, "CONNECTED"),
        (Command::Disconnect, "DISCONNECT"),
        (Command::Error, "ERROR"),
    ];

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        Self::ALL.iter().find(|(command, _)| *command == self).expect("each command has a row").1
    }

    /// Returns the version whose escapes its headers have.
    pub(crate) fn escaping(self, version: Version) -> Version {
        if matches!(self, Command::Connect | Command::Connected) { Version::V10 } else { version }
    }
}

impl Frame {
    /// Returns the value of a header.
    pub fn header(&self, name: &str) -> Option<&Bytes> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// Removes the spaces that clients of STOMP 1.0 may put after a header's colon.
    pub fn trim_values(&mut self) {
        for (_, value) in &mut self.headers {
            *value = value.slice_ref(value.trim_ascii_start());
        }
    }
}

impl fmt::Debug for Frame {
    /// Leaves out the headers and the body, which may hold secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}({} headers, {} bytes)", self.command.as_str(), self.headers.len(), self.body.len())
    }
}
