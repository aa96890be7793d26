//! Shows how often clients log in to this node.

use std::collections::BTreeMap;

use broker_core::{Broker, LoginCounts, LoginProtocol};
use bytes::Bytes;
use serde_json::{Value, json};

use crate::view::LoginsOf;

/// Returns what this node has counted, or makes it count from zero again.
pub(crate) fn answer(broker: &Broker, what: LoginsOf) -> Value {
    match what {
        LoginsOf::Protocols => {
            let counts = broker.login_counts_by_protocol();
            let is_shown = |protocol: &LoginProtocol| {
                matches!(protocol, LoginProtocol::Amqp | LoginProtocol::Http)
                    || counts[*protocol] != LoginCounts::default()
            };
            LoginProtocol::ALL
                .into_iter()
                .filter(is_shown)
                .map(|protocol| counted(protocol, counts[protocol]))
                .collect()
        }
        LoginsOf::Sources => {
            let sources = broker.login_counts_by_source().into_iter().map(|(source, counts)| {
                let (address, user) = (source.address.to_string(), source.user.to_string());
                let mut view = counted(source.protocol, counts);
                view["remote_address"] = json!(address);
                view["username"] = json!(user);
                ((source.protocol, address, user), view)
            });
            sources.collect::<BTreeMap<_, _>>().into_values().collect()
        }
        LoginsOf::Nobody => {
            broker.forget_logins();
            Value::Bool(true)
        }
    }
}

fn counted(protocol: LoginProtocol, LoginCounts { succeeded, failed }: LoginCounts) -> Value {
    json!({
        "protocol": protocol.as_str(), "auth_attempts": succeeded + failed, "auth_attempts_failed": failed,
        "auth_attempts_succeeded": succeeded,
    })
}

/// Answers a question for this node's cached logins. An invalid one gets an empty answer, which is an error to its sender.
pub(crate) fn share_cache(broker: &Broker, question: &[u8]) -> Bytes {
    broker.share_logins(question).unwrap_or_else(|error| {
        tracing::warn!(%error, "refused another node's request for cached logins");
        Bytes::new()
    })
}
