//! Encodes and decodes a page of the sessions of client ids.

use bytes::Bytes;
use proto::DecodeError;
use queue::{ClientInfo, ClientPage, WillInfo};
use types::{NodeId, ShortStr, Timestamp};

use super::p::{
    Clients,
    clients::{Client, Will},
};

pub(super) fn to_wire(page: ClientPage) -> Clients {
    let client = |info: ClientInfo| Client {
        id: info.id.bytes(),
        user: info.user.map(|user| user.bytes()),
        node: info.node.map(|node| node.0),
        disconnected_at: info.disconnected_at.map(|at| at.0),
        expiry_ms: info.expiry_ms,
        will: info.will.map(|WillInfo { key, delay_ms, is_retained }| Will { key: key.bytes(), delay_ms, is_retained }),
        share_options: info.shares.iter().map(|(_, options)| *options).collect(),
        share_filters: info.shares.into_iter().map(|(filter, _)| filter).collect(),
    };
    Clients { clients: page.clients.into_iter().map(client).collect(), next: page.next.map(|id| id.bytes()) }
}

pub(super) fn from_wire(page: Clients) -> Result<ClientPage, DecodeError> {
    let clients = page.clients.into_iter().map(client_from_wire).collect::<Result<_, _>>()?;
    Ok(ClientPage { clients, next: page.next.map(short).transpose()? })
}

fn client_from_wire(client: Client) -> Result<ClientInfo, DecodeError> {
    let will = |Will { key, delay_ms, is_retained }| short(key).map(|key| WillInfo { key, delay_ms, is_retained });
    Ok(ClientInfo {
        id: short(client.id)?,
        user: client.user.map(short).transpose()?,
        node: client.node.map(NodeId),
        disconnected_at: client.disconnected_at.map(Timestamp),
        expiry_ms: client.expiry_ms,
        will: client.will.map(will).transpose()?,
        shares: client.share_filters.into_iter().zip(client.share_options).collect(),
    })
}

fn short(bytes: Bytes) -> Result<ShortStr, DecodeError> {
    ShortStr::from_bytes(bytes).map_err(|_| DecodeError::new("client id"))
}
