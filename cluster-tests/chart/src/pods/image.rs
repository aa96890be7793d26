//! The image that containers are made of: its files in a folder, and what it says about them.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use xtask::shell;

/// The names by which the image's only program is also called.
const LINKS: [&str; 6] = [
    "rabbitmqctl",
    "rabbitmq-diagnostics",
    "rabbitmq-plugins",
    "rabbitmq-queues",
    "rabbitmq-streams",
    "rabbitmq-upgrade",
];

/// An image, unpacked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Image {
    /// The folder that holds its files.
    pub(super) root: PathBuf,
    /// Its `config`: `User`, `Env`, `Entrypoint`, `Cmd`, `WorkingDir`.
    config: Value,
}

impl Image {
    /// Unpacks an archive with an OCI layout to a folder that does not exist yet.
    ///
    /// # Errors
    /// When the archive is none.
    pub fn unpack(archive: &Path, folder: &Path) -> Result<Self> {
        let (layout, root) = (folder.join("layout"), folder.join("root"));
        untar(archive, &layout)?;
        let blob = |descriptor: &Value| {
            let digest = descriptor["digest"].as_str().context("a descriptor without a digest")?;
            anyhow::Ok(layout.join("blobs").join(digest.replace(':', "/")))
        };
        let mut manifest = read(&layout.join("index.json"))?;
        // An index may lead to another one before it leads to a manifest.
        while let Some(next) = manifest["manifests"].get(0) {
            manifest = read(&blob(next)?)?;
        }
        let config = read(&blob(&manifest["config"])?)?["config"].take();
        for layer in manifest["layers"].as_array().context("an image without layers")? {
            untar(&blob(layer)?, &root)?;
        }
        fs::remove_dir_all(&layout)?;
        Ok(Image { root, config })
    }

    /// Makes an image of one program in a folder that does not exist yet, as the product's image is made, with the
    /// libraries that the program needs.
    ///
    /// # Errors
    /// When there is no such program.
    pub fn of_program(program: &Path, folder: &Path) -> Result<Self> {
        let root = folder.join("root");
        for folder in ["usr/bin", "etc", "tmp", "var/lib/quorate"] {
            fs::create_dir_all(root.join(folder))?;
        }
        fs::set_permissions(root.join("tmp"), fs::Permissions::from_mode(0o1777))?;
        let inside = root.join("usr/bin/quorate");
        fs::copy(program, &inside).with_context(|| format!("cannot read {}", program.display()))?;
        fs::set_permissions(&inside, fs::Permissions::from_mode(0o755))?;
        LINKS.iter().try_for_each(|link| symlink("quorate", root.join("usr/bin").join(link)))?;
        for library in libraries(program) {
            let copy = root.join(library.strip_prefix("/")?);
            fs::create_dir_all(copy.parent().context("a library is in a folder")?)?;
            fs::copy(&library, copy)?;
        }
        let config = json!({
            "User": "65532:65532", "Entrypoint": ["/usr/bin/quorate"], "Cmd": ["server"],
            "Env": ["PATH=/usr/bin", "QUORATE_NODE_DATA_DIR=/var/lib/quorate", "QUORATE_LISTEN_AMQP=*:5672",
                    "QUORATE_LISTEN_HTTP=*:15672", "QUORATE_LISTEN_PROMETHEUS=*:15692",
                    "QUORATE_LISTEN_PEER=*:25672", "QUORATE_NODE_STATE_DIR=/var/lib/quorate/state"],
        });
        Ok(Image { root, config })
    }

    /// Makes the image that holds a pod's namespaces, of a static catatonit, in a folder that does not exist yet.
    pub(crate) fn pause(catatonit: &Path, folder: &Path) -> Result<Self> {
        let root = folder.join("root");
        fs::create_dir_all(&root)?;
        fs::copy(catatonit, root.join("pause"))?;
        Ok(Image { root, config: json!({"User": "65535:65535", "Entrypoint": ["/pause", "-P"]}) })
    }

    /// Writes the image into an archive beside its files, as `docker save` does. Returns the archive.
    pub(crate) fn pack(&self, name: &str) -> Result<PathBuf> {
        let file = |name: &str| self.root.with_file_name(name);
        let tar = |archive: &str, folder: &Path, files: &[&str]| {
            shell::quiet(Command::new("tar").arg("-cf").arg(file(archive)).arg("-C").arg(folder).args(files))
        };
        tar("layer.tar", &self.root, &["."])?;
        let sum = shell::capture(Command::new("sha256sum").arg(file("layer.tar")))?;
        let layers = json!({"type": "layers", "diff_ids": [format!("sha256:{}", sum.get(..64).unwrap_or_default())]});
        let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let config = json!({"os": "linux", "architecture": architecture, "config": self.config, "rootfs": layers});
        fs::write(file("config.json"), config.to_string())?;
        let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]);
        fs::write(file("manifest.json"), manifest.to_string())?;
        tar("image.tar", &file("."), &["manifest.json", "config.json", "layer.tar"])?;
        Ok(file("image.tar"))
    }

    /// The same image for a version that listens on addresses only, not on `*`.
    pub(super) fn with_addresses(mut self) -> Self {
        for line in self.config["Env"].as_array_mut().into_iter().flatten() {
            *line = line.as_str().unwrap_or_default().replace("=*:", "=0.0.0.0:").into();
        }
        self
    }

    /// The user and the group that the image names by number; root if it names none.
    pub(super) fn user(&self) -> (u32, u32) {
        let user = self.config["User"].as_str().unwrap_or_default();
        let (user, group) = user.split_once(':').unwrap_or((user, "0"));
        (user.parse().unwrap_or(0), group.parse().unwrap_or(0))
    }

    /// The variables that the image sets.
    pub(super) fn environment(&self) -> Vec<(String, String)> {
        let pair = |line: String| line.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        strings(&self.config["Env"]).into_iter().filter_map(pair).collect()
    }

    /// What a container runs that gives this command and these arguments, or none.
    pub(super) fn command(&self, command: &Value, args: &Value) -> Vec<String> {
        let (given, args) = (strings(command), strings(args));
        match (given.is_empty(), args.is_empty()) {
            (false, _) => [given, args].concat(),
            (true, false) => [strings(&self.config["Entrypoint"]), args].concat(),
            (true, true) => [strings(&self.config["Entrypoint"]), strings(&self.config["Cmd"])].concat(),
        }
    }

    /// The folder in which the program starts.
    pub(super) fn folder(&self) -> &str {
        self.config["WorkingDir"].as_str().filter(|folder| !folder.is_empty()).unwrap_or("/")
    }
}

/// The texts of a list; none if it is no list.
pub(super) fn strings(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(|text| text.as_str().map(str::to_owned)).collect()
}

/// Unpacks an archive, compressed or not, to a folder.
fn untar(archive: &Path, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--numeric-owner", "--same-permissions", "--file"]).arg(archive).arg("--directory");
    shell::quiet(tar.arg(folder))
}

fn read(file: &Path) -> Result<Value> {
    let text = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    serde_json::from_slice(&text).with_context(|| format!("{} is no JSON", file.display()))
}

/// The libraries that a program is linked with, the loader and its cache among them; none if it is static.
fn libraries(program: &Path) -> Vec<PathBuf> {
    let Ok(output) = Command::new("ldd").arg(program).output() else { return Vec::new() };
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let paths = text.split_ascii_whitespace().filter(|word| word.starts_with('/') && !word.ends_with(':'));
    let mut files: Vec<_> = paths.map(PathBuf::from).collect();
    // Only the cache tells the loader about a compiler's runtime outside the usual folders.
    let cache = Path::new("/etc/ld.so.cache");
    if !files.is_empty() && cache.is_file() {
        files.push(cache.to_owned());
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_containers_command_replaces_the_entry_point_and_its_arguments_the_command() {
        let config = json!({"Entrypoint": ["q"], "Cmd": ["server"], "User": "7:8", "Env": ["A=b=c"]});
        let image = Image { root: PathBuf::new(), config };
        assert_eq!(image.command(&Value::Null, &Value::Null), ["q", "server"]);
        assert_eq!(image.command(&Value::Null, &json!(["x"])), ["q", "x"]);
        assert_eq!(image.command(&json!(["y"]), &Value::Null), ["y"]);
        assert_eq!(image.user(), (7, 8));
        assert_eq!(image.environment(), [("A".to_owned(), "b=c".to_owned())]);
    }
}
