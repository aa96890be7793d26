//! Ansible's collection community.rabbitmq, with the play in `suites/ansible.yml`.

use std::{
    env, fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Result, ensure};
use xtask::{python, shell};

use super::{Place, Prepared, site::Site};

const PACKAGES: [&str; 3] = ["ansible-core==2.22.1", "pika==1.5.2", "requests==2.34.2"];
/// The version of the package `ansible`, which has the collection.
const COLLECTIONS: &str = "15.1.0";
/// Unpacks the one collection from that package; all of them would take half a gigabyte.
const UNPACK: &str = "import sys, zipfile; wheel = zipfile.ZipFile(sys.argv[1]); \
                      wheel.extractall(sys.argv[2], [name for name in wheel.namelist() if '/community/rabbitmq/' in name])";
/// The programs that the modules call.
const PROGRAMS: [&str; 4] = ["rabbitmqctl", "rabbitmq-diagnostics", "rabbitmq-plugins", "rabbitmq-upgrade"];
/// The end of the name of a task that reports a change in every run.
const REPEATS: &str = "(repeats)";

pub(super) fn prepare(place: &Place) -> Result<Prepared> {
    let python = python::environment(&place.cache.join("ansible-venv"), &PACKAGES)?;
    let collections = place.cache.join(format!("ansible-{COLLECTIONS}"));
    if !collections.is_dir() {
        fetch(&python, &collections)?;
    }
    let play = fs::canonicalize(place.suites.join("ansible.yml"))?;
    Ok(Box::new(move |site| {
        for program in PROGRAMS {
            symlink(site.broker(), site.folder().join(program))?;
        }
        let mut lines = outcomes(&run(site, &python, &collections, &play)?, false);
        lines.extend(outcomes(&run(site, &python, &collections, &play)?, true));
        Ok(lines)
    }))
}

fn fetch(python: &Path, collections: &Path) -> Result<()> {
    let partial = collections.with_file_name("ansible-partial");
    let mut download = Command::new(python);
    download.args(["-m", "pip", "download", "--quiet", "--no-deps", "--dest"]).arg(&partial);
    shell::quiet(download.arg(format!("ansible=={COLLECTIONS}")))?;
    let wheel = partial.join(format!("ansible-{COLLECTIONS}-py3-none-any.whl"));
    shell::quiet(Command::new(python).args(["-c", UNPACK]).arg(&wheel).arg(&partial))?;
    fs::remove_file(wheel)?;
    Ok(fs::rename(partial, collections)?)
}

/// Runs the play once, and returns what Ansible printed.
fn run(site: &Site, python: &Path, collections: &Path, play: &Path) -> Result<String> {
    let folder = fs::canonicalize(site.folder())?;
    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(std::iter::once(folder.clone()).chain(env::split_paths(&inherited)))?;
    let mut command = site.command(python);
    command.args(["-m", "ansible", "playbook", "--inventory", "localhost,"]).arg(play);
    command.env("PATH", path).env("HOME", &folder).env("QUORATE_NODE_DATA_DIR", folder.join("data"));
    command.env("ANSIBLE_COLLECTIONS_PATH", collections).env("ANSIBLE_PYTHON_INTERPRETER", python);
    command.envs([("ANSIBLE_PIPELINING", "1"), ("ANSIBLE_NOCOLOR", "1"), ("LC_ALL", "C.UTF-8"), ("no_proxy", "*")]);
    let output = command.current_dir(&folder).stdin(Stdio::null()).output()?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(output.status.success(), "the play failed: {printed}{}", String::from_utf8_lossy(&output.stderr));
    Ok(printed)
}

/// Returns a line for each task in the output of a run.
fn outcomes(printed: &str, is_second_run: bool) -> Vec<String> {
    let outcome = |task: &str| {
        let (name, result) = task.split_once("] ").unwrap_or((task, ""));
        let has = |status: &str| result.lines().any(|line| line.starts_with(status));
        let run = if is_second_run { "second run" } else { "first run" };
        if has("ok: ") || has("changed: ") && (!is_second_run || name.ends_with(REPEATS)) {
            format!("ok - {run}: {name}")
        } else {
            format!("not ok - {run}: {name}: {}", result.trim_start_matches('*').trim().replace('\n', " "))
        }
    };
    printed.split("\nTASK [").skip(1).map(outcome).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_fails_by_an_error_or_by_a_change_in_the_second_run() {
        let printed =
            "PLAY [p] *\n\nTASK [a] *\nchanged: [h]\n\nTASK [b (repeats)] *\nchanged: [h]\n\nTASK [c] *\nfatal: [h]\n";
        let passed = |is_second_run| -> Vec<bool> {
            outcomes(printed, is_second_run).iter().map(|line| line.starts_with("ok - ")).collect()
        };
        assert_eq!(passed(false), [true, true, false]);
        assert_eq!(passed(true), [false, true, false]);
    }
}
