//! The listeners of the messaging protocols other than AMQP.

use anyhow::ensure;

use super::{Config, NOWHERE};

/// A setting that says where the clients of a protocol connect.
pub(crate) struct Port {
    pub name: &'static str,
    /// RabbitMQ's name for such a listener.
    pub protocol: &'static str,
    pub addresses: String,
    /// Set if the operator has named the addresses. If not, a node that cannot have them does without.
    pub is_named: bool,
}

impl Port {
    /// Returns a listener that is off unless its setting has addresses.
    pub(super) fn optional(name: &'static str, protocol: &'static str, addresses: &str) -> Self {
        let is_named = !addresses.is_empty();
        Port { name, protocol, addresses: if is_named { addresses } else { NOWHERE }.to_owned(), is_named }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.addresses != NOWHERE
    }

    pub(crate) fn is_secure(&self) -> bool {
        self.protocol.ends_with("/ssl")
    }
}

impl Config {
    /// Returns those of the listeners that are on.
    pub(crate) fn other_ports(&self) -> Vec<Port> {
        self.stream_ports()
            .into_iter()
            .chain(self.mqtt_ports())
            .chain(self.stomp_ports())
            .chain([self.zeromq_port()])
            .filter(Port::is_on)
            .collect()
    }

    pub(super) fn check_ports(&self) -> anyhow::Result<()> {
        for Port { name, .. } in self.other_ports().into_iter().filter(Port::is_secure) {
            ensure!(self.client_tls()?.is_some(), "{name} needs tls.certificate: create one with quorate certs");
        }
        Ok(())
    }
}
