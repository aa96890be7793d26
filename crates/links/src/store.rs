//! Changes the definitions of links, and keeps beside each who has started it, how far it has come, and in which cluster
//! it first ran.
//!
//! These records are parameters of hidden components, so they are replicated and deleted with their virtual host, and
//! are never exported. A definition without a start record does not run.

use broker_core::{AdminError, Broker};
use metadata::{Command, DeleteParameter, Machine, PutGlobalParameter, PutParameter, Reply};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use sha2::{Digest, Sha256};
use types::ShortStr;

use crate::{Component, run::stream_copy::Checkpoint, secrets};

const START: &str = "start";
const PROGRESS: &str = "progress";
const CLUSTER: &str = "cluster";
/// A hidden global parameter: the cluster id under which links identify their messages, where a restore has changed it.
const RECEIPTS_ID: &[u8] = b"\xfflink-receipts";

/// The runtime parameter of a shovel, an upstream or an upstream set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// Its virtual host.
    pub vhost: ShortStr,
    /// Its kind.
    pub component: Component,
    /// Its name.
    pub name: ShortStr,
}

/// The holder of the rights with which a link runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Owner {
    /// Somebody with all rights: the node's token, an import of definitions, or an administrator of a login back end.
    Operator,
    /// An internal user.
    User(String),
}

/// The record of a definition that was started at least once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) owner: Owner,
    pub(crate) is_stopped: bool,
    /// Tells the link from earlier ones with the same name.
    pub(crate) incarnation: u64,
    /// The hash of the value that the owner has started. No other value runs with the owner's rights.
    value_sha256: String,
}

/// The record from which a shovel's next run continues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Progress {
    /// Stands for the source and the destination for which the following fields hold.
    pub(crate) course: u64,
    /// The offset of the first message of a stream that is not confirmed.
    pub(crate) next_offset: Option<u64>,
    /// The time at which it began to read a stream from its end. Unit: seconds since 1970.
    pub(crate) since_s: Option<u64>,
    /// The number of messages after which it ends.
    pub(crate) remaining: Option<u64>,
    /// The exchange and the routing key with which its own queue is bound.
    pub(crate) binding: Option<(String, String)>,
    /// Identifies the stream in which the offset counts. Records of data format 3 lack it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stream: Option<StreamIdentity>,
    /// The state of a shovel that uses the stream protocol.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stream_copy: Option<Checkpoint>,
}

/// Tells a stream from another one of the same name (ADR 0065).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StreamIdentity {
    /// The id of a stream in this cluster.
    Id(u64),
    /// A hash of the message before the offset, and of the other cluster's id if it tells one.
    LastMessage(u64),
}

impl Owner {
    pub(crate) fn is_administrator(&self, machine: &Machine) -> bool {
        match self {
            Owner::Operator => true,
            Owner::User(name) => machine.user(name.as_bytes()).is_some_and(|user| user.has_tag("administrator")),
        }
    }
}

impl Definition {
    /// Returns its value, as JSON.
    pub fn value<'a>(&self, machine: &'a Machine) -> Option<&'a str> {
        machine.parameter(self.vhost.as_bytes(), self.component.name().as_bytes(), self.name.as_bytes())
    }

    /// Returns whether its links run.
    pub fn is_started(&self, machine: &Machine) -> bool {
        self.start_record(machine).is_some_and(|start| !start.is_stopped)
    }

    /// Returns whether somebody may use its stored passwords: its owner, or an administrator.
    pub fn belongs_to(&self, machine: &Machine, owner: &Owner) -> bool {
        owner.is_administrator(machine) || self.start_record(machine).is_some_and(|start| start.owner == *owner)
    }

    /// Replaces the [hidden](secrets::hide) passwords in a new value by the stored ones.
    ///
    /// # Errors
    /// When a password is not stored for that user and host, or the definition does not belong to this owner.
    pub fn restore_passwords(&self, machine: &Machine, owner: Option<&Owner>, value: &mut Value) -> Result<(), String> {
        let stored = self.value(machine).filter(|_| owner.is_some_and(|owner| self.belongs_to(machine, owner)));
        if secrets::restore(value, stored.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()) {
            return Ok(());
        }
        Err("a URI has **** in place of its password: send the password itself".to_owned())
    }

    /// Stores a value. If it differs from the stored one, its links stop until they are [started](Self::start).
    ///
    /// # Errors
    /// When the metadata refuses it, or no majority answers.
    pub async fn put(&self, broker: &Broker, value: String) -> Result<Reply, AdminError> {
        if self.value(&broker.read_metadata()).is_none() {
            // A deletion may have been interrupted.
            self.forget(broker).await?;
        }
        let (vhost, name, component) =
            (self.vhost.clone(), self.name.clone(), ShortStr::from_static(self.component.name()));
        broker.change(Command::PutParameter(PutParameter { vhost, component, name, value })).await
    }

    /// Has its links run with the rights of this owner, for as long as it has this value.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn start(&self, broker: &Broker, value: &str, owner: Owner) -> Result<(), AdminError> {
        if self.component == Component::UpstreamSet {
            return Ok(());
        }
        let earlier = self.read::<Start>(&broker.read_metadata(), START);
        let incarnation = earlier.map_or_else(rand::random, |earlier| earlier.incarnation);
        self.write(broker, START, &Start { owner, is_stopped: false, incarnation, value_sha256: sha256(value) }).await
    }

    /// Stops its links. They keep their progress, and their queues upstream.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn stop(&self, broker: &Broker) -> Result<(), AdminError> {
        let Some(start) = self.start_record(&broker.read_metadata()) else { return Ok(()) };
        self.write(broker, START, &Start { is_stopped: true, ..start }).await
    }

    /// Deletes it with its records.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn delete(&self, broker: &Broker) -> Result<Reply, AdminError> {
        let reply = self.remove(broker, ShortStr::from_static(self.component.name())).await?;
        self.forget(broker).await.map(|()| reply)
    }

    /// Returns the record of its start, if that was for its current value.
    pub(crate) fn start_record(&self, machine: &Machine) -> Option<Start> {
        let value = self.value(machine)?;
        self.read(machine, START).filter(|start: &Start| start.value_sha256 == sha256(value))
    }

    /// Returns the record of its last start as it is stored.
    pub(crate) fn start_text<'a>(&self, machine: &'a Machine) -> Option<&'a str> {
        self.text(machine, START)
    }

    /// Returns its progress on this course.
    pub(crate) fn progress(&self, machine: &Machine, course: u64) -> Progress {
        let stored: Progress = self.read(machine, PROGRESS).unwrap_or_default();
        if stored.course == course {
            stored
        } else {
            Progress { course, binding: stored.binding, ..Progress::default() }
        }
    }

    pub(crate) async fn save(&self, broker: &Broker, progress: &Progress) -> Result<(), AdminError> {
        if self.value(&broker.read_metadata()).is_none() {
            return Ok(());
        }
        self.write(broker, PROGRESS, progress).await
    }

    /// Returns the label of the cluster in which it first declared a queue. Stores `own` if there is none yet.
    pub(crate) async fn first_cluster(&self, broker: &Broker, own: String) -> Result<String, AdminError> {
        let stored = self.read(&broker.read_metadata(), CLUSTER);
        if stored.is_none() && self.value(&broker.read_metadata()).is_some() {
            self.write(broker, CLUSTER, &own).await?;
        }
        Ok(stored.unwrap_or(own))
    }

    async fn forget(&self, broker: &Broker) -> Result<(), AdminError> {
        for record in [START, PROGRESS, CLUSTER] {
            if self.read::<Value>(&broker.read_metadata(), record).is_some() {
                self.remove(broker, self.component_of(record)).await?;
            }
        }
        Ok(())
    }

    fn read<T: DeserializeOwned>(&self, machine: &Machine, record: &str) -> Option<T> {
        serde_json::from_str(self.text(machine, record)?).ok()
    }

    fn text<'a>(&self, machine: &'a Machine, record: &str) -> Option<&'a str> {
        machine.parameter(self.vhost.as_bytes(), self.component_of(record).as_bytes(), self.name.as_bytes())
    }

    async fn write(&self, broker: &Broker, record: &str, value: &impl Serialize) -> Result<(), AdminError> {
        broker.change(self.write_command(record, value)).await.map(drop)
    }

    fn write_command(&self, record: &str, value: &impl Serialize) -> Command {
        let value = serde_json::to_string(value).expect("texts and numbers have a JSON form");
        let (vhost, name, component) = (self.vhost.clone(), self.name.clone(), self.component_of(record));
        Command::PutParameter(PutParameter { vhost, component, name, value })
    }

    async fn remove(&self, broker: &Broker, component: ShortStr) -> Result<Reply, AdminError> {
        let (vhost, name) = (self.vhost.clone(), self.name.clone());
        broker.change(Command::DeleteParameter(DeleteParameter { vhost, component, name })).await
    }

    fn component_of(&self, record: &str) -> ShortStr {
        let name = [b"\xff", self.component.name().as_bytes(), b"/", record.as_bytes()].concat();
        ShortStr::from_bytes(name.into()).expect("the names of components and records are short")
    }
}

/// Marks all links as stopped, in metadata that no cluster uses yet. Returns how many definitions were started.
pub fn stop_all(machine: &mut Machine) -> usize {
    let stop = |parameter: metadata::ParameterRef<'_>| {
        let (vhost, name) = (parameter.vhost.clone(), parameter.name.clone());
        let definition = Definition { vhost, component: Component::parse(parameter.component.as_bytes())?, name };
        let start = definition.start_record(machine).filter(|start| !start.is_stopped)?;
        Some(definition.write_command(START, &Start { is_stopped: true, ..start }))
    };
    let commands: Vec<_> = machine.parameters().filter_map(stop).collect();
    commands.iter().for_each(|command| drop(machine.apply(command, types::Timestamp::default())));
    commands.len()
}

/// Stores the id under which links identify their messages, so that they know their receipts again after a restore. It
/// is called before a backup, and changes the metadata once.
///
/// # Errors
/// When no majority answers.
pub async fn prepare_backup(broker: &Broker, cluster_id: &str) -> Result<(), AdminError> {
    let is_needed = {
        let machine = broker.read_metadata();
        machine.global_parameter(RECEIPTS_ID).is_none()
            && machine.parameters().any(|parameter| Component::parse(parameter.component.as_bytes()).is_some())
    };
    if !is_needed {
        return Ok(());
    }
    let name = ShortStr::from_bytes(RECEIPTS_ID.into()).expect("the name is short");
    broker
        .change(Command::PutGlobalParameter(PutGlobalParameter { name, value: cluster_id.to_owned() }))
        .await
        .map(drop)
}

/// Returns the id under which links identify their messages: this cluster's, or that of the one that was backed up.
pub(crate) fn receipts_id<'a>(machine: &'a Machine, cluster_id: &'a str) -> &'a str {
    machine.global_parameter(RECEIPTS_ID).unwrap_or(cluster_id)
}

fn sha256(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

/// Returns a hash that is the same on all nodes and in all versions.
pub(crate) fn stable_hash(value: &impl Serialize) -> u64 {
    let digest = Sha256::digest(serde_json::to_vec(value).expect("texts and numbers have a JSON form"));
    u64::from_be_bytes(*digest.first_chunk().expect("the hash has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_records_are_read_as_ever() {
        let start = r#"{"owner":{"user":"u"},"is_stopped":true,"incarnation":7,"value_sha256":"ab"}"#;
        assert_eq!(serde_json::to_string(&serde_json::from_str::<Start>(start).unwrap()).unwrap(), start);
        let progress = r#"{"course":1,"next_offset":2,"since_s":3,"remaining":4,"binding":["x","k"]}"#;
        assert_eq!(serde_json::to_string(&serde_json::from_str::<Progress>(progress).unwrap()).unwrap(), progress);
        for stream in [r#"{"id":5}"#, r#"{"last_message":6}"#] {
            let progress = progress.replace("]}", &format!(r#"],"stream":{stream}}}"#));
            assert_eq!(serde_json::to_string(&serde_json::from_str::<Progress>(&progress).unwrap()).unwrap(), progress);
        }
        assert_eq!(stable_hash(&1), 0x6b86_b273_ff34_fce1);
    }
}
