//! Checks who a client is and what it may do: SASL login data, password hashes, permissions on exchanges and queues,
//! topic permissions.
//!
//! To check a login, [`Mechanism::parse`] finds the SASL mechanism, [`parse_plain`] or [`amqplain_credentials`] reads
//! the user's name and password, and [`check_password`] compares the password with the stored hash. [`Grants`] and
//! [`TopicGrants`] then say what the user may do.
//!
//! Architecture invariant: no IO and no state of the cluster; users, hashes and permissions are arguments. What was
//! compiled from them (regular expressions) may be kept here, and nothing else.

mod argon2id;
mod credentials;
mod fingerprint;
mod hash;
mod loopback;
mod mechanism;
mod pattern;
mod permission;
mod scram;
mod spelling;
pub mod text;
mod topic;
pub mod url;
mod variables;
pub mod wildcard;

pub use credentials::{
    CHALLENGE, Credentials, SaslError, amqplain_credentials, challenged_password, parse_plain, user_name,
};
pub use fingerprint::{Fingerprint, FingerprintKey};
pub use hash::{
    Algorithm, HashError, check_login, check_password, decode_hash, encode_hash, hash_password,
    hash_password_for_scram, hash_with_salt,
};
pub use loopback::{DEFAULT_PASSWORD, LoopbackUsers, is_relayed};
pub use mechanism::{Mechanism, UnknownMechanism};
pub use pattern::{Pattern, PatternCache, PatternError};
pub use permission::{Access, Grants, Kind};
pub use scram::{SCRAM_SALT_LEN, ScramExchange, ScramFirst, ScramVerifier, scram_salt};
pub use spelling::Spelling;
pub use topic::{TopicContext, TopicGrants, check_topic_pattern};
pub use variables::{Variables, with_literal};
