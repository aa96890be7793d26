//! TLS for clients and between nodes: reads certificates, keys, authorities and revocation lists from files, and reads
//! them anew when the files change.
//!
//! An [`Identity`] is made from [`Settings`]. Whoever accepts or opens a connection asks it for the configuration of
//! that moment ([`Identity::server`], [`Identity::client`]), so that new certificates count for new connections and no
//! connection ends because of them. [`why`] puts a failed handshake into words. Command line tools read the same kinds
//! of files with [`client_config`]. [`SecretKeys`] come from shared secrets instead of files.
//!
//! Architecture invariant: this crate knows files and rustls, and nothing of AMQP, HTTP or the cluster.

mod certificate;
mod client;
mod distinguished_name;
mod error;
mod files;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod identity;
mod lenient;
mod login;
pub mod metrics;
mod pem;
mod purpose;
mod revocation;
mod roots;
mod secret;
mod server_keys;
mod settings;
mod signed;
mod stream;
mod trust;
mod verifiers;
mod version1;
mod words;

pub use certificate::{Certificate, Name};
pub use client::{ServerTrust, client_config};
pub use error::Error;
pub use identity::{Expiring, Identity, Refreshed};
pub use lenient::AnyServer;
pub use login::{LoginFrom, UnknownPart};
pub use secret::{Fingerprint, SecretKeys, Unproven};
pub use settings::{ClientCertificates, Purpose, Settings, VersionMin};
pub use stream::{HANDSHAKE_TIME_MAX, Secured, Stream, accept, accept_raw, connect, is_tls};
pub use words::why;
