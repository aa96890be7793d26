//! Checks of the command line before the first connection: a run that would hang, measure nothing, or fail only at the
//! end is refused at once.

use std::fs;

use anyhow::{Result, ensure};

use crate::{
    args::{ConnectArgs, DeclareArgs, Protocol, QueueType, RunArgs, queue_name},
    cpu::cpu_seconds,
    units::{count, grouped},
    uri::UriList,
};

/// The largest body that brokers can be set to take (RabbitMQ's `max_message_size`). Unit: bytes.
const BODY_BYTES_MAX: usize = 512 * 1024 * 1024;

/// The largest body that leaves room for the rest of an MQTT packet. Unit: bytes.
const MQTT_BODY_BYTES_MAX: usize = 255 * 1024 * 1024;

/// The longest name in AMQP (0-9-1 §4.2.5.3). Unit: bytes.
const NAME_BYTES_MAX: usize = 255;

/// The most combinations of group, publisher and consumer. The check of order takes eight bytes for each.
const ORDERS_MAX: u64 = 100_000_000;

impl RunArgs {
    /// Refuses arguments that cannot work.
    ///
    /// # Errors
    /// With what is wrong, in the words of the command line.
    pub(crate) fn check(&self) -> Result<()> {
        for uris in [&self.uri, self.consumer_uris()] {
            check_uris(uris)?;
            uris.check_scheme(self.protocol == Protocol::Mqtt)?;
        }
        let can_deduplicate = self.protocol == Protocol::Amqp091 && self.size >= crate::identity::STAMP_BYTES;
        if self.deduplicate.is_some() && !can_deduplicate {
            anyhow::bail!("--deduplicate needs AMQP 0-9-1, and a --size of at least 16");
        }
        if self.groups.is_some() {
            ensure!(self.protocol == Protocol::Amqp091, "--groups needs AMQP 0-9-1");
            let orders = self.group_count() * u64::from(self.publishers) * u64::from(self.consumers);
            ensure!(
                orders <= ORDERS_MAX,
                "--groups times --publishers times --consumers must not exceed {}",
                grouped(ORDERS_MAX)
            );
        }
        if self.protocol == Protocol::Mqtt {
            self.check_mqtt()?;
        }
        ensure!(self.queue_pattern.contains("%d") || self.queues == 1, "--queue-pattern must contain %d");
        check_names(&self.queue_pattern, self.queues.into())?;
        ensure!(
            self.prefetch == 0 || self.ack_every <= u32::from(self.prefetch),
            "--ack-every must not exceed --prefetch: deliveries would stop before the first ack"
        );
        ensure!(!self.random_times || self.rate > 0.0, "--random-times needs --rate");
        ensure!(!self.fill || self.publishers > 0, "--fill needs a publisher");
        ensure!(!self.drain || self.consumers > 0, "--drain needs a consumer");
        ensure!(self.publishes() || self.consumes(), "there is nothing to do: use --publishers or --consumers");
        ensure!(
            self.publishes() || self.drain || self.messages.is_none() || self.seconds.is_some(),
            "--messages needs a publisher: use --seconds or --drain instead"
        );
        check_size(self.size)?;
        check_pids(&self.broker_pids)?;
        let (publishers, consumers) = (u64::from(self.publishers), u64::from(self.consumers));
        check_files(publishers + consumers + u64::from(self.connections_idle))
    }

    fn check_mqtt(&self) -> Result<()> {
        for (is_given, option, why) in [
            (self.transient, "--transient", "messages at QoS 1 are persistent"),
            (self.confirm_window == 0, "--confirm-window 0", "each publish at QoS 1 is acknowledged"),
            (self.ack_every != 1, "--ack-every", "each delivery at QoS 1 is acknowledged"),
            (self.queue_type != QueueType::None, "--queue-type", "the broker chooses the queues of a session"),
            (self.spread_queues, "--spread-queues", "the broker declares the queues of a session"),
            (self.is_staged(), "--fill or --drain", "a client cannot count a backlog"),
            (u32::from(self.consumers) > self.queues, "more --consumers than --queues", "each would get every message"),
            (self.queue_pattern.contains(['+', '#']), "+ or # in --queue-pattern", "they are wildcards"),
            (self.size > MQTT_BODY_BYTES_MAX, "a --size above 255M", "it does not fit in a packet"),
        ] {
            ensure!(!is_given, "cannot use {option} with MQTT: {why}");
        }
        Ok(())
    }
}

impl DeclareArgs {
    /// Refuses arguments that cannot work.
    ///
    /// # Errors
    /// With what is wrong, in the words of the command line.
    pub(crate) fn check(&self) -> Result<()> {
        check_uris(&self.uri)?;
        check_names(&self.queue_pattern, self.count)?;
        check_files(self.connections.into())
    }
}

impl ConnectArgs {
    /// Refuses arguments that cannot work.
    ///
    /// # Errors
    /// With what is wrong, in the words of the command line.
    pub(crate) fn check(&self) -> Result<()> {
        check_uris(&self.uri)?;
        check_files(if self.hold.is_some() { self.count } else { self.count.min(self.concurrency.into()) })
    }
}

/// Checks that brokers can take a body of that size.
pub(crate) fn check_size(bytes: usize) -> Result<()> {
    ensure!(bytes <= BODY_BYTES_MAX, "--size must not exceed 512M: no broker accepts larger messages");
    Ok(())
}

/// Checks that the processes of `--broker-pids` exist.
pub(crate) fn check_pids(pids: &[u32]) -> Result<()> {
    for pid in pids {
        ensure!(cpu_seconds(*pid).is_some(), "--broker-pids: there is no process {pid} on this host");
    }
    Ok(())
}

/// Checks that the names of the virtual hosts fit in a frame.
pub(crate) fn check_uris(uris: &UriList) -> Result<()> {
    let longest = uris.iter().map(|uri| uri.vhost.len()).max().unwrap_or(0);
    ensure!(longest <= NAME_BYTES_MAX, "the virtual host name has {longest} bytes: the maximum is {NAME_BYTES_MAX}");
    Ok(())
}

/// Checks the names that a pattern gives to queues: the last one is the longest.
fn check_names(pattern: &str, queues: u64) -> Result<()> {
    let longest = queue_name(pattern, queues.saturating_sub(1)).len();
    ensure!(!pattern.is_empty(), "--queue-pattern must not be empty");
    ensure!(
        longest <= NAME_BYTES_MAX,
        "--queue-pattern gives names of {longest} bytes: the maximum is {NAME_BYTES_MAX}"
    );
    Ok(())
}

/// Checks that the process may open that many connections, each of which is an open file. If the system does not tell
/// the limit, opening a connection fails later.
pub(crate) fn check_files(connections: u64) -> Result<()> {
    let Some(allowed) = fs::read_to_string("/proc/self/limits").ok().as_deref().and_then(open_files_max) else {
        return Ok(());
    };
    let open = fs::read_dir("/proc/self/fd").map_or(0, |files| count(files.count()));
    ensure!(
        connections.saturating_add(open) <= allowed,
        "{} connections are more than this process may open: raise its limit of {} files (ulimit -n)",
        grouped(connections),
        grouped(allowed)
    );
    Ok(())
}

/// The soft limit of `/proc/PID/limits`; `None` when there is none.
fn open_files_max(limits: &str) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::{Args, args::Command};

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    fn refused(line: &str) -> String {
        let parsed = match Cli::try_parse_from(std::iter::once("perf").chain(line.split_whitespace())) {
            Ok(parsed) => parsed,
            Err(error) => return error.to_string(),
        };
        let checked = match parsed.args.command {
            Command::Run(args) => args.check(),
            Command::Declare(args) => args.check(),
            Command::Connect(args) => args.check(),
        };
        checked.map_or_else(|error| error.to_string(), |()| String::new())
    }

    #[test]
    fn what_would_hang_or_measure_nothing_is_refused_with_its_reason() {
        let long = "x".repeat(254);
        for (line, reason) in [
            ("run --seconds 0", "'0' is not a positive duration"),
            ("run --seconds 0.0", "not a positive duration"),
            ("run --messages 0", "'0' is not a positive number"),
            ("declare --count 0", "not a positive number"),
            ("connect --count 0", "not a positive number"),
            ("run --ack-every 600", "--ack-every must not exceed --prefetch"),
            ("run --publishers 0 --consumers 0", "use --publishers or --consumers"),
            ("run --publishers 0 --messages 10", "--messages needs a publisher"),
            ("run --queues 2 --queue-pattern q", "--queue-pattern must contain %d"),
            (&format!("run --queue-pattern {long}%d --queues 11"), "names of 256 bytes"),
            (&format!("declare --queue-pattern {long}%d --count 11"), "names of 256 bytes"),
            (&format!("run --uri amqp://h/{long}ab"), "the virtual host name has 256 bytes"),
            ("run --drain --consumers 0", "--drain needs a consumer"),
            ("run --groups 2 --protocol amqp10", "--groups needs AMQP 0-9-1"),
            ("run --groups 1000000 --consumers 101", "must not exceed 100,000,000"),
            ("run --size 513M", "--size must not exceed 512M"),
            ("run --broker-pids 4294967295", "there is no process 4294967295 on this host"),
            ("run --threads 600", "600 is not in 1..=512"),
            ("connect --count 2000M --hold 1", "2,000,000,000 connections are more than this process may open"),
            ("run --connections-idle 4000000000", "more than this process may open"),
        ] {
            let said = refused(line);
            assert!(said.contains(reason), "{line}: {said:?}");
        }
    }

    #[test]
    fn what_works_is_not_refused() {
        for line in [
            "run",
            "run --ack-every 600 --prefetch 0",
            "run --publishers 0 --messages 10 --seconds 1",
            "run --publishers 0 --drain",
            "run --size 0",
            "run --queue-pattern q",
            "declare",
            "connect --count 2000M",
        ] {
            assert_eq!(refused(line), "", "{line}");
        }
    }

    #[test]
    fn the_limit_of_open_files_is_the_soft_one() {
        let limits = "Limit                     Soft Limit           Hard Limit           Units\n\
                      Max open files            1024                 524288               files\n";
        assert_eq!(open_files_max(limits), Some(1024));
        assert_eq!(open_files_max("Max open files            unlimited            unlimited            files"), None);
    }
}
