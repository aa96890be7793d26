//! The chart's values for backups.

use std::{fs, path::PathBuf, process::Command, thread, time::Duration};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use xtask::shell;

use super::{PATIENCE, Stage};
use crate::pods::stage::CONTAINER;

/// Long enough for each node to save what the others have reported since their snapshots.
const SNAPSHOTS_APART: Duration = Duration::from_secs(12);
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

/// Copies the volumes one after the other under load, and later starts all pods from those copies.
pub(super) fn from_snapshots(stage: &mut Stage) -> Result<()> {
    stage.install(&[])?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    stage.begin("snapshots", None)?;
    let pods = stage.cluster.pods();
    for pod in &pods {
        let volume = stage.cluster.volume(pod.name());
        pod.signal(CONTAINER, "STOP")?;
        shell::quiet(Command::new("cp").arg("-a").arg(&volume).arg(volume.with_extension("snapshot")))?;
        pod.signal(CONTAINER, "CONT")?;
        thread::sleep(SNAPSHOTS_APART);
    }
    stage.finish()?;
    for pod in &pods {
        let volume = stage.cluster.volume(pod.name());
        pod.signal(CONTAINER, "STOP")?;
        fs::rename(&volume, volume.with_extension("gone"))?;
        fs::rename(volume.with_extension("snapshot"), &volume)?;
    }
    stage.install(&["--set", "config.cluster.restored=monday"])?;
    pods.iter().for_each(|pod| pod.stop(Some(Duration::ZERO)));
    stage.settle(3, 2 * PATIENCE)?;
    for pod in stage.cluster.pods() {
        let log = fs::read_to_string(pod.log(CONTAINER))?;
        ensure!(
            log.contains("latest of the restored volumes") && !log.contains("old copy"),
            "{} is not restored",
            pod.name()
        );
    }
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
