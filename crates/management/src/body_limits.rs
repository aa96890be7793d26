//! The largest request bodies, by kind of route.

/// Largest body of a request, unless its route has another limit. Unit: bytes.
pub(crate) const REQUEST_BODY_BYTES_MAX: usize = 256 * 1024;
/// Largest document of definitions. Unit: bytes.
pub(crate) const DEFINITIONS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Largest request that publishes a message: the largest message in base64, and its properties. Unit: bytes.
pub(crate) const PUBLISH_BYTES_MAX: usize = 24 * 1024 * 1024;
/// The largest body of a request that restores messages. Unit: bytes.
pub const RESTORE_BYTES_MAX: usize = 32 * 1024 * 1024;
