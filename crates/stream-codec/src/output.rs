//! Encodes the frames of the server.

use bytes::{BufMut, Bytes, BytesMut};

use crate::{
    Call, Code, Pairs,
    wire::{put_array, put_sized, put_string},
};

/// The bit of a key that marks an answer.
const ANSWER: u16 = 0x8000;
/// The keys that `ExchangeCommandVersions` names. `Publish` alone has a second version.
const COMMANDS: [u16; 21] = [1, 2, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15, 22, 23, 24, 25, 27, 28, 29, 30, 31];

/// Frames that wait to be sent.
#[derive(Debug, Default)]
pub struct Output(pub(crate) BytesMut);

/// The address at which clients reach a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised {
    /// Its name or IP address.
    pub host: String,
    /// Its port.
    pub port: u16,
}

/// The content of an answer to a request that has succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer {
    /// Nothing.
    Done,
    /// A publishing id or a stored offset.
    Number(u64),
    /// The offset that a specification stands for.
    Resolved(u64),
    /// Streams or mechanisms.
    Names(Vec<Bytes>),
    /// Properties of the server or of the connection.
    Properties(Pairs),
    /// The figures of a stream; an empty one lacks them.
    Stats(Vec<(&'static str, Option<u64>)>),
    /// The commands that this crate reads.
    Versions,
}

impl Output {
    /// Returns the size of all that waits. Unit: bytes.
    pub fn bytes(&self) -> usize {
        self.0.len()
    }

    /// Takes all that waits, with its memory.
    pub fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.0).freeze()
    }

    /// Answers a request.
    pub fn answer(&mut self, call: Call, outcome: Result<Answer, Code>) {
        let code = outcome.as_ref().err().copied().unwrap_or(Code::OK);
        // Clients read the content of a refusal, too.
        let answer = outcome.unwrap_or_else(|_| match call.key {
            0x05 | 0x0b => Answer::Number(0),
            0x18 | 0x19 | 0x1c => Answer::Names(Vec::new()),
            0x1f => Answer::Resolved(0),
            _ => Answer::Done,
        });
        self.response(call, |out| {
            out.put_u16(code.0);
            answer.put(out);
        });
    }

    /// Answers `SaslAuthenticate` with a challenge.
    pub fn challenge(&mut self, call: Call, challenge: &[u8]) {
        self.response(call, |out| {
            out.put_u16(Code::SASL_CHALLENGE.0);
            put_sized(out, |out| out.put_slice(challenge));
        });
    }

    /// Answers `Metadata`: one node leads all streams whose code is OK, and may be their replica, too.
    pub fn metadata(&mut self, call: Call, node: &Advertised, is_replica: bool, streams: &[(Bytes, Code)]) {
        self.response(call, |out| {
            put_array(out, &[node], |out, node| {
                out.put_u16(0);
                put_string(out, &node.host);
                out.put_u32(node.port.into());
            });
            put_array(out, streams, |out, (name, code)| {
                put_string(out, name);
                out.put_u16(code.0);
                out.put_u16(if *code == Code::OK { 0 } else { u16::MAX });
                put_array(out, (is_replica && *code == Code::OK).then_some(0).as_slice(), |out, at| out.put_u16(*at));
            });
        });
    }

    /// Confirms a publisher's entries, or refuses them with a code.
    pub fn confirm(&mut self, publisher: u8, ids: &[u64], outcome: Result<(), Code>) {
        // So many fit the smallest frame that a client can ask for.
        for ids in ids.chunks(400) {
            self.frame(if outcome.is_ok() { 0x03 } else { 0x04 }, |out| {
                out.put_u8(publisher);
                put_array(out, ids, |out, id| {
                    out.put_u64(*id);
                    outcome.unwrap_or_else(|code| out.put_u16(code.0));
                });
            });
        }
    }

    /// Refuses credit for a subscription.
    pub fn refuse_credit(&mut self, subscription: u8, code: Code) {
        self.frame(0x09 | ANSWER, |out| {
            out.put_u16(code.0);
            out.put_u8(subscription);
        });
    }

    /// Says that the connection's publishers and subscriptions of a stream have ended.
    pub fn metadata_update(&mut self, stream: &[u8]) {
        self.frame(0x10, |out| {
            out.put_u16(Code::STREAM_NOT_AVAILABLE.0);
            put_string(out, stream);
        });
    }

    /// Tells a single active consumer that its turn begins or ends.
    pub fn consumer_update(&mut self, correlation: u32, subscription: u8, is_active: bool) {
        self.frame(0x1a, |out| {
            out.put_u32(correlation);
            out.put_slice(&[subscription, is_active.into()]);
        });
    }

    /// Offers limits.
    pub fn tune(&mut self, frame_max: u32, heartbeat_s: u16) {
        self.frame(0x14, |out| {
            out.put_u32(frame_max);
            out.put_u32(heartbeat_s.into());
        });
    }

    /// Closes the connection.
    pub fn close(&mut self, code: Code, reason: &[u8]) {
        self.frame(0x16, |out| {
            out.put_u32(1);
            out.put_u16(code.0);
            put_string(out, reason);
        });
    }

    /// Gives a sign of life.
    pub fn heartbeat(&mut self) {
        self.frame(0x17, |_| ());
    }

    fn response(&mut self, call: Call, content: impl FnOnce(&mut BytesMut)) {
        self.frame(call.key | ANSWER, |out| {
            out.put_u32(call.correlation);
            content(out);
        });
    }

    fn frame(&mut self, key: u16, content: impl FnOnce(&mut BytesMut)) {
        put_sized(&mut self.0, |out| {
            out.put_u16(key);
            out.put_u16(1);
            content(out);
        });
    }
}

impl Answer {
    fn put(&self, out: &mut BytesMut) {
        match self {
            Answer::Done => {}
            Answer::Number(number) => out.put_u64(*number),
            Answer::Resolved(offset) => {
                out.put_u16(4);
                out.put_u64(*offset);
            }
            Answer::Names(names) => put_array(out, names, |out, name| put_string(out, name)),
            Answer::Properties(pairs) => put_array(out, pairs, |out, (name, value)| {
                put_string(out, name);
                put_string(out, value);
            }),
            Answer::Stats(stats) => put_array(out, stats, |out, (name, value)| {
                put_string(out, name);
                out.put_i64(value.map_or(-1, u64::cast_signed));
            }),
            Answer::Versions => put_array(out, &COMMANDS, |out, key| {
                [*key, 1, if *key == 0x02 { 2 } else { 1 }].into_iter().for_each(|number| out.put_u16(number));
            }),
        }
    }
}
