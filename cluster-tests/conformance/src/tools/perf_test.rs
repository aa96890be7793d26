//! RabbitMQ's own load generator. What it did is compared with what the HTTP API counted.

use std::{
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use xtask::shell;

use super::{
    Place,
    collectors::ask,
    java::{SHORT_JVM, libraries},
};
use crate::{DEADLINE, program::follow, report::Report};

const LIMIT: Duration = Duration::from_secs(60);
const QUEUE: &str = "perf-test";
/// How many messages are published and consumed.
const MESSAGES: u64 = 5000;
/// The pause between two looks at figures that come late.
const POLL: Duration = Duration::from_millis(500);

pub(super) fn run(place: &Place, uris: &[String], address: &str, report: &mut Report) {
    report.heading("perf-test");
    if let Some(missing) = ["java", "mvn"].into_iter().find(|program| shell::which(program).is_none()) {
        return report.skipped(&format!("no {missing}"));
    }
    let queues: [(&str, &[&str]); 2] =
        [("a replicated queue", &["--quorum-queue"]), ("a classic queue", &["--flag", "persistent"])];
    for (number, (title, options)) in queues.into_iter().enumerate() {
        let outcome = libraries(&place.suites.join("perf-test.xml"), &place.cache.join("perf-test"))
            .and_then(|folder| work(&folder, uris, address, &format!("{QUEUE}-{number}"), options));
        report.record(&format!("it publishes to and consumes from {title}, and the HTTP API counts the same"), outcome);
    }
}

fn work(classes: &Path, uris: &[String], address: &str, queue: &str, options: &[&str]) -> Result<()> {
    let mut java = Command::new("java");
    java.args(SHORT_JVM);
    java.arg("-cp").arg(classes.join("*")).args(["com.rabbitmq.perf.PerfTest", "--uris", &uris.join(",")]);
    let words = format!(
        "--queue {queue} --auto-delete false --queue-args x-expires=600000 --confirm 100 --qos 100 --pmessages {MESSAGES} \
         --cmessages {MESSAGES}"
    );
    java.args(words.split(' ')).args(options);
    let mut output = Vec::new();
    follow(&mut java, LIMIT, |line| output.push(line.to_owned())).with_context(|| output.join("\n"))?;
    let begin = Instant::now();
    loop {
        let found = ask(address, &format!("/api/queues/%2F/{queue}"))?;
        let counts = [&found["message_stats"]["publish"], &found["message_stats"]["ack"], &found["messages"]];
        if counts.map(|count| count.as_u64()) == [Some(MESSAGES), Some(MESSAGES), Some(0)] {
            return Ok(());
        }
        ensure!(begin.elapsed() < DEADLINE, "published, acknowledged and left are {counts:?}");
        thread::sleep(POLL);
    }
}
