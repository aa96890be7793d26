//! Puts the state of a running link into words.

use super::Pump;
use crate::{State, end::Outcome, spec::Source, window::Obstacle};

impl Pump<'_> {
    pub(super) fn report(&mut self) {
        let (state, reason) = self.state();
        let suffix = if self.has_given_up() { "; reconnect-delay is 0, so restart the shovel" } else { "" };
        self.control.report(state, reason.map(|reason| reason + suffix));
        let (mut activity, progress) = (self.control.activity.lock(), &self.saver.progress);
        (activity.forwarded, activity.pending) = (self.forwarded, self.window.len());
        (activity.remaining, activity.next_offset) = (progress.remaining, progress.next_offset);
        let reader = self.source.get();
        activity.is_drained = reader.as_ref().is_some_and(|reader| reader.is_drained());
        activity.shared_connection = reader.as_ref().and_then(|reader| reader.source.end.shared_connection());
        let has_length = progress.next_offset.is_none() && !matches!(self.link.spec.source, Source::Address(_));
        activity.backlog = reader
            .filter(|reader| has_length && reader.source.is_stream != Some(true))
            .map(|reader| reader.source.length);
    }

    fn state(&mut self) -> (State, Option<String>) {
        let failure = match (self.window.obstacle(), &self.destination.error, &self.source.error) {
            (Some(Obstacle { outcome: Outcome::Refused(why), message, .. }), ..) => {
                Some(format!("{message} cannot pass: {why}"))
            }
            (_, Some(error), _) => Some(format!("destination: {error}")),
            (Some(Obstacle { outcome: Outcome::Unroutable, message, .. }), ..) => {
                Some(format!("no queue of the destination takes {message}: declare or bind one"))
            }
            (_, _, error) => error.as_ref().map(|error| format!("source: {error}")),
        };
        let is_waiting = self.awaits_room() && self.headroom.had_room() == Some(false) && !self.link.spec.is_on_demand;
        let lacks_room = is_waiting || (self.headroom.is_full() && !self.window.is_empty());
        let is_reading = self.source.get().is_some_and(|reader| reader.is_accepted || !reader.is_subscribed);
        match (failure, &self.alarm, self.window.obstacle().is_some()) {
            (Some(failure), ..) => (State::Failed, Some(failure)),
            (_, Some(alarm), _) => (State::Blocked, Some(format!("the destination blocks publishers: {alarm}"))),
            (.., true) => (
                State::Blocked,
                Some("the destination rejects messages: a queue is full, or has no majority".to_owned()),
            ),
            _ if lacks_room => {
                (State::Blocked, Some("the destination queue has no room within its length limit".to_owned()))
            }
            _ if is_reading && self.destination.get().is_some() => (State::Running, None),
            // It stays as it is until it is known whether the new connection works.
            _ => {
                let activity = self.control.activity.lock();
                (activity.state, activity.reason.clone())
            }
        }
    }
}
