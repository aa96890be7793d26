//! Attaches and detaches links (part 2, sections 2.6.3 to 2.6.6).

use std::collections::BTreeMap;

use amqp10_codec::{Attach, Detach, Error, condition};
use types::SeqRange;

use super::{
    Fault, Session,
    link::{Link, LinkState, Side},
};
use crate::{DetachCause, Detached, Event, LinkOptions, shared::Shared};

/// The longest name of a link, which is kept until the broker answers. Unit: bytes.
const NAME_BYTES_MAX: usize = 4096;

impl Session {
    pub(super) fn on_attach(&mut self, shared: &mut Shared, attach: Box<Attach>) -> Result<(), Fault> {
        self.check_handle(shared, attach.handle)?;
        let Some(handle) = self.handles.take(self.remote_handle_max) else {
            let description = format!("the client's handle-max of {} allows no further link", self.remote_handle_max);
            return Err(Fault::Session(Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description)));
        };
        let serial = self.next_link;
        self.next_link += 1;
        self.by_handle.insert(attach.handle, serial);
        self.links.insert(serial, Link::new(handle, &attach));
        shared.links += 1;
        match refusal(shared, &attach) {
            Some(error) => self.send_failure(shared, serial, error),
            None => shared.emit(Event::Attach(self.link_id(serial), attach)),
        }
        Ok(())
    }

    /// The specification makes both mistakes with a handle errors of the connection.
    fn check_handle(&self, shared: &Shared, handle: u32) -> Result<(), Fault> {
        let (handle_max, links_max) = (shared.config.handle_max, shared.config.links_max);
        Err(Fault::Connection(if handle > handle_max {
            Error::new(condition::FRAMING_ERROR, format!("handle {handle} is above the handle-max of {handle_max}"))
        } else if self.by_handle.contains_key(&handle) {
            Error::new(condition::HANDLE_IN_USE, format!("another link is attached with handle {handle}"))
        } else if shared.links >= links_max.saturating_mul(2) {
            let description = format!("the client does not detach the links that exceed its limit of {links_max}");
            Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description)
        } else {
            return Ok(());
        }))
    }

    /// Sends the server's `attach`.
    pub(crate) fn accept_link(&mut self, shared: &mut Shared, serial: u64, options: LinkOptions) {
        let Some(link) = self.links.get_mut(&serial) else { return };
        let Some(answer) = link.answer(shared.config.message_bytes_max) else { return };
        let LinkOptions { source, target, capabilities, properties, always_has_credit } = options;
        let answer = Attach { source, target, offered_capabilities: capabilities, properties, ..answer };
        shared.send(self.channel, &answer);
        if link.state != LinkState::Pending {
            return;
        }
        link.state = LinkState::Attached;
        match &mut link.side {
            Side::Incoming(incoming) => {
                incoming.always_has_credit = always_has_credit;
                self.grant_credit(shared, serial);
            }
            Side::Outgoing(outgoing) => {
                outgoing.default_outcome = answer.source.and_then(|source| source.default_outcome);
                if outgoing.has_flow() {
                    self.announce_credit(shared, serial);
                }
            }
        }
    }

    pub(super) fn on_detach(&mut self, shared: &mut Shared, detach: &Detach) -> Result<(), Fault> {
        let serial = self.serial_of(detach.handle)?;
        self.by_handle.remove(&detach.handle);
        if self.links.get(&serial).is_some_and(Link::takes_frames) {
            self.end_link(shared, serial, DetachCause::Client { closed: detach.closed });
        } else {
            self.remove_link(shared, serial);
        }
        Ok(())
    }

    /// Detaches a link with an error. If the client has ended it already, the error goes into the answer.
    pub(crate) fn fail_link(&mut self, shared: &mut Shared, serial: u64, error: Error) {
        if self.links.get(&serial).is_some_and(Link::takes_frames) {
            self.end_link(shared, serial, DetachCause::Server(error.clone()));
            self.send_failure(shared, serial, error);
        } else {
            self.release_link(shared, serial, Some(error));
        }
    }

    /// Answers the client's end of a link.
    pub(crate) fn release_link(&mut self, shared: &mut Shared, serial: u64, error: Option<Error>) {
        let Some(LinkState::Detaching { closed }) = self.links.get(&serial).map(|link| link.state) else { return };
        if let Some(closed) = closed {
            self.send_detach(shared, serial, closed, error);
        }
        self.remove_link(shared, serial);
        self.answer_end(shared);
    }

    /// Ends all links, because the session ends.
    pub(super) fn end_links(&mut self, shared: &mut Shared, cause: &DetachCause) {
        let mut unsettled: BTreeMap<u64, Vec<SeqRange>> = BTreeMap::new();
        for run in self.unsettled.take_of(|_| true) {
            unsettled.entry(run.owner).or_default().push(SeqRange { first: run.value, last: run.last_value() });
        }
        for serial in std::mem::take(&mut self.by_handle).into_values() {
            if self.links.get(&serial).is_some_and(Link::takes_frames) {
                self.report_end(shared, serial, cause.clone(), unsettled.remove(&serial).unwrap_or_default());
            } else {
                self.remove_link(shared, serial);
            }
        }
    }

    fn end_link(&mut self, shared: &mut Shared, serial: u64, cause: DetachCause) {
        let has_unsettled = |link: &Link| matches!(&link.side, Side::Outgoing(outgoing) if outgoing.unsettled > 0);
        let mut unsettled = Vec::new();
        if self.links.get(&serial).is_some_and(has_unsettled) {
            let runs = self.unsettled.take_of(|owner| owner == serial);
            runs.iter().for_each(|run| self.note_taken_back(run));
            unsettled.extend(runs.iter().map(|run| SeqRange { first: run.value, last: run.last_value() }));
        }
        self.report_end(shared, serial, cause, unsettled);
    }

    /// Drops the incomplete messages of a link, and tells the broker that it has ended.
    fn report_end(&mut self, shared: &mut Shared, serial: u64, cause: DetachCause, unsettled: Vec<SeqRange>) {
        let unsent = self.take_backlog_of(serial);
        let Some(link) = self.links.get_mut(&serial) else { return };
        if let Side::Incoming(incoming) = &mut link.side {
            incoming.drop_partial(shared);
        }
        let closed = if let DetachCause::Client { closed } = cause { Some(closed) } else { None };
        link.state = LinkState::Detaching { closed };
        shared.emit(Event::Detached(Detached { link: self.link_id(serial), cause, unsettled, unsent }));
    }

    fn send_failure(&mut self, shared: &mut Shared, serial: u64, error: Error) {
        self.send_detach(shared, serial, true, Some(error));
        if let Some(link) = self.links.get_mut(&serial) {
            link.state = LinkState::Failed;
        }
    }

    /// Sends `detach`, after an `attach` without termini if the link has had no answer.
    fn send_detach(&mut self, shared: &mut Shared, serial: u64, closed: bool, error: Option<Error>) {
        let Some(link) = self.links.get_mut(&serial) else { return };
        if let Some(answer) = link.answer(shared.config.message_bytes_max) {
            shared.send(self.channel, &answer);
        }
        let error = error.map(|error| shared.fitted(error));
        shared.send(self.channel, &Detach { handle: link.handle, closed, error });
    }

    fn remove_link(&mut self, shared: &mut Shared, serial: u64) {
        if let Some(link) = self.links.remove(&serial) {
            self.handles.free(link.handle);
            shared.links -= 1;
        }
    }
}

/// Returns the reason to refuse a link without asking the broker.
fn refusal(shared: &Shared, attach: &Attach) -> Option<Error> {
    let links_max = shared.config.links_max;
    Some(if shared.links > links_max {
        Error::new(
            condition::RESOURCE_LIMIT_EXCEEDED,
            format!("the connection has reached its limit of {links_max} links"),
        )
    } else if attach.name.len() > NAME_BYTES_MAX {
        Error::new(condition::INVALID_FIELD, format!("the name of a link may have at most {NAME_BYTES_MAX} bytes"))
    } else if !attach.unsettled.is_empty() || attach.incomplete_unsettled {
        Error::new(condition::NOT_IMPLEMENTED, "links cannot be resumed; attach without unsettled deliveries")
    } else {
        return None;
    })
}
