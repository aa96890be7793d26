//! The headers that tell a consumer of the sender, as encoded entries of a field table. Signatures cover these very bytes.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::BufMut;

use crate::Sender;

/// Returns whether only the broker may set a header of that name, in the views that have headers.
pub fn is_reserved(name: &[u8]) -> bool {
    // Some frameworks fold the case of header names.
    name.split_at_checked(8)
        .is_some_and(|(start, rest)| start.eq_ignore_ascii_case(b"x-sender") && matches!(rest, [] | [b'-', ..]))
}

/// Appends the sender's headers, ordered by name.
pub(crate) fn write(sender: &Sender<'_>, out: &mut Vec<u8>) {
    let authority = sender.authority.as_str().as_bytes();
    if sender.is_client() {
        text(out, "x-sender", &[sender.user]);
        text(out, "x-sender-auth", &[authority, b"/", sender.mechanism.as_str().as_bytes()]);
        if let Some(certificate) = sender.certificate {
            text(out, "x-sender-cert", &[URL_SAFE_NO_PAD.encode(certificate).as_bytes()]);
        }
        integer(out, "x-sender-connection", sender.connection);
    } else {
        text(out, "x-sender-auth", &[authority]);
    }
    if let Some(hop) = sender.hop {
        text(out, "x-sender-hop", &[hop.reason.as_str().as_bytes(), b"/", hop.queue]);
    }
    if sender.is_client() {
        integer(out, "x-sender-seq", sender.sequence);
        integer(out, "x-sender-time", sender.time_s.into());
    }
}

/// Appends a header whose value is a long string, made of these parts.
#[inline]
pub(crate) fn text(out: &mut Vec<u8>, name: &str, parts: &[&[u8]]) {
    begin(out, name, b'S');
    out.put_u32(u32::try_from(parts.iter().map(|part| part.len()).sum::<usize>()).expect("these values are short"));
    parts.iter().for_each(|part| out.put_slice(part));
}

#[inline]
fn integer(out: &mut Vec<u8>, name: &str, value: u64) {
    begin(out, name, b'l');
    out.put_u64(value);
}

#[inline]
fn begin(out: &mut Vec<u8>, name: &str, tag: u8) {
    out.push(u8::try_from(name.len()).expect("these names are short"));
    out.put_slice(name.as_bytes());
    out.push(tag);
}
