//! The settings of STOMP. The handshake timeout follows that of AMQP.

use std::sync::Arc;

use amqp_server::StompClients;
use anyhow::ensure;
use serde::{Deserialize, Serialize};
use types::ShortStr;

use super::{Config, Port};

/// `[stomp]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct StompSection {
    /// Empty: `defaults.vhost`.
    pub vhost: String,
    pub exchange: String,
    pub allow_anonymous: bool,
    pub certificate_login: bool,
    pub nack_requeue: bool,
    /// Zero: `limits.message_bytes_max`, which also applies if it is lower.
    pub frame_bytes_max: u64,
}

impl Default for StompSection {
    fn default() -> Self {
        StompSection {
            vhost: String::new(),
            exchange: "amq.topic".to_owned(),
            allow_anonymous: true,
            certificate_login: false,
            nack_requeue: true,
            frame_bytes_max: 0,
        }
    }
}

impl Config {
    /// Returns where STOMP clients connect, without TLS and with it.
    pub(crate) fn stomp_ports(&self) -> [Port; 2] {
        [
            Port::optional("listen.stomp", "stomp", &self.listen.stomp),
            Port::optional("listen.stomps", "stomp/ssl", &self.listen.stomps),
        ]
    }

    /// Returns the settings for STOMP clients, given those of AMQP 0-9-1.
    pub(crate) fn stomp_clients(&self, amqp: &amqp_connection::Config) -> StompClients {
        let stomp = &self.stomp;
        let protocol = protocol_stomp::Config {
            vhost: ShortStr::truncated(if stomp.vhost.is_empty() { &self.defaults.vhost } else { &stomp.vhost }),
            topic_exchange: ShortStr::truncated(&stomp.exchange),
            allows_anonymous: stomp.allow_anonymous,
            certificate_login: stomp.certificate_login,
            nack_requeues: stomp.nack_requeue,
            frame_bytes_max: match stomp.frame_bytes_max {
                0 => amqp.message_bytes_max,
                own => own.min(amqp.message_bytes_max),
            },
            handshake_timeout_ms: amqp.handshake_timeout_ms,
        };
        StompClients { protocol: Arc::new(protocol), websocket: self.websocket_clients() }
    }

    pub(super) fn check_stomp(&self) -> anyhow::Result<()> {
        let (stomp, [_, secure]) = (&self.stomp, self.stomp_ports());
        ensure!(stomp.vhost.len() <= 255, "stomp.vhost can have at most 255 bytes");
        ensure!(
            (1..=255).contains(&stomp.exchange.len()),
            "stomp.exchange must name a topic exchange, in 1 to 255 bytes"
        );
        ensure!(
            !stomp.certificate_login || (secure.is_on() && self.tls.client_certificates != "off"),
            "stomp.certificate_login needs tls.client_certificates to be requested or required, and listen.stomps"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_never_larger_than_a_message() {
        let (mut config, amqp) =
            (Config::default(), amqp_connection::Config { message_bytes_max: 5000, ..Default::default() });
        for (own, expected) in [(0, 5000), (4000, 4000), (6000, 5000)] {
            config.stomp.frame_bytes_max = own;
            assert_eq!(config.stomp_clients(&amqp).protocol.frame_bytes_max, expected);
        }
    }
}
