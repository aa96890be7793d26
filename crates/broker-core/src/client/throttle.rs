//! Decides whether a client may publish, declare or connect now, given the alarms and its quotas.

use std::{sync::Arc, time::Duration};

use metadata::{Creator, Measure, Tenant};
use queue::STORED_OVERHEAD;
use tokio::time::Instant;
use types::{QueueId, ShortStr};

use super::{Client, ClientEvent};
use crate::{
    Failure, Holding,
    services::{
        mailbox::Mail,
        quotas::{Account, Cost, Room, Ticket},
    },
};

/// How much of a client that is held back is read, to find acknowledgements behind its publishes. Unit: bytes.
const READ_AHEAD: usize = 256 * 1024;

/// The longest time between two attempts: a limit, or this node's share of it, may change meanwhile.
const RETRY_MAX: Duration = Duration::from_millis(200);

/// The time between two attempts while stored bytes are being measured.
const RETRY_MEASURING: Duration = Duration::from_millis(25);

/// A connection that would wait longer for the connection rate is refused, since its handshake would time out.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(5);

/// The time between two declarations of a client whose virtual host takes most of the node's memory.
const DECLARE_PAUSE: Duration = Duration::from_millis(100);

/// A client's quotas, and what holds it back.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    accounts: Vec<Arc<Account>>,
    /// The version of the quotas at which the accounts were looked up.
    version: u64,
    /// Why it is blocked, as it was last told.
    reason: Option<ShortStr>,
    is_over_quota: bool,
    uses_credit_under_alarm: bool,
    has_consumed: bool,
    has_transactions: bool,
    /// Set while its virtual host takes most of the node's memory, and that is short.
    is_held_for_memory: bool,
    /// When it may declare again meanwhile.
    declares_at: Option<Instant>,
    /// When the next [`Mail::Admit`] comes.
    retry_at: Option<Instant>,
    /// The virtual host that it waits to open.
    opening: Option<Box<(ShortStr, Reservation)>>,
    /// When it closed its socket.
    gone_at: Option<Instant>,
}

/// What one request has taken from the rates: nothing yet, or all, with the tickets that it still waits for.
#[derive(Debug, Default)]
pub(super) struct Reservation(Option<Vec<Ticket>>);

/// The answer to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Pass,
    /// It is slowed. Mail comes when it may ask again.
    Later,
    Alarm,
    QuotaFull,
}

impl Client {
    /// Returns whether an alarm or a quota blocks or slows the client.
    pub fn is_held_back(&self) -> bool {
        self.is_blocked || self.held_back_bytes() > 0
    }

    /// Returns whether the client's socket may be read. That of a client that is held back is read a little further.
    pub fn may_read(&self) -> bool {
        let is_leaving = self.is_gone() && self.held_back_bytes() == 0;
        let has_room = self.held_back_bytes() + self.listing.holdings.get(Holding::Input) < READ_AHEAD;
        !self.is_over_limit() && (!self.is_held_back() || has_room || is_leaving)
    }

    /// Returns whether a [`Gate`](super::Gate) may be offered more.
    pub fn may_read_ahead(&self) -> bool {
        self.held_back_bytes() < READ_AHEAD
    }

    /// Returns why the client is blocked, if it is.
    pub fn block_reason(&self) -> Option<&ShortStr> {
        self.throttle.reason.as_ref()
    }

    /// Lets the client publish under an alarm, for a protocol that withholds further credit by itself.
    pub fn use_credit_under_alarm(&mut self) {
        self.throttle.uses_credit_under_alarm = true;
    }

    /// Notes that the client uses transactions. If it also consumes, a full quota leaves it some room.
    pub fn note_transaction(&mut self) {
        if !std::mem::replace(&mut self.throttle.has_transactions, true) && self.throttle.is_over_quota {
            self.follow_blocks();
        }
    }

    /// Notes that the client takes messages from a queue.
    pub(crate) fn note_consumer(&mut self) {
        self.throttle.has_consumed = true;
    }

    fn is_transacted_worker(&self) -> bool {
        self.throttle.has_consumed && self.throttle.has_transactions
    }

    /// Notes that the client has closed its socket, though input may be left. It then waits for no block to end.
    pub fn note_gone(&mut self) {
        if self.is_gone() {
            return;
        }
        self.throttle.gone_at = Some(Instant::now());
        if self.is_held_back() {
            self.mailbox.push(Mail::Admit);
        }
    }

    /// Returns whether the client has closed its socket.
    pub fn is_gone(&self) -> bool {
        self.throttle.gone_at.is_some()
    }

    /// Returns whether the client has been gone for a while, and a rate still holds its last requests back.
    pub(crate) fn is_long_gone(&self) -> bool {
        self.held_back_bytes() > 0 && self.throttle.gone_at.is_some_and(|at| at.elapsed() >= Duration::from_secs(1))
    }

    /// Returns what a publish has taken from the rates, since the client had no right to it.
    pub(crate) fn refund_publish(&self, bytes: usize) {
        for account in &self.throttle.accounts {
            account.refund(&[(Measure::PublishRate, 1), (Measure::PublishByteRate, wide(bytes))]);
        }
    }

    /// Returns whether its protocol limits publishers by credit.
    pub(crate) fn uses_credit(&self) -> bool {
        self.throttle.uses_credit_under_alarm
    }

    #[inline]
    pub(super) fn held_back_bytes(&self) -> usize {
        self.listing.holdings.get(Holding::HeldBack)
    }

    /// Returns whether a publish passes without a look at its size.
    #[inline]
    pub(super) fn is_unrestricted(&self) -> bool {
        self.has_published
            && !self.is_held_back()
            && !self.has_quotas()
            && self.throttle.version == self.services.quotas().version()
    }

    #[inline]
    pub(crate) fn has_quotas(&self) -> bool {
        !self.throttle.accounts.is_empty()
    }

    /// Returns whether a quota limits its exchanges or bindings.
    pub(crate) fn has_object_quotas(&self) -> bool {
        self.throttle.accounts.iter().any(|account| account.counts_objects())
    }

    pub(crate) fn has_rate(&mut self, measure: Measure) -> bool {
        self.follow_quotas();
        self.throttle.accounts.iter().any(|account| account.has_rate(measure))
    }

    /// Returns the client as the creator of exchanges and bindings.
    pub(crate) fn creator(&self) -> Creator {
        Creator { user: self.user_name(), connection: Some(self.id) }
    }

    /// Returns how much its open transactions may hold. A commit does not wait for a quota, so they have to fit it.
    pub fn transaction_bytes_max(&self) -> usize {
        let quotas = self.throttle.accounts.iter().filter_map(|account| usize::try_from(account.storage_limit()?).ok());
        quotas.fold(self.services.config().transaction_bytes_max, usize::min)
    }

    /// Returns how many bytes of a message's properties count like its body. Headers would otherwise evade a storage quota.
    #[inline]
    pub fn charged_property_bytes(&self, bytes: usize) -> usize {
        /// Ordinary messages keep the size that they have in RabbitMQ.
        const FREE_BYTES: usize = 128;
        let is_charged =
            bytes > FREE_BYTES && self.throttle.accounts.iter().any(|account| account.storage_limit().is_some());
        if is_charged { bytes - FREE_BYTES } else { 0 }
    }

    /// Notes the queues that a message with a body of this size goes to. Its first copy was counted when it passed.
    pub(crate) fn note_stored(&self, bytes: usize, queues: &[QueueId]) {
        let copies = wide(queues.len().saturating_sub(1));
        for account in &self.throttle.accounts {
            account.store(copies * (wide(bytes) + STORED_OVERHEAD), queues.iter().copied());
        }
    }

    /// Counts the bytes by which a stored message grows. Its consumer must not wait, so at a full quota they come from the
    /// allowance.
    ///
    /// # Errors
    /// When the allowance is used up.
    pub(crate) fn admit_growth(&self, bytes: usize, queue: QueueId) -> Result<(), Failure> {
        if bytes == 0 {
            return Ok(());
        }
        for account in &self.throttle.accounts {
            if !account.excuse(wide(bytes)) {
                let reason = account.block_reason(false).unwrap_or_default();
                return Err(Failure::precondition(format!("cannot store the message's annotations: {reason}")));
            }
            account.store(wide(bytes), std::iter::once(queue));
        }
        Ok(())
    }

    /// Blocks or unblocks a client that publishes, and tells it.
    pub(crate) fn follow_blocks(&mut self) {
        if !self.has_published {
            return;
        }
        self.follow_quotas();
        let of_quota =
            self.throttle.accounts.iter().find_map(|account| account.block_reason(self.is_transacted_worker()));
        self.throttle.is_over_quota = of_quota.is_some();
        if self.throttle.is_over_quota {
            self.retry_in(RETRY_MAX);
        }
        let of_memory = self.services.pressure().block_reason(&self.vhost);
        self.throttle.is_held_for_memory = of_memory.is_some();
        let reason = self.services.alarm().or(of_quota).or(of_memory);
        if reason == self.throttle.reason {
            return;
        }
        self.is_blocked = reason.is_some();
        self.throttle.reason.clone_from(&reason);
        self.listing.note_block(reason.clone());

        self.emit(reason.map_or(ClientEvent::Unblocked, ClientEvent::Blocked));
    }

    pub(super) fn admit_publish(&mut self, messages: usize, bytes: usize, reservation: &mut Reservation) -> Verdict {
        // An alarm blocks a client only once it has published.
        let is_first = !self.has_published;
        self.note_publisher();
        self.follow_quotas();
        let has_room =
            self.throttle.accounts.iter().all(|account| account.room(self.is_transacted_worker()) == Room::Free);
        if has_room == self.throttle.is_over_quota {
            self.follow_blocks();
        }
        if self.throttle.is_over_quota {
            return Verdict::QuotaFull;
        }
        let is_blocked = self.is_blocked && !self.throttle.uses_credit_under_alarm;
        if is_blocked && !(is_first && self.services.excuse_first(bytes, self.throttle.is_held_for_memory)) {
            return Verdict::Alarm;
        }
        if !has_room {
            self.retry_in(RETRY_MEASURING);
            return Verdict::Later;
        }
        let (messages, bytes) = (wide(messages), wide(bytes));
        let verdict = self.pay(&[(Measure::PublishRate, messages), (Measure::PublishByteRate, bytes)], reservation);
        if verdict == Verdict::Pass {
            for account in &self.throttle.accounts {
                account.store(bytes + messages * STORED_OVERHEAD, std::iter::empty());
            }
        }
        verdict
    }

    pub(super) fn admit_declarations(&mut self, count: usize, reservation: &mut Reservation) -> Verdict {
        self.follow_quotas();
        if self.services.pressure().block_reason(&self.vhost).is_some() {
            let now = Instant::now();
            if let Some(at) = self.throttle.declares_at.filter(|at| *at > now) {
                self.retry_in(at - now);
                return Verdict::Later;
            }
            self.throttle.declares_at = Some(now + DECLARE_PAUSE);
        }
        self.pay(&[(Measure::DeclareRate, wide(count))], reservation)
    }

    /// Lets a publish pass in spite of a block. All clients share the allowance, so reconnecting gains nothing.
    pub(super) fn excuse(&self, bytes: usize) -> bool {
        self.throttle.accounts.iter().all(|account| account.excuse(wide(bytes)))
            && self.services.excuse(bytes, self.throttle.is_held_for_memory)
    }

    /// Returns whether the connection rates let the client open a virtual host now. If not, that is tried again.
    pub(super) fn admit_connection(&mut self, vhost: &ShortStr) -> Result<bool, Failure> {
        self.look_up_accounts(vhost);
        if self.is_of_api {
            return Ok(true);
        }
        let mut reservation = self.throttle.opening.take().map(|opening| opening.1).unwrap_or_default();
        let is_swamped = |account: &&Arc<Account>| account.next_wait(Measure::ConnectionRate) > Some(CONNECT_WAIT_MAX);
        if reservation.0.is_none()
            && let Some(account) = self.throttle.accounts.iter().find(is_swamped)
        {
            return Err(Failure::overload(format!(
                "connection refused: the limit max-connection-rate of {} is reached, try again later",
                account.tenant
            )));
        }
        if self.pay(&[(Measure::ConnectionRate, 1)], &mut reservation) == Verdict::Pass {
            return Ok(true);
        }
        self.throttle.opening = Some(Box::new((vhost.compact(), reservation)));
        Ok(false)
    }

    /// Acts on [`Mail::Admit`].
    pub(super) fn retry_admission(&mut self) {
        self.throttle.retry_at.take_if(|at| *at <= Instant::now());
        self.follow_blocks();
        if let Some(vhost) = self.throttle.opening.as_ref().map(|opening| opening.0.clone())
            && !self.is_closed
        {
            self.open(&vhost, self.tuning);
        }
    }

    /// Has [`Mail::Admit`] come after about `wait`, unless one comes earlier.
    pub(crate) fn retry_in(&mut self, wait: Duration) {
        /// The first client to ask takes all tokens that have gathered, so clients must not wake in a fixed order.
        const JITTER_MS: u64 = 8;
        let earliest = Instant::now() + wait.min(RETRY_MAX);
        if self.throttle.retry_at.is_some_and(|at| at <= earliest + Duration::from_millis(JITTER_MS)) {
            return;
        }
        let at = earliest + Duration::from_millis(rand::random_range(1..=JITTER_MS));
        self.throttle.retry_at = Some(at);
        self.mail_later(async move {
            tokio::time::sleep_until(at).await;
            Mail::Admit
        });
    }

    fn pay(&mut self, cost: Cost<'_>, reservation: &mut Reservation) -> Verdict {
        let now = Instant::now();
        let mut tickets = reservation.0.take().unwrap_or_else(|| {
            let mut tickets = Vec::new();
            self.throttle.accounts.iter().for_each(|account| account.charge(cost, now, &mut tickets));
            tickets
        });
        let Some(wait) = tickets.iter_mut().filter_map(|ticket| ticket.wait(now)).max() else { return Verdict::Pass };
        reservation.0 = Some(tickets);
        self.retry_in(wait);
        Verdict::Later
    }

    /// Looks up its accounts again if a quota has changed.
    pub(crate) fn follow_quotas(&mut self) {
        if self.throttle.version != self.services.quotas().version() {
            self.look_up_accounts(&self.vhost.clone());
        }
    }

    fn look_up_accounts(&mut self, vhost: &ShortStr) {
        let quotas = self.services.quotas();
        let tenants = [Tenant::Vhost(vhost.clone()), Tenant::User(self.user_name())];
        self.throttle.version = quotas.version();
        let earlier = std::mem::take(&mut self.throttle.accounts);
        self.throttle.accounts = quotas.accounts(self.id, tenants, &earlier);
        for account in earlier.iter().filter(|old| !self.throttle.accounts.iter().any(|new| Arc::ptr_eq(old, new))) {
            account.close_if_own();
        }
    }
}

fn wide(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}
