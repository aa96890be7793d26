//! The random commands for keyed state: client ids with their wills and notes, and retained messages.

use bytes::Bytes;
use capabilities::DataFormat;
use queue::{Claim, Command, Handover, KeyedCommand, NewRetained, NewWill, QueueConfig, Quota, SessionUser};
use types::{NodeId, ShortStr};

use super::{Action, Proposal, STATE_QUEUE, Seeded};
use crate::record::{
    group::{attach, create, keyed},
    text,
};

pub(super) const ACTIONS: &[Action] =
    &[(DataFormat::V3, 6, connect), (DataFormat::V3, 12, use_session), (DataFormat::V4, 3, manage)];

fn client_id(s: &mut Seeded) -> ShortStr {
    text(s.pick(&["lamp", "pump", "door"]))
}

fn topic(s: &mut Seeded) -> ShortStr {
    text(s.pick(&["a", "a.b", "a.c", "b.b", "b.c.d"]))
}

fn pattern(s: &mut Seeded) -> ShortStr {
    text(s.pick(&["#", "a.#", "*.b", "a"]))
}

fn retained(s: &mut Seeded, slot: u32) -> NewRetained {
    let slot = (!s.one_in(5)).then_some(slot);
    NewRetained { key: topic(s), slot, size: s.pick(&[5, 40]), ttl_ms: s.rarely(3, &[700, 6000]) }
}

/// A node sends the user and the awaited nodes in format 3 too.
fn connect(s: &mut Seeded) -> Proposal {
    let will = s.one_in(2).then(|| {
        let retained = s.one_in(3).then(|| retained(s, 1));
        NewWill { slot: 0, size: 8, delay_ms: s.pick(&[0, 0, 900]), retained }
    });
    let claim = Claim {
        id: client_id(s),
        is_clean: s.one_in(3),
        expiry_ms: s.pick(&[0, 2000, 60_000]),
        will,
        quota: Quota { messages: 4, bytes: 100 },
        user: Some(SessionUser { name: text(s.pick(&["ann", "ann", "bob"])), will_key: topic(s) }),
        handover: s.pick(&[Handover::Resume, Handover::Discard, Handover::Refuse]),
        awaited_nodes: s.rarely(3, &[vec![NodeId(1), NodeId(2)]]).unwrap_or_default(),
        wait_ms: 500,
        has_waited: s.since(DataFormat::V4, 10),
    };
    let number = s.serial();
    let commands = vec![
        create(STATE_QUEUE, QueueConfig::default()),
        attach(STATE_QUEUE, number, 0),
        keyed(STATE_QUEUE, number, KeyedCommand::Claim(claim)),
    ];
    Some((s.session(), commands))
}

fn use_session(s: &mut Seeded) -> Proposal {
    let owner = s.consumer_of(STATE_QUEUE)?.key;
    let command = match s.number(8) {
        0..=2 => return Some((owner.session, vec![Command::Detach { queue: STATE_QUEUE, number: owner.number }])),
        3 => KeyedCommand::Release { expiry_ms: s.pick(&[0, 3000]), keeps_will: s.one_in(2) },
        4 => KeyedCommand::Scan { pattern: pattern(s), from: ShortStr::EMPTY },
        _ => {
            let note = (text(s.pick(&["i1", "sa/b", "other"])), Bytes::from(s.pick(&["", "\x01", "\x02"])));
            KeyedCommand::Update { notes: vec![note], retained: vec![retained(s, 0), retained(s, 1)] }
        }
    };
    Some((owner.session, vec![keyed(STATE_QUEUE, owner.number, command)]))
}

fn manage(s: &mut Seeded) -> Proposal {
    let from = ShortStr::EMPTY;
    let command = match s.number(4) {
        0 => KeyedCommand::ScanMany { patterns: vec![pattern(s), pattern(s)], from },
        1 => KeyedCommand::DeleteRetained { pattern: pattern(s), from },
        2 => KeyedCommand::List { from, part: text(s.pick(&["", "mp"])), limit: 2 },
        _ if s.since(DataFormat::V6, 2) => KeyedCommand::Keep { id: client_id(s) },
        _ => KeyedCommand::Disconnect { id: client_id(s), discards: s.one_in(2) },
    };
    s.by_anyone(keyed(STATE_QUEUE, 0, command))
}
