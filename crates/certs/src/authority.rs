//! An authority: a certificate and a key that sign others.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, IsCa, Issuer, KeyIdMethod, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, RevokedCertParams, SerialNumber,
};
use time::{Duration, OffsetDateTime};

use crate::{
    Error, Lifetime, Request, Serial,
    parsed::{self, Parsed},
    pem, request,
};

/// Ten years. Replacing an authority is work on every machine that trusts it; replacing what it signed is not.
const DAYS: u32 = 3653;

/// Signs certificates.
#[derive(Debug)]
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
    /// What goes behind a certificate, for those who trust only the authority above this one.
    chain: String,
    lifetime: Lifetime,
}

/// A certificate that an [`Authority`] signed, and its key.
#[derive(Clone)]
pub struct Signed {
    /// The certificate in PEM, and behind it those of authorities between it and the one at the top.
    pub certificate: String,
    /// The private key in PEM, as PKCS#8.
    pub key: String,
    /// The certificate's number, to revoke it by.
    pub serial: Serial,
}

impl std::fmt::Debug for Signed {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Signed").field("serial", &self.serial).finish_non_exhaustive()
    }
}

impl Authority {
    /// A new one that signs nodes and clients, but no further authorities. It is valid for ten years.
    pub fn new(name: &str) -> Result<Self, Error> {
        Self::with(name, Lifetime::days(DAYS), 0)
    }

    /// A new one with another lifetime.
    pub fn with_lifetime(name: &str, lifetime: Lifetime) -> Result<Self, Error> {
        Self::with(name, lifetime, 0)
    }

    /// A new one that can sign authorities, too, with [`authority`](Self::authority).
    pub fn root(name: &str) -> Result<Self, Error> {
        Self::with(name, Lifetime::days(DAYS), 1)
    }

    /// A new authority below this one, which has to be a [`root`](Self::root).
    pub fn authority(&self, name: &str) -> Result<Self, Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut parameters = parameters(name, self.lifetime, 0);
        parameters.serial_number = Some(serial(&parameters, &key).0.into());
        let certificate = parameters.signed_by(&key, &self.issuer)?.pem();
        let chain = format!("{certificate}{}", self.chain);
        Ok(Authority { issuer: Issuer::new(parameters, key), certificate, chain, lifetime: self.lifetime })
    }

    fn with(name: &str, lifetime: Lifetime, below: u8) -> Result<Self, Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut parameters = parameters(name, lifetime, below);
        parameters.serial_number = Some(serial(&parameters, &key).0.into());
        let certificate = parameters.self_signed(&key)?.pem();
        Ok(Authority { issuer: Issuer::new(parameters, key), certificate, chain: String::new(), lifetime })
    }

    /// One that exists, from its certificate and its key in PEM. Certificates of authorities above it may stand beside it.
    pub fn load(certificate: &str, key: &str) -> Result<Self, Error> {
        let key = KeyPair::from_pem(&pem::private_key(key)?)?;
        let all = pem::certificates(certificate)?.iter().map(Parsed::new).collect::<Result<Vec<_>, _>>()?;
        if all.is_empty() {
            return Err(Error::NoCertificate);
        }
        let public = key.subject_public_key_info();
        let own = all.iter().find(|one| one.public_key == public).ok_or(Error::OtherKey)?;
        if !own.is_authority {
            return Err(Error::NoAuthority);
        }
        let (certificate, lifetime, chain) = (own.text.clone(), own.lifetime, parsed::chain(own, &all));
        Ok(Authority { issuer: Issuer::from_ca_cert_pem(&certificate, key)?, certificate, chain, lifetime })
    }

    /// Its certificate in PEM.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// Its private key in PEM, as PKCS#8.
    pub fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// When it is valid. What it signs is accepted only while it is.
    pub fn lifetime(&self) -> Lifetime {
        self.lifetime
    }

    /// Signs a certificate for a new key.
    pub fn sign(&self, request: &Request) -> Result<Signed, Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut parameters = request.parameters()?;
        let serial = serial(&parameters, &key);
        parameters.serial_number = Some(serial.0.clone().into());
        let certificate = parameters.signed_by(&key, &self.issuer)?.pem();
        Ok(Signed { certificate: format!("{certificate}{}", self.chain), key: key.serialize_pem(), serial })
    }

    /// A list (CRL) in PEM that revokes these certificates and no others. It is valid as long as the authority.
    pub fn revoke<'a>(&self, serials: impl IntoIterator<Item = &'a Serial>) -> Result<String, Error> {
        self.revoke_during(Lifetime { until: self.lifetime.until, ..Lifetime::days(1) }, serials)
    }

    /// The same with a lifetime of its own, after which a newer list is expected.
    pub fn revoke_during<'a>(
        &self,
        lifetime: Lifetime,
        serials: impl IntoIterator<Item = &'a Serial>,
    ) -> Result<String, Error> {
        let revoked = |serial: &Serial| RevokedCertParams {
            serial_number: SerialNumber::from_slice(&serial.0),
            revocation_time: lifetime.from,
            reason_code: None,
            invalidity_date: None,
        };
        let number = (lifetime.from - OffsetDateTime::UNIX_EPOCH) / Duration::MILLISECOND;
        let list = CertificateRevocationListParams {
            this_update: lifetime.from,
            next_update: lifetime.until,
            // It has to grow from list to list.
            crl_number: number.to_be_bytes().to_vec().into(),
            issuing_distribution_point: None,
            revoked_certs: serials.into_iter().map(revoked).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        Ok(list.signed_by(&self.issuer)?.pem()?)
    }
}

fn parameters(name: &str, lifetime: Lifetime, below: u8) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = request::subject(None, name);
    (parameters.not_before, parameters.not_after) = (lifetime.from, lifetime.until);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(below));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    parameters.use_authority_key_identifier_extension = true;
    parameters
}

fn serial(parameters: &CertificateParams, key: &KeyPair) -> Serial {
    Serial::new(&parameters.key_identifier(key))
}
