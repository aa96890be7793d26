//! Settings of the broker for logins and senders.

use auth::Spelling;
use identity::Chain;
use types::{FieldTable, FieldValue, ShortStr};

/// Settings for logins and senders, beside those of [`Config`](crate::Config).
#[derive(Debug)]
#[non_exhaustive]
pub struct Security {
    /// The back ends that are asked after the cluster's own users.
    pub backends: Chain,
    /// If set, this node stores the sender with each message, as soon as the cluster has a signing key.
    pub records_senders: bool,
    /// If set, a publisher to the default exchange also needs the permission to write to the queue.
    pub checks_default_exchange: bool,
    /// The exchange whose routing keys are the topics of MQTT.
    pub mqtt_exchange: ShortStr,
    /// If set, a name in a topic permission is one word of the key for all protocols and exchanges, as it is for MQTT.
    pub has_one_word_names: bool,
}

impl Default for Security {
    fn default() -> Self {
        Security {
            backends: Chain::default(),
            records_senders: true,
            checks_default_exchange: false,
            has_one_word_names: false,
            mqtt_exchange: ShortStr::from_static("amq.topic"),
        }
    }
}

impl Security {
    /// Returns how a user of a login back end writes its names in routing keys, in protocols other than MQTT.
    pub fn external_spelling(&self, user: &ShortStr, exchange: &ShortStr) -> Spelling {
        if self.has_one_word_names {
            return Spelling::Level;
        }
        if *exchange != self.mqtt_exchange {
            Spelling::Literal
        } else if user.as_bytes().contains(&b'/') {
            // Its literal form is the topic level of the same name with dots.
            Spelling::Level
        } else {
            Spelling::Both
        }
    }

    /// Returns the queue that somebody must be allowed to write to, who declares a queue with these arguments: its dead
    /// letters go there through the default exchange. Without a routing key they may go anywhere, and the name is empty,
    /// which only a pattern for all names matches.
    pub fn dead_letter_target(&self, arguments: &FieldTable) -> Option<ShortStr> {
        let text = |name| arguments.get(name).and_then(FieldValue::as_str);
        (self.checks_default_exchange && text("x-dead-letter-exchange") == Some(""))
            .then(|| ShortStr::truncated(text("x-dead-letter-routing-key").unwrap_or_default()))
    }
}

/// The parts of a client's certificate that its messages and permissions depend on.
#[derive(Clone, Debug)]
pub(crate) struct Certified {
    /// SHA-256 of the certificate.
    pub(crate) digest: [u8; 32],
    /// The host names and addresses among its alternative names.
    pub(crate) hosts: Vec<String>,
}
