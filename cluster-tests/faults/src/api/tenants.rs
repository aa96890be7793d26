//! The requests that concern a tenant: a virtual host, and a user whose name and password are that host's name.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::{AUTHORIZATION, Api, number_of};

/// The resources that the clients of a virtual host hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Held {
    pub(crate) connections: usize,
    pub(crate) channels: usize,
    pub(crate) consumers: usize,
    pub(crate) unacked: u64,
    /// Exclusive and auto-delete queues.
    pub(crate) temporary_queues: usize,
}

impl Api {
    pub(crate) fn create_tenant(&self, name: &str) -> Result<()> {
        self.put(&format!("/api/vhosts/{name}"), &json!({}))?;
        self.put(&format!("/api/users/{name}"), &json!({"password": name, "tags": ""}))?;
        self.put(&format!("/api/permissions/{name}/{name}"), &json!({"configure": ".*", "write": ".*", "read": ".*"}))
    }

    pub(crate) fn delete_vhost(&self, name: &str) -> Result<()> {
        self.patient
            .delete(format!("{}/api/vhosts/{name}", self.node))
            .header("authorization", AUTHORIZATION)
            .call()?;
        Ok(())
    }

    pub(crate) fn limit_vhost(&self, vhost: &str, limit: &str, value: usize) -> Result<()> {
        self.put(&format!("/api/vhost-limits/{vhost}/{limit}"), &json!({"value": value}))
    }

    pub(crate) fn limit_user(&self, user: &str, limit: &str, value: usize) -> Result<()> {
        self.put(&format!("/api/user-limits/{user}/{limit}"), &json!({"value": value}))
    }

    /// Declares a queue, and binds it to `amq.topic`.
    pub(crate) fn declare_bound(&self, vhost: &str, queue: &str, definition: &Value, key: &str) -> Result<()> {
        self.put(&format!("/api/queues/{vhost}/{queue}"), definition)?;
        self.post(&format!("/api/bindings/{vhost}/e/amq.topic/q/{queue}"), &json!({"routing_key": key}))
    }

    /// Returns the number of the node that leads a queue of a virtual host.
    pub(crate) fn leader_in(&self, vhost: &str, queue: &str) -> Result<Option<usize>> {
        Ok(self.get(&format!("/quorate/v1/queues/{vhost}/{queue}"))?["leader"].as_str().and_then(number_of))
    }

    /// Returns the number of messages in a queue of a virtual host.
    pub(crate) fn messages_in(&self, vhost: &str, queue: &str) -> Result<usize> {
        let view = self.get(&format!("/api/queues/{vhost}/{queue}"))?;
        Ok(view["messages"].as_u64().context("the queue has no message count")?.try_into()?)
    }

    pub(crate) fn held(&self, vhost: &str) -> Result<Held> {
        let list = |path: String| -> Result<Vec<Value>> { Ok(serde_json::from_value(self.get(&path).context(path)?)?) };
        let queues = list(format!("/api/queues/{vhost}?columns=exclusive,auto_delete,messages_unacknowledged"))?;
        let is_temporary = |queue: &&Value| queue["exclusive"] == true || queue["auto_delete"] == true;
        Ok(Held {
            connections: list(format!("/api/vhosts/{vhost}/connections"))?.len(),
            channels: list(format!("/api/vhosts/{vhost}/channels"))?.len(),
            consumers: list(format!("/api/consumers/{vhost}"))?.len()
                + list(format!("/api/stream/consumers/{vhost}"))?.len(),
            unacked: queues.iter().filter_map(|queue| queue["messages_unacknowledged"].as_u64()).sum(),
            temporary_queues: queues.iter().filter(is_temporary).count(),
        })
    }
}
