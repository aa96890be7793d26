//! What a node keeps outside its data directory, so that it outlasts the disk: the generated cluster secret, and the record of
//! the node's cluster (ADR 0085). The nodes of one user share the directory.

use std::{
    env, fs,
    io::{self, ErrorKind, Write},
    os::unix::{
        ffi::OsStrExt,
        fs::{DirBuilderExt, MetadataExt},
    },
    path::{Path, PathBuf},
};

use anyhow::Context;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use storage::damage;
use tempfile::NamedTempFile;

use crate::{config::NodeSection, data_dir, release::hex};

/// The package's. The home of its user is the data directory.
const OF_PACKAGE: &str = "/var/lib/quorate-state";
/// The folder in the data directory, for a user without a home that can be written.
const IN_DATA_DIR: &str = "state";
const SHARED_SECRET: &str = "cluster-secret";

/// One node's view of the state directory.
#[derive(Clone, Debug)]
pub(crate) struct StateDir {
    path: PathBuf,
    /// The absolute path that identifies the node.
    data_dir: PathBuf,
}

/// What is known of a node's cluster when its data is gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Record {
    /// For people, since the file's name is a hash of it.
    pub(crate) data_dir: String,
    pub(crate) cluster_id: String,
    /// The addresses of the other members.
    pub(crate) peers: Vec<String>,
    /// Set while the cluster may have members of a version without secrets.
    pub(crate) is_open: bool,
}

impl StateDir {
    /// Finds the directory, and creates nothing.
    ///
    /// # Errors
    /// When the disk fails, or the working directory is gone.
    pub(crate) fn find(node: &NodeSection) -> anyhow::Result<Self> {
        let absolute = std::path::absolute(node.data_dir.join(".")).context("cannot find the data directory")?;
        let data_dir: PathBuf = absolute.components().collect();
        let inside = data_dir.join(IN_DATA_DIR);
        let path = if !node.state_dir.as_os_str().is_empty() {
            node.state_dir.clone()
        } else if data_dir::exists(&inside)? {
            inside
        } else if fs::metadata(OF_PACKAGE).is_ok_and(|folder| folder.uid() == data_dir::user_of_node(&data_dir)) {
            OF_PACKAGE.into()
        } else {
            let base = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
            let base = base.or_else(|| Some(env::home_dir().filter(|home| home.is_absolute())?.join(".local/state")));
            base.map_or(inside, |base| base.join("quorate"))
        };
        Ok(StateDir { path, data_dir })
    }

    /// Finds the directory for a node that starts, and creates it.
    ///
    /// # Errors
    /// When the one that the settings name is new to the node, and cannot be written.
    pub(crate) fn open(node: &NodeSection) -> anyhow::Result<Self> {
        let mut found = Self::find(node)?;
        let inside = found.data_dir.join(IN_DATA_DIR);
        let is_named = !node.state_dir.as_os_str().is_empty();
        // A node has to start on a full disk, so that it can be emptied.
        let is_full = |error: &io::Error| matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
        // What the directory says counts, also if nothing can be added.
        let has_content = || found.own_file("toml").exists() || found.secret_file().is_ok_and(|file| file.exists());
        if let Err(error) = found.draft()
            && !is_full(&error)
            && !has_content()
        {
            let shown = found.path.display();
            if is_named {
                return Err(error)
                    .context(format!("cannot write to the state directory {shown}: check node.state_dir"));
            }
            tracing::warn!(path = %shown, %error, "cannot use the state directory");
            found.path.clone_from(&inside);
        }
        if !is_named && found.path == inside {
            tracing::warn!(
                "this node forgets its cluster and secret if it loses its data directory: set node.state_dir"
            );
        }
        Ok(found)
    }

    /// Returns the file that has the node's generated secret, or will have it.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn secret_file(&self) -> anyhow::Result<PathBuf> {
        let own = self.own_file("secret");
        Ok(if data_dir::exists(&own)? { own } else { self.path.join(SHARED_SECRET) })
    }

    /// Stores the secret that the user's nodes share, unless there is one. Returns whether it has.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn offer_secret(&self, secret: &str) -> anyhow::Result<bool> {
        let file = self.path.join(SHARED_SECRET);
        let offer = || match self.written(&format!("{secret}\n"))?.persist_noclobber(&file) {
            Ok(_) => self.sync().map(|()| true),
            Err(refused) if refused.error.kind() == ErrorKind::AlreadyExists => Ok(false),
            Err(refused) => Err(refused.error),
        };
        offer().with_context(|| format!("cannot write {}", file.display()))
    }

    /// Stores a secret for this node alone, since the user's other nodes may be of another cluster.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn keep_own_secret(&self, secret: &str) -> anyhow::Result<()> {
        self.replace(&self.own_file("secret"), &format!("{secret}\n"))
    }

    /// Reads the record.
    ///
    /// # Errors
    /// When there is one, and it cannot be read.
    pub(crate) fn record(&self) -> anyhow::Result<Option<Record>> {
        let file = self.own_file("toml");
        let read = || match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => anyhow::Ok(None),
            text => Ok(Some(toml::from_str(&text?)?)),
        };
        read().with_context(|| format!("cannot read {}, the record of this node's cluster", file.display()))
    }

    /// Replaces the record.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn keep_record(&self, record: &Record) -> anyhow::Result<()> {
        let record = Record { data_dir: self.data_dir.display().to_string(), ..record.clone() };
        self.replace(&self.own_file("toml"), &toml::to_string(&record)?)
    }

    /// Deletes the record, and returns whether there was one.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn forget_record(&self) -> anyhow::Result<bool> {
        let file = self.own_file("toml");
        let is_there = data_dir::exists(&file)?;
        if is_there {
            damage::remove_note(&file).with_context(|| format!("cannot remove {}", file.display()))?;
        }
        Ok(is_there)
    }

    /// Returns the directory.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    fn own_file(&self, extension: &str) -> PathBuf {
        let digest = Sha256::digest(self.data_dir.as_os_str().as_bytes());
        self.path.join(format!("node-{}.{extension}", hex(&digest[..8])))
    }

    fn replace(&self, file: &Path, text: &str) -> anyhow::Result<()> {
        let replace = || {
            self.written(text)?.persist(file)?;
            self.sync()
        };
        replace().with_context(|| format!("cannot write {}", file.display()))
    }

    /// Only its owner can read the file.
    fn draft(&self) -> io::Result<NamedTempFile> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
        NamedTempFile::new_in(&self.path)
    }

    fn written(&self, text: &str) -> io::Result<NamedTempFile> {
        let mut draft = self.draft()?;
        draft.write_all(text.as_bytes())?;
        draft.as_file().sync_all()?;
        Ok(draft)
    }

    fn sync(&self) -> io::Result<()> {
        fs::File::open(&self.path)?.sync_all()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(folder: &Path, data_dir: &str) -> StateDir {
        StateDir::open(&NodeSection {
            data_dir: data_dir.into(),
            state_dir: folder.join("state"),
            ..Default::default()
        })
        .unwrap()
    }

    #[test]
    fn the_first_secret_is_shared_and_private_and_a_node_may_have_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let (one, two) = (state(folder.path(), "/one"), state(folder.path(), "/two"));
        assert!(one.offer_secret("first").unwrap() && !two.offer_secret("second").unwrap());
        let secret = |state: &StateDir| fs::read_to_string(state.secret_file().unwrap()).unwrap();
        assert_eq!([&one, &two].map(secret), ["first\n", "first\n"]);
        two.keep_own_secret("own").unwrap();
        assert_eq!([&one, &two].map(secret), ["first\n", "own\n"]);
        assert_eq!(
            [&one, &two].map(|state| state.secret_file().unwrap().metadata().unwrap().mode() & 0o777),
            [0o600; 2]
        );
    }

    #[test]
    fn a_record_of_data_format_6_is_found_however_the_data_directory_is_spelled() {
        let folder = tempfile::tempdir().unwrap();
        let golden =
            "data_dir = \"/var/lib/quorate\"\ncluster_id = \"1a2b\"\npeers = [\"10.0.0.2:25672\"]\nis_open = false\n";
        let own = state(folder.path(), "/var/lib/quorate");
        let file = folder.path().join("state/node-e28ad61bebdd74b9.toml");
        fs::write(&file, golden).unwrap();
        let record = state(folder.path(), "/var/./lib//quorate/").record().unwrap().unwrap();
        own.keep_record(&record).unwrap();
        assert_eq!(fs::read_to_string(file).unwrap(), golden);
        assert_eq!(state(folder.path(), "/var/lib/other").record().unwrap(), None);
        assert!(own.forget_record().unwrap() && !own.forget_record().unwrap());
    }
}
