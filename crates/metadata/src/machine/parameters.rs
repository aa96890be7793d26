//! Runtime parameters and global parameters: JSON that the machine keeps and, but for the cluster's limits, does not
//! read.

use types::ShortStr;

use super::{Machine, with_prefix};
use crate::{ClusterLimit, Event};

/// A runtime parameter, borrowed from the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParameterRef<'a> {
    /// Name of the vhost.
    pub vhost: &'a ShortStr,
    /// The component that the parameter is for.
    pub component: &'a ShortStr,
    /// Name of the parameter.
    pub name: &'a ShortStr,
    /// The value, as JSON.
    pub value: &'a str,
}

impl Machine {
    /// The component of the parameters that each keep the queue of their name from expiring.
    pub const EXPIRY_HOLD: &str = "expiry-hold";

    /// Name of the global parameter that holds the cluster's name, as a JSON string.
    pub const CLUSTER_NAME: &str = "cluster_name";

    /// Returns the value of a runtime parameter, as JSON.
    pub fn parameter(&self, vhost: &[u8], component: &[u8], name: &[u8]) -> Option<&str> {
        self.vhosts.get(vhost)?.parameters.get(component)?.get(name).map(|value| &**value)
    }

    /// Returns all runtime parameters, by vhost, component and name.
    pub fn parameters(&self) -> impl Iterator<Item = ParameterRef<'_>> {
        self.vhosts.values().flat_map(|state| {
            let vhost = &state.vhost.name;
            state.parameters.iter().flat_map(move |(component, values)| {
                values.iter().map(move |(name, value)| ParameterRef { vhost, component, name, value })
            })
        })
    }

    /// Returns the value of a global parameter, as JSON.
    pub fn global_parameter(&self, name: &[u8]) -> Option<&str> {
        self.global_parameters.get(name).map(|value| &**value)
    }

    /// Returns all global parameters: names, and values as JSON.
    pub fn global_parameters(&self) -> impl Iterator<Item = (&ShortStr, &str)> {
        self.global_parameters.iter().map(|(name, value)| (name, &**value))
    }

    /// Returns the values of the global parameters whose names begin with these bytes.
    pub(crate) fn global_parameters_with_prefix(&self, prefix: &'static [u8]) -> impl Iterator<Item = &str> {
        with_prefix(&self.global_parameters, prefix).map(|(_, value)| &**value)
    }

    /// Returns a limit of the whole cluster that is in force: the value of its global parameter, if that is a whole
    /// number and not negative.
    pub fn cluster_limit(&self, limit: ClusterLimit) -> Option<u64> {
        self.global_parameter(limit.as_str().as_bytes())?.trim().parse().ok()
    }

    /// Sets a parameter of a vhost that exists. Returns whether it replaced another value.
    pub(crate) fn put_parameter(
        &mut self,
        (vhost, component, name): (&ShortStr, &ShortStr, &ShortStr),
        value: &str,
        events: &mut Vec<Event>,
    ) -> bool {
        let state = self.vhosts.get_mut(vhost).expect("the vhost was looked up");
        let (vhost, component, name) = (state.vhost.name.clone(), component.compact(), name.compact());
        let values = state.parameters.entry(component.clone()).or_default();
        let replaced = values.insert(name.clone(), value.into()).is_some();
        events.extend(self.hold_changed(&vhost, &component, &name));
        events.push(Event::ParameterChanged { vhost, component, name });
        replaced
    }

    pub(crate) fn remove_parameter(
        &mut self,
        (vhost, component, name): (&ShortStr, &ShortStr, &ShortStr),
        events: &mut Vec<Event>,
    ) -> bool {
        let Some(state) = self.vhosts.get_mut(vhost) else { return false };
        let Some(values) = state.parameters.get_mut(component) else { return false };
        if values.remove(name).is_none() {
            return false;
        }
        if values.is_empty() {
            state.parameters.remove(component);
        }
        let vhost = state.vhost.name.clone();
        events.extend(self.hold_changed(&vhost, component, name));
        events.push(Event::ParameterChanged { vhost, component: component.compact(), name: name.compact() });
        true
    }

    fn hold_changed(&self, vhost: &ShortStr, component: &ShortStr, name: &ShortStr) -> Option<Event> {
        let queue = self.queue(vhost.as_bytes(), name.as_bytes()).filter(|_| *component == Machine::EXPIRY_HOLD)?;
        Some(Event::QueueSettingsChanged { queue: queue.id, group: queue.group })
    }

    /// Sets a global parameter. Returns whether it replaced another value.
    pub(crate) fn put_global_parameter(&mut self, name: &ShortStr, value: &str, events: &mut Vec<Event>) -> bool {
        let name = name.compact();
        events.push(Event::GlobalParameterChanged { name: name.clone() });
        self.global_parameters.insert(name, value.into()).is_some()
    }

    pub(crate) fn remove_global_parameter(&mut self, name: &ShortStr, events: &mut Vec<Event>) -> bool {
        let Some((name, _)) = self.global_parameters.remove_entry(name) else { return false };
        events.push(Event::GlobalParameterChanged { name });
        true
    }
}
