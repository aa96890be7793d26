//! Commands for super streams. A super stream is a direct exchange with a stream bound to it for each partition.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{
    bytes,
    client::{Error, part},
    compat::{
        call::Call,
        failure::{DATA, USAGE},
    },
    output::text,
    terminal::complain,
};

/// Most partitions of a super stream, as in the stream protocol.
const PARTITIONS_MAX: usize = 1000;
/// The argument of a binding that gives the number of its partition.
const ORDER: &str = "x-stream-partition-order";

pub(crate) fn add(context: &Context<'_>) -> Result<Output> {
    let (call, client) = (context.call, context.client);
    let (keys, arguments) = (binding_keys(call)?, stream_arguments(call)?);
    let exchange = call.path("exchanges/{vhost}/{0}");
    let streams: Vec<String> = keys.iter().map(|key| part(&format!("{}-{key}", call.argument(0)))).collect();
    let queue = |stream: &String| call.path("queues/{vhost}/") + stream.as_str();
    for path in std::iter::once(exchange.clone()).chain(streams.iter().map(queue)) {
        match client.get(&path) {
            Ok(there) => return Err(Failure::unavailable(format!("'{}' already exists", text(&there["name"])))),
            Err(Error::NotFound(_)) => {}
            Err(other) => return Err(other.into()),
        }
    }
    client.put(&exchange, &json!({"type": "direct", "durable": true, "arguments": {"x-super-stream": true}}))?;
    let mut created = vec![exchange];
    let outcome = streams.iter().zip(&keys).enumerate().try_for_each(|(order, (stream, key))| {
        client.put(&queue(stream), &json!({"durable": true, "arguments": arguments}))?;
        created.push(queue(stream));
        let binding = json!({"routing_key": key, "arguments": {ORDER: order}});
        client.post_for(&(call.path("bindings/{vhost}/e/{0}/q/") + stream.as_str()), &binding).map(drop)
    });
    if let Err(error) = outcome {
        if let Err(why) = created.iter().rev().try_for_each(|path| client.delete(path, None)) {
            complain(&format!("Warning: cannot delete the incomplete super stream: {why}"));
        }
        return Err(error.into());
    }
    Ok(Output::Text(context.fill("Super stream {0} has been created")))
}

pub(crate) fn delete(context: &Context<'_>) -> Result<Output> {
    let (call, client) = (context.call, context.client);
    let exchange = call.path("exchanges/{vhost}/{0}");
    let is_marked = client.get(&exchange)?["arguments"]["x-super-stream"] == true;
    let mut partitions = context.items(&format!("{exchange}/bindings/source"))?;
    partitions.retain(|binding| binding["destination_type"] == "queue" && !binding["arguments"][ORDER].is_null());
    if !is_marked && partitions.is_empty() {
        return Err(Failure::unavailable(context.fill("exchange '{0}' is not a super stream")));
    }
    let streams: BTreeSet<String> = partitions.iter().map(|binding| text(&binding["destination"])).collect();
    for stream in streams {
        client.delete(&format!("queues/{}/{}", part(call.vhost()), part(&stream)), None)?;
    }
    client.delete(&exchange, None)?;
    Ok(Output::Text(context.fill("Super stream {0} has been deleted")))
}

/// The binding key of each partition, which is also the end of its name.
fn binding_keys(call: &Call) -> Result<Vec<String>> {
    let wrong = || Failure::new(DATA, format!("a super stream has from 1 to {PARTITIONS_MAX} different partitions"));
    let keys: Vec<String> = match (call.option("partitions"), call.option("binding-keys")) {
        (Some(_), Some(_)) => return Err(Failure::new(USAGE, "Specify --partitions or --binding-keys, not both.")),
        (None, Some(keys)) => keys.split(',').map(|key| key.trim().to_owned()).collect(),
        (count, None) => {
            let count = count.unwrap_or("3").parse::<usize>().ok().filter(|count| *count <= PARTITIONS_MAX);
            (0..count.ok_or_else(wrong)?).map(|number| number.to_string()).collect()
        }
    };
    let different = keys.iter().filter(|key| !key.is_empty()).collect::<BTreeSet<_>>().len();
    if different == keys.len() && (1..=PARTITIONS_MAX).contains(&different) { Ok(keys) } else { Err(wrong()) }
}

fn stream_arguments(call: &Call) -> Result<Value> {
    let mut arguments = json!({"x-queue-type": "stream"});
    let mut set = |option: &str, argument: &str, example: &str, parse: fn(&str) -> Option<Value>| -> Result<()> {
        let Some(given) = call.option(option) else { return Ok(()) };
        let wrong =
            || Failure::new(DATA, format!("Invalid value for --{option}: '{given}'. A valid one is {example}."));
        arguments[argument] = parse(given).ok_or_else(wrong)?;
        Ok(())
    };
    let amount: fn(&str) -> Option<Value> = |given| bytes::parse(given).map(Value::from);
    set("max-length-bytes", "x-max-length-bytes", "20gb", amount)?;
    set("stream-max-segment-size-bytes", "x-stream-max-segment-size-bytes", "500mb", amount)?;
    set("max-age", "x-max-age", "PT10M30S", |given| seconds(given).map(|seconds| format!("{seconds}s").into()))?;
    set("leader-locator", "x-queue-leader-locator", "balanced", |given| Some(given.into()))?;
    set("initial-cluster-size", "x-initial-cluster-size", "3", |given| given.parse::<u32>().ok().map(Value::from))?;
    Ok(arguments)
}

/// Parses a duration of ISO 8601, such as `P7DT12H`. A month has 30 days and a year 365.
fn seconds(duration: &str) -> Option<u64> {
    const DAY: u64 = 86_400;
    let duration = duration.strip_prefix('P')?;
    let (date, time) = duration.split_once('T').unwrap_or((duration, ""));
    let date_units = [('Y', 365 * DAY), ('M', 30 * DAY), ('D', DAY)];
    let mut total = 0_u64;
    for (mut rest, units) in [(date, date_units), (time, [('H', 3600), ('M', 60), ('S', 1)])] {
        for (unit, length) in units {
            if let Some((number, after)) = rest.split_once(unit) {
                total = total.checked_add(number.parse::<u64>().ok()?.checked_mul(length)?)?;
                rest = after;
            }
        }
        if !rest.is_empty() {
            return None;
        }
    }
    (total > 0).then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_iso_8601() {
        assert_eq!(seconds("PT10M30S"), Some(630));
        assert_eq!(seconds("P1M1DT1H"), Some(31 * 86_400 + 3600));
        for wrong in ["", "P", "10M", "P1H", "PT1S1M", "P-1D", "P999999999999999999Y"] {
            assert_eq!(seconds(wrong), None, "{wrong}");
        }
    }
}
