//! The certificates of a cluster with TLS, which its own broker makes.

use std::{path::Path, process::Command};

use anyhow::{Context, Result};

use super::{ClusterSpec, NODES};
use crate::shell;

/// The client whose certificate logs in as the default user.
pub(super) const CLIENT: &str = "guest";

/// Makes what is missing: an authority, a certificate for each node, and one for a client.
pub(super) fn make(spec: &ClusterSpec) -> Result<()> {
    let folder = spec.certificates();
    let make = |kind: &str, name: &str| {
        if folder.join(format!("{name}.pem")).exists() {
            return Ok(());
        }
        let mut command = Command::new(spec.binary());
        command.arg("certs").arg("--dir").arg(&folder).arg(kind);
        if kind != "ca" {
            command.arg(name);
        }
        shell::capture(&mut command).map(drop).with_context(|| format!("cannot make the certificate of {name}"))
    };
    make("ca", "ca")?;
    for number in 1..=NODES {
        make("node", &spec.node(number).name)?;
    }
    make("client", CLIENT)
}

/// The URI of a node's AMQP port with TLS for the load generator, which shows the client's certificate.
pub(super) fn uri(spec: &ClusterSpec, number: usize) -> String {
    let file = |ending: &str| encoded(&spec.certificates().join(ending));
    let [amqps, _] = spec.secure_addresses(number);
    format!(
        "amqps://guest:guest@{amqps}/%2F?cacertfile={}&certfile={}&keyfile={}",
        file("ca.pem"),
        file(&format!("{CLIENT}.pem")),
        file(&format!("{CLIENT}.key"))
    )
}

/// A path as a parameter of a URI, in a list that commas divide.
fn encoded(path: &Path) -> String {
    let mut text = String::new();
    for byte in path.to_string_lossy().bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' | b'/' => text.push(char::from(byte)),
            _ => text.push_str(&format!("%{byte:02X}")),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_with_any_name_fit_into_a_uri() {
        let spec = ClusterSpec::standard(Path::new("/a, b"));
        let ca = "cacertfile=/a%2C%20b/target/cluster/certs/ca.pem&";
        assert!(uri(&spec, 2).starts_with(&format!("amqps://guest:guest@127.0.0.1:5681/%2F?{ca}")));
    }
}
