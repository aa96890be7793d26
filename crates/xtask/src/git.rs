//! Asks git about the checkout: what has changed, and which tree its files make.

use std::{
    collections::BTreeMap,
    env, fs,
    os::unix::fs::MetadataExt,
    path::Path,
    process::{self, Command},
    sync::atomic::{AtomicUsize, Ordering},
};

use anyhow::{Context, Result, ensure};

use crate::shell;

/// Returns the paths that differ from a revision: committed, staged, edited, deleted, or new and not ignored. A renamed
/// file counts with both names.
pub(crate) fn changed_paths(root: &Path, revision: &str) -> Result<Vec<String>> {
    let commit = resolve(root, &format!("{revision}^{{commit}}"))
        .with_context(|| format!("\"{revision}\" is not a commit of this checkout"))?;
    let changed = shell::capture(git(root).args(["diff", "--name-only", "--no-renames", "-z", &commit, "--"]))?;
    let new = shell::capture(git(root).args(["ls-files", "--others", "--exclude-standard", "-z"]))?;
    Ok(changed.split_terminator('\0').chain(new.split_terminator('\0')).map(str::to_owned).collect())
}

/// Returns all files that are not ignored, with the time of each one's last change. No edit can keep that time, so the
/// result differs after an edit that was undone, as by `git stash` and `git stash pop`.
pub(crate) fn change_times(root: &Path) -> Result<BTreeMap<String, (i64, i64)>> {
    let files = shell::capture(git(root).args(["ls-files", "--cached", "--others", "--exclude-standard", "-z"]))?;
    let mut times = BTreeMap::new();
    for path in files.split_terminator('\0') {
        // The index also lists deleted files.
        if let Ok(file) = fs::symlink_metadata(root.join(path)) {
            times.insert(path.to_owned(), (file.ctime(), file.ctime_nsec()));
        }
    }
    Ok(times)
}

/// Returns the Rust files that match an extended regular expression.
pub(crate) fn rust_files_with(root: &Path, pattern: &str) -> Result<Vec<String>> {
    let mut grep = git(root);
    let output = grep.args(["grep", "--untracked", "-l", "-z", "-E", "-e", pattern, "--", "*.rs"]).output()?;
    // The status is 1 if nothing matches.
    let has_searched = matches!(output.status.code(), Some(0 | 1));
    ensure!(has_searched, "git grep failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.split_terminator('\0').map(str::to_owned).collect())
}

/// Returns the full hash of a revision, such as `HEAD` or `HEAD^{tree}`.
pub(crate) fn resolve(root: &Path, revision: &str) -> Result<String> {
    let hash = shell::capture(git(root).args(["rev-parse", "--verify", "--quiet", "--end-of-options", revision]))?;
    Ok(hash.trim().to_owned())
}

/// Returns the hash of the tree that a commit of all files would have. The index is left as it is.
pub(crate) fn working_tree(root: &Path) -> Result<String> {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let call = CALLS.fetch_add(1, Ordering::Relaxed);
    let index = env::temp_dir().join(format!("quorate-index-{}-{call}", process::id()));
    let with_index = |arguments: &[&str]| shell::capture(git(root).args(arguments).env("GIT_INDEX_FILE", &index));
    // Starting from the commit keeps the files that are committed although they are ignored.
    with_index(&["read-tree", "HEAD"])?;
    let tree = with_index(&["add", "--all"]).and_then(|_| with_index(&["write-tree"]));
    fs::remove_file(&index).with_context(|| format!("cannot remove {}", index.display()))?;
    Ok(tree?.trim().to_owned())
}

/// Returns the mode and the hash of each file in a tree, by its path.
pub(crate) fn files(root: &Path, tree: &str) -> Result<BTreeMap<String, String>> {
    let listing = shell::capture(git(root).args(["ls-tree", "-r", "-z", tree]))?;
    let entries = listing.split_terminator('\0').filter_map(|entry| entry.split_once('\t'));
    Ok(entries.map(|(hash, path)| (path.to_owned(), hash.to_owned())).collect())
}

fn git(root: &Path) -> Command {
    let mut git = Command::new("git");
    git.current_dir(root);
    git
}

/// A repository for tests, with one commit of the files `kept`, `edited` and `moved`. It ignores `ignored`.
#[cfg(test)]
pub(crate) struct Sample(tempfile::TempDir);

#[cfg(test)]
impl Sample {
    pub(crate) fn new() -> Self {
        let sample = Sample(tempfile::tempdir().unwrap());
        sample.git(&["init"]);
        sample.write(".gitignore", "ignored");
        for name in ["kept", "edited", "moved"] {
            sample.write(name, name);
        }
        sample.commit();
        sample
    }

    pub(crate) fn root(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.root().join(name), text).unwrap();
    }

    pub(crate) fn commit(&self) {
        self.git(&["add", "--all"]);
        let settings = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"];
        self.git(&[&settings[..], &["commit", "--message", "test"]].concat());
    }

    fn git(&self, arguments: &[&str]) {
        shell::quiet(git(self.root()).args(arguments)).unwrap();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_change_is_listed_and_an_unknown_revision_is_refused() {
        let sample = Sample::new();
        sample.git(&["mv", "moved", "renamed"]);
        sample.commit();
        for name in ["edited", "new ü \"file\"", "ignored"] {
            sample.write(name, "text");
        }
        assert_eq!(changed_paths(sample.root(), "HEAD").unwrap(), ["edited", "new ü \"file\""]);
        assert_eq!(changed_paths(sample.root(), "HEAD~").unwrap(), ["edited", "moved", "renamed", "new ü \"file\""]);
        assert!(changed_paths(sample.root(), "kept").is_err());
    }

    #[test]
    fn the_working_tree_is_the_one_that_its_commit_gets() {
        let sample = Sample::new();
        let before = working_tree(sample.root()).unwrap();
        sample.write("ignored", "text");
        assert_eq!(working_tree(sample.root()).unwrap(), before);
        sample.write("new", "text");
        let after = working_tree(sample.root()).unwrap();
        assert_ne!(after, before);
        sample.commit();
        assert_eq!(resolve(sample.root(), "HEAD^{tree}").unwrap(), after);
    }
}
