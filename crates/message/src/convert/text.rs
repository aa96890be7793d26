//! The texts that stand for a uuid and for a queue's address.

const UUID_PREFIX: &str = "urn:uuid:";
/// The numbers of bytes in the groups of a uuid's text (RFC 4122).
const UUID_GROUPS: [usize; 5] = [4, 2, 2, 2, 6];

/// The start of a queue's address in RabbitMQ's AMQP 1.0.
pub(super) const QUEUE_PREFIX: &[u8] = b"/queues/";

pub(super) fn uuid_to_urn(uuid: [u8; 16]) -> String {
    let bits = u128::from_be_bytes(uuid);
    let [second, third, fourth] = [80, 64, 48].map(|shift: u32| (bits >> shift) & 0xffff);
    let (first, fifth) = (bits >> 96, bits & 0xffff_ffff_ffff);
    format!("{UUID_PREFIX}{first:08x}-{second:04x}-{third:04x}-{fourth:04x}-{fifth:012x}")
}

pub(super) fn urn_to_uuid(urn: &[u8]) -> Option<[u8; 16]> {
    let groups = urn.strip_prefix(UUID_PREFIX.as_bytes())?.split(|byte| *byte == b'-');
    if !groups.clone().map(<[u8]>::len).eq(UUID_GROUPS.map(|bytes| 2 * bytes)) {
        return None;
    }
    let mut uuid = [0; 16];
    for (byte, digits) in uuid.iter_mut().zip(groups.flat_map(|group| group.as_chunks::<2>().0)) {
        *byte = hex_byte(*digits)?;
    }
    Some(uuid)
}

/// Returns the address of a queue. All but the unreserved characters of RFC 3986 are percent-encoded.
pub(super) fn queue_address(queue: &[u8]) -> Vec<u8> {
    const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    let mut address = QUEUE_PREFIX.to_vec();
    for &byte in queue {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            address.push(byte);
        } else {
            address.extend([b'%', DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 0xf)]]);
        }
    }
    address
}

/// Decodes one segment of an address. `None`: it has a slash or a broken escape.
pub(super) fn decode_segment(mut segment: &[u8]) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(segment.len());
    loop {
        let (byte, rest) = match segment {
            [] => return Some(decoded),
            [b'%', high, low, rest @ ..] => (hex_byte([*high, *low])?, rest),
            [b'%' | b'/', ..] => return None,
            [byte, rest @ ..] => (*byte, rest),
        };
        decoded.push(byte);
        segment = rest;
    }
}

fn hex_byte(digits: [u8; 2]) -> Option<u8> {
    let [high, low] = digits.map(|digit| char::from(digit).to_digit(16));
    u8::try_from((high? << 4) | low?).ok()
}
