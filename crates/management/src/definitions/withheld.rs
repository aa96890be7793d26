//! The permissions that an import leaves out. Without a topic permission a user has all topics, so one that is refused cannot
//! just be skipped.

use std::collections::BTreeSet;

use metadata::SetPermissions;
use types::ShortStr;

/// Whose permissions are left out, because a topic permission that was to narrow them is not in force.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Withheld {
    /// Set if nobody can tell which user it was meant for.
    pub(crate) is_everybody: bool,
    /// The users, each with the virtual host in which it is in force, if any.
    pub(crate) users: BTreeSet<(ShortStr, Option<ShortStr>)>,
}

impl Withheld {
    pub(crate) fn add(&mut self, more: Withheld) {
        self.is_everybody |= more.is_everybody;
        self.users.extend(more.users);
    }

    pub(crate) fn has(&self, permissions: &SetPermissions) -> bool {
        let mut of_user =
            self.users.range((permissions.user.clone(), None)..).take_while(|(user, _)| *user == permissions.user);
        self.is_everybody || of_user.any(|(_, except)| except.as_ref() != Some(&permissions.vhost))
    }
}
