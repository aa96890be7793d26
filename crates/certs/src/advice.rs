//! What `quorate certs` says when it is done: which files there are, and where they go.

use std::path::Path;

use time::OffsetDateTime;

use crate::{command::date, files::Pair};

/// The command as it has to be typed for this folder.
pub(crate) fn command(folder: &Path, rest: &str) -> String {
    let folder = folder.display().to_string();
    if folder == "certs" {
        format!("quorate certs {rest}")
    } else {
        format!("quorate certs --dir {} {rest}", word(&folder))
    }
}

pub(crate) fn authority(folder: &Path, files: &Pair, until: OffsetDateTime) -> String {
    format!(
        "{certificate}  the CA certificate, valid until {until}: copy it to every node and client
{key}  its private key: anyone who has it can impersonate a node or a user, so keep it off the nodes

Next, create a certificate for each node, with all names and addresses that clients use for it, and for each client:
  {node}
  {client}
",
        certificate = files.certificate.display(),
        key = files.key.display(),
        until = date(until),
        node = command(folder, "node node1 broker1.example.org 10.0.0.1"),
        client = command(folder, "client alice"),
    )
}

pub(crate) fn node(folder: &Path, files: &Pair, until: OffsetDateTime) -> String {
    let (certificate, key, ca) = (path(&files.certificate), path(&files.key), path(&folder.join("ca.pem")));
    format!(
        "{}  the node's certificate, valid until {}
{}  its private key

Next: copy both and {} to the node, and set them in its configuration:

[tls]
certificate = {certificate}
key = {key}
ca = {ca}

[peer_tls]
mode = \"required\"    # between nodes; \"optional\" while nodes without TLS are running

Clients connect to port 5671 and trust {}. A node reloads these files automatically when they change.
",
        files.certificate.display(),
        date(until),
        files.key.display(),
        folder.join("ca.pem").display(),
        folder.join("ca.pem").display(),
    )
}

pub(crate) fn client(
    folder: &Path,
    files: &Pair,
    until: OffsetDateTime,
    name: &str,
    organization: Option<&str>,
) -> String {
    let ca = folder.join("ca.pem");
    let (certificate, key) = (files.certificate.display(), files.key.display());
    let mut user = format!("CN={}", escaped(name));
    if let Some(organization) = organization {
        user.push_str(&format!(",O={}", escaped(organization)));
    }
    let user = word(&user);
    format!(
        "{certificate}  the client's certificate, valid until {}
{key}  its private key

Next: give the client both and {ca}. To let it log in without a password, set on the nodes

[tls]
client_certificates = \"requested\"

[auth]
mechanisms = [\"PLAIN\", \"AMQPLAIN\", \"EXTERNAL\"]

and create the user that the certificate names:
  quorate ctl users add {user} --without-password
  quorate ctl permissions set {user} '.*' '.*' '.*'

With auth.certificate_login_from = \"common_name\", the user is {common_name} instead.
",
        date(until),
        common_name = word(name),
        ca = ca.display(),
    )
}

pub(crate) fn revoked(list: &Path, count: usize) -> String {
    format!(
        "{}  the certificate revocation list; revoked certificates: {count}

Next: copy it to all nodes, and set it in their configuration:

[tls]
revoked = [{}]

A node reloads the list automatically when it changes. Existing connections stay open.
",
        list.display(),
        path(list),
    )
}

/// A value as a distinguished name has it (RFC 4514 §2.4), which is what the node calls the user.
fn escaped(value: &str) -> String {
    let special = |letter: char| if ",+\"\\<>;".contains(letter) { format!("\\{letter}") } else { letter.to_string() };
    value.chars().map(special).collect()
}

/// A path as TOML has it.
fn path(path: &Path) -> String {
    format!("\"{}\"", path.display().to_string().replace('\\', "\\\\").replace('"', "\\\""))
}

/// A word as a shell has it.
fn word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./=,@:+".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
