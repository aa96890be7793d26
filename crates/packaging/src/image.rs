//! The container image: one layer with the binary and what it looks for, and the descriptions of it that OCI and Docker
//! want, in a tar file. No container engine is needed.

mod compat;

use std::{
    fs::{self, File},
    io::BufWriter,
    path::PathBuf,
};

use anyhow::{Context, Result};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use crate::{
    origin::{LICENSE, Origin, SUMMARY},
    tree::{self, Entry, OTHER_NAMES},
};

/// The number of the user and the group that the broker runs as: nobody else's on the node.
const USER: u32 = 65532;
/// The folder of the broker's data.
const DATA: &str = "/var/lib/quorate";
/// AMQP, AMQP over TLS, HTTP, HTTPS, metrics, other nodes, the stream protocol without and with TLS.
const PORTS: [u16; 8] = [5672, 5671, 15672, 15671, 15692, 25672, 5552, 5551];
/// The variables that make the broker listen on all addresses.
const LISTENERS: [&str; 4] = [
    "QUORATE_LISTEN_AMQP=*:5672",
    "QUORATE_LISTEN_HTTP=*:15672",
    "QUORATE_LISTEN_PROMETHEUS=*:15692",
    "QUORATE_LISTEN_PEER=*:25672",
];

/// How to make the image.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ImageArgs {
    #[command(flatten)]
    origin: Origin,
    /// The image's name, without the version
    #[arg(long, default_value = "quorate")]
    name: String,
    /// Makes the variant that replaces RabbitMQ's image, with the shell from this unpacked package busybox-static
    #[arg(long, value_name = "FOLDER")]
    compat: Option<PathBuf>,
}

/// What differs between the ordinary image and its variant.
struct Flavor {
    /// Follows the version in the tag and in the file's name.
    suffix: &'static str,
    /// The files in addition to those of [`root`].
    files: Vec<Entry>,
    environment: Vec<String>,
    entrypoint: &'static [&'static str],
    command: &'static str,
    volume: &'static str,
    license: String,
}

impl Flavor {
    fn ordinary() -> Self {
        Flavor {
            suffix: "",
            files: Vec::new(),
            environment: environment(DATA, &format!("{DATA}/state")),
            entrypoint: &["/usr/bin/quorate"],
            command: "server",
            volume: DATA,
            license: LICENSE.to_owned(),
        }
    }
}

/// Returns the variables that a container has unless it overrides them.
fn environment(data: &str, state: &str) -> Vec<String> {
    let own = [
        "PATH=/usr/bin".to_owned(),
        format!("QUORATE_NODE_DATA_DIR={data}"),
        format!("QUORATE_NODE_STATE_DIR={state}"),
    ];
    own.into_iter().chain(LISTENERS.map(str::to_owned)).collect()
}

/// Makes the image and tells how to load it.
///
/// # Errors
/// When the binary cannot be read or the image not written.
pub(crate) fn run(args: &ImageArgs) -> Result<()> {
    let origin = &args.origin;
    let binary = fs::read(&origin.binary).with_context(|| format!("cannot read {}", origin.binary.display()))?;
    let flavor = args.compat.as_deref().map_or_else(|| Ok(Flavor::ordinary()), compat::flavor)?;
    let layout = layout(binary, args, &flavor)?;
    let version = format!("{}{}", origin.version, flavor.suffix);
    fs::create_dir_all(&origin.to).with_context(|| format!("cannot make {}", origin.to.display()))?;
    let file = origin.to.join(format!("quorate-{version}-{}.tar", origin.arch));
    let fresh = file.with_extension("tar.new");
    let target = File::create(&fresh).with_context(|| format!("cannot write {}", fresh.display()))?;
    tree::write_tar(&layout.files, 0, BufWriter::new(target))?;
    fs::rename(&fresh, &file).with_context(|| format!("cannot write {}", file.display()))?;
    println!("{} has the image {}:{version}", file.display(), args.name);
    println!("{}", layout.digest);
    println!(
        "load it: podman pull docker-archive:FILE, docker load -i FILE, or ctr --namespace k8s.io images import FILE"
    );
    Ok(())
}

/// The root folder of a container.
fn root(binary: Vec<u8>) -> Vec<Entry> {
    let mut entries = vec![
        // A runtime mounts over these. With a read-only root it could not make them.
        Entry::folder("dev"),
        Entry::folder("proc"),
        Entry::folder("sys"),
        Entry::folder("etc"),
        Entry::file("etc/group", format!("root:x:0:\nquorate:x:{USER}:\n")),
        // Not all runtimes bring their own.
        Entry::file("etc/hosts", "127.0.0.1 localhost\n::1 localhost\n"),
        Entry::file("etc/nsswitch.conf", "hosts: files dns\n"),
        Entry::file(
            "etc/passwd",
            format!("root:x:0:0:root:/:/sbin/nologin\nquorate:x:{USER}:{USER}:Quorate:{DATA}:/sbin/nologin\n"),
        ),
        Entry::folder("etc/quorate"),
        Entry::folder("tmp").mode(0o1777),
        Entry::folder("usr"),
        Entry::folder("usr/bin"),
        Entry::file("usr/bin/quorate", binary).mode(0o755),
    ];
    entries.extend(OTHER_NAMES.iter().map(|name| Entry::link(&format!("usr/bin/{name}"), "quorate")));
    entries.extend([Entry::folder("var"), Entry::folder("var/lib")]);
    entries.push(Entry::folder("var/lib/quorate").mode(0o750).owner(USER));
    entries
}

/// A file that is named after its digest.
struct Blob {
    digest: String,
    bytes: Vec<u8>,
}

impl Blob {
    fn new(bytes: Vec<u8>) -> Self {
        Blob { digest: hex(&bytes), bytes }
    }

    fn json(value: &Value) -> Self {
        Blob::new(value.to_string().into_bytes())
    }

    fn path(&self) -> String {
        format!("blobs/sha256/{}", self.digest)
    }

    /// How others refer to it.
    fn descriptor(&self, media_type: &str) -> Value {
        json!({ "mediaType": media_type, "digest": format!("sha256:{}", self.digest), "size": self.bytes.len() })
    }
}

/// The files of the image, and the digest by which registries and runtimes know it.
struct Layout {
    files: Vec<Entry>,
    digest: String,
}

fn layout(binary: Vec<u8>, args: &ImageArgs, flavor: &Flavor) -> Result<Layout> {
    let mut entries = root(binary);
    entries.extend_from_slice(&flavor.files);
    let mut layer = Vec::new();
    // Dates are no part of the layer, so that registries keep one copy while the binary is the same.
    tree::write_tar(&entries, 0, &mut layer)?;
    let diff = format!("sha256:{}", hex(&layer));
    let layer = Blob::new(tree::gzip(&layer)?);
    let config = Blob::json(&config(&args.origin, flavor, &diff)?);
    let manifest = Blob::json(&json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config.descriptor("application/vnd.oci.image.config.v1+json"),
        "layers": [layer.descriptor("application/vnd.oci.image.layer.v1.tar+gzip")],
    }));
    let version = format!("{}{}", args.origin.version, flavor.suffix);
    let tag = format!("{}:{version}", args.name);
    let mut described = manifest.descriptor("application/vnd.oci.image.manifest.v1+json");
    described["platform"] = json!({ "architecture": architecture(&args.origin.arch)?, "os": "linux" });
    // Docker and containerd take the name of the image from the second, tools of OCI its tag from the first.
    described["annotations"] =
        json!({ "org.opencontainers.image.ref.name": version, "io.containerd.image.name": full(&tag) });
    let index = json!({
        "schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [described],
    });
    let docker = json!([{ "Config": config.path(), "RepoTags": [tag], "Layers": [layer.path()] }]);
    let mut files = vec![
        Entry::file("oci-layout", json!({ "imageLayoutVersion": "1.0.0" }).to_string()),
        Entry::file("index.json", index.to_string()),
        Entry::file("manifest.json", docker.to_string()),
        Entry::folder("blobs"),
        Entry::folder("blobs/sha256"),
    ];
    let digest = format!("sha256:{}", manifest.digest);
    files.extend([config, manifest, layer].map(|blob| Entry::file(&blob.path(), blob.bytes)));
    Ok(Layout { files, digest })
}

/// What a runtime is told about the container.
fn config(origin: &Origin, flavor: &Flavor, diff: &str) -> Result<Value> {
    let created = OffsetDateTime::from_unix_timestamp(origin.epoch.into())?.format(&Rfc3339)?;
    let mut labels = json!({
        "org.opencontainers.image.title": "Quorate",
        "org.opencontainers.image.description": SUMMARY,
        "org.opencontainers.image.version": origin.version,
        "org.opencontainers.image.licenses": flavor.license,
        "org.opencontainers.image.created": created,
    });
    if !origin.revision.is_empty() {
        labels["org.opencontainers.image.revision"] = json!(origin.revision);
    }
    let ports = PORTS.iter().map(|port| (format!("{port}/tcp"), json!({}))).collect::<serde_json::Map<_, _>>();
    let second = 1_000_000_000_u64;
    Ok(json!({
        "created": created,
        "architecture": architecture(&origin.arch)?,
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "ExposedPorts": ports,
            "Env": flavor.environment,
            "Entrypoint": flavor.entrypoint,
            "Cmd": [flavor.command],
            "Volumes": { flavor.volume: {} },
            "WorkingDir": flavor.volume,
            "StopSignal": "SIGTERM",
            "Labels": labels,
            // Docker's own; others pass over it.
            "Healthcheck": {
                "Test": ["CMD", "/usr/bin/quorate", "healthcheck", "ready"],
                "Interval": 10 * second, "Timeout": 5 * second, "StartPeriod": 60 * second, "Retries": 3,
            },
        },
        "rootfs": { "type": "layers", "diff_ids": [diff] },
        "history": [{ "created": created, "created_by": "cargo xtask image" }],
    }))
}

/// The name with the registry that Docker means by a name without one.
fn full(tag: &str) -> String {
    match tag.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => tag.to_owned(),
        Some(_) => format!("docker.io/{tag}"),
        None => format!("docker.io/library/{tag}"),
    }
}

/// The name that Go, and so all container tools, have for the processor.
fn architecture(arch: &str) -> Result<&'static str> {
    match arch {
        "x86_64" => Ok("amd64"),
        "aarch64" => Ok("arm64"),
        _ => anyhow::bail!("no image for {arch}: only for x86_64 and aarch64"),
    }
}

fn hex(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(version: &str) -> Layout {
        let origin = Origin {
            version: version.to_owned(),
            revision: String::new(),
            epoch: 0,
            binary: "b".into(),
            arch: "aarch64".to_owned(),
            to: "t".into(),
        };
        let args = ImageArgs { origin, name: "example.org/quorate".to_owned(), compat: None };
        layout(b"program".to_vec(), &args, &Flavor::ordinary()).unwrap()
    }

    #[test]
    fn the_same_input_gives_the_same_image_and_another_version_another() {
        assert_eq!(made("1.0.0").files, made("1.0.0").files);
        assert_ne!(made("1.0.0").digest, made("1.0.1").digest);
    }

    #[test]
    fn a_name_without_a_registry_means_dockers() {
        assert_eq!(full("quorate:1"), "docker.io/library/quorate:1");
        assert_eq!(full("team/quorate:1"), "docker.io/team/quorate:1");
        assert_eq!(full("localhost:5000/quorate:1"), "localhost:5000/quorate:1");
    }
}
