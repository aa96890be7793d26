//! The reasons for which a login is refused. They go to the log; the client is not told which one applies.

use types::ShortStr;

use super::logins::GUESSING_PERIOD;

/// The reason why a login or a new secret is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoginError {
    #[error("mechanism {0} is not offered")]
    UnknownMechanism(ShortStr),
    /// The response does not have the mechanism's form. Holds the parser's message.
    #[error("{0}")]
    Malformed(String),
    #[error("the user name is longer than 255 bytes")]
    NameTooLong,
    #[error("user '{0}' does not exist")]
    NoSuchUser(ShortStr),
    #[error("user '{0}' can only connect via localhost")]
    NotLocal(ShortStr),
    #[error("the default password works only via localhost: give the user another one")]
    DefaultPassword,
    #[error("the password is empty, which is never accepted")]
    EmptyPassword,
    #[error("user '{0}' has no password and can only log in with a certificate")]
    NoPassword(ShortStr),
    #[error("the password of user '{0}' is wrong")]
    WrongPassword(ShortStr),
    #[error("the password of user '{0}' has just been changed")]
    PasswordChanged(ShortStr),
    #[error(
        "too many wrong passwords for user '{0}' from this address, new passwords are refused for {seconds} seconds",
        seconds = GUESSING_PERIOD.as_secs()
    )]
    TooManyGuesses(ShortStr),
    #[error("the password of user '{0}' was set when SCRAM-SHA-256 was not offered, set it again to use it")]
    NoScramVerifier(ShortStr),
    #[error("the proof is wrong")]
    WrongProof,
    #[error("anonymous login is not set up: set auth.anonymous_user")]
    NoAnonymousUser,
    #[error("the connection has no TLS, so there is no certificate")]
    NoTls,
    #[error("the client presented no certificate")]
    NoCertificate,
    #[error("the certificate of '{0}' has no name of the kind set in auth.certificate_login_from")]
    NoCertificateName(String),
    #[error("the name in the certificate of '{0}' is too long")]
    CertificateNameTooLong(String),
    /// Holds the protocol's explanation.
    #[error("{0}")]
    UnknownKey(String),
    /// Holds the back ends' own reasons.
    #[error("{0}")]
    RefusedByBackends(String),
    #[error("user '{name}' of back end '{backend}' {problem}")]
    BackendUser { name: ShortStr, backend: String, problem: &'static str },
    #[error("the new secret belongs to user '{name}' of back end '{backend}'")]
    OtherUser { name: ShortStr, backend: String },
    /// The internal users' reason, and the back ends'.
    #[error("{0}; {1}")]
    Both(Box<LoginError>, Box<LoginError>),
}

impl LoginError {
    pub(crate) fn malformed(error: impl std::error::Error) -> Self {
        LoginError::Malformed(error.to_string())
    }
}
