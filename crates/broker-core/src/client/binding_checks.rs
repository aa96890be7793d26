//! Checks a reader's rights to the bindings of a queue, one page at a time (ADR 0067).
//!
//! A queue may have any number of bindings. So a request yields between pages, and a connection remembers how far it has come.

use std::{collections::BTreeMap, time::Duration};

use auth::{Access, Kind};
use metadata::{BindingCursor, subscriptions};
use tokio::time::Instant;
use types::{QueueId, ShortStr};

use super::Client;
use crate::{
    Failure,
    services::subscriptions::{Bindings, PAGE_BINDINGS, Reader},
};

/// How long a result counts. A login back end may change its answers without notice.
const RESULT_LIFETIME: Duration = Duration::from_secs(5);
/// How long an unfinished check may wait for a back end before it starts again.
const PROGRESS_LIFETIME: Duration = Duration::from_secs(60);

/// One connection's checks of queues that have more than a page of bindings.
#[derive(Debug, Default)]
pub(crate) struct BindingChecks {
    progress: BTreeMap<Key, Progress>,
    pause: Pause,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Pause {
    #[default]
    Forbidden,
    Allowed,
    Taken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    queue: QueueId,
    bindings: Bindings,
    /// A recheck assumes the answers that a back end has yet to give, so its result counts for no new request.
    is_recheck: bool,
}

#[derive(Debug)]
struct Progress {
    /// The sum of the versions of this client's rights and of a subscription's bindings. Other queues need no version of their
    /// bindings, since a user's own binding is checked when it is made.
    version: u64,
    expires_at: Instant,
    /// The version of all users' rights at the last page. A result needs it unchanged, since the client hears of a change
    /// only by mail. An unfinished check does not, or other users' changes could keep it from ever ending.
    access: u64,
    /// The first binding that is not known to be allowed; `None` if all are.
    next: Option<BindingCursor>,
}

impl BindingChecks {
    /// Lets the checks of the next request fail after one page. [`BindingChecks::take_pause`] has to follow it.
    pub(crate) fn allow_pause(&mut self) {
        self.pause = Pause::Allowed;
    }

    /// Returns true if the request has failed only to yield, and has to be repeated.
    pub(crate) fn take_pause(&mut self) -> bool {
        std::mem::take(&mut self.pause) == Pause::Taken
    }

    fn get(&self, key: Key, version: u64) -> Option<&Progress> {
        self.progress.get(&key).filter(|known| known.version == version && Instant::now() < known.expires_at)
    }

    fn record(&mut self, key: Key, version: u64, access: u64, next: Option<BindingCursor>) {
        let now = Instant::now();
        let lifetime = if next.is_some() { PROGRESS_LIFETIME } else { RESULT_LIFETIME };
        self.progress.retain(|_, known| now < known.expires_at);
        self.progress.insert(key, Progress { version, access, expires_at: now + lifetime, next });
    }
}

impl Client {
    /// Checks a new binding of a queue that the client consumes from, without waiting for a back end.
    pub(crate) fn recheck_binding(&mut self, queue: &ShortStr, binding: &BindingCursor) -> Result<(), Failure> {
        if self.skips_bindings(queue) {
            return Ok(());
        }
        self.set_rechecking(true);
        let checked = self.check_page(queue, Bindings::ToRead, Some(binding.clone()), 1);
        self.set_rechecking(false);
        checked.map(drop)
    }

    /// Refuses with 403 unless the user may read a queue and the topics of these bindings.
    pub(super) fn check_queue(&mut self, name: &ShortStr, bindings: Bindings) -> Result<(), Failure> {
        self.check(Access::Read, Kind::Queue, name)?;
        if self.skips_bindings(name) {
            return Ok(());
        }
        let queue = self.services.metadata().read().queue(self.vhost.as_bytes(), name.as_bytes()).map(|queue| queue.id);
        let is_recheck = self.external.as_ref().is_some_and(|external| external.is_rechecking);
        let key = Key { queue: queue.unwrap_or_default(), bindings, is_recheck };
        let version = self.rights_version + self.services.access().bindings_version(key.queue);
        let mut from = match self.binding_checks.get(key, version) {
            Some(Progress { next: None, access, .. }) if *access == self.services.access().version() => return Ok(()),
            Some(Progress { next, .. }) => next.clone(),
            None => None,
        };
        loop {
            let is_first = from.is_none();
            from = self.check_page(name, bindings, from, PAGE_BINDINGS)?;
            if is_first && from.is_none() {
                return Ok(());
            }
            self.binding_checks.record(key, version, self.services.access().version(), from.clone());
            if from.is_none() {
                return Ok(());
            }
            if self.binding_checks.pause == Pause::Allowed {
                self.binding_checks.pause = Pause::Taken;
                return Err(Failure::access_refused(format!("the bindings of queue '{name}' are still being checked")));
            }
        }
    }

    pub(super) fn skips_bindings(&self, queue: &ShortStr) -> bool {
        // An MQTT client checks each message of its session.
        self.has_all_rights || (self.client_id.is_some() && subscriptions::is_session(queue.as_bytes()))
    }

    /// Checks some bindings, and returns the position of the next one.
    fn check_page(
        &mut self,
        queue: &ShortStr,
        bindings: Bindings,
        from: Option<BindingCursor>,
        count: usize,
    ) -> Result<Option<BindingCursor>, Failure> {
        let is_external = self.external.as_ref().is_some_and(|external| !external.identity.has_internal_rights());
        let reader = Reader { user: &self.user_name(), vhost: &self.vhost, is_external };
        let page = self.services.subscribed_rights(reader, queue, bindings, from, count);
        match self.check_all(&page.questions) {
            Ok(()) => Ok(page.next),
            Err(failure) => {
                Err(Failure::access_refused(format!("{}, and queue '{queue}' subscribes to it", failure.text)))
            }
        }
    }
}
