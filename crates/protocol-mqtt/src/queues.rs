//! The queues behind subscriptions: their names and declarations.

use std::num::NonZeroU64;

use broker_core::{
    request::{Call, DeclareQueue, Lease, StateCall, Subscribe},
    subscriptions::{SESSION_BYTES_MAX, SESSION_MESSAGES_MAX, SESSION_PREFIX, SESSION_QUEUES_QOS0, SHARE_PREFIX},
};
use mqtt_codec::Qos;
use types::{FieldTable, FieldValue, ShortStr, limits::NAME_BYTES_MAX};

use crate::{MqttConnection, progress::state};

/// The longest client id that fits the names of its queues. Unit: bytes.
pub(crate) const CLIENT_ID_BYTES_MAX: usize = NAME_BYTES_MAX - SESSION_PREFIX.len() - "qos0".len();
/// The most messages that wait at QoS 0 in memory for a slow client.
const TRANSIENT_LENGTH_MAX: i64 = 100_000;
/// The same in bytes.
const TRANSIENT_BYTES_MAX: i64 = 64 * 1024 * 1024;
/// The longest `x-expires`: ten years. Unit: seconds.
const EXPIRES_S_MAX: u32 = 315_360_000;

/// The queues of one client.
#[derive(Debug, Default)]
pub(crate) struct Queues {
    /// Those for QoS 0 and for the rest, with RabbitMQ's names.
    pub(crate) own: [ShortStr; 2],
    /// Those that it consumes. Each consumer has the name of its queue.
    pub(crate) consumed: Vec<ShortStr>,
}

impl Queues {
    pub(crate) fn of(id: &ShortStr) -> Self {
        Queues {
            own: [0, 1].map(|qos| ShortStr::truncated(&format!("{SESSION_PREFIX}{id}qos{qos}"))),
            consumed: Vec::new(),
        }
    }

    pub(crate) fn own_for(&self, qos: Qos) -> &ShortStr {
        &self.own[usize::from(qos != Qos::AtMostOnce)]
    }

    /// Returns the lowest QoS for which that queue is; `None` for a shared queue.
    pub(crate) fn qos_of(&self, queue: &ShortStr) -> Option<Qos> {
        [Qos::AtLeastOnce, Qos::AtMostOnce].into_iter().find(|qos| self.own_for(*qos) == queue)
    }
}

/// Returns the name of a shared subscription's queue, if there can be one.
pub(crate) fn shared(group: &[u8], filter: &[u8]) -> Option<ShortStr> {
    let name = [SHARE_PREFIX.as_bytes(), group, b"/", filter].concat();
    ShortStr::from_bytes(name.into())
        .ok()
        .filter(|name| !name.as_bytes().iter().any(|byte| matches!(byte, b'\r' | b'\n')))
}

impl MqttConnection {
    /// Returns the calls that declare a queue and consume from it.
    pub(crate) fn open_queue(&self, queue: &ShortStr) -> [Call; 2] {
        let (own, expiry_s) = (self.session.queues.qos_of(queue), self.config.session_expiry_s_max);
        let (durable, mut arguments) = (own.is_none() || self.session.is_persistent(), FieldTable::default());
        let mut set = |name, value| arguments.push(ShortStr::from_static(name), value);
        if durable {
            set("x-queue-type", FieldValue::LongStr("quorum".into()));
            // A lost connection counts as a failed delivery.
            set("x-delivery-limit", FieldValue::I64(-1));
            set("x-queue-leader-locator", FieldValue::LongStr("balanced".into()));
        }
        if durable && own.is_some() && expiry_s <= EXPIRES_S_MAX {
            // The lease ends the queue earlier, but is not part of exported definitions.
            set("x-expires", FieldValue::I64(i64::from(expiry_s) * 1000));
        } else if !durable && own == Some(Qos::AtMostOnce) {
            set("x-max-length", FieldValue::I64(TRANSIENT_LENGTH_MAX));
            set("x-max-length-bytes", FieldValue::I64(TRANSIENT_BYTES_MAX));
        }
        if durable && own.is_some() {
            arguments = self.with_settings(arguments);
        }
        let declare =
            DeclareQueue { queue: queue.clone(), durable, exclusive: !durable, arguments, ..DeclareQueue::default() };
        [Call::DeclareQueue(declare), self.consume(queue, durable)]
    }

    /// Returns the arguments of a persistent session's queue under the present settings.
    pub(crate) fn with_settings(&self, mut arguments: FieldTable) -> FieldTable {
        let config = &self.config;
        let expiry_ms = i64::from(config.session_expiry_s_max) * 1000;
        // A longer one does no harm, since the lease ends the queue first.
        if arguments.get("x-expires").and_then(FieldValue::as_i64).is_some_and(|ms| ms < expiry_ms) {
            let is_finite = config.session_expiry_s_max <= EXPIRES_S_MAX;
            replace(&mut arguments, "x-expires", is_finite.then_some(FieldValue::I64(expiry_ms)));
        }
        let limit = |most: NonZeroU64| FieldValue::I64(most.get().try_into().unwrap_or(i64::MAX));
        replace(&mut arguments, SESSION_MESSAGES_MAX, config.session_messages_max.map(limit));
        replace(&mut arguments, SESSION_BYTES_MAX, config.session_bytes_max.map(limit));
        replace(&mut arguments, SESSION_QUEUES_QOS0, (!config.queues_qos0).then_some(FieldValue::Bool(false)));
        arguments
    }

    /// Returns the call that releases the hold of an earlier connection of this client id on a shared queue.
    pub(crate) fn revoke_lease(&self, queue: ShortStr) -> Call {
        state(StateCall::RevokeLease { queue, holder: self.session.publisher })
    }

    pub(crate) fn consume(&self, queue: &ShortStr, is_durable: bool) -> Call {
        let own = self.session.queues.qos_of(queue);
        Call::Subscribe(Subscribe {
            queue: queue.clone(),
            consumer_tag: queue.clone(),
            no_ack: own == Some(Qos::AtMostOnce),
            lease: is_durable.then(|| Lease {
                ms: self.session.expiry_ms(),
                evicts: own.is_some(),
                holder: own.is_none().then_some(self.session.publisher),
            }),
            ..Subscribe::default()
        })
    }
}

fn replace(arguments: &mut FieldTable, name: &'static str, value: Option<FieldValue>) {
    if arguments.get(name) != value.as_ref() {
        arguments.0.retain(|(other, _)| *other != name);
        arguments.0.extend(value.map(|value| (ShortStr::from_static(name), value)));
    }
}
