//! Certificates that exist: what an authority has to know of its own.

use pem::Pem;
use x509_parser::parse_x509_certificate;

use crate::{Error, Lifetime, pem::encode};

/// A certificate that exists.
pub(crate) struct Parsed {
    pub text: String,
    pub public_key: Vec<u8>,
    pub subject: Vec<u8>,
    pub issuer: Vec<u8>,
    pub is_authority: bool,
    pub serial: Vec<u8>,
    pub lifetime: Lifetime,
}

impl Parsed {
    pub(crate) fn new(block: &Pem) -> Result<Self, Error> {
        let (_, parsed) = parse_x509_certificate(block.contents()).map_err(|_| Error::NoCertificate)?;
        Ok(Parsed {
            public_key: parsed.public_key().raw.to_vec(),
            subject: parsed.subject().as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            is_authority: parsed.is_ca(),
            serial: parsed.raw_serial().to_vec(),
            lifetime: Lifetime {
                from: parsed.validity().not_before.to_datetime(),
                until: parsed.validity().not_after.to_datetime(),
            },
            text: encode(block),
        })
    }
}

/// From `own` upwards, without the one that signed itself: who trusts it has it.
pub(crate) fn chain(own: &Parsed, all: &[Parsed]) -> String {
    let mut chain = String::new();
    let mut next = Some(own);
    for _ in all {
        let Some(one) = next.filter(|one| one.issuer != one.subject) else { break };
        chain.push_str(&one.text);
        next = all.iter().find(|above| above.subject == one.issuer);
    }
    chain
}
