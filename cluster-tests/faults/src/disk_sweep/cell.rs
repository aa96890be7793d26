//! The cells of the sweep and their names, such as `S18-sweep-wal-flip-leader-running`.
//!
//! Two kinds of cells are left out because they equal others. A single node has no follower. `LOCK` is always empty, so
//! a flipped bit, a zeroed block, truncation and an older version leave it as it is.

use std::fmt;

use super::{Family, Harm, Kind};

/// One experiment of the sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cell(pub(super) Case);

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
        Case::PeerDown(Kind::Wal, Harm::Flip),
        Case::PeerDown(Kind::Manifest, Harm::Zero),
        Case::PeerDown(Kind::Table(Family::Checkpoints), Harm::Delete),
    ];
    for finder in [Finder::Compaction, Finder::Start, Finder::Consumer] {
        for kind in [Kind::Blob, Kind::Table(Family::Bodies)] {
            cases.extend([2, 3].map(|victims| Case::Bodies { kind, victims, finder }));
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
    cases.into_iter().map(Cell).collect()
}

impl Cell {
    /// Returns whether the cell is among those that every change must pass.
    pub fn is_quick(self) -> bool {
        SAMPLE.contains(&self.0)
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
        };
        write!(f, "S18-sweep-{}", name.to_lowercase())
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
}
