//! The ways in which callers may log in over HTTP. `api/caller.rs` enforces them.

use identity::Provider;

/// How users log in to the management UI and the HTTP API. The default allows passwords, and has no single sign-on.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct LoginMethods {
    /// The OpenID providers that the UI offers.
    pub providers: Vec<Provider>,
    /// Hides the UI's password form. This alone does not restrict the API.
    pub hides_password_form: bool,
    /// The only users that may log in with a password; `None`: all users.
    pub password_users: Option<Vec<String>>,
    /// Shows the names and addresses in metrics to everybody.
    pub public_metrics: bool,
    /// A bearer token that shows them, and opens nothing else. Empty: none.
    pub metrics_token: String,
}

impl LoginMethods {
    /// Returns whether a user may log in with a password.
    pub fn allows_password_of(&self, user: &[u8]) -> bool {
        self.password_users.as_ref().is_none_or(|users| users.iter().any(|name| name.as_bytes() == user))
    }

    /// Returns whether the UI asks for a name and a password.
    pub fn shows_password_form(&self) -> bool {
        !self.hides_password_form && self.password_users.as_ref().is_none_or(|users| !users.is_empty())
    }
}

/// Marks a request that may see the names and addresses in metrics.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SeesNames;

/// Marks a request that has come through the Prometheus port.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MetricsPort;
