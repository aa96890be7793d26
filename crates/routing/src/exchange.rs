//! An exchange of the routing table, with its bindings.

use types::{FieldTable, ShortStr};

use crate::{
    consistent_hash::ConsistentHash,
    direct::Direct,
    hash::{StableHash, place},
    hash_on::HashOn,
    headers::Headers,
    hops::HopLimit,
    message::Message,
    routes::Routes,
    targets::{QueueRef, Target, Targets},
    topic::Topic,
    walk::{Visit, Walk},
};

/// The type of an exchange, which says how it chooses destinations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExchangeKind {
    /// `direct`: all destinations whose binding key equals the routing key.
    Direct,
    /// `fanout`: all destinations.
    Fanout,
    /// `topic`: all destinations whose binding key, a pattern of words, matches the routing key.
    Topic,
    /// `headers`: all destinations whose binding arguments match the message's headers.
    Headers,
    /// `x-consistent-hash`: one destination, by the hash of the routing key, a header or a property. Binding keys are
    /// weights.
    ConsistentHash,
    /// `x-modulus-hash`: one destination, by the hash of the message's routing keys. A destination that is bound n
    /// times counts n times.
    ModulusHash,
    /// `x-random`: one destination, by chance.
    Random,
    /// `x-local-random`: one of the queues that live on the node that routes, by chance.
    LocalRandom,
    /// `x-recent-history`: all destinations. The exchange's history is kept in a queue of its own, see
    /// [`NewExchange::history`].
    RecentHistory,
}

/// The settings of an exchange that is about to be added to the table.
#[derive(Clone, Debug)]
pub struct NewExchange<'a> {
    /// How the exchange chooses destinations.
    pub kind: ExchangeKind,
    /// Whether the exchange is an `x-delayed-message` exchange. Then `kind` is the type that its argument
    /// `x-delayed-type` names.
    pub delayed: bool,
    /// Whether the exchange is internal, so that clients may not publish to it.
    pub internal: bool,
    /// The queue in which the exchange keeps its last messages, if it keeps any.
    pub history: Option<QueueRef>,
    /// Name of the alternate exchange, which gets the messages that match no binding.
    pub alternate: Option<ShortStr>,
    /// The arguments of the exchange, of which `hash-header` and `hash-property` matter here.
    pub arguments: &'a FieldTable,
}

#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    pub(crate) kind: ExchangeKind,
    pub(crate) delayed: bool,
    pub(crate) internal: bool,
    pub(crate) history: Option<QueueRef>,
    /// Name of the alternate exchange, which gets the messages that match no binding.
    pub(crate) alternate: Option<ShortStr>,
    /// How many bindings lead to this exchange.
    pub(crate) inbound: usize,
    pub(crate) hop_limit: Option<Box<HopLimit>>,
    bindings: Bindings,
}

#[derive(Clone, Debug)]
enum Bindings {
    Direct(Direct),
    Topic(Topic),
    Headers(Headers),
    ConsistentHash(HashOn, ConsistentHash),
    /// Bindings whose keys and arguments do not matter.
    Any(Choice, Targets),
}

/// Which of the destinations get a message.
#[derive(Clone, Copy, Debug)]
enum Choice {
    All,
    Modulus,
    Random,
    LocalRandom,
}

impl Exchange {
    pub(crate) fn new(new: &NewExchange<'_>) -> Self {
        let bindings = match new.kind {
            ExchangeKind::Direct => Bindings::Direct(Direct::default()),
            ExchangeKind::Topic => Bindings::Topic(Topic::default()),
            ExchangeKind::Headers => Bindings::Headers(Headers::default()),
            ExchangeKind::ConsistentHash => {
                Bindings::ConsistentHash(HashOn::new(new.arguments), ConsistentHash::default())
            }
            ExchangeKind::Fanout | ExchangeKind::RecentHistory => Bindings::Any(Choice::All, Targets::default()),
            ExchangeKind::ModulusHash => Bindings::Any(Choice::Modulus, Targets::default()),
            ExchangeKind::Random => Bindings::Any(Choice::Random, Targets::default()),
            ExchangeKind::LocalRandom => Bindings::Any(Choice::LocalRandom, Targets::default()),
        };
        let alternate = new.alternate.as_ref().map(ShortStr::compact);
        let NewExchange { kind, delayed, internal, history, .. } = *new;
        Exchange { kind, delayed, internal, history, alternate, inbound: 0, hop_limit: None, bindings }
    }

    pub(crate) fn bind(&mut self, key: &ShortStr, arguments: &FieldTable, target: &Target) {
        match &mut self.bindings {
            Bindings::Direct(direct) => direct.bind(key, target),
            Bindings::Topic(topic) => topic.bind(key, target),
            Bindings::Headers(headers) => headers.bind(key, arguments, target),
            Bindings::ConsistentHash(_, hash) => hash.bind(key, target),
            Bindings::Any(_, targets) => targets.add(target),
        }
    }

    pub(crate) fn unbind(&mut self, key: &ShortStr, arguments: &FieldTable, target: &Target) -> bool {
        match &mut self.bindings {
            Bindings::Direct(direct) => direct.unbind(key, target),
            Bindings::Topic(topic) => topic.unbind(key, target),
            Bindings::Headers(headers) => headers.unbind(key, arguments, target),
            Bindings::ConsistentHash(_, hash) => hash.unbind(key, target),
            Bindings::Any(_, targets) => targets.remove(target),
        }
    }

    /// Removes all bindings that lead to `target`. Takes time in the number of bindings.
    pub(crate) fn forget(&mut self, target: &Target) {
        match &mut self.bindings {
            Bindings::Direct(direct) => direct.forget(target),
            Bindings::Topic(topic) => topic.forget(target),
            Bindings::Headers(headers) => headers.forget(target),
            Bindings::ConsistentHash(_, hash) => hash.forget(target),
            Bindings::Any(_, targets) => targets.forget(target),
        }
    }

    /// The destinations of all bindings, one for each binding. Takes time in the number of bindings.
    pub(crate) fn targets(&self) -> Vec<Target> {
        match &self.bindings {
            Bindings::Direct(direct) => direct.targets().collect(),
            Bindings::Topic(topic) => topic.targets().collect(),
            Bindings::Headers(headers) => headers.targets().collect(),
            Bindings::ConsistentHash(_, hash) => hash.targets().collect(),
            Bindings::Any(_, targets) => targets.iter().collect(),
        }
    }

    /// Adds the destinations of all bindings that match. Returns whether that is done: between two keys it may pause.
    pub(crate) fn find(&self, walk: &Walk<'_>, visit: &mut Visit, routes: &mut Routes) -> bool {
        match &self.bindings {
            Bindings::Direct(direct) => {
                return walk.look_up_keys(visit, routes, |key, routes| {
                    if let Some(targets) = direct.find(key) {
                        routes.extend(targets);
                    }
                });
            }
            Bindings::Topic(topic) => return walk.look_up_keys(visit, routes, |key, routes| topic.find(key, routes)),
            Bindings::Headers(headers) => headers.find(walk, routes),
            Bindings::ConsistentHash(hash_on, hash) => {
                let key_hash = || {
                    if !hash_on.is_routing_key() {
                        walk.depends_on_more_than_the_key();
                    }
                    hash_on.hash(walk.message)
                };
                routes.count(hash.len());
                if let Some(target) = hash.find(key_hash) {
                    routes.push_target(target);
                }
            }
            Bindings::Any(choice, targets) => choice.find(targets, walk, routes),
        }
        true
    }
}

impl Choice {
    fn find(self, targets: &Targets, walk: &Walk<'_>, routes: &mut Routes) {
        let target = match (self, targets.len()) {
            (Choice::All, _) => return routes.extend(targets),
            (Choice::Modulus | Choice::Random | Choice::LocalRandom, 0) => None,
            (Choice::Modulus | Choice::Random, 1) => targets.get(0),
            (Choice::Modulus, count) => {
                routes.count(walk.message.keys().map(|key| 1 + key.len() / 8).sum());
                targets.get(place(hash_of_keys(walk.message), count))
            }
            (Choice::Random, count) => targets.get(place(walk.draw(), count)),
            (Choice::LocalRandom, count) => {
                routes.count(count);
                local(targets, walk)
            }
        };
        if let Some(target) = target {
            routes.push_target(&target);
        }
    }
}

fn local(targets: &Targets, walk: &Walk<'_>) -> Option<Target> {
    walk.depends_on_more_than_the_key();
    let is_local = |queue: &&_| (walk.message.is_local)(**queue);
    let queues = targets.queues();
    match queues.iter().filter(is_local).count() {
        0 => None,
        count => queues.iter().filter(is_local).nth(place(walk.draw(), count)).map(|queue| Target::Queue(*queue)),
    }
}

fn hash_of_keys(message: &Message<'_>) -> u64 {
    message.keys().fold(StableHash::new(), StableHash::field).finish()
}
