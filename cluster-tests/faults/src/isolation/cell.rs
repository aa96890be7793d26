//! The cells of S38 and S39, and their names.

use std::fmt;

/// One protocol with one behaviour, or one test of a quota.
#[derive(Clone, Copy, Debug)]
pub struct Cell(pub(super) Case, [&'static str; 3]);

#[derive(Clone, Copy, Debug)]
pub(super) enum Case {
    Offence(Protocol, Behaviour),
    Rate(Rate, Spread),
    Stored(Leader),
    State(State),
}

/// The kind of stored state with which a tenant fills the nodes' memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Backlog,
    Groups,
    Keys,
    Bindings,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Amqp091,
    Amqp10,
    Stream,
    Mqtt,
    Stomp,
    ZeroMq,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Behaviour {
    NeverReads,
    NeverAcks,
    Floods,
    Holds,
    Declares,
    Reconnects,
    Vanishes,
    Frozen,
}

/// The unit of a rate limit.
#[derive(Clone, Copy, Debug)]
pub(super) enum Rate {
    Messages,
    Bytes,
}

/// The distribution of publishers over the nodes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Spread {
    Even,
    Uneven,
}

/// The fault injected at a queue's leader while the queue fills.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leader {
    Steady,
    Killed,
}

const PROTOCOLS: [(Protocol, &str); 6] = [
    (Protocol::Amqp091, "amqp091"),
    (Protocol::Amqp10, "amqp10"),
    (Protocol::Stream, "stream"),
    (Protocol::Mqtt, "mqtt"),
    (Protocol::Stomp, "stomp"),
    (Protocol::ZeroMq, "zeromq"),
];
const BEHAVIOURS: [(Behaviour, &str); 8] = [
    (Behaviour::NeverReads, "never-reads"),
    (Behaviour::NeverAcks, "never-acks"),
    (Behaviour::Floods, "floods"),
    (Behaviour::Holds, "holds"),
    (Behaviour::Declares, "declares"),
    (Behaviour::Reconnects, "reconnects"),
    (Behaviour::Vanishes, "vanishes"),
    (Behaviour::Frozen, "frozen"),
];
const STATES: [Cell; 4] = [
    Cell(Case::State(State::Backlog), ["S38", "state", "backlog"]),
    Cell(Case::State(State::Groups), ["S38", "state", "groups"]),
    Cell(Case::State(State::Keys), ["S38", "state", "keys"]),
    Cell(Case::State(State::Bindings), ["S38", "state", "bindings"]),
];
const QUOTAS: [Cell; 6] = [
    Cell(Case::Rate(Rate::Messages, Spread::Even), ["S39", "messages", "even"]),
    Cell(Case::Rate(Rate::Messages, Spread::Uneven), ["S39", "messages", "uneven"]),
    Cell(Case::Rate(Rate::Bytes, Spread::Even), ["S39", "bytes", "even"]),
    Cell(Case::Rate(Rate::Bytes, Spread::Uneven), ["S39", "bytes", "uneven"]),
    Cell(Case::Stored(Leader::Steady), ["S39", "stored", "steady"]),
    Cell(Case::Stored(Leader::Killed), ["S39", "stored", "kill"]),
];

/// Returns all cells, in the order in which they run.
pub fn cells() -> Vec<Cell> {
    let matrix = BEHAVIOURS.into_iter().flat_map(|(behaviour, column)| {
        PROTOCOLS.map(|(protocol, row)| Cell(Case::Offence(protocol, behaviour), ["S38", row, column]))
    });
    matrix.chain(STATES).chain(QUOTAS).collect()
}

impl Cell {
    /// Returns the names that select the cell: its own, such as `S38-mqtt-floods`, and its column's, `S38-floods`.
    pub fn names(&self) -> [String; 2] {
        let [scenario, _, column] = self.1;
        [self.to_string(), format!("{scenario}-{column}")]
    }

    /// Returns what a sample has to cover: each row and each column.
    pub(crate) fn features(self) -> Vec<String> {
        self.1[1..].iter().map(|name| (*name).to_owned()).collect()
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.1.join("-"))
    }
}
