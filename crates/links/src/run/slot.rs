//! An end that is opened again, with back-off, whenever it fails.

use std::time::Duration;

use replication::BoxFuture;
use tokio::time::{Instant, sleep_until};

use super::Link;
use crate::end::{End, Error};

/// The delay doubles this many times, but not beyond [`DELAY_MAX`].
const DOUBLINGS_MAX: u32 = 3;
const DELAY_MAX: Duration = Duration::from_secs(30);

/// An end with the state that lives as long as it is open.
pub(super) trait Side: Sized + Send + 'static {
    fn open(link: Link) -> BoxFuture<Result<Self, Error>>;
    fn end(&mut self) -> &mut End;
    fn into_end(self) -> End;
}

pub(super) struct Slot<T> {
    state: State<T>,
    /// The number of failures since it last worked.
    pub(super) failures: u32,
    /// The reason why it is not open.
    pub(super) error: Option<Error>,
}

enum State<T> {
    Opening(BoxFuture<Result<T, Error>>),
    Open(T, Instant),
}

impl Side for End {
    fn open(link: Link) -> BoxFuture<Result<Self, Error>> {
        Box::pin(crate::setup::open_destination(link))
    }

    fn end(&mut self) -> &mut End {
        self
    }

    fn into_end(self) -> End {
        self
    }
}

impl<T: Side> Slot<T> {
    pub(super) fn new(link: &Link) -> Self {
        Slot { state: State::Opening(T::open(link.clone())), failures: 0, error: None }
    }

    pub(super) fn get(&mut self) -> Option<&mut T> {
        if let State::Open(side, _) = &mut self.state { Some(side) } else { None }
    }

    /// Waits until it is opened, or as [`End::progress`] does. An error has to be followed by [`Slot::reopen`] or
    /// [`Slot::fail`]. Cancel safe.
    pub(super) async fn progress(&mut self, has_room: bool) -> Result<(), Error> {
        match &mut self.state {
            State::Open(side, _) => return side.end().progress(has_room).await,
            State::Opening(opening) => self.state = State::Open(opening.await?, Instant::now()),
        }
        self.error = None;
        Ok(())
    }

    /// Opens it again after the link's delay.
    pub(super) fn fail(&mut self, link: &Link, error: Error) {
        if matches!(&self.state, State::Open(_, since) if since.elapsed() > DELAY_MAX) {
            self.failures = 0;
        }
        let first = link.spec.reconnect_delay.unwrap_or(DELAY_MAX);
        let delay = (first * 2_u32.pow(self.failures.min(DOUBLINGS_MAX))).min(DELAY_MAX.max(first));
        (self.failures, self.error) = (self.failures.saturating_add(1), Some(error));
        crate::metrics::failures(link.id.kind).increment(1);
        // Links that have failed together do not all come back at once.
        self.reopen(link, delay.mul_f64(rand::random_range(0.8..1.0)));
    }

    pub(super) fn reopen(&mut self, link: &Link, delay: Duration) {
        let (closing, at, opening) = (self.close(), Instant::now() + delay, T::open(link.clone()));
        self.state = State::Opening(Box::pin(async move {
            closing.await;
            sleep_until(at).await;
            opening.await
        }));
    }

    pub(super) fn close(&mut self) -> BoxFuture<()> {
        match std::mem::replace(&mut self.state, State::Opening(Box::pin(std::future::pending()))) {
            State::Open(side, _) => Box::pin(side.into_end().close()),
            State::Opening(_) => Box::pin(async {}),
        }
    }
}
