//! How many messages a queue may give a consumer ahead of its acks.

/// Credit of a consumer without prefetch limit before its first message. Few, since they may be large.
const CREDIT_FIRST: u64 = 128;
/// What the messages may weigh that a consumer without prefetch limit has credit for. Enough for a gigabit link over a
/// commit's latency of some 20 ms. Unit: bytes.
const CREDIT_BYTES: u64 = 2 * 1024 * 1024;
/// Bounds of the credit in messages, however small or large they are.
const CREDIT_MIN: u64 = 4;
const CREDIT_MAX: u64 = 4096;

/// Credit of a consumer whose limit is not its queue's business: it has none, or one that may change while it is there.
#[derive(Debug)]
pub(crate) struct CreditWindow {
    /// The greatest sequence number that may come.
    granted: u64,
    /// The greatest that was sent to the client.
    sent: u64,
    /// Usual size of a message. Unit: bytes.
    message_bytes: u64,
}

/// Returns the smaller of a consumer's prefetch and its channel's, of which zero means no limit.
pub(crate) fn tightest(own: u32, shared: u16) -> u32 {
    match (own, u32::from(shared)) {
        (0, limit) | (limit, 0) => limit,
        (own, shared) => own.min(shared),
    }
}

impl CreditWindow {
    /// Makes the credit that a consumer is attached with whose client may hold `limit` messages; zero means no limit.
    pub(crate) fn new(limit: u32) -> Self {
        let credit = CreditWindow { granted: CREDIT_FIRST, sent: 0, message_bytes: 0 };
        if limit == 0 { credit } else { CreditWindow { granted: limit.into(), ..credit } }
    }

    /// Returns the greatest sequence number that may come now.
    pub(crate) fn granted(&self) -> u64 {
        self.granted
    }

    /// Notes that a message was sent to the client. Returns whether it is time to grant more.
    pub(crate) fn sent(&mut self, seq: u64, bytes: usize) -> bool {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        // A moving average over some eight messages.
        self.message_bytes = if self.sent == 0 { bytes } else { (self.message_bytes * 7).saturating_add(bytes) / 8 };
        self.sent = self.sent.max(seq);
        self.granted.saturating_sub(self.sent) <= self.window() / 2
    }

    /// Notes that deliveries up to this one will not come. Returns whether it is time to grant more.
    pub(crate) fn passed(&mut self, seq: u64) -> bool {
        self.sent = self.sent.max(seq);
        self.granted.saturating_sub(self.sent) <= self.window() / 2
    }

    /// Grants what may come now where nothing but its size limits it.
    pub(crate) fn grant(&mut self) -> Option<u64> {
        self.raise_to(self.sent + self.window())
    }

    /// Grants more, if it is more. What comes beyond a limit that was lowered waits in the session.
    pub(crate) fn raise_to(&mut self, up_to: u64) -> Option<u64> {
        (up_to > self.granted).then(|| {
            self.granted = up_to;
            up_to
        })
    }

    /// Notes that the queue takes back the credit above a number.
    pub(crate) fn lower_to(&mut self, up_to: u64) {
        self.granted = self.granted.min(up_to);
    }

    fn window(&self) -> u64 {
        (CREDIT_BYTES / self.message_bytes.max(1)).clamp(CREDIT_MIN, CREDIT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credit_is_granted_when_half_of_it_was_sent() {
        let mut window = CreditWindow::new(0);
        let due: Vec<u64> = (1..=CREDIT_FIRST).filter(|seq| window.sent(*seq, 16 * 1024)).collect();
        assert_eq!(due.first(), Some(&(CREDIT_FIRST / 2)));
        assert_eq!(window.grant(), Some(CREDIT_FIRST * 2));
        assert_eq!(window.grant(), None);
    }

    #[test]
    fn credit_follows_the_size_of_messages() {
        let mut window = CreditWindow::new(0);
        window.sent(1, 100);
        assert_eq!(window.grant(), Some(1 + CREDIT_MAX));
        let mut window = CreditWindow::new(0);
        for seq in 1..=CREDIT_FIRST {
            window.sent(seq, 10 << 20);
        }
        assert_eq!(window.grant(), Some(CREDIT_FIRST + CREDIT_MIN));
    }
}
