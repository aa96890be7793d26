//! What all exchanges that a message visits share: the properties read so far, random numbers, whether the route can
//! be cached, and when to pause.

use std::cell::{Cell, OnceCell};

use types::{FieldTable, ShortStr};

use crate::{hash::mix, message::Message, routes::Routes};

/// Looking a name up takes about as long as visiting this many nodes of a trie. Unit: steps.
pub(crate) const LOOKUP_STEPS: usize = 8;

/// How far the visit of one exchange has come.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit {
    /// How many of the message's keys were looked up.
    pub(crate) keys_done: usize,
    /// How many destinations were found before the visit.
    pub(crate) found_before: usize,
}

/// Where a walk has paused, and what it knew then.
#[derive(Debug)]
pub(crate) struct Pause {
    pub(crate) exchange: ShortStr,
    pub(crate) visit: Visit,
    draws: u64,
    only_key: bool,
}

impl Visit {
    /// A visit that begins now.
    pub(crate) fn new(routes: &Routes) -> Self {
        Visit { keys_done: 0, found_before: routes.found() }
    }
}

/// The state of routing one message.
pub(crate) struct Walk<'m> {
    pub(crate) message: &'m Message<'m>,
    headers: OnceCell<Option<FieldTable>>,
    asks_for_delay: OnceCell<bool>,
    may_be_kept: OnceCell<bool>,
    draws: Cell<u64>,
    only_key: Cell<bool>,
    /// The walk pauses when [`Routes::steps`] has reached this.
    pub(crate) steps_end: usize,
}

impl<'m> Walk<'m> {
    pub(crate) fn new(message: &'m Message<'m>, steps_end: usize) -> Self {
        let only_key = Cell::new(message.more_keys.is_empty());
        Walk {
            message,
            headers: OnceCell::new(),
            asks_for_delay: OnceCell::new(),
            may_be_kept: OnceCell::new(),
            draws: Cell::new(message.random),
            only_key,
            steps_end,
        }
    }

    /// Returns whether the walk has taken the steps that it may.
    pub(crate) fn must_pause(&self, routes: &Routes) -> bool {
        routes.steps() >= self.steps_end
    }

    pub(crate) fn pause(&self, exchange: ShortStr, visit: Visit) -> Pause {
        Pause { exchange, visit, draws: self.draws.get(), only_key: self.only_key.get() }
    }

    pub(crate) fn resume(&self, pause: &Pause) {
        self.draws.set(pause.draws);
        self.only_key.set(pause.only_key);
    }

    /// Looks up the keys that a visit has left, at least one. Returns whether all are done.
    pub(crate) fn look_up_keys(
        &self,
        visit: &mut Visit,
        routes: &mut Routes,
        look_up: impl Fn(&[u8], &mut Routes),
    ) -> bool {
        for key in self.message.keys_after(visit.keys_done) {
            routes.count(LOOKUP_STEPS + key.len() / 2);
            look_up(key, routes);
            visit.keys_done += 1;
            if self.must_pause(routes) {
                break;
            }
        }
        visit.keys_done > self.message.more_keys.len()
    }

    /// Whether an exchange that delays messages is to delay this one.
    pub(crate) fn asks_for_delay(&self) -> bool {
        self.depends_on_more_than_the_key();
        *self.asks_for_delay.get_or_init(|| self.message.properties.asks_for_delay())
    }

    /// Whether an exchange that keeps a history may keep this message.
    pub(crate) fn may_be_kept(&self) -> bool {
        self.depends_on_more_than_the_key();
        *self.may_be_kept.get_or_init(|| self.message.properties.may_be_kept())
    }

    /// The message's headers, which are read when they are first asked for.
    pub(crate) fn headers(&self) -> Option<&FieldTable> {
        self.depends_on_more_than_the_key();
        self.headers.get_or_init(|| self.message.properties.headers()).as_ref()
    }

    /// Returns evenly distributed bits, different ones for each call.
    pub(crate) fn draw(&self) -> u64 {
        self.depends_on_more_than_the_key();
        // The increment of SplitMix64.
        self.draws.set(self.draws.get().wrapping_add(0x9e37_79b9_7f4a_7c15));
        mix(self.draws.get())
    }

    /// Notes that another message with the same routing key may go elsewhere.
    pub(crate) fn depends_on_more_than_the_key(&self) {
        self.only_key.set(false);
    }

    /// Whether all messages with this routing key go where this one goes.
    pub(crate) fn depends_on_the_key_only(&self) -> bool {
        self.only_key.get()
    }
}
