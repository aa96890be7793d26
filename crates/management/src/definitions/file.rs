//! The file of definitions that a node imports when it starts, after the cluster is founded and before clients are let
//! in.
//!
//! A file that is not JSON ends the start. Of others each item that is refused is logged, and the rest is imported, unless
//! the settings are strict: then the node starts with all of it or not at all.
//!
//! A file whose content was imported last by the cluster is not imported again, so that three nodes with the same file
//! import it once, and what operators change stays changed over restarts.

use std::{fs, io, path::PathBuf, time::Duration};

use broker::{AdminError, Broker};
use metadata::{Command, PutGlobalParameter};
use replication::{Metadata, Replication};
use serde_json::Value;
use sha2::{Digest, Sha256};
use telemetry::audit::{self, Who};
use tokio::time::Instant;
use types::ShortStr;

use super::{HASH, ImportError, import_text, read_text, run::check_text, turn::Turn};

/// Pause between two looks at what other nodes do, and between two tries.
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// How long the others may take, and how long there may be no majority. An import makes a few thousand changes a second.
pub(super) const PATIENCE: Duration = Duration::from_secs(600);

/// The file that a node imports when it starts, and how.
#[derive(Clone, Debug)]
pub struct DefinitionsFile {
    /// Path of the file.
    pub path: PathBuf,
    /// Whether to leave out a file that the cluster has imported last.
    pub skip_if_unchanged: bool,
    /// Whether to import all items or none.
    pub strict: bool,
}

/// A definitions file that was read and understood.
#[derive(Debug)]
pub struct Definitions {
    file: DefinitionsFile,
    content: Vec<u8>,
    /// As JSON, since that is what a parameter holds.
    hash: String,
}

/// The error of a definitions file that cannot be read or imported. Names the file; its source says what is wrong.
#[derive(Debug, thiserror::Error)]
#[error("definitions.file {}", .path.display())]
pub struct DefinitionsError {
    path: PathBuf,
    #[source]
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("{0}")]
    Wrong(String),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error("cannot save the hash of the definitions file")]
    Hash(#[source] AdminError),
}

impl Definitions {
    /// Reads the file.
    ///
    /// # Errors
    /// When it cannot be read or is not JSON, or the settings are strict and it has an item that cannot be understood.
    pub fn read(file: DefinitionsFile) -> Result<Self, DefinitionsError> {
        match understood(&file) {
            Ok((content, hash)) => Ok(Definitions { file, content, hash }),
            Err(cause) => Err(DefinitionsError { path: file.path, cause }),
        }
    }

    /// Imports the definitions, when it is this node's turn and they are news.
    ///
    /// # Errors
    /// When there is no majority for too long, or the settings are strict and an item is refused.
    pub async fn import(
        &self,
        broker: &Broker,
        replication: &Replication,
        turn: &Turn,
    ) -> Result<(), DefinitionsError> {
        if !self.is_known(broker) {
            turn.take(replication).await;
        }
        let imported = if self.is_known(broker) {
            tracing::info!(file = %self.file.path.display(), "the definitions file has not changed since its last import, skipping it");
            Ok(())
        } else {
            self.import_now(broker, replication).await
        };
        turn.end();
        imported.map_err(|cause| DefinitionsError { path: self.file.path.clone(), cause })
    }

    /// Whether the cluster has imported just this last, and that is enough.
    fn is_known(&self, broker: &Broker) -> bool {
        let machine = broker.read_metadata();
        self.file.skip_if_unchanged && machine.global_parameter(HASH.as_bytes()) == Some(self.hash.as_str())
    }

    async fn import_now(&self, broker: &Broker, replication: &Replication) -> Result<(), Cause> {
        let file = self.file.path.display();
        let give_up = Instant::now() + PATIENCE;
        let document = read_text(&self.content).map_err(Cause::Wrong)?;
        let imported = loop {
            match import_text(broker, document, None).await {
                Ok(imported) => break imported,
                // What was done is done; again it changes nothing.
                Err(ImportError::Unavailable(why)) if Instant::now() < give_up => {
                    tracing::info!(%file, why, "waiting for a majority of the cluster before importing definitions");
                    tokio::time::sleep(PAUSE).await;
                }
                Err(error) => return Err(error.into()),
            }
        };
        imported.log(&file.to_string());
        let detail = format!("{file}: {} items, {} refused", imported.items, imported.refused_count());
        audit::changed(&Who::node(), "import definitions", &detail, Ok(()));
        if self.file.strict {
            imported.whole()?;
        }
        if !imported.refused.is_empty() && replication.without_senders().is_some() {
            // It may be taken when all nodes are upgraded, so the next one that starts tries again.
            return Ok(());
        }
        let put = PutGlobalParameter { name: ShortStr::from_static(HASH), value: self.hash.clone() };
        broker.change(Command::PutGlobalParameter(put)).await.map_err(Cause::Hash)?;
        Ok(())
    }
}

/// Returns the content of the file, once it has been checked, and its hash.
fn understood(file: &DefinitionsFile) -> Result<(Vec<u8>, String), Cause> {
    let content = fs::read(&file.path)?;
    let document = read_text(&content).map_err(Cause::Wrong)?;
    if !document.is_object() {
        return Err(Cause::Wrong("definitions have to be a JSON object".to_owned()));
    }
    if file.strict {
        check_text(document).map_err(Cause::Wrong)?;
    }
    let hash: String = Sha256::digest(&content).iter().map(|byte| format!("{byte:02x}")).collect();
    Ok((content, Value::String(hash).to_string()))
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;

    fn read(content: &str, strict: bool) -> Result<Definitions, DefinitionsError> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("definitions.json");
        fs::write(&path, content).unwrap();
        Definitions::read(DefinitionsFile { path, skip_if_unchanged: true, strict })
    }

    #[test]
    fn a_broken_file_is_named_and_a_broken_item_where_it_is_strict() {
        let item = r#"{"queues": [{"name": "q", "vhost": "/"}, {"vhost": "/"}]}"#;
        for (content, strict, expected) in
            [("{", false, "not JSON"), ("[]", false, "object"), (item, true, "queues[1]: 'name' is missing")]
        {
            let error = read(content, strict).unwrap_err();
            assert!(error.to_string().contains("definitions.json"), "{error}");
            let cause = error.source().unwrap().to_string();
            assert!(cause.contains(expected), "{cause}");
        }
        assert!(read(item, false).is_ok());
        let missing = DefinitionsFile { path: PathBuf::from("/nowhere.json"), skip_if_unchanged: true, strict: false };
        let error = Definitions::read(missing).unwrap_err();
        assert_eq!(error.to_string(), "definitions.file /nowhere.json");
    }

    #[test]
    fn two_contents_have_two_hashes() {
        let hash = |content: &str| read(content, false).unwrap().hash;
        assert_eq!(hash("{}"), hash("{}"));
        assert_ne!(hash("{}"), hash("{ }"));
        assert_eq!(hash("{}").len(), 66, "quotes included");
    }
}
