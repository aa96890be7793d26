//! Password hashes of argon2id (RFC 9106), in the text form that other programs know as PHC string:
//! `$argon2id$v=19$m=19456,t=2,p=1$SALT$DIGEST`, both in base64 without padding. The text says what the hash costs, so
//! that hashes of other costs go on working when those of new ones change.
//!
//! A verifier for SCRAM-SHA-256 of the same password may follow, after a space.

use std::hint::black_box;

use argon2::{Argon2, Params, Version};
use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use subtle::ConstantTimeEq;

use crate::ScramVerifier;

/// What each hash begins with.
pub(crate) const PREFIX: &str = "$argon2id$";
/// What stands between a hash and the verifier beside it.
pub(crate) const BESIDE: &str = " ";
/// The version of the algorithm, 1.3: the only one that RFC 9106 describes.
const VERSION: &str = "v=19";

/// What a new hash costs: the least that OWASP's cheat sheet on password storage recommends, in 2025.
const COST: Cost = Cost { memory_kib: 19 * 1024, passes: 2, lanes: 1 };
/// The most that an imported hash may cost, or each login with it would take the memory and the seconds of many. The
/// usual settings of other programs are below it (64 MiB, 3 or 4 passes, 4 lanes).
const COST_MAX: Cost = Cost { memory_kib: 128 * 1024, passes: 10, lanes: 16 };

/// Length of a new salt, as RFC 9106 recommends. Unit: bytes.
pub(crate) const SALT_LEN: usize = 16;
/// Lengths of salts that are accepted: from what the algorithm needs to what makes no sense any more. Unit: bytes.
const SALT_LENS: std::ops::RangeInclusive<usize> = 8..=64;
/// Length of a new digest. Unit: bytes.
const DIGEST_LEN: usize = 32;
/// Lengths of digests that are accepted. Unit: bytes.
const DIGEST_LENS: std::ops::RangeInclusive<usize> = 16..=64;

/// What one hashing costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// A hash that was read from its text.
#[derive(Clone, PartialEq, Eq)]
struct Hash {
    cost: Cost,
    salt: Vec<u8>,
    digest: Vec<u8>,
}

/// Hashes a password with that salt, which must have at least eight bytes.
pub(crate) fn hash(salt: &[u8], password: &[u8]) -> String {
    let digest = digest(COST, salt, password, DIGEST_LEN).unwrap_or_default();
    let Cost { memory_kib, passes, lanes } = COST;
    let [salt, digest] = [salt, &digest].map(|bytes| STANDARD_NO_PAD.encode(bytes));
    format!("{PREFIX}{VERSION}$m={memory_kib},t={passes},p={lanes}${salt}${digest}")
}

/// Whether the password is the one that the hash was made from. A text that is no hash has no right password.
pub(crate) fn is_right(text: &[u8], password: &[u8]) -> bool {
    let Some(Hash { cost, salt, digest: expected }) = read(text) else { return false };
    digest(cost, &salt, password, expected.len())
        .is_some_and(|digest| digest.as_slice().ct_eq(expected.as_slice()).into())
}

/// Whether the text is a hash that logins can be checked with, and what may stand beside it a verifier.
pub(crate) fn is_hash(text: &[u8]) -> bool {
    let has_verifier = text.contains(&b' ');
    read(text).is_some() && (!has_verifier || ScramVerifier::of_hash(text).is_some())
}

/// Takes as long as the check of a password.
pub(crate) fn waste_a_check(password: &[u8]) {
    black_box(digest(COST, &[0; SALT_LEN], password, DIGEST_LEN));
}

fn read(text: &[u8]) -> Option<Hash> {
    let text = std::str::from_utf8(text).ok()?.strip_prefix(PREFIX)?;
    let text = text.split_once(BESIDE).map_or(text, |(hash, _)| hash);
    let mut parts = text.split('$');
    let [version, cost, salt, digest] = std::array::from_fn(|_| parts.next());
    if version? != VERSION || parts.next().is_some() {
        return None;
    }
    let decoded = |part: &str| STANDARD_NO_PAD.decode(part).ok();
    let hash = Hash { cost: read_cost(cost?)?, salt: decoded(salt?)?, digest: decoded(digest?)? };
    (SALT_LENS.contains(&hash.salt.len()) && DIGEST_LENS.contains(&hash.digest.len())).then_some(hash)
}

fn read_cost(text: &str) -> Option<Cost> {
    let mut parts = text.split(',');
    let mut number = |name: &str, max: u32| {
        let value: u32 = parts.next()?.strip_prefix(name)?.parse().ok()?;
        (1..=max).contains(&value).then_some(value)
    };
    let memory_kib = number("m=", COST_MAX.memory_kib)?;
    let cost = Cost { memory_kib, passes: number("t=", COST_MAX.passes)?, lanes: number("p=", COST_MAX.lanes)? };
    // The algorithm needs eight blocks for each lane.
    (parts.next().is_none() && memory_kib >= 8 * cost.lanes).then_some(cost)
}

/// Returns the digest; `None` when the algorithm does not take these arguments.
fn digest(cost: Cost, salt: &[u8], password: &[u8], len: usize) -> Option<Vec<u8>> {
    let params = Params::new(cost.memory_kib, cost.passes, cost.lanes, Some(len)).ok()?;
    let mut digest = vec![0; len];
    let argon2 = Argon2::new(argon2::Algorithm::Argon2id, Version::V0x13, params);
    argon2.hash_password_into(password, salt, &mut digest).ok()?;
    Some(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From the tests of the reference implementation.
    const REFERENCE: &str = "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc";

    #[test]
    fn hashes_of_the_reference_implementation_are_understood() {
        assert!(is_right(REFERENCE.as_bytes(), b"password"));
        assert!(!is_right(REFERENCE.as_bytes(), b"passwore"));
    }

    #[test]
    fn a_new_hash_costs_what_is_recommended() {
        let text = hash(&[7; SALT_LEN], b"s3cret");
        assert!(text.starts_with("$argon2id$v=19$m=19456,t=2,p=1$BwcHBwcHBwcHBwcHBwcHBw$"), "{text}");
        assert!(is_right(text.as_bytes(), b"s3cret") && !is_right(text.as_bytes(), b"s3creT"));
    }

    #[test]
    fn what_is_no_hash_or_costs_too_much_is_refused() {
        assert!(is_hash(REFERENCE.as_bytes()));
        for (part, other) in [
            ("argon2id", "argon2i"),
            ("v=19", "v=16"),
            ("m=65536", "m=4194304"),
            ("m=65536", "m=7"),
            ("m=65536,t=2", "t=2,m=65536"),
            ("t=2", "t=0"),
            ("t=2", "t=1000"),
            ("p=1", "p=1,q=2"),
            ("p=1", "p=255"),
            ("c29tZXNhbHQ", "c29t"),
            ("c29tZXNhbHQ", "c29tZXNhbHQ=="),
            ("CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc", ""),
            ("CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc", "CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc$more"),
        ] {
            let text = REFERENCE.replace(part, other);
            assert!(!is_hash(text.as_bytes()), "{text}");
        }
        assert!(!is_hash(b"") && !is_hash(b"$argon2id$") && !is_hash(b"\xff"));
    }
}
