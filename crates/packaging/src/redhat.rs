//! The package for Red Hat, Fedora, SUSE and their relatives.

use std::path::PathBuf;

use anyhow::{Context, Result};
use rpm::{BuildConfig, CompressionWithLevel, Dependency, FileOptions, PackageBuilder};

use crate::{
    contents::{ZshFolder, contents},
    origin::{LICENSE, MAINTAINER, Origin, SUMMARY},
    tree::{Entry, Kind},
};

/// How hard to pack.
const LEVEL: i32 = 19;
const DESCRIPTION: &str = "\
Quorate replicates every durable queue by Raft to a majority of the nodes of a
cluster before it confirms a message. It speaks AMQP 0-9-1 and 1.0, RabbitMQ's
stream protocol, MQTT, STOMP and ZeroMQ, so that existing clients work
unmodified.";
/// Makes the user before its files are there.
const BEFORE: &str = "\
getent group quorate > /dev/null || groupadd --system quorate
getent passwd quorate > /dev/null || useradd --system --gid quorate --home-dir /var/lib/quorate --no-create-home \
    --shell /sbin/nologin --comment Quorate quorate
exit 0
";
/// The node is neither enabled nor started: one that starts before it is configured would found a cluster of its own.
const AFTER: &str = "\
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi
";
const BEFORE_REMOVAL: &str = "\
if [ $1 -eq 0 ] && [ -d /run/systemd/system ]; then systemctl --no-reload disable --now quorate.service quorate-follower.service || :; fi
";
/// An upgrade restarts the node if it runs.
const AFTER_REMOVAL: &str = "\
if [ $1 -ge 1 ] && [ -d /run/systemd/system ]; then systemctl try-restart quorate.service quorate-follower.service || :; fi
";

/// Writes the package; returns its path.
///
/// # Errors
/// When the binary does not run here, or the package cannot be written.
pub(crate) fn write(origin: &Origin) -> Result<PathBuf> {
    let config = BuildConfig::v4().source_date(origin.epoch).compression(CompressionWithLevel::Zstd(LEVEL));
    let mut package = PackageBuilder::new("quorate", &origin.version, LICENSE, &origin.arch, SUMMARY);
    package.using_config(config).release("1").description(DESCRIPTION).group("System Environment/Daemons");
    package.packager(MAINTAINER).add_changelog_entry(
        format!("{MAINTAINER} - {}-1", origin.version),
        format!("- Quorate {}", origin.version),
        origin.epoch,
    );
    package.build_host("localhost").requires(Dependency::script_pre("/usr/sbin/useradd"));
    package.pre_install_script(BEFORE).post_install_script(AFTER);
    package.pre_uninstall_script(BEFORE_REMOVAL).post_uninstall_script(AFTER_REMOVAL);
    for entry in contents(origin, ZshFolder("usr/share/zsh/site-functions"))? {
        add(&mut package, entry)?;
    }
    package.with_file_contents(
        include_bytes!("../../../LICENSE"),
        FileOptions::new("/usr/share/licenses/quorate/LICENSE").license(),
    )?;
    package.with_dir_entry(FileOptions::dir("/etc/quorate"))?;
    for path in ["/var/lib/quorate", "/var/lib/quorate-state"] {
        package.with_dir_entry(FileOptions::dir(path).permissions(0o750).user("quorate").group("quorate"))?;
    }
    let file = origin.to.join(format!("quorate-{}-1.{}.rpm", origin.version, origin.arch));
    let built = package.build().context("cannot make the package")?;
    built.write_file(&file).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file)
}

fn add(package: &mut PackageBuilder, entry: Entry) -> Result<()> {
    let path = format!("/{}", entry.path);
    match entry.kind {
        Kind::Folder => package.with_dir_entry(FileOptions::dir(path))?,
        Kind::Link(to) => package.with_symlink(FileOptions::symlink(path, to))?,
        Kind::File(bytes) => {
            let options = FileOptions::new(&path).permissions(u16::try_from(entry.mode)?);
            let options = match path.as_str() {
                path if path.starts_with("/etc/") => options.config().noreplace(),
                path if path.starts_with("/usr/share/man/") => options.doc(),
                _ => options,
            };
            package.with_file_contents(bytes, options)?
        }
    };
    Ok(())
}
