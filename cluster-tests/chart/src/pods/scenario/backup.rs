//! The chart's values for backups.

use std::{fs, path::PathBuf};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;

use super::{PATIENCE, Stage};

const BACKUP: &[u8] = include_bytes!("../../../../links/format-1.backup");
/// The name of a stored offset in it.
const CONTENT: &[u8] = b"reader";
const ENCRYPTED: &[u8] = include_bytes!("../../../../links/packed/stock.backup.zst.age");
const IDENTITY: &str = include_str!("../../../../links/packed/identity.txt");
const RECIPIENT: &str = include_str!("../../../../links/packed/recipient.txt");
/// A CronJob with `keep` 1 replaces it.
const FILE: &str = "quorate-20200101T000000Z.backup";

pub(super) fn restore_and_back_up(stage: &mut Stage) -> Result<()> {
    let taken = replace(stage, BACKUP, &[])?;
    let has_content = fs::read(taken)?.windows(CONTENT.len()).any(|bytes| bytes == CONTENT);
    ensure!(has_content, "the new backup lacks the stored offset of the restored one");
    Ok(())
}

pub(super) fn with_encryption(stage: &mut Stage) -> Result<()> {
    let data = json!({"identity": BASE64_STANDARD.encode(IDENTITY)});
    let metadata = json!({"name": "backup-key", "namespace": "{{ .Release.Namespace }}"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data});
    let values =
        format!("restore.identitySecret=backup-key,backup.compress=true,backup.recipients={{{}}}", RECIPIENT.trim());
    let taken = replace(stage, ENCRYPTED, &["--set", &values, "--set-json", &format!("extraObjects=[{secret}]")])?;
    ensure!(taken.to_string_lossy().ends_with(".backup.zst.age"), "the new backup is {}", taken.display());
    ensure!(fs::read(taken)?.starts_with(b"age-encryption.org/v1"), "the new backup is not encrypted");
    Ok(())
}

/// Installs a release from a backup and runs its CronJob. Returns the file that has replaced the backup.
fn replace(stage: &mut Stage, backup: &[u8], arguments: &[&str]) -> Result<PathBuf> {
    let folder = stage.cluster.volume("backups");
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(FILE), backup)?;
    let volume = "volume.persistentVolumeClaim.claimName=data-backups";
    let values = format!("restore.file={FILE},restore.{volume},backup.schedule=@daily,backup.keep=1,backup.{volume}");
    stage.install(&[&["--set", &values, "--set", "auth.username=guest,auth.password=guest"], arguments].concat())?;
    stage.settle(3, PATIENCE)?;
    let job = stage.cluster.object("CronJob", &stage.cluster.name()).context("no CronJob")?;
    stage.cluster.run_job("backup", &job["metadata"]["namespace"], &job["spec"]["jobTemplate"]["spec"])?;
    let files = fs::read_dir(&folder)?.collect::<Result<Vec<_>, _>>()?;
    ensure!(files.len() == 1 && files[0].file_name() != FILE, "the volume has {files:?}");
    Ok(files[0].path())
}
