//! The trusted CAs together with their revocation lists, and the checks of a certificate that rustls does not make.

use std::{cell::Cell, iter, sync::Arc};

use rustls::{
    CertificateError, RootCertStore,
    crypto::CryptoProvider,
    pki_types::{CertificateDer, TrustAnchor, UnixTime},
};
use webpki::{Cert, EndEntityCert, KeyUsage, VerifiedPath};

use crate::{
    Error, Settings,
    files::Files,
    revocation::{Issued, Revocations},
    roots::{self, Root},
    signed::Algorithms,
    version1::Version1,
};

/// The CA file and the revocation lists of one [`Settings`].
#[derive(Debug)]
pub(crate) struct Trust {
    roots: Vec<Root>,
    /// The anchors of the roots that are not revoked.
    unrevoked: Vec<TrustAnchor<'static>>,
    revocations: Revocations,
    algorithms: Algorithms,
}

impl Trust {
    /// Reads the files. `unset` is the error for settings without a CA file.
    pub(crate) fn read(
        settings: &Settings,
        files: &Files,
        provider: &CryptoProvider,
        unset: &'static str,
    ) -> Result<Arc<Self>, Error> {
        let (roots, algorithms) =
            (roots::authorities(settings, files, unset)?, provider.signature_verification_algorithms.all);
        let revocations = Revocations::read(settings, files, &roots, algorithms)?;
        let unrevoked = revocations.unrevoked(&roots).into_iter().map(|root| root.anchor).collect();
        Ok(Arc::new(Trust { roots, unrevoked, revocations, algorithms }))
    }

    /// Returns all CAs for rustls. The revoked ones are among them, so that a refusal names the revocation.
    pub(crate) fn store(&self) -> Arc<RootCertStore> {
        Arc::new(self.roots.iter().map(|root| root.anchor.clone()).collect())
    }

    /// Checks that a certificate which rustls has accepted has a path on which nothing is revoked.
    pub(crate) fn check_revocation(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<(), rustls::Error> {
        if self.revocations.is_empty() {
            return Ok(());
        }
        let refusal = Cell::new(None);
        let check = |path: &VerifiedPath<'_>| {
            self.check_path(path).map_err(|error| {
                refusal.set(Some(error));
                webpki::Error::CertRevoked
            })
        };
        let end_entity = EndEntityCert::try_from(end_entity).map_err(|_| CertificateError::BadEncoding)?;
        let path = end_entity.verify_for_usage(
            self.algorithms,
            &self.unrevoked,
            intermediates,
            now,
            usage,
            None,
            Some(&check),
        );
        // If no path was checked, all paths end at a revoked CA.
        path.map(drop).map_err(|_| refusal.take().unwrap_or_else(|| CertificateError::Revoked.into()))
    }

    /// Verifies a certificate of version 1, which a CA of the CA file must have signed itself.
    pub(crate) fn verify_version1(&self, certificate: &Version1<'_>, now: UnixTime) -> Result<(), rustls::Error> {
        let issued = certificate.issued();
        // Name constraints apply to fields that such a certificate does not have, so it cannot meet them.
        let mut roots = self.roots.iter().filter(|root| root.anchor.name_constraints.is_none());
        let issuer = roots.find(|root| root.has_signed(issued.issuer, certificate.der(), self.algorithms));
        let issuer = issuer.ok_or(CertificateError::UnknownIssuer)?;
        certificate.check_validity(now)?;
        if !self.unrevoked.contains(&issuer.anchor) {
            return Err(CertificateError::Revoked.into());
        }
        self.revocations.check(issued, &issuer.key())
    }

    fn check_path(&self, path: &VerifiedPath<'_>) -> Result<(), rustls::Error> {
        let end_entity: &Cert<'_> = path.end_entity();
        let certificates = iter::once(end_entity).chain(path.intermediate_certificates());
        let issuer_keys = path.intermediate_certificates().map(Cert::subject_public_key_info);
        certificates.zip(issuer_keys.chain([webpki::spki_for_anchor(path.anchor())])).try_for_each(
            |(certificate, key)| {
                self.revocations.check(Issued { issuer: certificate.issuer(), serial: certificate.serial() }, &key)
            },
        )
    }
}
