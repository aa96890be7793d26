//! The settings of the stream protocol.

use std::{ops::RangeInclusive, sync::Arc};

use amqp_server::StreamClients;
use anyhow::ensure;
use serde::{Deserialize, Serialize};
use types::FieldValue;

use super::{Config, NOWHERE, Port, address};

/// A chunk of the log has to hold a frame. Unit: bytes.
const FRAME_BYTES: RangeInclusive<u32> = 4096..=16 * 1024 * 1024;

/// `[stream]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct StreamSection {
    pub advertised_host: String,
    pub advertised_port: u16,
    pub advertised_tls_port: u16,
    pub frame_bytes_max: u32,
}

impl Default for StreamSection {
    fn default() -> Self {
        StreamSection {
            advertised_host: String::new(),
            advertised_port: 0,
            advertised_tls_port: 0,
            frame_bytes_max: 1 << 20,
        }
    }
}

impl Config {
    /// Returns where stream clients connect, without TLS and with it. Unless that is set, it is beside each address of
    /// AMQP that has the usual port: other nodes of the same machine have other ports.
    pub(crate) fn stream_ports(&self) -> [Port; 2] {
        let listen = &self.listen;
        let plain = ("listen.stream", "stream", &listen.stream, "listen.amqp", &listen.amqp);
        let secure = ("listen.stream_tls", "stream/ssl", &listen.stream_tls, "listen.amqps", &listen.amqps);
        [plain, secure].map(|(name, protocol, named, other, amqp)| {
            let [own, usual] = [name, other].map(|name| format!(":{}", address::usual_port(name).unwrap_or_default()));
            let beside: Vec<_> =
                amqp.split(',').filter_map(|at| Some(at.strip_suffix(&usual)?.to_owned() + &own)).collect();
            let addresses = [named.clone(), beside.join(",")].into_iter().find(|addresses| !addresses.is_empty());
            Port {
                name,
                protocol,
                addresses: addresses.unwrap_or_else(|| NOWHERE.to_owned()),
                is_named: !named.is_empty(),
            }
        })
    }

    /// Returns the settings for stream clients, which follow those for clients of AMQP.
    pub(crate) fn stream_clients(&self, amqp: &amqp_connection::Config, is_secure: bool) -> StreamClients {
        let stream = &self.stream;
        let most = u32::try_from(amqp.message_bytes_max).unwrap_or(u32::MAX).max(*FRAME_BYTES.start());
        let mut connection = amqp_connection::Config { frame_max: stream.frame_bytes_max.min(most), ..amqp.clone() };
        // Clients choose their commands by RabbitMQ's version.
        for (_, version) in connection.server_properties.0.iter_mut().filter(|(name, _)| *name == "version") {
            *version = FieldValue::LongStr(self.product.rabbitmq_version.clone().into());
        }
        let port = if is_secure { stream.advertised_tls_port } else { stream.advertised_port };
        StreamClients {
            connection: Arc::new(connection),
            advertised_host: Some(stream.advertised_host.clone()).filter(|host| !host.is_empty()),
            advertised_port: (port > 0).then_some(port),
        }
    }

    pub(super) fn check_stream(&self) -> anyhow::Result<()> {
        let frame_max = self.stream.frame_bytes_max;
        ensure!(
            FRAME_BYTES.contains(&frame_max),
            "stream.frame_bytes_max = {frame_max}: it must be between 4 KiB and 16 MiB"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_ports_are_only_beside_the_usual_ports_of_amqp() {
        for (amqp, amqps, named, expected) in [
            ("a:5672,b:5673,[::1]:5672", "off", "", ["a:5552,[::1]:5552", "off"]),
            ("off", "a:5671", "", ["off", "a:5551"]),
            ("a:15672", "a:5681", "", ["off", "off"]),
            ("a:5672", "off", "off", ["off", "off"]),
            ("a:5673", "off", "a:5553", ["a:5553", "off"]),
        ] {
            let mut config = Config::default();
            [config.listen.amqp, config.listen.amqps, config.listen.stream] = [amqp, amqps, named].map(str::to_owned);
            assert_eq!(config.stream_ports().map(|port| port.addresses), expected);
        }
    }
}
