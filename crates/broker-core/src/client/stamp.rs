//! Makes the stamps of a connection's messages.

use origin::{Authority, Mechanism, Sender};
use replication::clock;

use super::Client;

/// The part of the stamps that changes from message to message, and room for the next one.
#[derive(Debug, Default)]
pub(crate) struct Stamps {
    /// The last sender, without the names, which the connection has.
    last: Sender<'static>,
    /// The last stamp. Its memory is used again.
    pub(crate) bytes: Vec<u8>,
}

impl Stamps {
    /// Has the next message read the clock: those of one batch share their time.
    pub(super) fn end_batch(&mut self) {
        self.last.time_s = 0;
    }
}

impl Client {
    /// Returns the stamp of the client's next message, which names its sender.
    pub fn next_stamp(&mut self) -> &[u8] {
        self.stamp_next();
        &self.stamps.bytes
    }

    /// Returns whether a stored message with this stamp was published by this client.
    pub(crate) fn has_sent(&self, stamp: &[u8]) -> bool {
        let (own, other) = (Sender::of(&self.stamps.bytes), Sender::of(stamp));
        own.is_client() && (own.connection, own.user) == (other.connection, other.user)
    }

    /// Makes [`Stamps::bytes`] the stamp of the client's next message: empty while senders are not recorded.
    #[inline]
    pub(crate) fn stamp_next(&mut self) {
        let Stamps { last, bytes } = &mut self.stamps;
        bytes.clear();
        let Some(user) = self.user.as_ref().filter(|_| self.services.senders().is_recording()) else { return };
        if last.sequence == 0 {
            last.authority = self.external.as_ref().map_or(Authority::Internal, |external| external.identity.authority);
            last.mechanism = Mechanism::named(match self.mechanism.as_bytes() {
                _ if self.is_of_api => b"HTTP",
                // A stamp has no number left for it. Like a certificate, the key comes from the transport.
                b"CURVE" => b"EXTERNAL",
                name => name,
            });
            last.connection = rand::random();
        }
        last.sequence += 1;
        if last.time_s == 0 {
            last.time_s = u32::try_from(clock::now().0 / 1000).unwrap_or(u32::MAX);
        }
        let mut sender: Sender<'_> = *last;
        sender.user = user.name.as_bytes();
        sender.certificate = self.certified.as_ref().map(|certified| &certified.digest);
        sender.encode(bytes);
    }
}
