//! Adds one flag of rustc for all crates of a build, and keeps the flags that the build has without it.
//!
//! Cargo takes flags from only the first of `CARGO_ENCODED_RUSTFLAGS`, `RUSTFLAGS` and its configuration. Setting a variable would drop the
//! CPU features of `.cargo/config.toml`, and a configured flag is ignored if the user has set one. So the flag joins the source in force.

use std::{env, path::Path, process::Command};

use anyhow::{Context, Result};

const ENCODED: &str = "CARGO_ENCODED_RUSTFLAGS";
/// Separates the flags in [`ENCODED`], so that they can contain spaces.
const SEPARATOR: &str = "\x1f";

/// A flag of rustc.
#[derive(Debug)]
pub(crate) struct Rustflag(String);

impl Rustflag {
    /// Makes the flag `-C option=path`.
    pub(super) fn with_path(option: &str, path: &Path) -> Result<Self> {
        Ok(Rustflag(format!("-C{option}={}", path.to_str().context("the checkout's path is not UTF-8")?)))
    }

    /// Adds the flag to a cargo command for that target. The command must not have its `--` yet.
    pub(crate) fn add_to(&self, cargo: &mut Command, triple: &str) {
        match self.after(env::var(ENCODED).ok().as_deref(), env::var("RUSTFLAGS").ok().as_deref()) {
            Some(flags) => cargo.env(ENCODED, flags),
            None => cargo.arg("--config").arg(self.setting(triple)),
        };
    }

    /// Returns a value for [`ENCODED`] with this flag after those of the two variables; `None` if neither is set.
    fn after(&self, encoded: Option<&str>, plain: Option<&str>) -> Option<String> {
        let flags = encoded.map(|flags| flags.split(SEPARATOR)).or_else(|| Some(plain?.split(" ")))?;
        Some(flags.filter(|flag| !flag.is_empty()).chain([self.0.as_str()]).collect::<Vec<_>>().join(SEPARATOR))
    }

    /// Returns the flag as a setting in TOML, whose strings are written as in JSON. Cargo joins the flags of all matching `target` tables.
    fn setting(&self, triple: &str) -> String {
        format!("target.{triple}.rustflags={}", serde_json::json!([self.0]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flag() -> Rustflag {
        Rustflag::with_path("profile-use", Path::new("/a \"b\"")).unwrap()
    }

    #[test]
    fn the_flag_follows_those_of_the_variable_that_cargo_would_read() {
        let after = |encoded, plain| flag().after(encoded, plain).map(|flags| flags.replace(SEPARATOR, "|"));
        assert_eq!(after(None, Some("-C  lto")).unwrap(), "-C|lto|-Cprofile-use=/a \"b\"");
        assert_eq!(after(Some("-L\x1f/c d"), Some("-g")).unwrap(), "-L|/c d|-Cprofile-use=/a \"b\"");
        assert_eq!(after(None, Some("")).unwrap(), "-Cprofile-use=/a \"b\"", "an empty variable is in force too");
        assert_eq!(after(None, None), None);
    }

    #[test]
    fn a_path_is_quoted_in_the_setting() {
        assert_eq!(flag().setting("x-y"), r#"target.x-y.rustflags=["-Cprofile-use=/a \"b\""]"#);
    }
}
