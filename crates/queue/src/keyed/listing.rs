//! Describes the sessions of client ids for operators.

use bytes::Bytes;
use types::{NodeId, ShortStr, Timestamp};

use super::{ClientState, Clients, Presence, clients::SHARED};
use crate::number;

/// The most sessions that one command looks at.
const SCANNED_MAX: usize = 8192;
/// The most sessions and shared subscriptions in a page, but for those of its last session.
const ITEMS_MAX: usize = 1000;

/// Sessions in the order of their client ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientPage {
    /// The sessions.
    pub clients: Vec<ClientInfo>,
    /// The id with which the next page begins; `None` after the last.
    pub next: Option<ShortStr>,
}

/// The session of a client id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientInfo {
    /// The client id.
    pub id: ShortStr,
    /// `None` if it has last connected before data format 4.
    pub user: Option<ShortStr>,
    /// The node of its connection, if it has one.
    pub node: Option<NodeId>,
    /// The end of its last connection, if it has none.
    pub disconnected_at: Option<Timestamp>,
    /// The time for which it outlives its connection; `u64::MAX`: for ever. Unit: milliseconds.
    pub expiry_ms: u64,
    /// Its will, until that is published.
    pub will: Option<WillInfo>,
    /// The whole filters of a persistent session's shared subscriptions, each with the options byte of its SUBSCRIBE.
    pub shares: Vec<(Bytes, u8)>,
}

/// A will without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WillInfo {
    /// Its routing key; empty if it was set before data format 4.
    pub key: ShortStr,
    /// Unit: milliseconds.
    pub delay_ms: u64,
    /// Set if it will be retained.
    pub is_retained: bool,
}

impl Clients {
    pub(crate) fn list(&self, from: &ShortStr, part: &[u8], limit: u32, now: Timestamp) -> ClientPage {
        let mut page = ClientPage::default();
        let mut items = 0;
        for (scanned, (id, client)) in self.iter_from(from).enumerate() {
            if scanned == SCANNED_MAX || items >= ITEMS_MAX || page.clients.len() >= number::index(limit) {
                page.next = Some(id.clone());
                break;
            }
            let is_match = part.is_empty() || id.as_bytes().windows(part.len()).any(|window| window == part);
            if is_match && !client.has_expired(now) {
                let info = describe(id, client);
                items += 1 + info.shares.len();
                page.clients.push(info);
            }
        }
        page
    }
}

fn describe(id: &ShortStr, client: &ClientState) -> ClientInfo {
    let from_shares = client.notes.range::<[u8], _>((std::ops::Bound::Included(SHARED), std::ops::Bound::Unbounded));
    let shares = from_shares.map_while(|(name, value)| {
        let filter = name.as_bytes().strip_prefix(SHARED)?;
        Some((Bytes::copy_from_slice(filter), *value.first()?))
    });
    let mut info = ClientInfo {
        id: id.clone(),
        user: client.user.as_ref().map(|user| user.name.clone()),
        expiry_ms: client.expiry_ms,
        will: client.will.as_ref().map(|will| WillInfo {
            key: client.user.as_ref().map(|user| user.will_key.clone()).unwrap_or_default(),
            delay_ms: will.delay_ms,
            is_retained: will.retained.is_some(),
        }),
        shares: shares.collect(),
        ..ClientInfo::default()
    };
    match client.presence {
        Presence::Connected { owner, .. } => info.node = Some(owner.session.node),
        Presence::Away { since } => info.disconnected_at = Some(since),
    }
    info
}
