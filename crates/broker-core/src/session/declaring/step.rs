//! What a channel waits for before its next event, step by step.
//!
//! ```text
//! declare or delete an exchange, bind, unbind:  Change
//! declare a queue:  (Declare | nothing) -> (Create | Inspect) [-> Create] [-> Replace -> Declare -> ...]
//! delete a queue:   Delete -> Unlist
//! subscribe:        Attach         cancel:  Detach [-> Unlist]
//! get:              Get [-> Reread]  purge:   Purge
//! commit:           Commit         browse:  Browse
//! annotate:         Annotate       locate:  Locate
//! whatever names what is not there:  Retry -> ...
//! ```
//! `Retry`, `Change`, `Declare`, `Replace` and `Unlist` wait for metadata, `Commit` for all groups that it concerns,
//! the others for the answer of a queue's group.

use metadata::DeclareQueue;
use queue::{Command, ConsumerOptions, Got};
use types::{ConsumerKey, GroupId, QueueId, ShortStr};

use super::super::{
    Response,
    request::{Annotate, Browse, Call, DeleteQueue, Get, Purge, Settled, Subscribe},
    retry::Retry,
};

/// The size of the bodies in one page of a queue, unless its first is larger. Unit: bytes.
const PAGE_BYTES: u64 = 1024 * 1024;

/// One step of an operation.
#[derive(Debug)]
pub(crate) enum Step {
    /// Changes metadata; then the client gets this answer.
    Change {
        /// `None`: it said no-wait.
        answer: Option<Response>,
    },
    /// Declares a queue in metadata.
    Declare(DeclaringQueue),
    /// Has a queue's machine make it.
    Create(DeclaringQueue, Place),
    /// Asks for a queue's depth.
    Inspect(DeclaringQueue, Place),
    /// Waits for the metadata barrier, before a queue is made that its machine lacks.
    Verify(DeclaringQueue, Place),
    /// Removes a queue from metadata that its machine has ended, to declare it anew.
    Replace(DeclaringQueue),
    /// Deletes a queue.
    Delete(Deleting),
    /// Removes a queue from metadata that its machine has deleted; then the client gets this answer.
    Unlist {
        /// `None`: it said no-wait.
        answer: Option<Response>,
        /// The queue's name, when nobody knows whether this was what deleted it.
        in_doubt: Option<ShortStr>,
    },
    /// Attaches a consumer to its queue.
    Attach {
        /// Its number.
        number: u32,
        /// Its queue.
        place: Place,
        /// The queue's name.
        name: ShortStr,
        /// Its wishes.
        options: ConsumerOptions,
        /// The messages that its queue is to give it; `None`: all.
        selector: Option<Box<queue::Selector>>,
        /// What the client said.
        consume: Box<Subscribe>,
    },
    /// Detaches a consumer from its queue.
    Detach(Detaching),
    /// Fetches a message.
    Get(Getting),
    /// Asks for the record of a fetched message that came without it, because its body is being repaired or lost.
    Reread(Getting, Got),
    /// Reads a page of a queue.
    Browse(Place, Browse),
    /// Fetches the record of a held message, to store it again with annotations.
    Annotate(Place, Annotate),
    /// Finds the positions of held messages.
    Locate(Place, Settled),
    /// Waits for the state queue, or for its declaration.
    State(crate::session::state::Asked),
    /// Makes sure that this node knows of everything, then tries again what it did not find.
    Retry(Box<Retry>),
    /// Commits a transaction.
    Commit,
    /// It is done; the client gets this answer when it is its turn.
    Done(Option<Response>),
    /// Empties a queue.
    Purge {
        /// Which.
        place: Place,
        /// The queue's name.
        name: ShortStr,
        /// Whether the client wants no answer.
        no_wait: bool,
        /// Whether it was emptied before, with the answer lost.
        is_again: bool,
    },
}

/// A queue and its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The queue.
    pub(crate) queue: QueueId,
    /// The group that has it.
    pub(crate) group: GroupId,
}

impl Place {
    /// Returns the place of a queue that a reply of the metadata has found in that group.
    pub(crate) fn of(machine: &metadata::Machine, queue: QueueId, group: GroupId) -> Self {
        Place { queue, group: machine.queue_by_id(queue).map_or(group, metadata::Queue::address) }
    }
}

/// A declaration of a queue in progress.
#[derive(Clone, Debug)]
pub(crate) struct DeclaringQueue {
    /// The queue's name.
    pub(crate) name: ShortStr,
    /// Whether the client wants no answer.
    pub(crate) no_wait: bool,
    /// What is declared; `None`: the queue must be there (passive).
    pub(crate) command: Option<Box<DeclareQueue>>,
    /// Whether metadata has the queue by this very declaration.
    pub(crate) is_new: bool,
}

/// A deletion of a queue in progress.
#[derive(Clone, Debug)]
pub(crate) struct Deleting {
    /// The queue.
    pub(crate) place: Place,
    /// Its name.
    pub(crate) name: ShortStr,
    /// Only when it has no consumers.
    pub(crate) if_unused: bool,
    /// Only when it has no messages.
    pub(crate) if_empty: bool,
    /// Whether the client wants no answer.
    pub(crate) no_wait: bool,
    /// Whether it was tried before, with the answer lost.
    pub(crate) is_again: bool,
}

/// A get in progress.
#[derive(Clone, Debug)]
pub(crate) struct Getting {
    /// The queue.
    pub(crate) place: Place,
    /// Its name.
    pub(crate) name: ShortStr,
    /// Set if the message is settled at once.
    pub(crate) no_ack: bool,
    /// Set if the answer to an earlier attempt was lost. The message of that attempt was given back.
    pub(crate) is_again: bool,
    /// The number of attempts that have found only messages without labels.
    pub(crate) label_waits: u8,
}

/// A cancellation of a consumer in progress.
#[derive(Debug)]
pub(crate) struct Detaching {
    /// The consumer's number.
    pub(crate) number: u32,
    /// Its queue.
    pub(crate) place: Place,
    /// What the client gets then.
    pub(crate) answer: Option<Response>,
}

impl Step {
    /// Returns the command that gives a new consumer its lease.
    pub(crate) fn lease(&self) -> Option<(GroupId, Command)> {
        let Step::Attach { number, place, consume, .. } = self else { return None };
        consume.lease.map(|lease| {
            (
                place.group,
                Command::Lease {
                    queue: place.queue,
                    number: *number,
                    ms: lease.ms,
                    evicts: lease.evicts,
                    holder: lease.holder,
                },
            )
        })
    }

    /// Returns whether it is the commit of a transaction.
    pub(crate) fn is_commit(&self) -> bool {
        matches!(self, Step::Commit)
    }

    /// Describes what could not be done, for errors.
    pub(crate) fn description(&self, vhost: &ShortStr) -> String {
        let (verb, name) = match self {
            Step::Attach { name, .. } | Step::Get(Getting { name, .. }) | Step::Reread(Getting { name, .. }, _) => {
                ("consuming from", name)
            }
            Step::Browse(_, Browse { queue, .. }) => ("browsing", queue),
            Step::Annotate(..) => return "failed annotating a message".to_owned(),
            Step::State(_) => return format!("failed using queue '{}' in vhost '{vhost}'", metadata::STATE_QUEUE),
            Step::Locate(..) => return "failed locating messages".to_owned(),
            Step::Purge { name, .. } => ("purging", name),
            Step::Delete(Deleting { name, .. }) => ("deleting", name),
            Step::Declare(DeclaringQueue { name, .. })
            | Step::Create(DeclaringQueue { name, .. }, _)
            | Step::Inspect(DeclaringQueue { name, .. }, _)
            | Step::Verify(DeclaringQueue { name, .. }, _)
            | Step::Replace(DeclaringQueue { name, .. }) => ("declaring", name),
            Step::Detach(_) => return "failed cancelling a consumer".to_owned(),
            Step::Retry(_) => return "failed looking up a resource".to_owned(),
            Step::Commit => return "failed committing a transaction".to_owned(),
            Step::Change { .. } | Step::Unlist { .. } | Step::Done(_) => return "failed changing metadata".to_owned(),
        };
        format!("failed {verb} queue '{name}' in vhost '{vhost}'")
    }

    /// Returns the call that is to be tried again when the queue's group does not have it: it may have been deleted
    /// and declared anew, of which this node has not heard yet. What was done, with the answer lost, is not done to
    /// another queue of that name as well.
    pub(crate) fn may_miss(&self) -> Option<Call> {
        Some(match self {
            Step::Attach { name, consume, .. } => {
                Call::Subscribe(Subscribe { queue: name.clone(), ..Subscribe::clone(consume) })
            }
            Step::Get(Getting { name, no_ack, .. }) => Call::Get(Get { queue: name.clone(), no_ack: *no_ack }),
            Step::Purge { name, no_wait, is_again: false, .. } => {
                Call::Purge(Purge { queue: name.clone(), no_wait: *no_wait })
            }
            Step::Delete(Deleting { name, if_unused, if_empty, no_wait, is_again: false, .. }) => {
                Call::DeleteQueue(DeleteQueue {
                    queue: name.clone(),
                    if_unused: *if_unused,
                    if_empty: *if_empty,
                    no_wait: *no_wait,
                })
            }
            _ => return None,
        })
    }

    /// Returns the command that this step waits for, and to whom it goes; `None` for steps that wait for something
    /// else, and for `Create`, whose command metadata has to be asked for.
    pub(super) fn command(&self) -> Option<(GroupId, Command)> {
        let (place, command) = match self {
            Step::Change { .. }
            | Step::Declare(_)
            | Step::Create(..)
            | Step::State(_)
            | Step::Verify(..)
            | Step::Replace(_)
            | Step::Retry(_)
            | Step::Commit
            | Step::Done(_)
            | Step::Unlist { .. } => {
                return None;
            }
            Step::Inspect(_, place) => (place, Command::Inspect { queue: place.queue }),
            Step::Delete(Deleting { place, if_unused, if_empty, .. }) => {
                let (if_unused, if_empty) = (*if_unused, *if_empty);
                (place, Command::DeleteQueue { queue: place.queue, if_unused, if_empty })
            }
            Step::Attach { number, place, options, selector: Some(selector), .. } => {
                let selector = selector.clone();
                (place, Command::AttachSelective { queue: place.queue, number: *number, options: *options, selector })
            }
            Step::Attach { number, place, options, .. } => {
                (place, Command::Attach { queue: place.queue, number: *number, options: *options })
            }
            Step::Detach(Detaching { number, place, .. }) => {
                (place, Command::Detach { queue: place.queue, number: *number })
            }
            // Held until the client was sent it, also when it needs no ack.
            Step::Get(Getting { place, .. }) => (place, Command::Get { queue: place.queue, no_ack: false }),
            Step::Reread(Getting { place, .. }, got) => {
                (place, Command::PeekHeld { queue: place.queue, number: ConsumerKey::GET, seq: got.seq })
            }
            Step::Browse(place, Browse { from, .. }) => {
                (place, Command::Peek { queue: place.queue, from: *from, bytes_max: PAGE_BYTES })
            }
            Step::Annotate(place, Annotate { consumer, seq, .. }) => {
                (place, Command::PeekHeld { queue: place.queue, number: *consumer, seq: *seq })
            }
            Step::Locate(place, Settled { consumer, range, .. }) => {
                (place, Command::Locate { queue: place.queue, number: *consumer, range: *range })
            }
            // A second purge would drop messages that came after the first. If the queue exists, the first has succeeded.
            Step::Purge { place, is_again: true, .. } => (place, Command::Inspect { queue: place.queue }),
            Step::Purge { place, .. } => (place, Command::Purge { queue: place.queue }),
        };
        Some((place.group, command))
    }
}
