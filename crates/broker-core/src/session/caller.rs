//! The request that a session acts on, as failures name it.

use super::request::RequestKind;

/// The kind of a request, and the operation that carries it out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Caller {
    /// `None` for work that no request has caused.
    pub(crate) request: Option<RequestKind>,
    /// Zero for work that is no operation.
    pub(crate) operation: u64,
}

impl Caller {
    /// A publish, which is no operation.
    pub(crate) const PUBLISH: Caller = Caller { request: Some(RequestKind::Publish), operation: 0 };
}
