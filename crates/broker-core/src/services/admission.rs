//! Which user a client may be once it has shown who it is: the same for every way to log in, and the reasons for the
//! log, which the client is not told.

use std::net::IpAddr;

use bytes::Bytes;
use metadata::{PasswordHash, User};
use types::ShortStr;

use super::{
    LoginError, Services,
    logins::{Attempt, Verdict},
};

impl Services {
    /// Returns what is to be checked when somebody says to be that user and has this password.
    pub(crate) fn attempt(&self, user: ShortStr, password: Bytes, from: IpAddr) -> Attempt {
        let stored = self.metadata().read().user(user.as_bytes()).and_then(|user| user.password.clone());
        Attempt { from, user, password, stored }
    }

    /// Refuses the default password from another machine, whoever claims it.
    ///
    /// # Errors
    /// The reason for the log.
    pub(crate) fn refuse_default_password(&self, password: &[u8], is_local: bool) -> Result<(), LoginError> {
        if !is_local && self.config().loopback_users.has_password(password) {
            return Err(LoginError::DefaultPassword);
        }
        Ok(())
    }

    /// Returns the user who has shown who they are, if there is such a user and may come from that address.
    ///
    /// # Errors
    /// The reason why not.
    pub(crate) fn admit(&self, name: &ShortStr, from: IpAddr) -> Result<User, LoginError> {
        let user = self.metadata().read().user(name.as_bytes()).cloned();
        let user = user.ok_or_else(|| LoginError::NoSuchUser(name.clone()))?;
        match self.config().loopback_users.allows(name.as_bytes(), from) {
            true => Ok(user),
            false => Err(LoginError::NotLocal(name.clone())),
        }
    }

    /// Returns the user who has shown to know the password with the hash `stored`.
    ///
    /// # Errors
    /// The reason why the user is refused.
    pub(crate) fn admit_proved(
        &self,
        name: &ShortStr,
        stored: Option<&PasswordHash>,
        from: IpAddr,
    ) -> Result<User, LoginError> {
        let user = self.admit(name, from)?;
        match user.password.as_ref() == stored {
            true => Ok(user),
            false => Err(LoginError::PasswordChanged(name.clone())),
        }
    }

    /// Returns the user whose password was checked, against the hash `stored`.
    ///
    /// # Errors
    /// The reason why the user is refused.
    pub(crate) fn admit_checked(
        &self,
        name: &ShortStr,
        stored: Option<&PasswordHash>,
        from: IpAddr,
        verdict: Verdict,
    ) -> Result<User, LoginError> {
        self.admit(name, from)?;
        match (verdict, stored) {
            (Verdict::TooMany, _) => Err(LoginError::TooManyGuesses(name.clone())),
            (Verdict::Right(_), _) => self.admit_proved(name, stored, from),
            (Verdict::Wrong, None) => Err(LoginError::NoPassword(name.clone())),
            (Verdict::Wrong, Some(_)) => Err(LoginError::WrongPassword(name.clone())),
        }
    }
}
