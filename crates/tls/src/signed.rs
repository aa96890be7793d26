//! Verifies the signature of a certificate or a revocation list outside of a certification path.

use rustls::pki_types::{SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer};
use webpki::RawPublicKeyEntity;
use x509_parser::{der_parser::asn1_rs::Any, prelude::FromDer, x509::X509Name};

/// The signature algorithms that the crypto provider supports.
pub(crate) type Algorithms = &'static [&'static dyn SignatureVerificationAlgorithm];

/// Returns whether `der`, a certificate or a revocation list, is signed with this key and a supported algorithm.
pub(crate) fn is_signed_by(der: &[u8], key: &SubjectPublicKeyInfoDer<'_>, algorithms: Algorithms) -> bool {
    let (Some([content, algorithm, signature]), Ok(key)) = (parts(der), RawPublicKeyEntity::try_from(key)) else {
        return false;
    };
    let mut named = algorithms.iter().filter(|supported| supported.signature_alg_id().as_ref() == algorithm);
    named.any(|algorithm| key.verify_signature(*algorithm, content, signature).is_ok())
}

/// Returns whether the bytes around the signed content are exactly DER. No signature covers them and the parser is lenient,
/// so one certificate could otherwise be presented with many fingerprints.
pub(crate) fn has_strict_envelope(der: &[u8]) -> bool {
    const SEQUENCE: u8 = 0x30;
    const BIT_STRING: u8 = 0x03;
    let Some([content, algorithm, signature]) = parts(der) else { return false };
    let signature = encoded(BIT_STRING, &[&[0], signature].concat());
    der == encoded(SEQUENCE, &[content, &encoded(SEQUENCE, algorithm), &signature].concat())
}

/// Encodes a value with the shortest form of its length (X.690 §10.1).
fn encoded(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![tag];
    if let Ok(short @ ..0x80) = u8::try_from(content.len()) {
        bytes.push(short);
    } else {
        let digits: Vec<u8> = content.len().to_be_bytes().into_iter().skip_while(|digit| *digit == 0).collect();
        bytes.push(0x80 | u8::try_from(digits.len()).expect("a length has at most eight bytes"));
        bytes.extend(digits);
    }
    bytes.extend(content);
    bytes
}

/// Returns a name without the header of its sequence, which is how `webpki` compares names.
pub(crate) fn name_content<'a>(name: &X509Name<'a>) -> &'a [u8] {
    Any::from_der(name.as_raw()).map_or(&[], |(_, sequence)| sequence.data)
}

/// Splits a signed structure into its content, its algorithm and its signature (RFC 5280 §4.1.1, §5.1.1).
fn parts(der: &[u8]) -> Option<[&[u8]; 3]> {
    let (_, whole) = Any::from_der(der).ok()?;
    let (rest, _) = Any::from_der(whole.data).ok()?;
    let content = &whole.data[..whole.data.len() - rest.len()];
    let (rest, algorithm) = Any::from_der(rest).ok()?;
    let (_, signature) = Any::from_der(rest).ok()?;
    // A bit string begins with its number of unused bits.
    Some([content, algorithm.data, signature.data.strip_prefix(&[0])?])
}
