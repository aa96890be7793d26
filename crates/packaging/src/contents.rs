//! The files that all packages have, wherever their kind wants them.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};

use crate::{
    origin::Origin,
    tree::{Entry, OTHER_NAMES, gzip},
};

const UNIT: &str = include_str!("../assets/quorate.service");
/// It lacks the restrictions, which are those of the node.
const FOLLOWER_UNIT_START: &str = include_str!("../assets/quorate-follower.service");

/// The folder in which a kind of package has the completions for zsh.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ZshFolder(pub(crate) &'static str);

/// The binary, its other names, its manual, the completions, the unit and the settings.
///
/// # Errors
/// When the binary cannot be read, or does not run here.
pub(crate) fn contents(origin: &Origin, zsh: ZshFolder) -> Result<Vec<Entry>> {
    let binary = &origin.binary;
    let bytes = fs::read(binary).with_context(|| format!("cannot read {}", binary.display()))?;
    let mut entries = vec![
        Entry::file("etc/quorate/quorate.toml", include_bytes!("../assets/quorate.toml")),
        Entry::file("usr/bin/quorate", bytes).mode(0o755),
        Entry::file("usr/lib/systemd/system/quorate.service", UNIT),
        Entry::file("usr/lib/systemd/system/quorate-follower.service", follower_unit()),
        Entry::file("usr/share/bash-completion/completions/quorate", completions(binary, "bash")?),
        Entry::file("usr/share/fish/vendor_completions.d/quorate.fish", completions(binary, "fish")?),
        Entry::file(&format!("{}/_quorate", zsh.0), completions(binary, "zsh")?),
    ];
    for name in OTHER_NAMES {
        entries.push(Entry::link(&format!("usr/bin/{name}"), "quorate"));
        entries.push(Entry::link(&format!("usr/share/man/man1/{name}.1.gz"), "quorate-ctl.1.gz"));
    }
    entries.extend(manual(origin)?);
    entries.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(entries)
}

fn follower_unit() -> String {
    let (_, restrictions) = UNIT.split_at(UNIT.find("UMask=").expect("the restrictions begin with it"));
    FOLLOWER_UNIT_START.to_owned() + restrictions
}

fn completions(binary: &Path, shell: &str) -> Result<Vec<u8>> {
    output(Command::new(binary).args(["completions", shell]))
}

/// The manual pages, packed as their readers expect it.
fn manual(origin: &Origin) -> Result<Vec<Entry>> {
    let folder = origin.to.join("man");
    fs::remove_dir_all(&folder).ok();
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    output(Command::new(&origin.binary).arg("man").arg(&folder))?;
    let mut pages = Vec::new();
    for page in fs::read_dir(&folder)? {
        let page = page?;
        let name = page.file_name().to_string_lossy().into_owned();
        pages.push(Entry::file(&format!("usr/share/man/man1/{name}.gz"), gzip(&fs::read(page.path())?)?));
    }
    fs::remove_dir_all(&folder).context("cannot remove the unpacked manual")?;
    Ok(pages)
}

fn output(command: &mut Command) -> Result<Vec<u8>> {
    let output = command.output().with_context(|| format!("cannot start {command:?}"))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_reads_a_file_of_variables_and_starts_without_it() {
        let (_, service) = UNIT.split_once("[Service]").unwrap();
        let files: Vec<_> = service.lines().filter_map(|line| line.strip_prefix("EnvironmentFile=")).collect();
        assert_eq!(files, ["-/etc/quorate/quorate.env"]);
    }

    #[test]
    fn the_follower_has_the_restrictions_of_the_node_and_none_of_its_commands() {
        let unit = follower_unit();
        assert!(unit.contains("\nProtectSystem=strict\n") && unit.contains("\n[Install]\n"));
        assert_eq!(unit.lines().filter(|line| line.starts_with("Exec")).count(), 1);
    }
}
