//! The version of this binary, and the commit that it was built from.

/// The release's version.
pub(crate) const NUMBER: &str = env!("CARGO_PKG_VERSION");
/// The commit that was checked out during the build, abbreviated. Sources without git's history have none.
pub(crate) const COMMIT: Option<&str> = option_env!("BUILT_FROM_COMMIT");

/// Returns what `--version` prints after the program's name.
pub(crate) fn text() -> String {
    match COMMIT {
        Some(commit) => format!("{NUMBER} ({commit})"),
        None => NUMBER.to_owned(),
    }
}
