//! Creates the users of `quorate perf devices --user-per-device`, each with its own password and the default hash.

use std::{fs, panic::resume_unwind, process::Command, thread};

use anyhow::Result;
use serde_json::json;

use crate::{
    cluster::{ClusterSpec, NODES},
    shell,
};

/// The users in one import, whose hashing must end within the timeout of a request.
const BATCH: usize = 50;

/// Creates `count` users. Each node hashes a share of the passwords, and caches their logins.
pub(super) fn create(spec: &ClusterSpec, count: u32) -> Result<()> {
    thread::scope(|scope| {
        let shares: Vec<_> = (1..=NODES).map(|node| scope.spawn(move || import_share(spec, node, count))).collect();
        shares.into_iter().try_for_each(|share| share.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

fn import_share(spec: &ClusterSpec, node: usize, count: u32) -> Result<()> {
    let file = spec.folder.join(format!("users-{node}.json"));
    let devices: Vec<u32> = (0..count).skip(node - 1).step_by(NODES).collect();
    for batch in devices.chunks(BATCH) {
        let mut users = Vec::new();
        let mut permissions = Vec::new();
        for device in batch {
            let name = format!("guest-{device}");
            users.push(json!({"name": name, "password": name, "tags": []}));
            permissions.push(json!({"user": name, "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}));
        }
        fs::write(&file, json!({"users": users, "permissions": permissions}).to_string())?;
        let mut ctl = Command::new(spec.binary());
        ctl.args(["ctl", "--user", "guest", "--password", "guest", "--node", &spec.node(node).http]);
        shell::quiet(ctl.args(["definitions", "import"]).arg(&file))?;
    }
    Ok(())
}
