//! Logins through other services: issuers of OAuth 2.0 tokens, Keystone, LDAP, and RabbitMQ's HTTP back end (ADR 0049).
//!
//! A [`Chain`] is made from the text of its settings. It turns a name and a secret into a [`Login`], which has an
//! [`Identity`] and tells when that changes, expires or is revoked. A [`Provider`] is where users of the management
//! UI get their tokens.
//!
//! Architecture invariant: no caller's thread waits for another service, and each back end has its own bounds on
//! threads and memory. This crate knows nothing of the cluster or of its own users.

mod cache;
mod chain;
mod client;
mod files;
mod grants;
mod http;
mod keystone;
mod ldap;
mod login;
pub mod metrics;
mod oauth2;
mod rights;
mod service;
mod settings;
mod sign_in;
mod token;
mod values;

pub use chain::Chain;
pub use keystone::notifications::SuspectLogins;
pub use login::{Change, Identity, Login};
pub use rights::Question;
pub use sign_in::{Provider, ProviderMetadata, SignInError, SignInSettings};

/// The reason why a back end has not said yes. It is for the log, and never holds a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Error {
    /// The back end has said no.
    #[error("refuses: {0}")]
    Refused(String),
    /// The back end has said nothing that can be used.
    #[error("is unavailable: {0}")]
    Unavailable(String),
}

fn refused(why: impl Into<String>) -> Error {
    Error::Refused(why.into())
}

/// Returns the time by which tokens expire. Unit: seconds since 1970.
fn now_s() -> u64 {
    jsonwebtoken::get_current_timestamp()
}
