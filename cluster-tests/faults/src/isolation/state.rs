//! S38: a tenant whose cost is state grows it until it is held back, while heavy bystanders work.

use std::time::{Duration, Instant};

use amqp_codec::{Method, methods::queue, properties::BasicProperties};
use anyhow::{Result, bail, ensure};
use serde_json::json;
use types::{FieldTable, FieldValue, ShortStr};

use super::{
    cell::State,
    client::EXCHANGE,
    rig::{HOME, Rig},
    verdict::Verdict,
    workers::Workers,
};
use crate::amqp::{Client, Incoming};

/// Each message goes to so many queues.
const QUEUES: usize = 200;
/// The messages or bindings between two looks at the tenant's state.
const BATCH: usize = 50;
const FILL_TIMEOUT: Duration = Duration::from_secs(240);
/// The time for which the bystanders go on beside the tenant that is held back.
const HELD: Duration = Duration::from_secs(5);

pub(super) fn grow(rig: &Rig, kind: State, verdict: &mut Verdict) -> Result<()> {
    let arguments = match kind {
        State::Backlog => json!({}),
        State::Groups => json!({"x-message-groups": "ordered"}),
        State::Keys => json!({"x-message-deduplication": true, "x-cache-size": 1_000_000, "x-max-length": 1}),
        State::Bindings => json!({"x-max-length": 1}),
    };
    for number in 0..if kind == State::Bindings { 1 } else { QUEUES } {
        let definition = json!({"durable": true, "arguments": arguments});
        rig.api().declare_bound(&rig.tenant, &format!("q{number}"), &definition, "all")?;
    }
    let workers = Workers::start(rig)?;
    let result = fill(rig, kind, verdict);
    workers.finish(verdict);
    result
}

fn fill(rig: &Rig, kind: State, verdict: &mut Verdict) -> Result<()> {
    let mut client = Client::open_vhost(rig.world.amqp(HOME), "offender", &rig.tenant)?;
    client.confirm_select()?;
    let deadline = Instant::now() + FILL_TIMEOUT;
    let (mut made, mut published) = (0, 0);
    let reason = loop {
        for number in made..made + BATCH {
            if kind == State::Bindings {
                client.push(&binding(number)?);
            }
            if kind != State::Bindings || number == made {
                client.publish_to((EXCHANGE, "all"), false, &properties(number)?, b"x")?;
                published += 1;
            }
        }
        made += BATCH;
        if let Some(reason) = confirm_or_block(&mut client, published, deadline)? {
            break reason;
        }
    };
    verdict.note(format!("held back after {made}"));
    ensure!(reason.contains("this virtual host"), "the tenant is blocked for another reason: {reason}");
    let end = Instant::now() + HELD;
    while client.next(end)?.is_some() {}
    Ok(())
}

/// Waits for the confirm with this tag. Returns the reason if the client is blocked first.
fn confirm_or_block(client: &mut Client, tag: u64, deadline: Instant) -> Result<Option<String>> {
    loop {
        match client.next(deadline)? {
            Some(Incoming::Method(Method::BasicAck(ack))) if ack.delivery_tag == tag => return Ok(None),
            Some(Incoming::Method(Method::ConnectionBlocked(blocked))) => return Ok(Some(blocked.reason.to_string())),
            Some(_) => {}
            None => bail!("the tenant is not held back within {FILL_TIMEOUT:?}"),
        }
    }
}

fn binding(number: usize) -> Result<queue::Bind> {
    let (queue, exchange) = (ShortStr::from_static("q0"), ShortStr::from_static(EXCHANGE));
    let routing_key = ShortStr::copy_from(&format!("fleet.device-{number}"))?;
    Ok(queue::Bind { queue, exchange, routing_key, no_wait: true, ..Default::default() })
}

/// Gives a message a group and a key of its own, and an expiration that keeps it out of a run.
fn properties(number: usize) -> Result<BasicProperties> {
    let mut headers = FieldTable::default();
    for name in ["group-id", "x-deduplication-header"] {
        headers.push(ShortStr::from_static(name), FieldValue::LongStr(number.to_string().into()));
    }
    let expiration = Some(ShortStr::copy_from(&(86_400_000 - 100 * number).to_string())?);
    Ok(BasicProperties { headers: Some(headers), expiration, ..BasicProperties::default() })
}
