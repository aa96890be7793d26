//! Runs over TLS those tests of the clients' own suites that want it: py-amqp has some, and amqp091-go takes all that it needs
//! to know from a URI, so its suite runs as a whole.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use xtask::shell;

use super::{LIMIT, PYTHON_SUITES, Place, copy, interpreter, pytest, skipped};
use crate::{
    program::{Program, run_all},
    report::Report,
    stock::go_module,
};

/// A node that serves clients with TLS, and what they need to connect.
#[derive(Clone, Debug)]
pub(crate) struct Listener {
    /// `host:port`, with the name that the certificate has.
    pub(crate) address: String,
    /// The authority that has signed it.
    pub(crate) authority: PathBuf,
    /// A client's certificate and its key.
    pub(crate) certificate: [PathBuf; 2],
    /// The key of another certificate.
    pub(crate) other_key: PathBuf,
}

/// Runs the suites, side by side.
///
/// # Errors
/// When there is no cache folder.
pub(crate) fn run(root: &Path, listener: &Listener, report: &mut Report) -> Result<()> {
    let uris = [format!("amqps://guest:guest@{}/%2F", listener.address)];
    let place = Place::new(root, &uris)?;
    let mut programs = vec![py_amqp(&place, listener)];
    if shell::which("go").is_some() {
        programs.push(amqp091_go(root, &place, listener));
    }
    run_all(programs, report);
    Ok(())
}

/// The suite looks for certificates in a folder that its distribution leaves out.
fn py_amqp(place: &Place<'_>, listener: &Listener) -> Result<Program> {
    let suite = PYTHON_SUITES.into_iter().find(|(name, ..)| *name == "py-amqp").context("py-amqp is no suite")?;
    let program = pytest(place, &interpreter(place)?, suite, "tls")?;
    let folder = place.cache.join(suite.1).join("t/certs");
    fs::create_dir_all(&folder)?;
    let [certificate, key] = &listener.certificate;
    for (name, file) in [
        ("ca_certificate.pem", &listener.authority),
        ("client_certificate.pem", certificate),
        ("client_key.pem", key),
        ("client_certificate_broken.pem", certificate),
        ("client_key_broken.pem", &listener.other_key),
    ] {
        fs::copy(file, folder.join(name)).with_context(|| format!("cannot copy {}", file.display()))?;
    }
    Ok(program)
}

/// The module that the Go client's program uses comes with its tests. Those for a broker are in files of their own.
fn amqp091_go(root: &Path, place: &Place<'_>, listener: &Listener) -> Result<Program> {
    let sources = go_module(root, "github.com/rabbitmq/amqp091-go")?;
    let copied = place.cache.join("amqp091-go");
    copy(&sources, &copied)?;
    wait_for_dead_letter(&sources, &copied)?;
    let mut skipped = skipped(place, "amqp091-go")?;
    let (mut tests, mut script) = (Vec::new(), String::new());
    for entry in fs::read_dir(&copied)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if !name.ends_with("_test.go") {
            continue;
        }
        let source = fs::read_to_string(&path)?;
        if let Some(found) = skipped.iter().position(|(file, _)| *file == name) {
            script += &format!("echo 'skipped - {name}: {}'\n", skipped.swap_remove(found).1);
        } else if source.contains("go:build integration") {
            let functions = source.lines().filter_map(|line| line.strip_prefix("func Test")?.split('(').next());
            tests.extend(functions.map(|name| format!("Test{name}")));
        }
    }
    ensure!(skipped.is_empty(), "these are on the list of skipped tests, but no files of the suite: {skipped:?}");
    ensure!(!tests.is_empty(), "the suite has no tests for a broker any more");
    let mut build = Command::new("go");
    build.args(["test", "-c", "-vet=off", "-tags=integration", "-o", "suite", "."]).current_dir(&copied);
    shell::quiet(crate::stock::go_settings(&mut build)?)?;
    let mut command = Command::new("sh");
    command
        .args(["-c", &format!("{script}{GO_LINES}"), "sh", &format!("^({})$", tests.join("|"))])
        .current_dir(&copied);
    let uri = format!("{}?cacertfile={}", place.uris[0], listener.authority.display());
    command.env("AMQP_URL", uri);
    Ok(Program { title: "suite of amqp091-go".to_owned(), command, limit: LIMIT })
}

/// Makes the copy of `TestDeclareArgsRejectToDeadLetterQueue` poll with a timeout. The original gives up after ten gets
/// without a pause, which can all be answered before its own goroutine has rejected the message.
fn wait_for_dead_letter(sources: &Path, copied: &Path) -> Result<()> {
    const FILE: &str = "integration_test.go";
    const BODY: &str = "{\n\t\t\td, got, err := ch.Get(dlq, false)";
    let counted = format!("for i := 0; i < 10; i++ {BODY}");
    let timed = format!("for start := time.Now(); time.Since(start) < 5*time.Second; {BODY}");
    let source = fs::read_to_string(sources.join(FILE))?;
    ensure!(source.contains(&counted), "amqp091-go's dead letter test has changed; update or remove this patch");
    let patched = source.replace(&counted, &timed).replace("after 10 get attempts", "within 5 s");
    fs::write(copied.join(FILE), patched).with_context(|| format!("cannot write {FILE} in {}", copied.display()))
}

/// Runs the tests whose names fit, and turns what Go says of each into the lines that the runner expects. The program's status
/// says nothing: some tests leave their connection open with every broker that is not called RabbitMQ, which counts as a leak.
/// Watermill logs each message, which comes to 200 MB.
pub(crate) const GO_LINES: &str = r#"
output=$(./suite -test.v -test.run "$1" 2>&1 | grep -v '^\[watermill\].*level=\(TRACE\|DEBUG\|INFO\)')
echo "$output" | sed -n -e 's/^--- PASS: \([^ ]*\).*/ok - \1/p' -e 's/^--- FAIL: \([^ ]*\).*/not ok - \1/p' -e 's/^--- SKIP: \([^ ]*\).*/skipped - \1/p'
if ! echo "$output" | grep -q '^PASS$'; then
    echo "$output" >&2
    echo "$output" | grep -q '^--- FAIL' || echo 'not ok - it runs to its end'
fi
"#;
