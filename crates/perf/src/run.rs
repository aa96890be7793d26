//! `quorate perf run`: declares the queues, runs the stages, prints the report, deletes the queues.

use std::{process::ExitCode, sync::Arc};

use anyhow::{Context as _, Result};

use crate::{
    args::{Protocol, RunArgs, queue_name},
    context::Context,
    identity::run_number,
    progress::tell,
    report::{Report, StageReport},
    report_file::ReportFile,
    stage::{self, Stage},
    topology,
};

/// The exit code when messages are refused, missing, repeated without saying so, out of order or invented.
const EXIT_UNCLEAN: u8 = 2;

/// Runs the load and prints the report.
///
/// # Errors
/// When the run cannot start, or fails later; then the report of what was measured until then is printed first.
/// Arguments that cannot work are refused before the first connection.
pub(crate) async fn run(args: RunArgs) -> Result<ExitCode> {
    args.check()?;
    let file = ReportFile::open(args.json.as_deref())?;
    let context = Arc::new(Context::new(args, run_number()));
    let args = &context.args;
    if args.protocol != Protocol::Mqtt {
        declare_queues(args).await?;
    }
    let stages = run_stages(&context).await;
    if args.protocol == Protocol::Mqtt && !args.keep {
        discard_sessions(args).await;
    }
    let (report, failure) = stages?;
    print!("{}", report.text());
    if args.protocol != Protocol::Mqtt && !args.keep && (args.consumes() || !args.publishes()) {
        delete_queues(args).await;
    }
    if let Some(file) = file {
        file.write(&report)?;
    }
    if let Some(failure) = failure {
        return Err(failure);
    }
    if let Some(refused) = &report.error {
        tell(&format!("error: {refused}"));
    }
    Ok(if report.is_clean() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_UNCLEAN) })
}

async fn run_stages(context: &Arc<Context>) -> Result<(Report, Option<anyhow::Error>)> {
    let args = &context.args;
    let mut reports = Vec::new();
    let mut failure = None;
    let mut interrupted = false;
    for name in stage_names(args) {
        let stage = match *name {
            "fill" => Stage { publishes: true, consumes: false, deliveries: None },
            "drain" => Stage { publishes: false, consumes: true, deliveries: Some(ready_messages(args).await?) },
            _ => Stage { publishes: args.publishes(), consumes: args.consumes(), deliveries: None },
        };
        let mut outcome = stage::run(context, stage).await?;
        failure = outcome.failure.take();
        interrupted = outcome.interrupted;
        reports.push(StageReport::new(name, context, outcome));
        if failure.is_some() || interrupted {
            break;
        }
    }
    let mut report = Report::new(context, reports);
    report.interrupted = interrupted;
    report.error = failure.as_ref().map(|failure| format!("{failure:#}")).or_else(|| report.refused(context));
    Ok((report, failure))
}

fn stage_names(args: &RunArgs) -> &'static [&'static str] {
    match (args.fill, args.drain) {
        (false, false) => &["run"],
        (true, false) => &["fill"],
        (false, true) => &["drain"],
        (true, true) => &["fill", "drain"],
    }
}

fn queue_names(args: &RunArgs) -> impl Iterator<Item = String> {
    (0..args.queues).map(|queue| queue_name(&args.queue_pattern, queue.into()))
}

async fn declare_queues(args: &RunArgs) -> Result<()> {
    let consumers = args.consumer_uris();
    let brokers = if args.spread_queues {
        (0..consumers.brokers().count()).map(|number| consumers.only(number)).collect()
    } else {
        vec![args.uri.clone()]
    };
    for (first, uris) in brokers.iter().enumerate() {
        let mut client = topology::connect(uris).await?;
        for name in queue_names(args).skip(first).step_by(brokers.len()) {
            match args.deduplicate {
                Some(keys) => topology::declare_deduplicating(&mut client, &name, args.queue_type, keys).await?,
                None if args.groups.is_some() => topology::declare_ordered(&mut client, &name, args.queue_type).await?,
                None => topology::declare(&mut client, &name, args.queue_type).await?,
            }
        }
        client.close().await;
    }
    Ok(())
}

async fn ready_messages(args: &RunArgs) -> Result<u64> {
    let mut client = topology::connect(&args.uri).await?;
    let mut ready = 0;
    for name in queue_names(args) {
        ready += topology::ready_messages(&mut client, &name).await?;
    }
    client.close().await;
    Ok(ready)
}

/// Discards the consumers' MQTT sessions, which would otherwise collect the messages of later runs.
async fn discard_sessions(args: &RunArgs) {
    for consumer in 0..args.consumers {
        if let Err(error) = topology::discard_session(args.consumer_uris(), args.client_id(consumer)).await {
            return tell(&format!("sessions may be left behind: {error:#}"));
        }
    }
}

/// Deletes the queues. The measurement is done by now, so one that cannot be deleted costs a warning, not the result.
async fn delete_queues(args: &RunArgs) {
    let deleted = async {
        let mut client = topology::connect(&args.uri).await?;
        for name in queue_names(args) {
            topology::delete(&mut client, &name).await?;
        }
        client.close().await;
        Ok::<(), anyhow::Error>(())
    };
    if let Err(error) = deleted.await.context("queues were left behind") {
        tell(&format!("{error:#}"));
    }
}
