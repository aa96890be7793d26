//! The frames for a client, with their error codes counted.

use std::ops::{Deref, DerefMut};

use stream_codec::{Answer, Call, Code, Output};

use crate::metrics;

/// An [`Output`] whose methods that take a code also count it.
#[derive(Debug, Default)]
pub(crate) struct CountedOutput(Output);

impl CountedOutput {
    pub(crate) fn answer(&mut self, call: Call, outcome: Result<Answer, Code>) {
        self.0.answer(call, outcome.inspect_err(|code| metrics::sent(*code)));
    }

    pub(crate) fn confirm(&mut self, publisher: u8, ids: &[u64], outcome: Result<(), Code>) {
        self.0.confirm(publisher, ids, outcome.inspect_err(|code| metrics::sent(*code)));
    }

    pub(crate) fn challenge(&mut self, call: Call, challenge: &[u8]) {
        metrics::sent(Code::SASL_CHALLENGE);
        self.0.challenge(call, challenge);
    }

    pub(crate) fn refuse_credit(&mut self, subscription: u8, code: Code) {
        metrics::sent(code);
        self.0.refuse_credit(subscription, code);
    }

    pub(crate) fn close(&mut self, code: Code, reason: &[u8]) {
        metrics::sent(code);
        self.0.close(code, reason);
    }
}

impl Deref for CountedOutput {
    type Target = Output;

    fn deref(&self) -> &Output {
        &self.0
    }
}

impl DerefMut for CountedOutput {
    fn deref_mut(&mut self) -> &mut Output {
        &mut self.0
    }
}
