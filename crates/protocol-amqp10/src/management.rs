//! RabbitMQ's node `/management`: requests in the manner of HTTP on one link, and their replies on another of the same
//! name. A link's requests are served one at a time, in order.

mod operation;
mod reply;
mod serve;

use std::collections::VecDeque;

use amqp10_codec::{Attach, Error, Map, Outcome, Value, condition};
use amqp10_connection::{LinkId, LinkOptions, Message};
use bytes::{Bytes, BytesMut};
use message::amqp10::{Section, Sections, put};
use types::SeqRange;

use self::{operation::Operation, reply::Reply};
use crate::{
    Amqp10Connection,
    direct::Direct,
    errors,
    link::{Role, Step},
    source::Receiving,
};

const ADDRESS: &str = "/management";
/// The most links to and from the node in one connection.
const LINKS_MAX: usize = 128;
/// The largest request, as for a declaration in AMQP 0-9-1. Unit: bytes.
const REQUEST_BYTES_MAX: usize = 128 * 1024;
/// The most that one link's requests or replies may have waiting. Unit: bytes.
const WAITING_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The state of a link for requests.
#[derive(Debug)]
pub(crate) struct Requests {
    name: String,
    waiting: VecDeque<Bytes>,
    /// Their size. Unit: bytes.
    bytes: usize,
    /// The encoded `message-id` of the request that is being served.
    current: Option<Bytes>,
}

/// Returns the properties of a link that is one of a pair.
pub(crate) fn paired() -> Map {
    Map::of_symbols([("paired", Value::Bool(true))])
}

impl Amqp10Connection {
    pub(crate) fn attach_requests(&mut self, id: LinkId, attach: &Attach) -> Step {
        self.check_management_links()?;
        let requests = Requests { name: attach.name.clone(), waiting: VecDeque::new(), bytes: 0, current: None };
        self.change(id, |link| {
            link.description.set_node(Some(ADDRESS), None);
            link.role = Role::Requests(requests);
        });
        let options = LinkOptions {
            source: Some(attach.source.clone().unwrap_or_default()),
            target: attach.target.clone(),
            properties: paired(),
            always_has_credit: true,
            ..LinkOptions::default()
        };
        self.wire.conn.accept_link(id, options);
        Ok(())
    }

    pub(crate) fn attach_replies(&mut self, link: Receiving) -> Step {
        self.check_management_links()?;
        if !link.filters.listed.is_empty() {
            return Err(errors::not_implemented("the replies of /management cannot be filtered"));
        }
        let role = Role::Direct(Direct::replies(link.attach.name.clone()));
        self.accept_receiver(link, None, role);
        Ok(())
    }

    pub(crate) fn on_request(&mut self, message: &Message) -> Step {
        let (id, size) = (message.link, message.payload.len());
        let Some(requests) = self.requests(id) else { return Ok(()) };
        if message.txn_id.is_some() {
            return Err(errors::not_implemented("a request to /management cannot be part of a transaction"));
        }
        if size > REQUEST_BYTES_MAX || requests.bytes + size > WAITING_BYTES_MAX {
            let limits = format!("{REQUEST_BYTES_MAX} bytes each, and {WAITING_BYTES_MAX} without a reply");
            return Err(errors::over_limit(format!("requests to /management may have at most {limits}")));
        }
        // An empty request costs memory, too.
        requests.bytes += size + size_of::<Bytes>();
        requests.waiting.push_back(Bytes::copy_from_slice(&message.payload));
        if let Some(seq) = message.seq {
            self.wire.conn.confirm(id, SeqRange::one(seq), Outcome::ACCEPTED.into());
        }
        self.serve_requests(id)
    }

    pub(crate) fn on_token_accepted(&mut self) {
        if let Some(id) = self.token_request.take() {
            let step = self.finish_request(id, Reply::NO_CONTENT);
            self.proceed(id, step);
        }
    }

    fn requests(&mut self, id: LinkId) -> Option<&mut Requests> {
        if let Role::Requests(requests) = &mut self.links.get_mut(&id)?.role { Some(requests) } else { None }
    }

    fn check_management_links(&self) -> Step {
        let is_one = |role: &&Role| matches!(role, Role::Requests(_) | Role::Direct(Direct { pair: Some(_), .. }));
        if self.links.values().map(|link| &link.role).filter(is_one).count() >= LINKS_MAX {
            return Err(errors::over_limit(format!("a connection may have at most {LINKS_MAX} links for /management")));
        }
        Ok(())
    }

    /// Serves the waiting requests, until one has to wait for the core.
    fn serve_requests(&mut self, id: LinkId) -> Step {
        while let Some(requests) = self.requests(id).filter(|requests| requests.current.is_none())
            && let Some(request) = requests.waiting.pop_front()
        {
            requests.bytes -= request.len() + size_of::<Bytes>();
            let malformed = |error| Error::new(condition::DECODE_ERROR, format!("invalid request: {error}"));
            let sections = Sections::scan(&[&request]).map_err(malformed)?;
            let [message_id, _, path, verb, reply_to] =
                Section::items(sections.properties).fields().map_err(malformed)?;
            if reply_to.as_bytes() != Some(b"$me") {
                return Err(errors::invalid("a request to /management needs the reply-to '$me'"));
            }
            let mut encoded = BytesMut::new();
            put(&mut encoded, message_id);
            requests.current = Some(encoded.freeze());
            let body = Section::read(&mut &sections.body[..]).map_or(Value::Null, |section| section.value);
            match Operation::parse(verb, path, body) {
                Ok(operation) => self.serve(id, operation)?,
                Err(refusal) => self.send_reply(id, &refusal)?,
            }
        }
        Ok(())
    }

    /// Replies to the request that is being served, and serves the next.
    fn finish_request(&mut self, id: LinkId, reply: Reply) -> Step {
        self.send_reply(id, &reply)?;
        self.serve_requests(id)
    }

    fn send_reply(&mut self, id: LinkId, reply: &Reply) -> Step {
        let Some(requests) = self.requests(id) else { return Ok(()) };
        let (name, correlation_id) = (requests.name.clone(), requests.current.take().unwrap_or_default());
        let found = self.links.iter_mut().filter(|(_, link)| link.ending.is_none()).find_map(|(id, link)| {
            match &mut link.role {
                Role::Direct(replies) if replies.pair.as_ref() == Some(&name) => Some((*id, replies)),
                _ => None,
            }
        });
        let Some((to, replies)) = found else {
            let description = "a request to /management needs a link of the same name from /management for its reply";
            return Err(Error::new(condition::PRECONDITION_FAILED, description));
        };
        if replies.bytes > WAITING_BYTES_MAX {
            return Err(errors::over_limit("too many replies of /management wait; give their link credit"));
        }
        replies.push([Bytes::new(), reply.encode(&correlation_id)]);
        self.send_direct(to)
    }
}
