//! Revocation lists (CRLs). Every list of a CA counts, for every certificate of a path, including the CAs in the CA file.
//!
//! `webpki` parses the lists, but its own check is not used: it reads only the first list of a CA, exempts trust anchors,
//! and verifies a list's signature again in each handshake.

use std::fmt;

use parking_lot::Mutex;
use rustls::{
    CertRevocationListError, CertificateError,
    pki_types::{CertificateRevocationListDer, SubjectPublicKeyInfoDer},
};
use webpki::{CertRevocationList, OwnedCertRevocationList};
use x509_parser::parse_x509_crl;

use crate::{
    Error, Settings,
    files::Files,
    pem,
    roots::Root,
    signed::{Algorithms, is_signed_by},
};

/// The configured lists. A CA without a list has revoked nothing.
#[derive(Debug)]
pub(crate) struct Revocations {
    lists: Vec<List>,
    algorithms: Algorithms,
}

struct List {
    der: CertificateRevocationListDer<'static>,
    entries: CertRevocationList<'static>,
    /// The key of the CA in the CA file that has signed it, if one has.
    root_key: Option<SubjectPublicKeyInfoDer<'static>>,
    /// The keys of other CAs that it was verified with, and the results. Only CAs with a valid path get here.
    verified: Mutex<Vec<(SubjectPublicKeyInfoDer<'static>, bool)>>,
}

/// The fields of a certificate by which a list names it.
#[derive(Clone, Copy)]
pub(crate) struct Issued<'a> {
    pub issuer: &'a [u8],
    pub serial: &'a [u8],
}

impl Revocations {
    /// Reads the lists that the settings name.
    pub(crate) fn read(
        settings: &Settings,
        files: &Files,
        roots: &[Root],
        algorithms: Algorithms,
    ) -> Result<Self, Error> {
        let mut lists = Vec::new();
        for path in &settings.revoked {
            for der in pem::revocations(path, files.get(path))? {
                let entries = OwnedCertRevocationList::from_der(&der).map_err(|error| Error::Unusable {
                    path: path.clone(),
                    what: "a revocation list",
                    why: why_unusable(&der, &error).to_owned(),
                })?;
                let entries = CertRevocationList::from(entries);
                let signer = roots.iter().find(|root| root.has_signed(entries.issuer(), &der, algorithms));
                lists.push(List { root_key: signer.map(Root::key), der, entries, verified: Mutex::default() });
            }
        }
        Ok(Revocations { lists, algorithms })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    /// Checks a certificate that is known to be signed with `issuer_key`.
    ///
    /// # Errors
    /// When it is revoked, or when its issuer's name has lists but the issuer has signed none of them.
    pub(crate) fn check(
        &self,
        issued: Issued<'_>,
        issuer_key: &SubjectPublicKeyInfoDer<'static>,
    ) -> Result<(), rustls::Error> {
        let mut lists = self.of(issued.issuer, Some(issuer_key)).peekable();
        if lists.clone().any(|list| list.names(issued)) {
            return Err(CertificateError::Revoked.into());
        }
        if lists.peek().is_some() && !lists.any(|list| list.is_signed_by(issuer_key, self.algorithms)) {
            return Err(CertRevocationListError::BadSignature.into());
        }
        Ok(())
    }

    /// Returns the CAs of the CA file that are not revoked, and are not below a revoked one.
    pub(crate) fn unrevoked(&self, roots: &[Root]) -> Vec<Root> {
        let signers = |root: &Root| {
            let signers = (0..roots.len()).filter(|at| roots[*at].has_signed(&root.issuer, &root.der, self.algorithms));
            signers.collect::<Vec<_>>()
        };
        // A self-signed certificate is withdrawn by removing it from the file, so only the others are checked.
        let is_checked = |root: &Root| !self.is_empty() && !root.has_signed(&root.issuer, &root.der, self.algorithms);
        let checked = roots.iter().enumerate().filter(|(_, root)| is_checked(root));
        let checked: Vec<_> = checked.map(|(at, root)| (at, signers(root))).collect();
        let mut is_revoked = vec![false; roots.len()];
        for (at, signers) in &checked {
            let issued = Issued { issuer: &roots[*at].issuer, serial: &roots[*at].serial };
            let key = signers.first().map(|signer| roots[*signer].key());
            is_revoked[*at] = self.of(issued.issuer, key.as_ref()).any(|list| list.names(issued));
        }
        while let Some((at, _)) = checked.iter().find(|(at, signers)| {
            !is_revoked[*at] && !signers.is_empty() && signers.iter().all(|signer| is_revoked[*signer])
        }) {
            is_revoked[*at] = true;
        }
        roots.iter().zip(is_revoked).filter(|(_, is_revoked)| !is_revoked).map(|(root, _)| root.clone()).collect()
    }

    /// Returns the lists with this issuer's name, except those that another configured CA of that name has signed.
    fn of(&self, issuer: &[u8], key: Option<&SubjectPublicKeyInfoDer<'static>>) -> impl Iterator<Item = &List> + Clone {
        self.lists.iter().filter(move |list| {
            list.entries.issuer() == issuer && list.root_key.as_ref().zip(key).is_none_or(|(signer, key)| signer == key)
        })
    }
}

fn why_unusable(der: &[u8], error: &webpki::Error) -> &'static str {
    match error {
        webpki::Error::UnsupportedDeltaCrl => "it is a delta CRL: use the CA's complete list",
        webpki::Error::UnsupportedIndirectCrl => "it is an indirect CRL: use the list that the CA signs itself",
        _ if parse_x509_crl(der).is_ok_and(|(_, list)| list.extensions().is_empty()) => {
            "it has no CRL number, as lists of version 1 do: set `crlnumber` in the CA's openssl.cnf, and run \
             `openssl ca -gencrl` again"
        }
        _ => "it is damaged, lacks the time of the next update, or has an extension that is not supported",
    }
}

impl List {
    fn names(&self, issued: Issued<'_>) -> bool {
        !matches!(self.entries.find_serial(issued.serial), Ok(None))
    }

    fn is_signed_by(&self, key: &SubjectPublicKeyInfoDer<'static>, algorithms: Algorithms) -> bool {
        /// Most results that are kept. One name has few keys, unless a CA issues CAs in bulk.
        const KEYS_MAX: usize = 16;
        if let Some(root_key) = &self.root_key {
            return root_key == key;
        }
        let mut verified = self.verified.lock();
        if let Some((_, is_signed)) = verified.iter().find(|(known, _)| known == key) {
            return *is_signed;
        }
        let is_signed = is_signed_by(&self.der, key, algorithms);
        verified.truncate(KEYS_MAX - 1);
        verified.push((key.clone(), is_signed));
        is_signed
    }
}

impl fmt::Debug for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("List").field("bytes", &self.der.len()).finish_non_exhaustive()
    }
}
