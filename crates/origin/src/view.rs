//! Puts the senders of messages into their properties, on the way to a consumer.

use std::borrow::Cow;

use amqp_codec::{
    DecodeError,
    properties::{PropertiesEdit, PropertiesView},
};
use bytes::{Bytes, BytesMut};
use serde::Serialize;
use types::{MessageRecord, RecordError, ShortStr};

use crate::{Sender, Signer, digest, headers, tree::Tree};

/// Most messages under one signature. Twice as many would save 0.05 us of each, and make each proof 44 bytes longer.
const BATCH_MAX: usize = 128;

/// The room that the headers of a sender take as a rule, and that of a signature with a proof. Unit: bytes.
const SENDER_BYTES: usize = 192;
const SEAL_BYTES: usize = 640;

/// The form in which a consumer gets the sender.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum View {
    /// Not at all: the message is as it was published.
    #[default]
    Off,
    /// The user's name is the property `user_id`.
    UserId,
    /// In the headers `x-sender` and `x-sender-*`.
    Headers,
    /// In those headers, with a signature over them and the message.
    Signed,
}

/// A stored message with its stamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamped {
    /// The message.
    pub message: MessageRecord,
    /// Its stamp; empty if it was stored without one.
    pub stamp: Bytes,
}

/// The key that signs deliveries, and what their signature says beside the messages.
#[derive(Clone, Copy, Debug)]
pub struct Seal<'a> {
    /// The key.
    pub signer: &'a Signer,
    /// The virtual host of the queue.
    pub vhost: &'a [u8],
    /// The queue that delivers.
    pub queue: &'a [u8],
    /// The time of the delivery. Unit: seconds since 1970.
    pub now_s: u64,
}

#[derive(Serialize)]
struct Claims<'a> {
    vhost: Cow<'a, str>,
    queue: Cow<'a, str>,
    iat: u64,
    root: String,
}

impl Stamped {
    /// Decodes a record.
    ///
    /// # Errors
    /// When the bytes are cut short.
    pub fn decode(record: Bytes) -> Result<Self, RecordError> {
        MessageRecord::decode_stamped(record).map(|(message, stamp)| Stamped { message, stamp })
    }

    /// Returns the message's sender.
    pub fn sender(&self) -> Sender<'_> {
        Sender::of(&self.stamp)
    }

    fn set_user_id(&mut self) -> Result<(), DecodeError> {
        let sender = self.sender();
        if sender.is_client() {
            let user = ShortStr::from_bytes(self.stamp.slice_ref(sender.user)).ok();
            self.message.properties =
                PropertiesEdit::new(&self.message.properties)?.set_user_id(user.as_ref()).finish()?;
        }
        Ok(())
    }

    /// Replaces the reserved headers with these encoded entries. The new properties are cut from `room`.
    fn set_headers(&mut self, entries: &[u8], room: &mut BytesMut) -> Result<(), DecodeError> {
        PropertiesView::new(&self.message.properties)?.replace_headers(headers::is_reserved, entries, room)?;
        self.message.properties = room.split().freeze();
        Ok(())
    }
}

impl View {
    /// Returns the view that a policy or a consumer's argument names.
    pub fn parse(name: &str) -> Option<Self> {
        match name {
            "off" => Some(View::Off),
            "user-id" => Some(View::UserId),
            "headers" => Some(View::Headers),
            "signed" => Some(View::Signed),
            _ => None,
        }
    }

    /// Rewrites the properties of messages. Without a seal, [`View::Signed`] is [`View::Headers`].
    ///
    /// # Errors
    /// When properties are damaged. None of the messages may be delivered then.
    pub fn show(self, messages: &mut [Stamped], seal: Option<Seal<'_>>) -> Result<(), DecodeError> {
        messages.chunks_mut(BATCH_MAX).try_for_each(|batch| match (self, &seal) {
            (View::Off, _) => Ok(()),
            (View::UserId, _) => batch.iter_mut().try_for_each(Stamped::set_user_id),
            (View::Signed, Some(seal)) => sign(batch, seal),
            (View::Headers | View::Signed, _) => add_headers(batch),
        })
    }
}

fn add_headers(batch: &mut [Stamped]) -> Result<(), DecodeError> {
    let (mut room, mut entries) = (room_for(batch, SENDER_BYTES), Vec::with_capacity(SENDER_BYTES));
    batch.iter_mut().try_for_each(|stamped| {
        entries.clear();
        headers::write(&stamped.sender(), &mut entries);
        stamped.set_headers(&entries, &mut room)
    })
}

fn sign(batch: &mut [Stamped], seal: &Seal<'_>) -> Result<(), DecodeError> {
    let (mut entries, mut scratch) = (Vec::with_capacity(SENDER_BYTES + SEAL_BYTES), Vec::with_capacity(SEAL_BYTES));
    let mut senders = Vec::with_capacity(batch.len() * SENDER_BYTES);
    let (mut places, mut leaves) = (Vec::with_capacity(batch.len()), Vec::with_capacity(batch.len()));
    for stamped in &*batch {
        let begin = senders.len();
        headers::write(&stamped.sender(), &mut senders);
        leaves.push(digest::of(&stamped.message, &senders[begin..], &mut scratch)?);
        places.push(begin..senders.len());
    }
    let tree = Tree::new(leaves);
    let [vhost, queue] = [seal.vhost, seal.queue].map(String::from_utf8_lossy);
    let signature = seal.signer.sign(&Claims { vhost, queue, iat: seal.now_s, root: tree.root() });
    let mut room = room_for(batch, SENDER_BYTES + SEAL_BYTES);
    batch.iter_mut().zip(places).enumerate().try_for_each(|(leaf, (stamped, place))| {
        entries.clear();
        entries.extend_from_slice(&senders[place]);
        tree.proof(leaf, &mut scratch);
        headers::text(&mut entries, "x-sender-proof", &[&scratch]);
        headers::text(&mut entries, "x-sender-signature", &[signature.as_bytes()]);
        stamped.set_headers(&entries, &mut room)
    })
}

fn room_for(batch: &[Stamped], more_each: usize) -> BytesMut {
    BytesMut::with_capacity(batch.iter().map(|stamped| stamped.message.properties.len() + more_each).sum())
}
