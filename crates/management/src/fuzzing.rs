//! Access for tests and fuzz targets (feature `fuzzing`): an import as commands and an export without a broker, and the
//! routers without sockets.

mod ports;

use auth::{Algorithm, Credentials};
use broker_core::passwords;
use metadata::{Command, ConnectionId, DeclareQueue, Home, Machine, PutUser};
use serde_json::Value;
use types::{GroupId, NodeId};

pub use self::ports::{Answer, Port, Ports};
use crate::definitions::{self, QueueDefinition, Step};

/// Returns the commands that an import proposes, in order. All queues are placed in one group.
///
/// # Errors
/// The first item that cannot be understood, and why.
pub fn commands(document: &Value) -> Result<Vec<Command>, String> {
    let plan = definitions::plan(document, None).map_err(|error| error.to_string())?;
    if let Some(refused) = plan.refused.first() {
        return Err(refused.to_string());
    }
    let command = |step| match step {
        Step::Change(command) => *command,
        Step::User(Credentials { user, password }, tags) => {
            let salted = auth::hash_password(Algorithm::Sha256, &password);
            let password = Some(passwords::to_metadata(Algorithm::Sha256, salted));
            Command::PutUser(PutUser { user, password, tags })
        }
        Step::Queue(QueueDefinition { vhost, name, durable, auto_delete, arguments }) => {
            Command::DeclareQueue(DeclareQueue {
                vhost,
                name,
                server_named: false,
                durable,
                auto_delete,
                exclusive: false,
                default_type: None,
                replicas: None,
                arguments,
                connection: ConnectionId::default(),
                home: Home { node: NodeId(1), boot: 1 },
                group: GroupId(1),
            })
        }
    };
    Ok(plan.steps.into_iter().map(|planned| command(planned.step)).collect())
}

/// Exports all definitions of a machine.
pub fn export(machine: &Machine) -> Value {
    let text = definitions::export(machine, None, ("product", "0"), None).into_bytes();
    serde_json::from_slice(&text).expect("an export is JSON")
}
