//! What one side of TLS connections is and believes, kept up to date with its files.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rustls::{ClientConfig, ServerConfig, pki_types::UnixTime};

use crate::{
    Certificate, Error, Settings, certificate,
    files::Files,
    purpose::{self, Made},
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
    /// Whether these files were refused.
    is_refused: bool,
}

impl std::fmt::Debug for Seen {
    /// Leaves out the files, in which there are keys.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Seen").field("is_refused", &self.is_refused).finish_non_exhaustive()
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
        let seen = Mutex::new(Seen { files, is_refused: false });
        Ok(Identity { settings, current: RwLock::new(Arc::new(made)), seen })
    }

    /// Looks whether the files have changed, and uses what they hold now. A file that is refused is reported once.
    pub fn refresh(&self) -> Refreshed {
        let mut seen = self.seen.lock();
        let files = match Files::read(self.settings.paths()) {
            Ok(files) => files,
            // Missing for a moment, or for good: either way it is told once.
            Err(_) if seen.is_refused && seen.files == Files::default() => return Refreshed::Same,
            Err(error) => {
                *seen = Seen { files: Files::default(), is_refused: true };
                return Refreshed::Refused(error);
            }
        };
        if files == seen.files {
            return Refreshed::Same;
        }
        let made = purpose::make(&self.settings, &files).and_then(|made| self.lasting(made));
        *seen = Seen { files, is_refused: made.is_err() };
        match made {
            Ok(made) => {
                *self.current.write() = Arc::new(made);
                Refreshed::New
            }
            Err(error) => Refreshed::Refused(error),
        }
    }

    /// Refuses an expired certificate in place of one that is valid.
    fn lasting(&self, made: Made) -> Result<Made, Error> {
        let ends = made.own[0].certificate.not_after_s;
        if ends < now_s() && self.expired().is_none() {
            return Err(Error::Expired { path: self.settings.certificate.clone(), at: certificate::written(ends) });
        }
        Ok(made)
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

pub(crate) fn now_s() -> i64 {
    i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX)
}
