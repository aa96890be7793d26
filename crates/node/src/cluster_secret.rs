//! Where a node's cluster secret comes from, and when its peer port closes to nodes without it (ADR 0085).

pub(crate) mod negotiation;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::Context;
use parking_lot::Mutex;
use replication::{Secrets, Strangers};
use storage::damage;

use crate::{
    config::{self, Config, PeerMode},
    data_dir,
    release::hex,
    state_dir::StateDir,
};

/// The file in the data directory which says that no member of the cluster runs a version without secrets.
const CLOSED: &str = "peer-port-closed";
/// The length of a generated secret. Unit: bytes, before they are written as hexadecimal digits.
const GENERATED_BYTES: usize = 32;

/// A node's secrets, and their source.
#[derive(Debug)]
pub(crate) struct ClusterSecret {
    pub(crate) secrets: Arc<Secrets>,
    source: Source,
    state: StateDir,
    /// Why the source cannot be read any more. It is held during a reading, so that an older one cannot win.
    trouble: Mutex<Option<String>>,
}

#[derive(Debug)]
enum Source {
    /// [`Secrets`] has had it from the start.
    Setting,
    File(PathBuf),
    Generated,
}

/// Notes that the peer port of the node with this data directory is closed for good.
///
/// # Errors
/// When the disk fails.
pub(crate) fn note_closed(data_dir: &Path) -> anyhow::Result<()> {
    let note = data_dir.join(CLOSED);
    if data_dir::exists(&note)? {
        return Ok(());
    }
    damage::write_note(&note, "").with_context(|| format!("cannot write {}", note.display()))
}

/// Returns whether that is noted.
///
/// # Errors
/// When the disk fails.
pub(crate) fn is_noted_closed(data_dir: &Path) -> anyhow::Result<bool> {
    data_dir::exists(&data_dir.join(CLOSED))
}

impl ClusterSecret {
    /// Reads the secret, and generates none. Returns `None` if the settings ask for certificates, or for no TLS.
    ///
    /// # Errors
    /// When its file cannot be used.
    pub(crate) fn load(config: &Config, state: &StateDir) -> anyhow::Result<Option<Self>> {
        let strangers = match config.peer_mode()? {
            PeerMode::Secret if is_noted_closed(&config.node.data_dir)? => Strangers::Refused,
            PeerMode::Secret => Strangers::UntilSwitch,
            PeerMode::SecretOptional => Strangers::Accepted,
            PeerMode::Required | PeerMode::Optional | PeerMode::Off => return Ok(None),
        };
        let (setting, file) = (&config.cluster.secret, &config.cluster.secret_file);
        let source = if !file.as_os_str().is_empty() {
            Source::File(file.clone())
        } else if setting.is_empty() {
            Source::Generated
        } else {
            Source::Setting
        };
        let secrets = Arc::new(Secrets::new(strangers, !matches!(source, Source::Generated)));
        if !setting.is_empty() {
            secrets.set(config::split_secrets(setting)?)?;
        }
        let this = ClusterSecret { secrets, source, state: state.clone(), trouble: Mutex::default() };
        this.reload()?;
        Ok(Some(this))
    }

    /// Generates a secret if the node has none.
    ///
    /// # Errors
    /// When it cannot be stored.
    pub(crate) fn ensure(&self) -> anyhow::Result<()> {
        if self.secrets.first().is_none() && self.state.offer_secret(&hex(&rand::random::<[u8; GENERATED_BYTES]>()))? {
            let file = self.state.secret_file()?;
            tracing::info!(file = %file.display(), "generated a cluster secret; other machines need it to join");
        }
        self.reload().map(drop)
    }

    /// Refuses nodes without the secret from now on, if the node has accepted them only for an upgrade.
    ///
    /// # Errors
    /// When it has no secret, and cannot store one.
    pub(crate) fn close(&self) -> anyhow::Result<()> {
        if self.secrets.strangers() == Strangers::UntilSwitch {
            self.secrets.close();
            tracing::info!("the peer port now accepts only nodes with the cluster secret");
        }
        if self.secrets.first().is_none() && self.secrets.strangers() == Strangers::Refused {
            self.ensure()
        } else {
            Ok(())
        }
    }

    /// Returns whether the secret has been in the state directory since before this start.
    pub(crate) fn is_remembered(&self) -> bool {
        matches!(self.source, Source::Generated) && self.secrets.first().is_some()
    }

    /// Reads the secret's file again, and logs what has changed.
    pub(crate) fn refresh(&self) {
        let told = self.trouble();
        match self.reload() {
            Ok(true) => tracing::info!("new cluster secrets are in use"),
            Err(error) if told != self.trouble() => {
                tracing::error!(error = format!("{error:#}"), "the old cluster secret stays in use");
            }
            Ok(false) | Err(_) => {}
        }
    }

    /// Returns why the node would not have its secret after a restart.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.trouble.lock().clone()
    }

    /// Stores and uses the secret of another member.
    fn adopt(&self, secret: &str) -> anyhow::Result<()> {
        self.state.offer_secret(secret)?;
        if config::read_secrets(&self.state.secret_file()?)?.iter().all(|known| known != secret) {
            self.state.keep_own_secret(secret)?;
        }
        self.reload().map(drop)
    }

    /// Returns whether the secrets have changed.
    fn reload(&self) -> anyhow::Result<bool> {
        let mut trouble = self.trouble.lock();
        let read = || {
            let file = match &self.source {
                Source::Setting => return Ok(false),
                Source::File(file) => file.clone(),
                Source::Generated => self.state.secret_file()?,
            };
            let is_yet_to_come = matches!(self.source, Source::Generated) && self.secrets.first().is_none();
            if is_yet_to_come && !data_dir::exists(&file)? {
                return Ok(false);
            }
            let secrets = config::read_secrets(&file)?;
            // At the start, the settings have warned.
            let weakness = self.secrets.first().and_then(|_| config::weakness(&secrets));
            let has_changed = self.secrets.set(secrets)?;
            if has_changed && let Some(weakness) = weakness {
                tracing::warn!("{weakness}");
            }
            anyhow::Ok(has_changed)
        };
        let result = read();
        *trouble = result.as_ref().err().map(|error| format!("{error:#}"));
        result
    }
}
