//! The quotas on exchanges and bindings, and who has created those that count against a user or a connection.

use std::collections::BTreeMap;

use types::{ShortStr, Timestamp};

use super::{Machine, bindings::Row};
use crate::{
    Binding, Command, ConnectionId, Event, LimitReached, Measure, Quota, Quotas, Refusal, Reply, Target, Tenant,
    commands::put_vhost::PREDECLARED,
};

/// The client that has created an exchange or a binding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Creator {
    /// Its user.
    pub user: ShortStr,
    /// Its connection; `None` for the HTTP API.
    pub connection: Option<ConnectionId>,
}

impl Creator {
    /// A caller of the HTTP API with a node's token, which has no user name.
    pub const TOKEN: Creator = Creator { user: ShortStr::EMPTY, connection: None };
}

/// An exchange or a binding that has a [`Creator`].
#[derive(Clone, Debug, PartialEq)]
pub enum Created {
    /// An exchange.
    Exchange {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the exchange.
        name: ShortStr,
    },
    /// A binding.
    Binding(Binding),
}

/// The creators of exchanges, and the number of objects of each creator. A binding has its creator with it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Creators {
    /// By vhost and name.
    of_exchanges: BTreeMap<(ShortStr, ShortStr), Creator>,
    by_user: BTreeMap<(Measure, ShortStr), u64>,
    by_connection: BTreeMap<(Measure, ConnectionId), u64>,
}

impl Creators {
    /// Forgets the exchanges that a command has deleted.
    pub(super) fn follow(&mut self, events: &[Event]) {
        for event in events {
            if let Event::ExchangeDeleted { vhost, name } = event
                && let Some(creator) = self.of_exchanges.remove(&(vhost.clone(), name.clone()))
            {
                self.uncount(Measure::Exchanges, &creator);
            }
        }
    }

    /// Counts an object. Returns its creator with a name that all objects of that user share.
    fn count(&mut self, measure: Measure, creator: &Creator) -> Creator {
        let entry = self.by_user.entry((measure, creator.user.compact()));
        let user = entry.key().1.clone();
        *entry.or_default() += 1;
        if let Some(connection) = creator.connection {
            *self.by_connection.entry((measure, connection)).or_default() += 1;
        }
        Creator { user, connection: creator.connection }
    }

    pub(super) fn uncount(&mut self, measure: Measure, creator: &Creator) {
        decrement(&mut self.by_user, &(measure, creator.user.clone()));
        if let Some(connection) = creator.connection {
            decrement(&mut self.by_connection, &(measure, connection));
        }
    }
}

fn decrement<K: Ord>(counts: &mut BTreeMap<K, u64>, key: &K) {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => *count -= 1,
        _ => _ = counts.remove(key),
    }
}

/// Returns the vhost in which a command creates an exchange or a binding, and which of the two.
fn subject(command: &Command) -> Option<(&ShortStr, Measure)> {
    match command {
        Command::DeclareExchange(declare) => Some((&declare.vhost, Measure::Exchanges)),
        Command::Bind(bind) => Some((&bind.vhost, Measure::Bindings)),
        _ => None,
    }
}

impl Machine {
    /// Returns the quotas of a tenant. One that does not exist has none.
    pub fn quotas(&self, tenant: &Tenant) -> Quotas {
        let quotas = match tenant {
            Tenant::Vhost(name) => self.vhost(name.as_bytes()).map(|vhost| vhost.limits.quotas),
            Tenant::User(name) => self.user(name.as_bytes()).map(|user| user.limits.quotas),
        };
        quotas.unwrap_or_default()
    }

    /// Returns the number of exchanges or bindings that count against a tenant; zero for other measures.
    pub fn objects_of(&self, tenant: &Tenant, measure: Measure) -> u64 {
        let state = match tenant {
            Tenant::User(user) => return self.creators.by_user.get(&(measure, user.clone())).copied().unwrap_or(0),
            Tenant::Vhost(vhost) => self.vhosts.get(vhost),
        };
        let count = state.map_or(0, |state| match measure {
            Measure::Exchanges => {
                let predeclared = PREDECLARED.iter().filter(|(name, ..)| state.exchanges.contains_key(name.as_bytes()));
                state.exchanges.len() - predeclared.count()
            }
            Measure::Bindings => state.bindings.len(),
            _ => 0,
        });
        u64::try_from(count).unwrap_or(u64::MAX)
    }

    /// Does as [`Machine::objects_of`], for a connection.
    pub fn objects_of_connection(&self, connection: ConnectionId, measure: Measure) -> u64 {
        self.creators.by_connection.get(&(measure, connection)).copied().unwrap_or(0)
    }

    /// Wraps a command in [`Command::Attributed`] if a quota or a topic permission needs to know its creator.
    pub fn attribute(&self, command: Command, creator: Creator) -> Command {
        if self.needs_subscriber(&command) {
            Command::Attributed(creator, Box::new(command))
        } else {
            self.attribute_for_quotas(command, creator)
        }
    }

    /// Does so only for a quota. That suffices for an MQTT client, whose bindings are many and all its own.
    pub fn attribute_for_quotas(&self, command: Command, creator: Creator) -> Command {
        if let Command::Rebind(changes) = command {
            let attribute = |change| self.attribute_for_quotas(change, creator.clone());
            return Command::Rebind(changes.into_iter().map(attribute).collect());
        }
        let Some((vhost, measure)) = subject(&command) else { return command };
        if self.quotas_of_creator(&creator, vhost, measure).is_empty() {
            return command;
        }
        Command::Attributed(creator, Box::new(command))
    }

    /// Returns the creator of a binding, if that was recorded.
    pub fn creator_of(&self, binding: &Binding) -> Option<&Creator> {
        self.vhosts.get(&binding.vhost)?.bindings.get(&binding.key())?.creator.as_ref()
    }

    /// Returns the objects that have a creator: exchanges first, and by vhost.
    pub(super) fn all_created(&self) -> impl Iterator<Item = (Created, &Creator)> {
        let exchanges =
            self.creators.of_exchanges.iter().map(|((vhost, name), creator)| {
                (Created::Exchange { vhost: vhost.clone(), name: name.clone() }, creator)
            });
        let rows = self.vhosts.iter().flat_map(|(vhost, state)| state.bindings.iter().map(move |row| (vhost, row)));
        exchanges.chain(rows.filter_map(|(vhost, row)| {
            row.creator.as_ref().map(|creator| (Created::Binding(row.view().to_binding(vhost)), creator))
        }))
    }

    /// Returns whether a command subscribes to a topic with a queue that does not show whose it is.
    fn needs_subscriber(&self, command: &Command) -> bool {
        let Command::Bind(bind) = command else { return false };
        let (vhost, Target::Queue(queue)) = (bind.vhost.as_bytes(), &bind.destination) else { return false };
        self.is_topic_exchange(vhost, bind.source.as_bytes())
            && self.queue(vhost, queue.as_bytes()).is_none_or(|queue| queue.owner.is_none())
    }

    /// Checks that a vhost's quota allows one more exchange or binding.
    pub(crate) fn check_vhost_quota(&self, vhost: &ShortStr, measure: Measure) -> Result<(), Refusal> {
        let tenant = Tenant::Vhost(vhost.clone());
        for (quota, limit) in self.quotas(&tenant).in_force() {
            if quota.measure() == measure && !quota.is_per_connection() && self.objects_of(&tenant, measure) >= limit {
                return Err(Refusal::LimitReached(LimitReached::Quota { tenant, quota, limit }));
            }
        }
        Ok(())
    }

    pub(super) fn apply_attributed(
        &mut self,
        creator: &Creator,
        command: &Command,
        now: Timestamp,
    ) -> (Reply, Vec<Event>) {
        if let Err(refusal) = self.check_creator(creator, command) {
            return (Reply::Refused(refusal), Vec::new());
        }
        let (reply, events) = self.apply(command, now);
        for event in &events {
            let object = match event {
                Event::ExchangeDeclared { vhost, name, .. } => {
                    Created::Exchange { vhost: vhost.clone(), name: name.clone() }
                }
                Event::Bound(binding) => Created::Binding(binding.clone()),
                _ => continue,
            };
            self.note_creator(object, creator);
        }
        (reply, events)
    }

    /// Notes the creator of an object. Returns `None` if the object does not exist.
    pub(super) fn note_creator(&mut self, object: Created, creator: &Creator) -> Option<()> {
        // The stored names are used, since the given ones may be slices of a snapshot.
        let (measure, replaced) = match object {
            Created::Exchange { vhost, name } => {
                let exchange = self.exchange(vhost.as_bytes(), name.as_bytes())?;
                let key = (exchange.vhost.clone(), exchange.name.clone());
                let creator = self.creators.count(Measure::Exchanges, creator);
                (Measure::Exchanges, self.creators.of_exchanges.insert(key, creator))
            }
            Created::Binding(binding) => {
                let bindings = &mut self.vhosts.get_mut(&binding.vhost)?.bindings;
                let row = bindings.get(&binding.key())?.clone();
                bindings.put(Row { creator: Some(self.creators.count(Measure::Bindings, creator)), ..row });
                (Measure::Bindings, row.creator)
            }
        };
        replaced.iter().for_each(|creator| self.creators.uncount(measure, creator));
        Some(())
    }

    /// Checks the quotas of a user and its connection against a command that creates an exchange or a binding.
    ///
    /// # Errors
    /// The refusal that the command would get now.
    pub fn check_creator(&self, creator: &Creator, command: &Command) -> Result<(), Refusal> {
        let Some((vhost, measure)) = subject(command) else { return Ok(()) };
        for (tenant, quota, limit) in self.quotas_of_creator(creator, vhost, measure) {
            let used = match creator.connection {
                Some(connection) if quota.is_per_connection() => self.objects_of_connection(connection, measure),
                _ => self.objects_of(&tenant, measure),
            };
            if used >= limit && self.answer_if_unchanged(command).is_none() {
                let reached = Refusal::LimitReached(LimitReached::Quota { tenant, quota, limit });
                return Err(self.refusal_now(command).unwrap_or(reached));
            }
        }
        Ok(())
    }

    /// Returns the quotas that count the objects of a creator's user or connection, with their limits.
    fn quotas_of_creator(&self, creator: &Creator, vhost: &ShortStr, measure: Measure) -> Vec<(Tenant, Quota, u64)> {
        let mut found = Vec::new();
        for tenant in [Tenant::Vhost(vhost.clone()), Tenant::User(creator.user.clone())] {
            for (quota, limit) in self.quotas(&tenant).in_force().filter(|(quota, _)| quota.measure() == measure) {
                let applies = if quota.is_per_connection() {
                    creator.connection.is_some()
                } else {
                    matches!(tenant, Tenant::User(_))
                };
                if applies {
                    found.push((tenant.clone(), quota, limit));
                }
            }
        }
        found
    }
}
