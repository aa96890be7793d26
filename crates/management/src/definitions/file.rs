//! The file of definitions that a node imports when it starts, after the cluster is founded and before clients are let
//! in. The files of a directory are imported one after another, and count as one for everything below.
//!
//! A file that is not JSON ends the start. Of others each item that is refused is logged, and the rest is imported, unless
//! the settings are strict: then the node starts with all of it or not at all.
//!
//! A file whose content was imported last by the cluster is not imported again, so that three nodes with the same file
//! import it once, and what operators change stays changed over restarts.

use std::{
    borrow::Cow,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use broker_core::{AdminError, Broker};
use metadata::{Command, PutGlobalParameter};
use replication::Replication;
use serde_json::Value;
use sha2::{Digest, Sha256};
use telemetry::audit::{self, Who};
use tokio::time::Instant;
use types::ShortStr;

use super::{
    HASH, ImportError, Planned, Step,
    import::Planner,
    read_text,
    run::{Pass, check_text, import_pass},
    source, to_utf8,
    turn::ImportProgress,
    withheld::Withheld,
};

/// Pause between two looks at what other nodes do, and between two tries.
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// How long the others may take, and how long there may be no majority. An import makes a few thousand changes a second.
pub(super) const IMPORT_TIMEOUT: Duration = Duration::from_secs(600);

/// The file that a node imports when it starts, and how.
#[derive(Clone, Debug)]
pub struct DefinitionsFile {
    /// Path of the file, or of a directory with such files.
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
    documents: Vec<Document>,
    /// As JSON, since that is what a parameter holds.
    hash: String,
}

/// One file, in UTF-8.
#[derive(Debug)]
struct Document {
    path: PathBuf,
    content: Vec<u8>,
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

impl DefinitionsError {
    fn new(path: &Path, cause: impl Into<Cause>) -> Self {
        DefinitionsError { path: path.to_owned(), cause: cause.into() }
    }
}

impl Definitions {
    /// Reads the file, or the files of the directory.
    ///
    /// # Errors
    /// When it cannot be read or is not JSON, or the settings are strict and it has an item that cannot be understood.
    pub fn read(file: DefinitionsFile) -> Result<Self, DefinitionsError> {
        let paths = source::files(&file.path).map_err(|error| DefinitionsError::new(&file.path, error))?;
        let (mut documents, mut hash) = (Vec::new(), Sha256::new());
        for path in paths {
            let content = fs::read(&path).map_err(|error| DefinitionsError::new(&path, error))?;
            // Each file is a whole JSON object, so their contents need no separator.
            hash.update(&content);
            let content =
                checked(content, file.strict).map_err(|why| DefinitionsError::new(&path, Cause::Wrong(why)))?;
            documents.push(Document { path, content });
        }
        let hash = hex::encode(hash.finalize());
        Ok(Definitions { file, documents, hash: Value::String(hash).to_string() })
    }

    /// Returns whether the definitions have an administrator, and no user of this name.
    pub fn replace_administrator(&self, name: &str) -> bool {
        let documents = self.documents.iter().filter_map(|document| read_text(&document.content).ok());
        let plans = documents.filter_map(|document| Planner::new(document, None).ok().map(Planner::until_users));
        let mut has_administrator = false;
        for Planned { step, .. } in plans.flatten().flat_map(|plan| plan.steps) {
            let (user, tags) = match &step {
                Step::User(credentials, tags) => (&credentials.user, tags),
                Step::Change(command) if let Command::PutUser(put) = &**command => (&put.user, &put.tags),
                Step::Change(_) | Step::Queue(_) => continue,
            };
            if *user == name {
                return false;
            }
            has_administrator |= tags.iter().any(|tag| tag == "administrator");
        }
        has_administrator
    }

    /// Imports the definitions, when it is this node's turn and they are news.
    ///
    /// # Errors
    /// When there is no majority for too long, or the settings are strict and an item is refused.
    pub async fn import(
        &self,
        broker: &Broker,
        replication: &Replication,
        turn: &ImportProgress,
    ) -> Result<(), DefinitionsError> {
        if !self.is_known(broker) {
            turn.take(replication).await;
        }
        let imported = if self.is_known(broker) {
            tracing::info!(file = %self.file.path.display(), "the definitions file has not changed since its last import, skipping it");
            Ok(())
        } else {
            self.import_now(broker).await
        };
        turn.end();
        imported
    }

    /// Whether the cluster has imported just this last, and that is enough.
    fn is_known(&self, broker: &Broker) -> bool {
        let machine = broker.read_metadata();
        self.file.skip_if_unchanged && machine.global_parameter(HASH.as_bytes()) == Some(self.hash.as_str())
    }

    async fn import_now(&self, broker: &Broker) -> Result<(), DefinitionsError> {
        // A file may have the topic permissions that narrow the permissions in another.
        let first: &[Pass] =
            if self.documents.len() > 1 { &[Pass::VhostsAndUsers, Pass::TopicPermissions] } else { &[] };
        let mut withheld = Withheld::default();
        for pass in first.iter().copied().chain([Pass::All]) {
            for document in &self.documents {
                let imported = document.import(broker, self.file.strict, (pass, &mut withheld)).await;
                imported.map_err(|cause| DefinitionsError::new(&document.path, cause))?;
            }
        }
        let put = PutGlobalParameter { name: ShortStr::from_static(HASH), value: self.hash.clone() };
        let saved = broker.change(Command::PutGlobalParameter(put)).await;
        saved.map(drop).map_err(|error| DefinitionsError::new(&self.file.path, Cause::Hash(error)))
    }
}

impl Document {
    /// Imports a part of the file. Only the pass with all of it is reported.
    async fn import(
        &self,
        broker: &Broker,
        strict: bool,
        (pass, withheld): (Pass, &mut Withheld),
    ) -> Result<(), Cause> {
        let file = self.path.display();
        let give_up = Instant::now() + IMPORT_TIMEOUT;
        let document = read_text(&self.content).map_err(Cause::Wrong)?;
        let imported = loop {
            match import_pass(broker, document, (pass, withheld)).await {
                Ok(imported) => break imported,
                // What was done is done; again it changes nothing.
                Err(ImportError::Unavailable(why)) if Instant::now() < give_up => {
                    tracing::info!(%file, why, "waiting for a majority of the cluster before importing definitions");
                    tokio::time::sleep(PAUSE).await;
                }
                Err(error) => return Err(error.into()),
            }
        };
        if pass != Pass::All {
            imported.log_created_guest(&file.to_string());
            return Ok(());
        }
        imported.log(&file.to_string());
        let detail = format!("{file}: {} items, {} refused", imported.items, imported.refused_count());
        audit::changed(&Who::node(), "import definitions", &detail, Ok(()));
        if strict {
            imported.whole()?;
        }
        Ok(())
    }
}

/// Returns the content of a file in UTF-8, once it has been checked.
fn checked(content: Vec<u8>, strict: bool) -> Result<Vec<u8>, String> {
    let converted = match to_utf8(&content)? {
        Cow::Owned(converted) => Some(converted),
        Cow::Borrowed(_) => None,
    };
    let content = converted.unwrap_or(content);
    let document = read_text(&content)?;
    if !document.is_object() {
        return Err("definitions have to be a JSON object".to_owned());
    }
    if strict {
        check_text(document)?;
    }
    Ok(content)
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
    fn json_without_definitions_stops_only_a_strict_node() {
        assert!(read("{}", false).is_ok());
        let cause = read("{}", true).unwrap_err().source().unwrap().to_string();
        assert!(cause.contains("none of the sections"), "{cause}");
    }

    #[test]
    fn a_directory_stands_for_its_json_files_in_the_order_of_their_names() {
        let folder = tempfile::tempdir().unwrap();
        let file = DefinitionsFile { path: folder.path().to_owned(), skip_if_unchanged: true, strict: false };
        let write = |name: &str, content: &[u8]| fs::write(folder.path().join(name), content).unwrap();
        write("README", b"text");
        write(".hidden.json", b"text");
        let error = Definitions::read(file.clone()).unwrap_err();
        assert_eq!(error.source().unwrap().to_string(), "the directory has no .json files");
        write("20.JSON", b"\xff\xfe{\0}\0");
        write("10.json", b"{ }");
        let before = Definitions::read(file.clone()).unwrap();
        let contents: Vec<&[u8]> = before.documents.iter().map(|document| document.content.as_slice()).collect();
        assert_eq!(contents, [&b"{ }"[..], &b"{}"[..]]);
        write("20.JSON", b"{  }");
        assert_ne!(Definitions::read(file.clone()).unwrap().hash, before.hash);
        write("30.json", b"");
        assert!(Definitions::read(file).unwrap_err().to_string().ends_with("30.json"));
    }

    #[test]
    fn two_contents_have_two_hashes() {
        let hash = |content: &str| read(content, false).unwrap().hash;
        assert_eq!(hash("{}"), hash("{}"));
        assert_ne!(hash("{}"), hash("{ }"));
        assert_eq!(hash("{}").len(), 66, "quotes included");
    }
}
