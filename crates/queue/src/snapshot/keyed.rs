//! Writes and reads a queue's leases and keyed state.

use std::collections::BTreeMap;

use bytes::Bytes;
use types::{ConsumerKey, MessageRef, NodeId, SessionId, ShortStr, Timestamp};

use super::{
    TAG_CLIENT, TAG_HOLDER, TAG_LEASES, TAG_QUOTA, TAG_RETAINED, TAG_USER_CLIENT,
    decode::refer,
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{
    Earlier, Machine, Quota, SessionUser,
    keyed::{ClientState, Presence, Record, Retained, RetainedChange, Will},
    leases::Holding,
    number,
    queue::Queue,
};

pub(super) fn write(out: &mut Segments<'_>, queue: &Queue) {
    if let Some(leases) = &queue.leases {
        out.item(TAG_LEASES, &[leases.until.0, number::count(leases.waiting.len())]);
        for (ConsumerKey { session, number }, ms) in &leases.waiting {
            out.values(&[session.node.0, session.serial, (*number).into(), *ms]);
        }
        for (&holder, holding) in leases.holders() {
            match *holding {
                Holding::Attached(ConsumerKey { session, number }) => {
                    out.item(TAG_HOLDER, &[holder, 1, session.node.0, session.serial, number.into()])
                }
                Holding::Until(end) => out.item(TAG_HOLDER, &[holder, 0, end.0]),
            }
        }
    }
    let Some(keyed) = &queue.keyed else { return };
    out.item(TAG_QUOTA, &[keyed.retention.quota.messages, keyed.retention.quota.bytes]);
    for (key, retained) in keyed.retention.iter() {
        out.bytes(TAG_RETAINED, key.as_bytes());
        out.record(retained.record);
        out.values(&[retained.expires_at.0.wrapping_add(1)]);
    }
    for (id, client) in keyed.clients.iter() {
        out.bytes(if client.user.is_some() { TAG_USER_CLIENT } else { TAG_CLIENT }, id.as_bytes());
        if let Some(user) = &client.user {
            out.more_bytes(user.name.as_bytes());
            out.more_bytes(user.will_key.as_bytes());
        }
        match client.presence {
            Presence::Connected { owner: ConsumerKey { session, number }, earlier } => {
                out.values(&[1, session.node.0, session.serial, number.into(), earlier.number().into()])
            }
            Presence::Away { since } => out.values(&[0, since.0]),
        }
        out.values(&[client.expiry_ms, client.will.is_some().into()]);
        client.will.iter().for_each(|will| write_will(out, will));
        out.values(&[number::count(client.notes.len())]);
        client.notes.iter().flat_map(|(name, value)| [name.as_bytes(), value]).for_each(|bytes| out.more_bytes(bytes));
    }
}

fn write_will(out: &mut Segments<'_>, will: &Will) {
    out.record(will.record);
    out.values(&[will.delay_ms, will.retained.is_some().into()]);
    if let Some(RetainedChange { key, record, ttl_ms }) = &will.retained {
        out.more_bytes(key.as_bytes());
        out.values(&[ttl_ms.is_some().into(), ttl_ms.unwrap_or(0), record.is_some().into()]);
        record.iter().for_each(|record| out.record(*record));
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue, machine: &mut Machine) -> Parsed<()> {
    if tag == TAG_HOLDER {
        let holder = values.value()?;
        let holding = if values.flag()? {
            Holding::Attached(consumer(values)?)
        } else {
            Holding::Until(Timestamp(values.value()?))
        };
        queue.leases.get_or_insert_default().hold(holder, holding);
        return Ok(());
    }
    if tag == TAG_LEASES {
        let leases = queue.leases.get_or_insert_default();
        leases.until = Timestamp(values.value()?);
        for _ in 0..values.value()? {
            leases.waiting.insert(consumer(values)?, values.value()?);
        }
        return Ok(());
    }
    let keyed = queue.keyed.get_or_insert_default();
    let is_new = match tag {
        TAG_RETAINED => keyed
            .retention
            .insert(key(values)?, Retained { record: record(values, machine)?, expires_at: values.expiry()? }),
        TAG_CLIENT | TAG_USER_CLIENT => keyed.clients.insert(key(values)?, client(tag, values, machine)?),
        _ => {
            keyed.retention.quota = Quota { messages: values.value()?, bytes: values.value()? };
            true
        }
    };
    if is_new { Ok(()) } else { Err("a key or an owner is there twice") }
}

fn client(tag: u8, values: &mut Values<'_>, machine: &mut Machine) -> Parsed<ClientState> {
    let user = match tag {
        TAG_USER_CLIENT => Some(Box::new(SessionUser { name: key(values)?, will_key: key(values)? })),
        _ => None,
    };
    let presence = match values.flag()? {
        true => Presence::Connected {
            owner: consumer(values)?,
            earlier: Earlier::from_number(values.small()?).ok_or("a session has an unknown past")?,
        },
        false => Presence::Away { since: Timestamp(values.value()?) },
    };
    let (expiry_ms, mut notes) = (values.value()?, BTreeMap::new());
    let will = values.flag()?.then(|| will(values, machine).map(Box::new)).transpose()?;
    for _ in 0..values.value()? {
        notes.insert(key(values)?, Bytes::copy_from_slice(values.bytes()?));
    }
    Ok(ClientState { presence, user, expiry_ms, will, notes })
}

fn will(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<Will> {
    let mut will = Will { record: record(values, machine)?, delay_ms: values.value()?, retained: None };
    if values.flag()? {
        let (key, ttl_ms) = (key(values)?, values.option()?);
        will.retained =
            Some(RetainedChange { key, ttl_ms, record: values.flag()?.then(|| record(values, machine)).transpose()? });
    }
    Ok(will)
}

fn record(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<Record> {
    let at = MessageRef { index: values.value()?, slot: values.small()? };
    refer(machine, at.index, 1)?;
    Ok(Record { at, size: values.small()? })
}

fn consumer(values: &mut Values<'_>) -> Parsed<ConsumerKey> {
    Ok(ConsumerKey {
        session: SessionId { node: NodeId(values.value()?), serial: values.value()? },
        number: values.small()?,
    })
}

fn key(values: &mut Values<'_>) -> Parsed<ShortStr> {
    ShortStr::from_bytes(Bytes::copy_from_slice(values.bytes()?)).map_err(|_| "a key is too long")
}
