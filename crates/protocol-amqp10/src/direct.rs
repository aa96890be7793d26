//! Links whose messages no consumer delivers: browsers, which read a queue page by page, and replies of `/management`.

use std::collections::VecDeque;

use amqp10_connection::LinkId;
use broker_core::{
    OUTPUT_HIGH, Response,
    request::{Browse, Call},
};
use bytes::Bytes;
use message::Acquisition;

use crate::{
    Amqp10Connection, errors,
    link::{Role, Step},
    wire::Notice,
};

/// The state of such a link.
#[derive(Debug, Default)]
pub(crate) struct Direct {
    /// The messages that wait for credit, each in two pieces.
    messages: VecDeque<[Bytes; 2]>,
    /// Their size. Unit: bytes.
    pub(crate) bytes: usize,
    last_seq: u64,
    /// The next page, unless it is being read or there is none.
    next_page: Option<Browse>,
    is_reading: bool,
    /// The link's name, if it is one for replies.
    pub(crate) pair: Option<String>,
}

impl Direct {
    pub(crate) fn browser(first_page: Browse) -> Self {
        Direct { next_page: Some(first_page), ..Direct::default() }
    }

    pub(crate) fn replies(name: String) -> Self {
        Direct { pair: Some(name), ..Direct::default() }
    }

    pub(crate) fn push(&mut self, message: [Bytes; 2]) {
        self.bytes += message[0].len() + message[1].len();
        self.messages.push_back(message);
    }
}

impl Amqp10Connection {
    /// Sends what the link's credit and the client's reading allow, and reads the next page when all is sent.
    pub(crate) fn send_direct(&mut self, id: LinkId) -> Step {
        let Some(Role::Direct(direct)) = self.links.get_mut(&id).map(|link| &mut link.role) else { return Ok(()) };
        let conn = &mut self.wire.conn;
        while conn.sendable(id) > 0
            && conn.pending_output_bytes() < OUTPUT_HIGH
            && let Some(message) = direct.messages.pop_front()
        {
            direct.bytes -= message[0].len() + message[1].len();
            direct.last_seq += 1;
            if conn.deliver(id, direct.last_seq, message).is_err() {
                self.wire.notices.push_back(Notice::NotSent(id, direct.last_seq));
            }
        }
        if conn.credit(id) == 0 || direct.is_reading {
            return Ok(());
        }
        if !direct.messages.is_empty() {
            self.stalled.insert(id);
            return Ok(());
        }
        let Some(browse) = direct.next_page.take() else {
            conn.drained(id);
            return Ok(());
        };
        direct.is_reading = true;
        self.call(id, Call::Browse(browse.clone()), move |this, response| this.on_page(id, browse, response))
    }

    /// Continues the links that have waited for the client to read, or for its session's window.
    pub(crate) fn send_stalled(&mut self) {
        for id in std::mem::take(&mut self.stalled) {
            let step = self.send_direct(id);
            self.proceed(id, step);
        }
    }

    fn on_page(&mut self, id: LinkId, browse: Browse, response: Response) -> Step {
        let Response::Page { messages, next } = response else { return Err(errors::unexpected_response()) };
        let Some(Role::Direct(direct)) = self.links.get_mut(&id).map(|link| &mut link.role) else { return Ok(()) };
        (direct.next_page, direct.is_reading) = (next.map(|from| Browse { from, ..browse }), false);
        for message in messages {
            // A page does not say whether a message was delivered before.
            direct.push(Acquisition { redelivered: true, delivery_count: 0 }.deliver(message, &mut self.wire.room));
        }
        self.send_direct(id)
    }
}
