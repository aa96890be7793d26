//! Idle connections: they answer heartbeats and do nothing else.

use std::{
    future::poll_fn,
    task::{Context as TaskContext, Poll, ready},
};

use amqp_codec::frame::FrameKind;
use anyhow::Result;

use crate::{
    client::{Client, notice},
    context::{Phase, PhaseWatch},
    heartbeat::Heartbeat,
};

/// Holds a connection until the run ends.
///
/// # Errors
/// When the broker ends the connection before that.
pub(crate) async fn hold(mut client: Client, mut phase: PhaseWatch) -> Result<()> {
    let mut heartbeat = Heartbeat::new(&client);
    loop {
        tokio::select! {
            lost = poll_fn(|cx| poll(&mut client, cx)) => return lost,
            _ = phase.reached(Phase::End) => break,
            () = heartbeat.due() => heartbeat.beat(&mut client)?,
        }
    }
    client.close().await;
    Ok(())
}

/// Reads and drops all frames; ready only with an error.
fn poll(client: &mut Client, cx: &mut TaskContext<'_>) -> Poll<Result<()>> {
    let Client { link, amqp10, mqtt, .. } = client;
    loop {
        if let Some(amqp10) = amqp10 {
            while amqp10.next_event(link)?.is_some() {}
        }
        if let Some(mqtt) = mqtt {
            while mqtt.next_packet(link)?.is_some() {}
        }
        while let Some(frame) = link.input.next_frame()? {
            if frame.kind == FrameKind::Method {
                notice(&frame)?;
            }
        }
        // What the socket does not take now waits in the link.
        link.flush_some(cx)?;
        ready!(link.poll_fill(cx))?;
    }
}
