//! Reads Keystone's notifications. They only say which logins to check again, so a forged one ends no connection.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Most ids that are kept; with more, all logins are in doubt. Keystone's have at most 64 bytes.
const IDS_MAX: usize = 256;
const ID_BYTES_MAX: usize = 64;

/// The logins that a change in Keystone may have ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuspectLogins {
    all: bool,
    ids: BTreeSet<String>,
}

impl SuspectLogins {
    /// Largest notification that is worth reading. Keystone's have about 1 KiB. Unit: bytes.
    pub const BODY_BYTES_MAX: usize = 64 * 1024;

    /// Reads a message of oslo.messaging, with its envelope or without. Returns `None` when it concerns no login.
    pub fn of_notification(body: &[u8]) -> Option<Self> {
        let mut message: Value = serde_json::from_slice(body).ok()?;
        if let Some(inner) = message["oslo.message"].as_str() {
            message = serde_json::from_str(inner).ok()?;
        }
        let (kind, action) = message["event_type"].as_str()?.strip_prefix("identity.")?.rsplit_once('.')?;
        let field = match kind {
            _ if !matches!(action, "deleted" | "disabled" | "updated") => return None,
            "user" | "project" | "domain" | "application_credential" | "OS-TRUST:trust" => "resource_info",
            // Tokens do not tell through which group, or which other role, they have a role.
            "role_assignment" | "role" | "group" => "user",
            _ => return None,
        };
        let id = message["payload"][field].as_str().filter(|id| id.len() <= ID_BYTES_MAX);
        Some(SuspectLogins { all: id.is_none(), ids: id.map(str::to_owned).into_iter().collect() })
    }

    /// Adds other doubts.
    pub fn merge(&mut self, others: SuspectLogins) {
        self.ids.extend(others.ids);
        if self.all || others.all || self.ids.len() > IDS_MAX {
            *self = SuspectLogins { all: true, ids: BTreeSet::new() };
        }
    }

    pub(crate) fn concern(&self, ids: &[String]) -> bool {
        self.all || ids.iter().any(|id| self.ids.contains(id))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_notification_puts_in_doubt_whom_it_may_concern() {
        for (event, payload, concerned) in [
            ("identity.user.deleted", json!({"resource_info": "a"}), Some([true, false])),
            ("identity.role_assignment.deleted", json!({"user": "b"}), Some([false, true])),
            ("identity.role_assignment.deleted", json!({"group": "g"}), Some([true, true])),
            ("identity.group.updated", json!({"resource_info": "g"}), Some([true, true])),
            ("identity.user.created", json!({"resource_info": "a"}), None),
            ("identity.endpoint.deleted", json!({"resource_info": "a"}), None),
            ("identity.authenticate", json!([]), None),
        ] {
            let bare = json!({"event_type": event, "payload": payload}).to_string();
            for body in [json!({"oslo.message": bare}).to_string(), bare] {
                let doubts = SuspectLogins::of_notification(body.as_bytes());
                assert_eq!(doubts.map(|doubts| ["a", "b"].map(|id| doubts.concern(&[id.into()]))), concerned, "{body}");
            }
        }
    }
}
