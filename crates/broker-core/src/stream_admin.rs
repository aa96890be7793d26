//! The types of operators' requests for streams, such as [`Broker::stream_entries`](crate::Broker::stream_entries).

pub use stream::{ConsumerGroup, Entry, EntryKind, EntryPage, Key, Name, NameHash, NameTooLong, StreamState};

/// The reason why an operator's request for a stream has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamAdminError {
    /// There is no stream with that id.
    #[error("the stream does not exist")]
    NoSuchStream,
    /// The stream's leader has not answered. A change may or may not take effect.
    #[error("the stream's leader did not answer, try again later")]
    Unavailable,
    /// The stream has no room for another name.
    #[error("the stream has too many stored offsets and publishing ids: delete some first")]
    TooManyNames,
}
