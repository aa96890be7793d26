//! The mechanism SCRAM-SHA-256. Its last message is the server's, which is sent as a further challenge, since
//! the protocols have no room for it elsewhere. The client's response to it is empty.

use std::time::Instant;

use auth::{ScramExchange, ScramFirst, ScramVerifier};
use bytes::Bytes;

use super::{Client, ClientEvent, login::User};
use crate::services::{
    LoginError,
    logins::{Attempt, Verdict},
};

/// How far the exchange is.
#[derive(Debug)]
pub(crate) enum Scram {
    /// The client has been sent the challenge.
    Challenged(Box<ScramExchange>),
    /// The client knows the password, and is shown that the server does, too.
    Proved,
}

impl Client {
    /// Challenges a client that has named its user, whether there is such a user or not.
    pub(super) fn begin_scram(&mut self, response: &[u8]) {
        let first = match ScramFirst::parse(response) {
            Ok(first) => first,
            Err(error) => return self.end_login(Err(LoginError::malformed(error))),
        };
        self.claim(&first.user);
        let salt = self.services.scram_salt(&first.user);
        let stored = self.services.attempt(first.user.clone(), Bytes::new(), self.peer.ip()).stored;
        let verifier = stored.as_ref().and_then(|hash| ScramVerifier::of_hash(&hash.salted));
        let (exchange, challenge) = first.challenge(verifier.unwrap_or_else(|| ScramVerifier::of_nobody(&salt)));
        if let Some(login) = &mut self.login {
            login.stored = stored;
            login.scram = Some(Scram::Challenged(Box::new(exchange)));
        }
        self.emit(ClientEvent::Challenge(challenge));
    }

    /// Goes on with a client's answer.
    pub(super) fn continue_scram(&mut self, scram: Scram, response: &[u8]) {
        let Some(login) = &mut self.login else { return };
        let (user, stored, from) = (login.claimed.clone(), login.stored.clone(), self.peer.ip());
        let Scram::Challenged(exchange) = scram else {
            // The password may have been changed meanwhile, or the user deleted.
            let admitted = self.services.admit_proved(&user, stored.as_ref(), from);
            return self.end_login(admitted.map(|user| User::of(&user)));
        };
        let attempt = Attempt { from, user, password: Bytes::copy_from_slice(response), stored };
        let mut malformed = None;
        let check = || {
            exchange.check(response).unwrap_or_else(|error| {
                malformed = Some(LoginError::malformed(error));
                None
            })
        };
        match self.services.logins().check_proof(&attempt, Instant::now(), check) {
            Ok(signature) => {
                login.scram = Some(Scram::Proved);
                self.emit(ClientEvent::Challenge(signature));
            }
            Err(verdict) => {
                let why = malformed.unwrap_or_else(|| self.why_unproved(&attempt, verdict));
                self.end_login(Err(why));
            }
        }
    }

    fn why_unproved(&self, attempt: &Attempt, verdict: Verdict) -> LoginError {
        let Attempt { from, user, stored, .. } = attempt;
        let has_verifier = stored.as_ref().is_none_or(|hash| ScramVerifier::of_hash(&hash.salted).is_some());
        if let Err(why) = self.services.admit(user, *from) {
            return why;
        }
        if verdict == Verdict::Wrong && !has_verifier {
            return LoginError::NoScramVerifier(user.clone());
        }
        let refused = self.services.admit_checked(user, stored.as_ref(), *from, verdict).err();
        refused.unwrap_or(LoginError::WrongProof)
    }
}
