//! The chart's values for backups.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::{PATIENCE, Stage};

const BACKUP: &[u8] = include_bytes!("../../../../links/format-1.backup");
/// The name of a stored offset in it.
const CONTENT: &[u8] = b"reader";
/// A CronJob with `keep` 1 replaces it.
const FILE: &str = "quorate-20200101T000000Z.backup";

pub(super) fn restore_and_back_up(stage: &mut Stage) -> Result<()> {
    let folder = stage.cluster.volume("backups");
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(FILE), BACKUP)?;
    let volume = "volume.persistentVolumeClaim.claimName=data-backups";
    let values = format!("restore.file={FILE},restore.{volume},backup.schedule=@daily,backup.keep=1,backup.{volume}");
    stage.install(&["--set", &values, "--set", "auth.username=guest,auth.password=guest"])?;
    stage.settle(3, PATIENCE)?;
    let job = stage.cluster.object("CronJob", &stage.cluster.name()).context("no CronJob")?;
    stage.cluster.run_job("backup", &job["metadata"]["namespace"], &job["spec"]["jobTemplate"]["spec"])?;
    let files = fs::read_dir(&folder)?.collect::<Result<Vec<_>, _>>()?;
    ensure!(files.len() == 1 && files[0].file_name() != FILE, "the volume has {files:?}");
    let has_content = fs::read(files[0].path())?.windows(CONTENT.len()).any(|bytes| bytes == CONTENT);
    ensure!(has_content, "the new backup lacks the stored offset of the restored one");
    Ok(())
}
