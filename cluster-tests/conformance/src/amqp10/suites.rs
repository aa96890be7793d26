//! The test suites that two Go clients ship in their modules.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    path::Path,
    process::Command,
};

use anyhow::{Context, Result, ensure};

use super::{LIMIT, Place, Prepared, printing};
use crate::{
    DEADLINE,
    bad_input::address,
    go,
    suites::{over_tls::GO_LINES, parse_skipped},
};

const GO_AMQP: &str = "github.com/Azure/go-amqp@v1.7.0";
/// The number of tests in that version's `integration_test.go`.
const GO_AMQP_TESTS: usize = 17;
const RABBITMQ_CLIENT: &str = "github.com/rabbitmq/rabbitmq-amqp-go-client@v0.4.0";

/// Replaces the hosts that the suite expects to be unreachable. Nothing can listen on port 0.
const UNREACHABLE: &str = "127.0.0.1:0";
/// The user and the virtual host that the suite expects, as requests to the HTTP API.
const PREPARATION: [(&str, &str); 3] = [
    ("users/user_1", r#"{"password":"user_1","tags":"administrator"}"#),
    ("vhosts/vhost_user_1", "{}"),
    ("permissions/vhost_user_1/user_1", r#"{"configure":".*","write":".*","read":".*"}"#),
];
/// `guest:guest` in base64.
const GUEST: &str = "Z3Vlc3Q6Z3Vlc3Q=";

/// Prepares the integration tests of go-amqp, for the last node.
pub(super) fn go_amqp(place: &Place<'_>) -> Result<Prepared> {
    let folder = go::copy_module(&go::download(&place.cache, GO_AMQP)?, &place.cache)?;
    go::compile_tests(&folder, &[])?;
    let source = fs::read_to_string(folder.join("integration_test.go"))?;
    let names: Vec<_> = source.lines().filter_map(|line| line.strip_prefix("func Test")?.split('(').next()).collect();
    ensure!(names.len() == GO_AMQP_TESTS, "go-amqp has {} integration tests", names.len());
    let mut command = Command::new("sh");
    command.args(["-c", GO_LINES, "sh", &format!("^Test({})$", names.join("|"))]).current_dir(&folder);
    command.env("AMQP_BROKER_ADDR", place.uris.last().context("no nodes")?);
    Ok(printing(command))
}

/// Prepares the suite of RabbitMQ's client, for the first node.
pub(super) fn rabbitmq(place: &Place<'_>) -> Result<Prepared> {
    let module = go::copy_module(&go::download(&place.cache, RABBITMQ_CLIENT)?, &place.cache)?;
    let folder = module.join("pkg/rabbitmqamqp");
    set_addresses(&module, address(&place.uris[0])?, place.http)?;
    go::compile_tests(&folder, &[])?;
    for (path, body) in PREPARATION {
        put(place.http, path, body).with_context(|| format!("cannot create {path}"))?;
    }
    let skipped = parse_skipped(&fs::read_to_string(place.conformance.join("suites/skipped.txt"))?, "go-amqp10");
    // A suite that crashes must not be judged by the results of an earlier run.
    let logs = place.cache.join("logs");
    if logs.exists() {
        fs::remove_dir_all(&logs)?;
    }
    fs::create_dir(&logs)?;
    let mut suite = Command::new(folder.join("suite"));
    // Its tests wait without deadlines. With its own timeout, the suite names the one that hangs.
    suite.args(["-test.run=^TestPkg$", &format!("-ginkgo.timeout={}s", LIMIT.as_secs())]).current_dir(folder);
    Ok(Box::new(move || go::specs(&mut suite, &logs, &skipped)))
}

/// Replaces the fixed addresses in the suite's tests and their helpers. The client's own code is not changed.
fn set_addresses(module: &Path, amqp: &str, http: &str) -> Result<()> {
    let mut files = vec![module.join("pkg/test-helper/http_utils.go"), module.join("pkg/rabbitmqamqp/test_utils.go")];
    for entry in fs::read_dir(module.join("pkg/rabbitmqamqp"))? {
        let path = entry?.path();
        // `uri_test.go` only parses its URIs.
        if path.to_string_lossy().ends_with("_test.go") && !path.ends_with("uri_test.go") {
            files.push(path);
        }
    }
    files.iter().try_for_each(|file| Ok(fs::write(file, with_addresses(&fs::read_to_string(file)?, amqp, http))?))
}

fn with_addresses(source: &str, amqp: &str, http: &str) -> String {
    let mut source = source
        .replace("\"amqp://\"", "\"amqp://localhost:5672\"")
        .replace("@localhost\"", "@localhost:5672\"")
        .replace("localhost:\"+port+\"", "localhost:15672");
    for host in ["localhost:1234", "localhost:5671", "nohost:555", "nono", "wrong_host:5672", "does_not_exist:5671"] {
        source = source.replace(&format!("://{host}"), &format!("://{UNREACHABLE}"));
    }
    source.replace("localhost:5672", amqp).replace("localhost:15672", http)
}

fn put(http: &str, path: &str, body: &str) -> Result<()> {
    let mut socket = TcpStream::connect(http)?;
    socket.set_read_timeout(Some(DEADLINE))?;
    let headers = format!("Host: {http}\r\nAuthorization: Basic {GUEST}\r\nContent-Type: application/json");
    let request = format!("PUT /api/{path} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    socket.write_all(request.as_bytes())?;
    let mut status = String::new();
    BufReader::new(socket).read_line(&mut status)?;
    ensure!(status.starts_with("HTTP/1.1 2"), "the response is {}", status.trim());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fixed_address_is_replaced() {
        for (fixed, expected) in [
            (r#""amqp://""#, r#""amqp://a:1""#),
            (r#""amqp://guest:guest@localhost""#, r#""amqp://guest:guest@a:1""#),
            (r#""amqp://user_1:user_1@localhost:5672/""#, r#""amqp://user_1:user_1@a:1/""#),
            (r#""http://localhost:"+port+"/api/""#, r#""http://h:2/api/""#),
            (r#""amqp://wrong_host:5672""#, r#""amqp://127.0.0.1:0""#),
        ] {
            assert_eq!(with_addresses(fixed, "a:1", "h:2"), expected);
        }
    }
}
