//! What the image `-compat` has in addition, so that it can replace RabbitMQ's in tests and Compose files: a shell, that
//! image's command and volume, and a `guest` who can log in from anywhere.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};
use xtask::shell;

use super::{Flavor, USER, environment};
use crate::{origin::LICENSE, tree::Entry};

/// Where Compose files mount a volume for RabbitMQ.
const VOLUME: &str = "/var/lib/rabbitmq";
/// Debian's copy of BusyBox's license, to which its copyright file refers.
const GPL: &str = "usr/share/common-licenses/GPL-2";

/// Returns the variant, with BusyBox from the folder into which Debian's `busybox-static` is unpacked.
pub(super) fn flavor(package: &Path) -> Result<Flavor> {
    let read = |file: &Path| fs::read(file).with_context(|| format!("cannot read {}", file.display()));
    let busybox = xtask::image::busybox_in(package)?;
    let mut files = vec![
        Entry::link("bin", "usr/bin"),
        Entry::file("usr/bin/busybox", read(&busybox)?).mode(0o755),
        Entry::file("usr/bin/rabbitmq-server", "#!/bin/sh\nexec quorate server \"$@\"\n").mode(0o755),
        Entry::folder("usr/share"),
        Entry::folder("usr/share/common-licenses"),
        Entry::file(GPL, read(&Path::new("/").join(GPL))?),
        Entry::folder("usr/share/doc"),
        Entry::folder("usr/share/doc/busybox"),
        Entry::file("usr/share/doc/busybox/copyright", read(&package.join("usr/share/doc/busybox-static/copyright"))?),
        // As in RabbitMQ's image, so that a container can run as any user.
        Entry::folder("var/lib/rabbitmq").mode(0o1777).owner(USER),
    ];
    let applets = shell::capture(Command::new(&busybox).arg("--list"))?;
    let applets = applets.lines().filter(|name| *name != "busybox");
    files.extend(applets.map(|name| Entry::link(&format!("usr/bin/{name}"), "busybox")));
    // A folder of its own keeps our data apart from what RabbitMQ has left in the volume.
    let mut environment = environment(&format!("{VOLUME}/quorate"), &format!("{VOLUME}/quorate-state"));
    environment.push("QUORATE_DEFAULTS_LOOPBACK_USERS=".to_owned());
    Ok(Flavor {
        suffix: "-compat",
        files,
        environment,
        // Without an entry point, `command:` can name any program.
        entrypoint: &[],
        command: "rabbitmq-server",
        volume: VOLUME,
        license: format!("{LICENSE} AND GPL-2.0-only"),
    })
}
