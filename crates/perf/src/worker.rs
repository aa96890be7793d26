//! What publishers and consumers have in common: each has a connection, and another one when that is lost.

use std::{sync::Arc, time::Duration};

use amqp_codec::{
    Method,
    methods::{basic, confirm},
};
use anyhow::{Context as _, Result, ensure};
use tokio::time::timeout;

use crate::{
    args::queue_name,
    client::{CHANNEL, Client, unexpected},
    context::{Context, Phase, PhaseWatch},
    mqtt::Session,
    progress::tell,
    stats::Recorder,
};

/// The wait before the first attempt to connect again; it doubles with each.
const RECONNECT_WAIT_MIN: Duration = Duration::from_millis(5);

/// The longest wait between two attempts.
const RECONNECT_WAIT_MAX: Duration = Duration::from_millis(160);

/// What a worker's connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// To publish, with confirms if the run has a window for them.
    Publisher,
    /// To consume, with a prefetch if the run has one.
    Consumer,
}

/// A publisher or a consumer, as far as both are the same.
#[derive(Debug)]
pub(crate) struct Worker {
    pub(crate) context: Arc<Context>,
    pub(crate) recorder: Recorder,
    pub(crate) phase: PhaseWatch,
    pub(crate) number: u16,
    role: Role,
    /// How often the worker has tried to connect again.
    attempt: usize,
}

impl Worker {
    pub(crate) fn new(role: Role, context: Arc<Context>, recorder: Recorder, phase: PhaseWatch, number: u16) -> Self {
        Worker { context, recorder, phase, number, role, attempt: 0 }
    }

    /// Opens the first connection, and tells the coordinator.
    ///
    /// # Errors
    /// When the broker cannot be reached or refuses.
    pub(crate) async fn connect(&self) -> Result<Client> {
        let client = self.open().await?;
        self.context.ready.add_permits(1);
        Ok(client)
    }

    /// Reports why the connection was lost, and opens another one as soon as that works. Returns `None` when the run
    /// ends before.
    ///
    /// # Errors
    /// That reason, when the run does not reconnect.
    pub(crate) async fn reconnect(&mut self, reason: anyhow::Error) -> Result<Option<Client>> {
        let reason = reason.context(format!("{} {}", self.role.name(), self.number));
        if !self.context.args.reconnect {
            return Err(reason);
        }
        tell(&format!("{reason:#}"));
        self.recorder.lock().counts.disconnects += 1;
        let mut wait = RECONNECT_WAIT_MIN;
        while timeout(wait, self.phase.reached(Phase::End)).await.is_err() {
            wait = (wait * 2).min(RECONNECT_WAIT_MAX);
            self.attempt += 1;
            if let Ok(client) = self.open().await {
                return Ok(Some(client));
            }
        }
        Ok(None)
    }

    /// Opens a connection and prepares its channel or session for the worker's role.
    async fn open(&self) -> Result<Client> {
        let args = &self.context.args;
        let uris = match self.role {
            Role::Publisher => &args.uri,
            Role::Consumer => args.consumer_uris(),
        };
        let name = format!("perf {} {}", self.role.name(), self.number);
        let session = match self.role {
            Role::Publisher => Session::default(),
            Role::Consumer => Session {
                client_id: args.client_id(self.number),
                is_persistent: true,
                resumes: self.attempt > 0,
                prefetch: args.prefetch,
            },
        };
        let mut client = self.context.connect(uris, &name, usize::from(self.number), self.attempt, &session).await?;
        if let Some(mqtt) = &client.mqtt {
            let fits = self.role == Role::Consumer || args.confirm_window <= mqtt.window_max;
            ensure!(fits, "--confirm-window must not exceed {}, the broker's Receive Maximum", mqtt.window_max);
            return Ok(client);
        }
        if let Some(amqp10) = &mut client.amqp10 {
            if self.role == Role::Publisher {
                let queue = queue_name(&args.queue_pattern, args.queue_of(self.number).into());
                let attached = amqp10.attach_sender(&mut client.link, &queue, args.confirm_window > 0).await;
                attached.with_context(|| format!("cannot publish to queue '{queue}'"))?;
            }
            return Ok(client);
        }
        let answer = match self.role {
            Role::Publisher if args.confirm_window > 0 => {
                client.call(CHANNEL, &confirm::Select { no_wait: false }).await?
            }
            Role::Consumer if args.prefetch > 0 && args.ack_every > 0 => {
                let qos = basic::Qos { prefetch_size: 0, prefetch_count: args.prefetch, global: false };
                client.call(CHANNEL, &qos).await?
            }
            Role::Publisher | Role::Consumer => return Ok(client),
        };
        match (self.role, answer) {
            (Role::Publisher, Method::ConfirmSelectOk(_)) | (Role::Consumer, Method::BasicQosOk(_)) => Ok(client),
            (_, other) => Err(unexpected(&other)),
        }
    }
}

impl Role {
    /// The role as messages and names of connections have it.
    fn name(self) -> &'static str {
        match self {
            Role::Publisher => "publisher",
            Role::Consumer => "consumer",
        }
    }
}
