//! The number that an authority knows a certificate by.

use std::fmt;

use x509_parser::parse_x509_crl;

use crate::{Error, parsed::Parsed, pem};

/// A certificate's serial number, which a list of revoked certificates names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Serial(pub(crate) Vec<u8>);

impl Serial {
    /// That of the first certificate of a text in PEM.
    pub fn of(certificate: &str) -> Result<Self, Error> {
        let first = pem::certificates(certificate)?.into_iter().next().ok_or(Error::NoCertificate)?;
        Ok(Serial(Parsed::new(&first)?.serial))
    }

    /// Those that are revoked by the lists (CRL) of a text in PEM.
    ///
    /// # Errors
    /// When a list is damaged.
    pub fn revoked(lists: &str) -> Result<Vec<Self>, Error> {
        let mut all = Vec::new();
        for list in pem::lists(lists)? {
            let (_, list) = parse_x509_crl(list.contents()).map_err(|_| Error::NoList)?;
            all.extend(list.iter_revoked_certificates().map(|one| Serial(one.raw_serial().to_vec())));
        }
        Ok(all)
    }

    /// One that no other certificate has: it is made of the new key's fingerprint. It has 20 bytes, as many as RFC 5280
    /// §4.1.2.2 allows, and is positive.
    pub(crate) fn new(fingerprint: &[u8]) -> Self {
        let mut bytes = fingerprint.iter().copied().take(20).collect::<Vec<_>>();
        if let Some(first) = bytes.first_mut() {
            *first = *first & 0x7f | 0x40;
        }
        Serial(bytes)
    }
}

/// As `openssl x509 -serial` writes it.
impl fmt::Display for Serial {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(formatter, "{byte:02X}"))
    }
}
