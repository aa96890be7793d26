//! Permissions on the routing keys of topic exchanges, in the machine.

use types::ShortStr;

use super::Machine;
use crate::{Event, TopicPermissions};

/// A user's topic permissions for an exchange, borrowed from the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicPermissionsRef<'a> {
    /// Name of the user.
    pub user: &'a ShortStr,
    /// Name of the vhost.
    pub vhost: &'a ShortStr,
    /// Name of the exchange.
    pub exchange: &'a ShortStr,
    /// The permissions.
    pub permissions: &'a TopicPermissions,
}

impl Machine {
    /// Returns a user's permissions on the routing keys of an exchange; `None` when the user may use all routing keys.
    pub fn topic_permissions(&self, user: &[u8], vhost: &[u8], exchange: &[u8]) -> Option<&TopicPermissions> {
        self.vhosts.get(vhost)?.topic_permissions.get(user)?.get(exchange)
    }

    /// Returns whether a user has topic permissions for any exchange of a vhost.
    pub fn has_topic_permissions(&self, user: &[u8], vhost: &[u8]) -> bool {
        self.vhosts.get(vhost).is_some_and(|state| state.topic_permissions.contains_key(user))
    }

    /// Returns whether topic permissions apply to an exchange.
    pub fn is_topic_exchange(&self, vhost: &[u8], name: &[u8]) -> bool {
        self.exchange(vhost, name)
            .is_some_and(|exchange| exchange.kind.routes_as(&exchange.arguments) == crate::ExchangeKind::Topic)
    }

    /// Returns all topic permissions, by vhost, user and exchange.
    pub fn all_topic_permissions(&self) -> impl Iterator<Item = TopicPermissionsRef<'_>> {
        self.vhosts.values().flat_map(|state| {
            let vhost = &state.vhost.name;
            state.topic_permissions.iter().flat_map(move |(user, of_user)| {
                of_user.iter().map(move |(exchange, permissions)| TopicPermissionsRef {
                    user,
                    vhost,
                    exchange,
                    permissions,
                })
            })
        })
    }

    /// Sets the topic permissions of a user that exists in a vhost that exists. Returns whether they replaced others.
    pub(crate) fn put_topic_permissions(
        &mut self,
        (user, vhost, exchange): (&ShortStr, &ShortStr, &ShortStr),
        permissions: TopicPermissions,
        events: &mut Vec<Event>,
    ) -> bool {
        let state = self.vhosts.get_mut(vhost).expect("the vhost was looked up");
        let user = user.compact();
        events.push(Event::TopicPermissionsChanged { user: user.clone(), vhost: state.vhost.name.clone() });
        self.topic_vhosts_by_user.insert((user.clone(), state.vhost.name.clone()));
        state.topic_permissions.entry(user).or_default().insert(exchange.compact(), permissions).is_some()
    }

    /// Deletes a user's topic permissions for an exchange, or for all exchanges of the vhost. Returns whether there
    /// were any.
    pub(crate) fn remove_topic_permissions(
        &mut self,
        user: &ShortStr,
        vhost: &ShortStr,
        exchange: Option<&ShortStr>,
        events: &mut Vec<Event>,
    ) -> bool {
        let Some(state) = self.vhosts.get_mut(vhost) else { return false };
        let Some(of_user) = state.topic_permissions.get_mut(user) else { return false };
        match exchange {
            Some(exchange) => {
                if of_user.remove(exchange).is_none() {
                    return false;
                }
            }
            None => of_user.clear(),
        }
        if of_user.is_empty() {
            state.topic_permissions.remove(user);
            self.topic_vhosts_by_user.remove(&(user.clone(), vhost.clone()));
        }
        events.push(Event::TopicPermissionsChanged { user: user.compact(), vhost: state.vhost.name.clone() });
        true
    }
}
