//! The mechanism CURVE: its handshake, and the encryption of frames (RFC 26).

use std::fmt;

use bytes::{BufMut, BytesMut};
use crypto_box::{KEY_SIZE, Nonce, PublicKey, SalsaBox, SecretKey, aead::AeadInPlace};

use crate::{
    Error,
    frame::{self, Kind, data_of, take_array},
};

const TAG_BYTES: usize = 16;
const COOKIE_BYTES: usize = 96;
const MESSAGE: &[u8] = b"\x07MESSAGE";
/// The growth of a frame by its encryption: a name, a nonce, a tag and flags. Unit: bytes.
pub(crate) const OVERHEAD_BYTES: usize = MESSAGE.len() + 8 + TAG_BYTES + 1;

/// The server's permanent key pair.
#[derive(Clone, Debug)]
pub struct ServerKey {
    secret: SecretKey,
    public: PublicKey,
}

/// Fills a buffer with bytes that nobody can predict.
pub type Entropy = fn(&mut [u8]);

/// A handshake between WELCOME and INITIATE. The server keeps this state, so its cookie is only a random number.
#[derive(Debug)]
pub(crate) struct Welcomed {
    transient: SecretKey,
    cookie: [u8; COOKIE_BYTES],
    client: PublicKey,
    server: PublicKey,
    received: u64,
}

/// The session key, and the last nonce of each direction.
pub(crate) struct Cipher {
    key: SalsaBox,
    sent: u64,
    received: u64,
}

impl ServerKey {
    /// Reads a secret key of 40 characters in Z85.
    pub fn from_z85(text: &str) -> Option<Self> {
        let secret = SecretKey::from_slice(&z85::decode(text).ok()?).ok()?;
        Some(ServerKey { public: secret.public_key(), secret })
    }

    /// Answers the data of a HELLO.
    pub(crate) fn welcome(&self, mut hello: BytesMut, entropy: Entropy, out: &mut BytesMut) -> Result<Welcomed, Error> {
        let [1, 0, ..] = take_array::<74>(&mut hello)? else { return Err(Error::Malformed) };
        let (client, nonce) = (PublicKey::from_bytes(take_array(&mut hello)?), take_array(&mut hello)?);
        let (key, received) = (SalsaBox::new(&client, &self.secret), u64::from_be_bytes(nonce));
        if *open(&key, [b"CurveZMQHELLO---", &nonce], hello).map_err(|_| Error::WrongServerKey)? != [0; 64] {
            return Err(Error::Malformed);
        }
        let (transient, cookie, nonce) =
            (SecretKey::from_bytes(random(entropy)), random(entropy), random::<16>(entropy));
        let public = transient.public_key();
        put_sealed(out, (Kind::Command, b"\x07WELCOME"), &key, [b"WELCOME-", &nonce], &[public.as_bytes(), &cookie]);
        Ok(Welcomed { transient, cookie, client, server: self.public.clone(), received })
    }
}

impl Welcomed {
    /// Checks the data of an INITIATE. Returns the cipher, the client's permanent key in Z85, and its metadata.
    pub(crate) fn initiate(&self, mut data: BytesMut) -> Result<(Cipher, String, BytesMut), Error> {
        if take_array(&mut data)? != self.cookie {
            return Err(Error::NotAuthentic);
        }
        let mut cipher = Cipher { key: SalsaBox::new(&self.client, &self.transient), sent: 0, received: self.received };
        let mut data = cipher.open(b"CurveZMQINITIATE", data)?;
        let (permanent, nonce) = (PublicKey::from_bytes(take_array(&mut data)?), take_array::<16>(&mut data)?);
        let vouch = take_array::<{ TAG_BYTES + 2 * KEY_SIZE }>(&mut data)?;
        let vouched = open(&SalsaBox::new(&permanent, &self.transient), [b"VOUCH---", &nonce], vouch[..].into())?;
        if vouched != [self.client.to_bytes(), self.server.to_bytes()].as_flattened() {
            return Err(Error::NotAuthentic);
        }
        Ok((cipher, z85::encode(permanent), data))
    }
}

impl Cipher {
    pub(crate) fn put_ready(&mut self, out: &mut BytesMut, metadata: &[u8]) {
        self.sent += 1;
        put_sealed(
            out,
            (Kind::Command, b"\x05READY"),
            &self.key,
            [b"CurveZMQREADY---", &self.sent.to_be_bytes()],
            &[metadata],
        );
    }

    pub(crate) fn put_frame(&mut self, out: &mut BytesMut, kind: Kind, [head, rest]: [&[u8]; 2]) {
        let flags = match kind {
            Kind::Last => 0,
            Kind::More => 1,
            Kind::Command => 2,
        };
        self.sent += 1;
        // libzmq does not mark MESSAGE as a command.
        put_sealed(
            out,
            (Kind::Last, MESSAGE),
            &self.key,
            [b"CurveZMQMESSAGES", &self.sent.to_be_bytes()],
            &[&[flags], head, rest],
        );
    }

    pub(crate) fn open_frame(&mut self, body: BytesMut) -> Result<(Kind, BytesMut), Error> {
        let mut body = self.open(b"CurveZMQMESSAGEC", data_of("MESSAGE", body)?)?;
        match take_array(&mut body)? {
            [0] => Ok((Kind::Last, body)),
            [1] => Ok((Kind::More, body)),
            [2] => Ok((Kind::Command, body)),
            [flags] => Err(Error::InvalidFlags(flags)),
        }
    }

    fn open(&mut self, prefix: &[u8], mut data: BytesMut) -> Result<BytesMut, Error> {
        let nonce = u64::from_be_bytes(take_array(&mut data)?);
        if nonce <= self.received {
            return Err(Error::NotAuthentic);
        }
        self.received = nonce;
        open(&self.key, [prefix, &nonce.to_be_bytes()], data)
    }
}

impl fmt::Debug for Cipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cipher").finish_non_exhaustive()
    }
}

fn random<const N: usize>(entropy: Entropy) -> [u8; N] {
    let mut bytes = [0; N];
    entropy(&mut bytes);
    bytes
}

/// Joins the constant part of a nonce and the part that is sent.
fn joined(nonce: [&[u8]; 2]) -> Nonce {
    nonce.into_iter().flatten().copied().collect()
}

fn open(key: &SalsaBox, nonce: [&[u8]; 2], mut data: BytesMut) -> Result<BytesMut, Error> {
    let tag = take_array::<TAG_BYTES>(&mut data)?;
    key.decrypt_in_place_detached(&joined(nonce), &[], &mut data, &tag.into()).map_err(|_| Error::NotAuthentic)?;
    Ok(data)
}

/// Appends a frame with a name, a nonce, and the box of these pieces.
fn put_sealed(out: &mut BytesMut, (kind, name): (Kind, &[u8]), key: &SalsaBox, nonce: [&[u8]; 2], pieces: &[&[u8]]) {
    let (head, size) = ([name, nonce[1], &[0; TAG_BYTES]], frame::size(pieces));
    frame::put_head(out, kind, frame::size(&head) + size);
    head.iter().chain(pieces).for_each(|piece| out.put_slice(piece));
    let start = out.len() - size;
    let tag =
        key.encrypt_in_place_detached(&joined(nonce), &[], &mut out[start..]).expect("there is no associated data");
    out[start - TAG_BYTES..start].copy_from_slice(&tag);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> SecretKey {
        SecretKey::from_bytes([number; KEY_SIZE])
    }

    /// Returns a name, a nonce and a box for the server's transient key.
    fn sealed(name: &[u8], from: u8, nonce: [&[u8]; 2], pieces: &[&[u8]]) -> BytesMut {
        let mut out = BytesMut::new();
        put_sealed(&mut out, (Kind::Last, name), &SalsaBox::new(&key(1).public_key(), &key(from)), nonce, pieces);
        frame::take(&mut out, 1000).unwrap().unwrap().1
    }

    /// The transient keys of server and client are 1 and 2, and their permanent keys 3 and 4.
    fn initiate(cookie: u8, voucher: u8, vouched: [u8; 2]) -> Result<Cipher, Error> {
        let vouched = vouched.map(|number| key(number).public_key().to_bytes());
        let vouch = sealed(b"", voucher, [b"VOUCH---", &[0; 16]], &[vouched.as_flattened()]);
        let [client, server, claimed] = [2, 3, 4].map(|number| key(number).public_key());
        let data = sealed(&[cookie; COOKIE_BYTES], 2, [b"CurveZMQINITIATE", &[1; 8]], &[claimed.as_bytes(), &vouch]);
        Ok(Welcomed { transient: key(1), cookie: [0; COOKIE_BYTES], client, server, received: 1 }.initiate(data)?.0)
    }

    #[test]
    fn the_claimed_key_has_to_vouch_for_this_connection_and_this_server() {
        for (cookie, voucher, vouched) in [(9, 4, [2, 3]), (0, 9, [2, 3]), (0, 4, [9, 3]), (0, 4, [2, 9])] {
            assert_eq!(initiate(cookie, voucher, vouched).err(), Some(Error::NotAuthentic));
        }
    }

    #[test]
    fn a_repeated_or_foreign_frame_is_refused() {
        let mut cipher = initiate(0, 4, [2, 3]).unwrap();
        let mut send =
            |from, nonce| cipher.open_frame(sealed(MESSAGE, from, [b"CurveZMQMESSAGEC", &[nonce; 8]], &[b"\x01m"]));
        assert_eq!(send(2, 2), Ok((Kind::More, "m".into())));
        assert_eq!(send(2, 2), Err(Error::NotAuthentic));
        assert_eq!(send(9, 3), Err(Error::NotAuthentic));
    }
}
