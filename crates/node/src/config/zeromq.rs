//! The settings of ZeroMQ. The largest message is that of AMQP.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use protocol_zeromq::ServerKey;
use serde::{Deserialize, Serialize};
use types::ShortStr;

use super::{Config, Port, text};

/// `[zeromq]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ZeroMqSection {
    /// Empty: `defaults.vhost`.
    pub vhost: String,
    /// Empty: clients have to name their queue.
    pub queue: String,
    pub exchange: String,
    pub allow_anonymous: bool,
    pub allow_plain: bool,
    /// Empty: CURVE is refused.
    pub curve_secret_key_file: PathBuf,
    pub prefetch: u16,
}

impl Default for ZeroMqSection {
    fn default() -> Self {
        let usual = protocol_zeromq::Config::default();
        ZeroMqSection {
            vhost: String::new(),
            queue: String::new(),
            exchange: usual.exchange.to_string_lossy(),
            allow_anonymous: usual.allows_anonymous,
            allow_plain: usual.allows_plain,
            curve_secret_key_file: PathBuf::new(),
            prefetch: usual.prefetch,
        }
    }
}

impl Config {
    /// Returns where ZeroMQ clients connect.
    pub(crate) fn zeromq_port(&self) -> Port {
        Port::optional("listen.zeromq", "zeromq", &self.listen.zeromq)
    }

    /// Checks and returns the settings for ZeroMQ clients. Reads the file of the CURVE key.
    pub(crate) fn zeromq_settings(&self) -> anyhow::Result<protocol_zeromq::Config> {
        let ZeroMqSection {
            vhost,
            queue,
            exchange,
            allow_anonymous,
            allow_plain,
            curve_secret_key_file: file,
            prefetch,
        } = &self.zeromq;
        let name = |setting: &str, text: &str| {
            ShortStr::copy_from(text).ok().with_context(|| format!("zeromq.{setting} can have at most 255 bytes"))
        };
        ensure!(!exchange.is_empty(), "zeromq.exchange must name an exchange");
        ensure!(*prefetch > 0, "zeromq.prefetch must be at least 1");
        let curve_key = (!file.as_os_str().is_empty()).then(|| read_key(file)).transpose();
        ensure!(
            *allow_plain || !file.as_os_str().is_empty(),
            "zeromq.allow_plain is off, so clients need CURVE: set zeromq.curve_secret_key_file"
        );
        Ok(protocol_zeromq::Config {
            vhost: name("vhost", if vhost.is_empty() { &self.defaults.vhost } else { vhost })?,
            queue: Some(name("queue", queue)?).filter(|queue| !queue.is_empty()),
            exchange: name("exchange", exchange)?,
            allows_anonymous: *allow_anonymous,
            allows_plain: *allow_plain,
            curve_key: curve_key
                .with_context(|| format!("cannot use zeromq.curve_secret_key_file {}", file.display()))?,
            prefetch: *prefetch,
            message_bytes_max: self.limits.message_bytes_max,
            ..protocol_zeromq::Config::default()
        })
    }
}

fn read_key(file: &Path) -> anyhow::Result<ServerKey> {
    ServerKey::from_z85(text::read(file)?.trim()).context("it must contain only a secret key: 40 characters of Z85")
}
