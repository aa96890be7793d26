//! Rules that turn a user's name and groups into virtual hosts, permissions and tags.

use auth::{Variables, wildcard};
use serde::Deserialize;

use super::{USERNAME, check_no_dollar, check_variables, directory::User, dn::Dn};
use crate::{grants::Grant, values};

/// `[[ldap.rule]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rule {
    group: Option<Dn>,
    #[serde(default, deserialize_with = "values::text")]
    user: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    vhost: Option<String>,
    configure: Option<String>,
    write: Option<String>,
    read: Option<String>,
    topic_write: Option<String>,
    topic_read: Option<String>,
    #[serde(default, deserialize_with = "values::texts")]
    tags: Vec<String>,
}

impl Rule {
    /// With `has_authorizer`, rights come from elsewhere, and the rule only selects who may log in.
    pub(super) fn check(&self, has_authorizer: bool) -> Result<(), String> {
        let patterns = [&self.configure, &self.write, &self.read, &self.topic_write, &self.topic_read];
        let has_patterns = patterns.iter().any(|pattern| pattern.is_some());
        let group_names_vhost = self.group.as_ref().is_some_and(Dn::has_vhost);
        let has_vhost = group_names_vhost || self.vhost.is_some();
        let has_rights = has_vhost || has_patterns || !self.tags.is_empty();
        let faults = [
            (self.group.is_none() && self.user.is_none(), "set a group, or a user (\"*\" for all users)"),
            (group_names_vhost && self.vhost.is_some(), "{vhost} in the group names the vhost: remove vhost"),
            (
                has_authorizer && has_rights,
                "with authorize_by, a rule only admits users: remove its vhost, permissions and tags",
            ),
            (!has_authorizer && !has_rights, "it grants nothing: set vhost or tags"),
            (has_patterns && !has_vhost, "its permissions need a vhost (\"*\" for all)"),
        ];
        if let Some((_, fault)) = faults.into_iter().find(|(is_found, _)| *is_found) {
            return Err(fault.to_owned());
        }
        self.vhost.iter().try_for_each(|vhost| check_variables("vhost", vhost, &[USERNAME]))?;
        patterns.into_iter().flatten().try_for_each(|pattern| {
            check_no_dollar("permissions", pattern)?;
            Variables::check(pattern).map_err(|why| why.to_string())
        })
    }

    pub(super) fn has_group(&self) -> bool {
        self.group.is_some()
    }

    /// Returns one grant for each of the user's groups that matches, or one in all if the rule names no group.
    pub(super) fn grants(&self, user: &User) -> Vec<Grant> {
        if self.user.as_ref().is_some_and(|pattern| !wildcard::matches(pattern, user.name.as_bytes())) {
            return Vec::new();
        }
        let Some(own) = &self.group else { return vec![self.grant(user, None)] };
        let groups = user.groups.iter().filter(|group| own.matches(group));
        groups.map(|group| self.grant(user, own.vhost_in(group))).collect()
    }

    fn grant(&self, user: &User, vhost_of_group: Option<&str>) -> Grant {
        // Names are filled in after the split, so that a `*` in a user's or a group's name is literal.
        let parts = self.vhost.iter().flat_map(|vhost| vhost.split('*')).map(|part| part.replace(USERNAME, &user.name));
        Grant {
            vhost: vhost_of_group.map_or_else(|| parts.collect(), |vhost| vec![vhost.to_owned()]),
            configure: self.configure.clone(),
            write: self.write.clone(),
            read: self.read.clone(),
            topic_write: self.topic_write.clone(),
            topic_read: self.topic_read.clone(),
            names: Vec::new(),
            tags: self.tags.clone(),
        }
    }
}
