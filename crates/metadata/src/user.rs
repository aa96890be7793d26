//! Users, their password hashes, their permissions and their limits.

use std::fmt;

use bytes::Bytes;
use types::ShortStr;

use crate::UserLimits;

/// The algorithm with which a password was hashed. RabbitMQ can import and export all of them but the last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum HashAlgorithm {
    /// `rabbit_password_hashing_sha256`, the default.
    #[default]
    Sha256,
    /// `rabbit_password_hashing_sha512`.
    Sha512,
    /// `rabbit_password_hashing_md5`, of users that were created before RabbitMQ 3.6.
    Md5,
    /// `argon2id`.
    Argon2id,
}

/// A salted hash of a password.
#[derive(Clone, PartialEq, Eq)]
pub struct PasswordHash {
    /// The algorithm of the digest.
    pub algorithm: HashAlgorithm,
    /// In RabbitMQ's format: four bytes of salt, then the digest of salt and password. With argon2id a text that tells
    /// salt, digest and cost; the machine does not read it.
    pub salted: Bytes,
}

/// A user who can log in, with everything but the permissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The login name.
    pub name: ShortStr,
    /// Hash of the user's password. `None`: no password is accepted (certificates may still be).
    pub password: Option<PasswordHash>,
    /// The user's tags: `administrator`, `monitoring`, `policymaker`, `management`, `impersonator`, or others, which
    /// have no meaning here.
    pub tags: Vec<ShortStr>,
    /// The user's limits.
    pub limits: UserLimits,
}

/// What a user may do in a vhost: three regular expressions, each for the names of exchanges and queues.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Permissions {
    /// Names of what the user may create and delete.
    pub configure: String,
    /// Names of what the user may publish to, and use as destination of a binding.
    pub write: String,
    /// Names of what the user may consume from, and use as source of a binding.
    pub read: String,
}

/// What a user may do with the routing keys of a topic exchange: regular expressions that may contain `{username}`,
/// `{vhost}` and `{client_id}`. A user without topic permissions for an exchange may use all routing keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicPermissions {
    /// Routing keys with which the user may publish.
    pub write: String,
    /// Routing keys with which the user may bind.
    pub read: String,
}

impl User {
    /// Returns whether the user has that tag.
    pub fn has_tag(&self, tag: &str) -> bool {
        self.tags.iter().any(|t| t == tag)
    }
}

impl Permissions {
    /// Returns permissions that allow everything.
    pub fn full() -> Self {
        Permissions { configure: ".*".to_owned(), write: ".*".to_owned(), read: ".*".to_owned() }
    }
}

impl fmt::Debug for PasswordHash {
    /// Writes everything but the hash, which is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordHash").field("algorithm", &self.algorithm).finish_non_exhaustive()
    }
}
