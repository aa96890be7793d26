//! Copies the login cache from node to node (ADR 0077).
//!
//! A question is a [`LoginCursor`] and a public key. The answer is [`UNCHANGED`], or an [envelope](super::envelope) with
//! the next cursor and a page of fingerprints, each with its remaining lifetime in seconds. Numbers are big-endian.

use std::time::{Duration, Instant};

use auth::Fingerprint;
use aws_lc_rs::error::Unspecified;
use bytes::{Buf, BufMut, Bytes, TryGetError};
use replication::AskError;

use super::{Logins, cache::LIFETIME, envelope::OneTimeKey};

/// How often the logins of connected clients are renewed. The rest of [`LIFETIME`] remains when their node fails.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// The most fingerprints in an answer, and the most that are changed while logins wait for the lock.
const PAGE_LEN: usize = 2048;
/// The answer when nothing has changed after the cursor.
const UNCHANGED: &[u8] = b"unchanged";

/// The position up to which another node's login cache has been copied. The default is its beginning.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoginCursor {
    cache_id: u64,
    change: u64,
}

/// The reason why cached logins could not be copied.
#[derive(Debug, thiserror::Error)]
pub enum LoginSharingError {
    /// The other node did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// A question or an answer is too short.
    #[error("the message is truncated")]
    Truncated(#[from] TryGetError),
    /// A key or a ciphertext is invalid.
    #[error("the message has an invalid key or ciphertext")]
    Encryption(#[from] Unspecified),
}

impl LoginCursor {
    fn encode(self) -> Vec<u8> {
        [self.cache_id.to_be_bytes(), self.change.to_be_bytes()].concat()
    }

    fn decode(input: &mut &[u8]) -> Result<Self, TryGetError> {
        Ok(LoginCursor { cache_id: input.try_get_u64()?, change: input.try_get_u64()? })
    }
}

impl Logins {
    /// Answers another node's question for the changes of this node's cache.
    pub(crate) fn share(&self, mut question: &[u8], now: Instant) -> Result<Bytes, LoginSharingError> {
        let cursor = LoginCursor::decode(&mut question)?;
        let recipient = question;
        let after = if cursor.cache_id == self.cache_id { cursor.change } else { 0 };
        let page: Vec<_> = self.state.lock().cache.changed_after(after).take(PAGE_LEN).collect();
        let Some((_, last)) = page.last() else { return Ok(Bytes::from_static(UNCHANGED)) };
        let mut content = LoginCursor { cache_id: self.cache_id, change: last.change }.encode();
        for (who, entry) in page {
            content.put_slice(&who.to_bytes());
            content.put_u64(entry.expires.saturating_duration_since(now).as_secs());
        }
        Ok(OneTimeKey::generate()?.seal(recipient, content)?.into())
    }

    /// Copies the changes of another node's cache. The cursor advances with each page, so the future may be dropped.
    ///
    /// Lifetimes count from `now`, which is before the answers, so passing an entry back and forth cannot prolong it.
    pub(crate) async fn learn<F: Future<Output = Result<Bytes, AskError>>>(
        &self,
        cursor: &mut LoginCursor,
        now: Instant,
        mut ask: impl FnMut(Vec<u8>) -> F,
    ) -> Result<(), LoginSharingError> {
        loop {
            let key = OneTimeKey::generate()?;
            let mut question = cursor.encode();
            question.put_slice(key.public());
            let answer = ask(question).await?;
            if answer == UNCHANGED {
                return Ok(());
            }
            let content = key.open(&answer)?;
            let mut content = &content[..];
            let next = LoginCursor::decode(&mut content)?;
            let count = self.add_page(content, now)?;
            *cursor = next;
            if count < PAGE_LEN {
                return Ok(());
            }
        }
    }

    /// Removes expired logins, and renews those of connected clients when that is due.
    pub(crate) async fn maintain(&self, now: Instant) {
        self.state.lock().cache.remove_expired(now, PAGE_LEN);
        for page in self.due_for_renewal(now).chunks(PAGE_LEN) {
            for who in page {
                self.state.lock().cache.keep_until(*who, now + LIFETIME);
            }
            tokio::task::yield_now().await;
        }
    }

    fn due_for_renewal(&self, now: Instant) -> Vec<Fingerprint> {
        let mut state = self.state.lock();
        if state.next_renewal.is_some_and(|due| now < due) {
            return Vec::new();
        }
        state.next_renewal = Some(now + RENEWAL_INTERVAL);
        state.connected.keys().copied().collect()
    }

    /// Caches the fingerprints of an answer, and returns their number.
    fn add_page(&self, mut page: &[u8], now: Instant) -> Result<usize, TryGetError> {
        let mut state = self.state.lock();
        let mut count = 0;
        while !page.is_empty() && count < PAGE_LEN {
            let mut who = [0; 32];
            page.try_copy_to_slice(&mut who)?;
            let lifetime = Duration::from_secs(page.try_get_u64()?).min(LIFETIME);
            if !lifetime.is_zero() {
                state.cache.keep_until(Fingerprint::from_bytes(who), now + lifetime);
            }
            count += 1;
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests;
