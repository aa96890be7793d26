//! The sessions of a connection share one [time slice](crate::time_slice). Those that have more to do wait for the next.

use std::{collections::VecDeque, sync::Arc};

use telemetry::TaskKind;

use super::{Connection, Protocol, order::Session, shared::Shared};
use crate::{
    services::mailbox::{Address, Mail},
    time_slice::TimeSlice,
};

/// The time slices of one connection.
#[derive(Debug, Default)]
pub(crate) struct TimeSlices {
    /// It ends with the batch.
    pub(super) current: TimeSlice,
    /// Each session is here at most once.
    waiting: VecDeque<Address>,
    /// Set while a task is about to send [`Mail::NextSlice`], so that the connection starts no second one.
    is_scheduled: bool,
}

impl Shared {
    /// Has a session continue when other tasks have run.
    pub(super) fn await_slice(&mut self, session: Address) {
        self.time_slices.waiting.push_back(session);
        self.schedule_slice();
    }

    pub(super) fn schedule_slice(&mut self) {
        let has_work = !self.time_slices.waiting.is_empty() || self.selection.is_some() || self.recheck.is_paused;
        if self.time_slices.is_scheduled || !has_work {
            return;
        }
        self.time_slices.is_scheduled = true;
        let mailbox = Arc::clone(&self.client.mailbox);
        telemetry::spawn(TaskKind::Background, "next-time-slice", async move {
            tokio::task::yield_now().await;
            mailbox.push(Mail::NextSlice);
        });
    }
}

impl Connection {
    /// Lets the waiting sessions continue, one after the other, until the slice is over.
    pub(super) fn next_slice(&mut self, protocol: &mut impl Protocol) {
        self.shared.time_slices.current = TimeSlice::default();
        for _ in 0..self.shared.time_slices.waiting.len() {
            let Some(to) = self.shared.time_slices.waiting.pop_front() else { break };
            self.with_channel(protocol, to, Session::unpause);
            if self.shared.time_slices.current.is_over() {
                break;
            }
        }
        if !self.held_mails.is_empty() {
            // A slice of its own, or busy sessions would starve it.
            self.shared.time_slices.current = TimeSlice::default();
            self.resume_mail(protocol);
        }
        if self.shared.recheck.is_paused {
            self.continue_recheck(protocol);
        }
        self.shared.time_slices.is_scheduled = false;
        self.shared.schedule_slice();
    }
}
