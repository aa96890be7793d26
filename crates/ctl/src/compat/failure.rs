//! Failures of commands, with the exit codes that RabbitMQ's tools use for them: those of `sysexits.h`.

use crate::{
    client::Error,
    target::{LOGIN_REFUSED, UNKNOWN_CREDENTIALS},
};

/// Exit code for wrong arguments or options.
pub(crate) const USAGE: u8 = 64;
/// Exit code for an argument whose value is wrong, or that names something that does not exist.
pub(crate) const DATA: u8 = 65;
/// Exit code for a user who does not exist.
pub(crate) const NO_USER: u8 = 67;
/// Exit code for a node that cannot be reached or refuses the request.
pub(crate) const UNAVAILABLE: u8 = 69;
/// Exit code for any other failure.
pub(crate) const SOFTWARE: u8 = 70;
/// Exit code for something that did not happen in time.
pub(crate) const TEMPORARY: u8 = 75;
/// Exit code for credentials that are missing or refused.
pub(crate) const NO_PERMISSION: u8 = 77;

/// Part of the reason that [`tls::why`] gives when a node demands a client certificate.
const CERTIFICATE_REQUIRED: &str = "requires a certificate";

/// Why a command failed: the exit code, and the text for standard error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) code: u8,
    pub(crate) text: String,
    /// The path of the API at which the node found nothing; `None` for other failures.
    pub(crate) missing: Option<String>,
}

pub(crate) type Result<T> = std::result::Result<T, Failure>;

impl Failure {
    /// A failure whose text is printed as it is, without the line `Error:` before it.
    pub(crate) fn plain(code: u8, text: impl Into<String>) -> Self {
        Failure { code, text: text.into(), missing: None }
    }

    pub(crate) fn new(code: u8, text: impl AsRef<str>) -> Self {
        Self::plain(code, format!("Error:\n{}", text.as_ref()))
    }

    pub(crate) fn unavailable(text: impl AsRef<str>) -> Self {
        Self::new(UNAVAILABLE, text)
    }

    /// A failure caused by a wrong argument, option or variable.
    pub(crate) fn usage(text: impl AsRef<str>) -> Self {
        Self::new(USAGE, text)
    }

    pub(crate) fn no_vhost(vhost: &str) -> Self {
        Self::plain(DATA, format!("Virtual host '{vhost}' does not exist"))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match &error {
            Error::Unreachable { node, why } if why.contains(CERTIFICATE_REQUIRED) => Failure::plain(
                UNAVAILABLE,
                format!(
                    "Error: unable to perform an operation on node '{node}': {why}\n\nSet QUORATE_CTL_CERTIFICATE and QUORATE_CTL_KEY to the \
                     files of a client certificate."
                ),
            ),
            Error::Unreachable { node, why } => Failure::plain(
                UNAVAILABLE,
                format!(
                    "Error: unable to perform an operation on node '{node}': {why}\n\nIs the node running, and does it listen on that address? Set \
                     the address with --node host:port or QUORATE_CTL_NODE."
                ),
            ),
            Error::Setting(why) => Failure::usage(why),
            Error::Timeout(node) => {
                Failure::plain(TEMPORARY, format!("Error: operation on node {node} timed out. See --timeout."))
            }
            Error::NoCredentials(data_dir) => Failure::new(
                NO_PERMISSION,
                format!(
                    "there is no token in {data_dir}: set QUORATE_NODE_DATA_DIR to the data directory of the node, or QUORATE_CTL_USER and \
                     QUORATE_CTL_PASSWORD"
                ),
            ),
            Error::Refused(reason) if reason == UNKNOWN_CREDENTIALS => Failure::new(NO_PERMISSION, LOGIN_REFUSED),
            Error::Refused(_) => Failure::new(NO_PERMISSION, error.to_string()),
            Error::NotFound(path) => Failure { missing: Some(path.clone()), ..Failure::unavailable(error.to_string()) },
            Error::Failed { .. } => Failure::unavailable(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_client_certificate_names_its_variable() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::CertificateRequired);
        let why = tls::why(&std::io::Error::other(alert));
        let text = Failure::from(Error::Unreachable { node: "https://b".to_owned(), why }).text;
        assert!(text.contains("QUORATE_CTL_CERTIFICATE") && !text.contains("Is the node running"), "{text}");
    }
}
