//! What one side of TLS connections is and believes, kept up to date with its files.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rustls::{ClientConfig, ServerConfig, pki_types::UnixTime};

use crate::{
    Certificate, Error, Settings, certificate,
    files::Files,
    purpose::{self, Made},
    words,
};

/// The certificates that a node shows, and whom it believes. Shared by everything that accepts or opens connections.
#[derive(Debug)]
pub struct Identity {
    settings: Settings,
    current: RwLock<Arc<Made>>,
    seen: Mutex<Seen>,
}

/// What the last look at the files has found.
struct Seen {
    files: Files,
    /// Why these files were refused.
    refusal: Option<String>,
}

impl std::fmt::Debug for Seen {
    /// Leaves out the files, in which there are keys.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Seen").field("refusal", &self.refusal).finish_non_exhaustive()
    }
}

/// The outcome of a look at the files.
#[derive(Debug)]
pub enum Refreshed {
    /// They have not changed since the last look.
    Same,
    /// New connections use what they hold now.
    New,
    /// They have changed and cannot be used. New connections use what was read before.
    Refused(Error),
}

/// Certificates that expire soon.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expiring {
    /// Those that the node shows.
    pub own: Vec<Certificate>,
    /// Those of the authorities that it believes.
    pub authorities: Vec<Certificate>,
}

impl Identity {
    /// Reads the files. A certificate that has expired is taken, since the node may have no other; see
    /// [`Identity::expired`].
    ///
    /// # Errors
    /// When a file cannot be read or used; the message names it.
    pub fn load(settings: Settings) -> Result<Self, Error> {
        let files = Files::read(settings.paths())?;
        let made = purpose::make(&settings, &files)?;
        let seen = Mutex::new(Seen { files, refusal: None });
        Ok(Identity { settings, current: RwLock::new(Arc::new(made)), seen })
    }

    /// Looks whether the files have changed, and uses what they hold now. Files that are refused are reported once.
    pub fn refresh(&self) -> Refreshed {
        self.refresh_if(&|_| Ok(()))
    }

    /// As [`Identity::refresh`], with one more check, which says why the other side would reject a certificate.
    pub fn refresh_if(&self, check: &dyn Fn(&Certificate) -> Result<(), String>) -> Refreshed {
        let mut seen = self.seen.lock();
        let made = match Files::read(self.settings.paths()) {
            // Refused files are tried again: a certificate may have been just a little early.
            Ok(files) if files == seen.files && seen.refusal.is_none() => return Refreshed::Same,
            Ok(files) => {
                seen.files = files;
                purpose::make(&self.settings, &seen.files).and_then(|made| self.no_worse(made, check))
            }
            Err(error) => Err(error),
        };
        let told = std::mem::replace(&mut seen.refusal, made.as_ref().err().map(Error::with_cause));
        match made {
            Ok(made) => {
                *self.current.write() = Arc::new(made);
                Refreshed::New
            }
            Err(_) if told == seen.refusal => Refreshed::Same,
            Err(error) => Refreshed::Refused(error),
        }
    }

    /// Returns why the files are not in use, or why other nodes reject the certificate that is.
    pub fn trouble(&self) -> Option<String> {
        let refusal = self.seen.lock().refusal.clone();
        refusal.or_else(|| Some(self.rejected(rejection(&self.current.read())?).to_string()))
    }

    /// Refuses a certificate that would be rejected, in place of one that is not.
    fn no_worse(&self, made: Made, check: &dyn Fn(&Certificate) -> Result<(), String>) -> Result<Made, Error> {
        let ends = made.own[0].certificate.not_after_s;
        if ends < now_s() && self.expired().is_none() {
            return Err(Error::Expired { path: self.settings.certificate.clone(), at: certificate::written(ends) });
        }
        let why = |made: &Made| rejection(made).or_else(|| check(&made.own[0].certificate).err());
        match why(&made) {
            Some(new) if why(&self.current.read()).is_none() => Err(self.rejected(new)),
            Some(_) | None => Ok(made),
        }
    }

    fn rejected(&self, why: String) -> Error {
        Error::Rejected { path: self.settings.certificate.clone(), why }
    }

    /// The error that tells of an expired certificate, if the current one is.
    pub fn expired(&self) -> Option<Error> {
        let ends = self.certificates()[0].not_after_s;
        let error = || Error::Expired { path: self.settings.certificate.clone(), at: certificate::written(ends) };
        (ends < now_s()).then(error)
    }

    /// What the node shows to others: its certificate, then those for other names.
    pub fn certificates(&self) -> Vec<Certificate> {
        self.current.read().own.iter().map(|own| own.certificate.clone()).collect()
    }

    /// The node's certificates and those of its authorities that expire within that time. Unit: seconds.
    pub fn expiring(&self, within_s: i64) -> Expiring {
        let until = now_s().saturating_add(within_s);
        let soon = |certificate: &&Certificate| certificate.not_after_s < until;
        let current = self.current.read();
        Expiring {
            own: current.own.iter().map(|own| &own.certificate).filter(soon).cloned().collect(),
            authorities: current.authorities.iter().filter(soon).cloned().collect(),
        }
    }

    /// When the first of the node's certificates or of its authorities' expires. Unit: seconds since 1970.
    pub fn expires_s(&self) -> i64 {
        let Expiring { own, authorities } = self.expiring(i64::MAX);
        own.iter().chain(&authorities).map(|certificate| certificate.not_after_s).min().unwrap_or(0)
    }

    /// The files that it was made from.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The configuration for a connection that is accepted now.
    pub fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current.read().server)
    }

    /// The configuration for a connection to another node that is opened now; `None` for an identity that clients see.
    pub fn client(&self) -> Option<Arc<ClientConfig>> {
        self.current.read().client.clone()
    }
}

/// Returns what a node with the same files says of this node's certificate, if it rejects it.
fn rejection(made: &Made) -> Option<String> {
    let (own, chain) = made.own[0].key.cert.split_first()?;
    let error = made.nodes.as_ref()?.verify_client_cert(own, chain, UnixTime::now()).err()?;
    Some(format!("by this node's own CA file, {}", words::of(&error)))
}

pub(crate) fn now_s() -> i64 {
    i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX)
}
