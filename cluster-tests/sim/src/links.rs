//! Runs the product's shovels and federation on a node, over the simulated network.

mod ledger;
mod listener;

use std::{io, sync::Arc};

use links::{Config, Environment, Hosts, Links, Network, Socket};
use replication::{BoxFuture, RequestHandlers};
use telemetry::{Shutdown, TaskKind};
use turmoil::net::TcpStream;

pub(crate) use self::ledger::{Ledger, MessageId};
use crate::world::Running;

/// Makes the node's links, and has the node answer its peers' questions.
pub(crate) fn open(running: &Running) -> Arc<Links> {
    let config = Config {
        hosts: Hosts::default(),
        count_max: 100,
        message_bytes_max: 1 << 20,
        cluster_name: "sim".to_owned(),
        cluster_id: running.replication.cluster_id().iter().map(|byte| format!("{byte:02x}")).collect(),
    };
    let environment = Environment { network: Some(Arc::new(SimulatedTcp)), is_single_threaded: true };
    let peers = Arc::new(running.replication.clone());
    let links = Links::with_environment(Arc::clone(&running.broker), peers, config, environment);
    running
        .replication
        .serve_requests(RequestHandlers { links: Some(links.request_handler()), ..RequestHandlers::default() });
    links
}

/// Starts the links, and the AMQP listener for their remote ends.
pub(crate) fn start(links: Arc<Links>, running: &Running, shutdown: &Shutdown) {
    telemetry::spawn(TaskKind::Background, "links", links.run(shutdown.clone()));
    tokio::task::spawn_local(listener::run(Arc::clone(&running.broker)));
}

#[derive(Debug)]
struct SimulatedTcp;

impl Network for SimulatedTcp {
    fn connect(&self, host: &str, port: u16) -> BoxFuture<io::Result<Box<dyn Socket>>> {
        let host = host.to_owned();
        Box::pin(async move {
            let socket: Box<dyn Socket> = Box::new(TcpStream::connect((host.as_str(), port)).await?);
            Ok(socket)
        })
    }
}
