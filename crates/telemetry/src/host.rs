//! The machine on which the process runs.

use std::sync::LazyLock;

static NAME: LazyLock<String> = LazyLock::new(|| rustix::system::uname().nodename().to_string_lossy().into_owned());

/// Returns the machine's host name.
pub fn name() -> &'static str {
    &NAME
}
