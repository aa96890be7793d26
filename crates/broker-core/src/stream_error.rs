//! The errors of operations on streams.

/// The reason why an operation on a stream has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// The stream or super stream does not exist.
    #[error("the stream does not exist")]
    NotFound,
    /// The stream or super stream to be created exists already.
    #[error("the stream exists already")]
    AlreadyExists,
    /// The stream has no leader, or this node cannot tell whether it exists.
    #[error("the stream is not available, try again later")]
    Unavailable,
    /// No majority has answered a change of metadata, which may or may not take effect.
    #[error("no majority of the cluster answered")]
    Undecided,
    /// The client lacks a right.
    #[error("access refused")]
    AccessRefused,
    /// The request is invalid, for this reason.
    #[error("{0}")]
    Invalid(String),
    /// The stream has as many names of publishers and consumers as it may have.
    #[error("the stream has too many names of publishers and consumers")]
    TooManyNames,
    /// The client has a publisher with that id or name already.
    #[error("the publisher exists already")]
    PublisherExists,
    /// The client has no publisher with that id.
    #[error("the publisher does not exist")]
    NoSuchPublisher,
    /// The client has a subscription with that id already.
    #[error("the subscription exists already")]
    SubscriptionExists,
    /// The client has no subscription with that id.
    #[error("the subscription does not exist")]
    NoSuchSubscription,
}
