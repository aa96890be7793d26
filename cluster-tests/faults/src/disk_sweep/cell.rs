//! The cells of the sweep and their names, such as `S18-sweep-wal-flip-leader-running`.
//!
//! Two kinds of cells are left out because they equal others. A single node has no follower. `LOCK` is always empty, so
//! a flipped bit, a zeroed block, truncation and an older version leave it as it is.

use std::fmt;

use super::{Family, Harm, Kind};
use crate::cover;

/// One experiment of the sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cell(pub(super) Case, pub(super) Disks);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Case {
    /// One of three nodes is damaged.
    Replicated(Damage, Role),
    /// The only node is damaged.
    Single(Damage),
    /// Two or three nodes each lose another message body at once.
    Bodies { kind: Kind, victims: usize, finder: Finder },
    /// One of three nodes is damaged while another is down.
    PeerDown(Kind, Harm),
    /// Reads fail for a while, and no byte is harmed.
    Outage(Outage),
    /// One of three nodes is killed again and again while it recovers.
    Killed(Recovery),
    /// One of three nodes needs a new store, which does not fit.
    NoRoom(Recovery),
}

/// How full the nodes' disks are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disks {
    Roomy,
    /// They are 80 % full, and a second store does not fit.
    Tight,
}

/// A time in which a kind of file cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Outage {
    pub(super) kind: Kind,
    /// It hits this many of three nodes.
    pub(super) victims: usize,
    pub(super) state: State,
    /// Set if it lasts until the nodes have begun to recover.
    pub(super) is_long: bool,
}

/// The way in which a node recovers its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    Rebuild,
    Replacement,
    OldCopy,
}

/// The damage to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Damage {
    pub(super) kind: Kind,
    pub(super) harm: Harm,
    pub(super) state: State,
}

/// The state of the victim's process when its file is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Running,
    /// It was killed. A node that is asked to stop first gives up its role.
    Stopped,
}

/// The victim's role in all groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Leader,
    Follower,
}

/// The first to meet damaged message bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finder {
    Consumer,
    /// The start of all nodes, with its compaction and scrub.
    Start,
    /// The compaction and the garbage collection of blobs that follow the removal of many other messages.
    Compaction,
}

/// The cells that every change must pass. The first has a repair in place, and a rejoin after the restart. In the others
/// a node reports losses, and refuses to start.
const SAMPLE: [Case; 3] = [
    Case::Replicated(
        Damage { kind: Kind::Table(Family::Bodies), harm: Harm::Eio, state: State::Running },
        Role::Leader,
    ),
    Case::Single(Damage { kind: Kind::Blob, harm: Harm::Zero, state: State::Running }),
    Case::Single(Damage { kind: Kind::Wal, harm: Harm::Flip, state: State::Stopped }),
];

/// Returns all cells, the slowest first.
pub fn cells() -> Vec<Cell> {
    let mut cases = vec![
        Case::Killed(Recovery::Rebuild),
        Case::Killed(Recovery::Replacement),
        Case::Killed(Recovery::OldCopy),
        Case::PeerDown(Kind::Wal, Harm::Flip),
        Case::PeerDown(Kind::Manifest, Harm::Zero),
        Case::PeerDown(Kind::Table(Family::Checkpoints), Harm::Delete),
    ];
    let mut tight =
        vec![Case::Killed(Recovery::Rebuild), Case::NoRoom(Recovery::Replacement), Case::NoRoom(Recovery::OldCopy)];
    for kind in Kind::ALL.into_iter().filter(|kind| kind.is_data()) {
        let outage = |victims, state, is_long| Case::Outage(Outage { kind, victims, state, is_long });
        for state in [State::Running, State::Stopped] {
            cases.extend([outage(1, state, true), outage(3, state, true), outage(3, state, false)]);
        }
        tight.push(outage(3, if kind.is_scrubbed() { State::Running } else { State::Stopped }, true));
    }
    for finder in [Finder::Compaction, Finder::Start, Finder::Consumer] {
        for kind in [Kind::Blob, Kind::Table(Family::Bodies)] {
            cases.extend([2, 3].map(|victims| Case::Bodies { kind, victims, finder }));
            tight.push(Case::Bodies { kind, victims: 3, finder });
        }
    }
    for kind in Kind::ALL {
        for harm in Harm::ALL.into_iter().filter(|harm| kind != Kind::Lock || !harm.changes_content()) {
            for state in [State::Running, State::Stopped] {
                let damage = Damage { kind, harm, state };
                cases.extend([Role::Leader, Role::Follower].map(|role| Case::Replicated(damage, role)));
                cases.push(Case::Single(damage));
            }
        }
    }
    let tight = tight.into_iter().map(|case| Cell(case, Disks::Tight));
    cases.into_iter().map(|case| Cell(case, Disks::Roomy)).chain(tight).collect()
}

impl Cell {
    /// Returns whether the cell is among those that every change must pass.
    pub fn is_quick(self) -> bool {
        SAMPLE.contains(&self.0) && self.1 == Disks::Roomy
    }

    /// Returns what a sample has to cover: the pairs of the cell's dimensions. All harmless files count as one kind, and each of
    /// them is damaged at least once.
    pub(crate) fn features(self) -> Vec<String> {
        let disks = format!("{:?}", self.1);
        let damaged = |Damage { kind, harm, state }, victim: String| {
            let class = if kind.is_harmless(harm) { "harmless".to_owned() } else { kind.to_string() };
            let pairs = cover::pairs("damage", &[class, harm.to_string(), victim, format!("{state:?}")]);
            [pairs, vec![kind.to_string()]].concat()
        };
        match self.0 {
            Case::Replicated(damage, role) => damaged(damage, format!("{role:?}")),
            Case::Single(damage) => damaged(damage, "single".to_owned()),
            Case::Bodies { kind, victims, finder } => {
                cover::pairs("bodies", &[kind.to_string(), victims.to_string(), format!("{finder:?}"), disks])
            }
            Case::Outage(Outage { kind, victims, state, is_long }) => {
                cover::pairs("outage", &[kind.to_string(), format!("{victims} {is_long}"), format!("{state:?}"), disks])
            }
            Case::PeerDown(..) | Case::Killed(_) | Case::NoRoom(_) => vec![self.to_string()],
        }
    }

    pub(super) fn nodes(self) -> usize {
        if matches!(self.0, Case::Single(_)) { 1 } else { 3 }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.0 {
            Case::Replicated(Damage { kind, harm, state }, role) => format!("{kind}-{harm}-{role:?}-{state:?}"),
            Case::Single(Damage { kind, harm, state }) => format!("{kind}-{harm}-single-{state:?}"),
            Case::Bodies { kind, victims, finder } => format!("several-{kind}-{victims}-{finder:?}"),
            Case::PeerDown(kind, harm) => format!("down-{kind}-{harm}"),
            Case::Outage(Outage { kind, victims, state, is_long }) => {
                format!("outage-{kind}-{victims}-{state:?}-{}", if is_long { "long" } else { "short" })
            }
            Case::Killed(recovery) => format!("killed-{recovery:?}"),
            Case::NoRoom(recovery) => format!("no-room-{recovery:?}"),
        };
        let disks = if self.1 == Disks::Tight { "tight-" } else { "" };
        write!(f, "S18-sweep-{disks}{}", name.to_lowercase())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn cells_have_distinct_names_and_include_the_sample() {
        let cells = cells();
        let names: BTreeSet<String> = cells.iter().map(Cell::to_string).collect();
        assert_eq!(names.len(), cells.len());
        assert!(names.contains("S18-sweep-rbody-eio-leader-running"));
        assert_eq!(cells.iter().filter(|cell| cell.is_quick()).count(), SAMPLE.len());
    }

    #[test]
    fn a_quarter_of_the_cells_do_each_harm_to_each_file_with_data() {
        let sample = cover::sample(&cells(), 1, Cell::features);
        assert!(sample.len() * 4 < cells().len(), "{}", sample.len());
        let names: Vec<String> = sample.iter().map(Cell::to_string).collect();
        for kind in Kind::ALL.into_iter().filter(|kind| kind.is_data()) {
            for start in Harm::ALL.map(|harm| format!("S18-sweep-{kind}-{harm}-").to_lowercase()) {
                assert!(names.iter().any(|name| name.to_lowercase().starts_with(&start)), "{start}");
            }
        }
    }
}
