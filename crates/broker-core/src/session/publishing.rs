//! The publishing part of a channel: finds where messages go, gives them to the groups, and answers for each of them.
//!
//! It owns the cached routes, the confirms that are due, the open transaction, and the messages whose queue was not
//! there. Consumers and declarations are none of its business.

mod confirms;
mod find_route;
mod missing_queue;
mod publish;
mod route_cache;
mod transaction;

use std::{collections::BTreeMap, sync::Arc};

use self::find_route::Paused;
pub(crate) use self::{
    confirms::{Fate, SharedConfirms},
    find_route::Routed,
    missing_queue::{CommitAnswer, Found, MissingQueue},
    publish::{Taken, Until},
    route_cache::RouteCache,
    transaction::{Part, Transaction},
};
use crate::message::route::Route;

/// What a channel knows of the messages that its client publishes.
#[derive(Debug, Default)]
pub(crate) struct Publishing {
    routes: RouteCache,
    /// The route that was looked up last. The next one shares its memory if it is equal.
    last_route: Option<Arc<Route>>,
    /// How far routing has come with the channel's next message.
    paused: Option<Box<Paused>>,
    /// Whether the last message had a wide route, so that the next may take long.
    was_wide: bool,
    confirms: SharedConfirms,
    /// What the open transaction has gathered.
    pub(crate) transaction: Option<Box<Transaction>>,
    /// `None` until any queue drops duplicates.
    keys: Option<Box<crate::services::deduplicating::keys::KeyFinder>>,
    /// Messages whose queue was not there, by the operation that finds out what became of it.
    pub(crate) missing_queues: BTreeMap<u64, MissingQueue>,
}

impl Publishing {
    /// Completes the records of confirms that messages of this batch share: the batch is about to be submitted.
    pub(crate) fn seal(&mut self) {
        self.confirms.seal();
    }
}
