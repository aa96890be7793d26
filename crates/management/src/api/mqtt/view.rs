//! Describes a session from its replicated state, and from the bindings and depths of its queues.

use api_documents::{MqttSession, MqttSubscription, MqttWill};
use metadata::{BindingRef, Destination, subscriptions::SESSION_PREFIX};
use mqtt_codec::Options;
use queue::{ClientInfo, WillInfo};
use types::{FieldValue, GroupId, QueueId, ShortStr};

use crate::{api::queues::levels, app::App, statistics::Levels, view::ClusterView};

/// The most bindings that are read of one queue. No client can make more, but an operator can.
const BINDINGS_MAX: usize = 10_000;

/// Describes the sessions of one virtual host.
pub(super) struct SessionView<'a> {
    app: &'a App,
    vhost: &'a ShortStr,
    cluster: ClusterView,
}

/// One of the two queues that a session can have.
pub(super) struct SessionQueue {
    pub(super) name: ShortStr,
    id: QueueId,
    group: GroupId,
    qos: u8,
}

impl<'a> SessionView<'a> {
    pub(super) fn new(app: &'a App, vhost: &'a ShortStr) -> Self {
        SessionView { app, vhost, cluster: app.view.cluster() }
    }

    /// Returns an item of a list.
    pub(super) fn summary(&self, client: &ClientInfo) -> MqttSession {
        let queues = self.queues(&client.id);
        let mut subscription_count = client.shares.len();
        for queue in &queues {
            self.visit_subscriptions(queue, |_| subscription_count += 1);
        }
        let backlog: Option<Vec<_>> = queues.iter().map(|queue| levels(self.app, queue.group, queue.id)).collect();
        let node = client.node.and_then(|id| self.cluster.nodes.iter().find(|node| node.id == id.0));
        let expiry_ms = Some(client.expiry_ms).filter(|ms| *ms != u64::MAX);
        MqttSession {
            client_id: client.id.to_string(),
            user: client.user.as_ref().map(ToString::to_string),
            connected: client.node.is_some(),
            node: node.map(|node| node.name.clone()),
            disconnected_at: client.disconnected_at.map(|at| at.0),
            expiry_s: expiry_ms.map(|ms| ms / 1000),
            expires_at: client.disconnected_at.zip(expiry_ms).map(|(at, ms)| at.plus_ms(ms).0),
            will: client.will.as_ref().map(will),
            queues: queues.iter().map(|queue| queue.name.to_string()).collect(),
            messages: backlog.as_ref().map(|all| all.iter().map(|one| one.messages().total()).sum()),
            message_bytes: backlog.map(|all| all.iter().map(Levels::bytes).sum()),
            subscription_count,
            subscriptions: None,
        }
    }

    /// Returns the summary with the subscriptions, sorted by their filters.
    pub(super) fn details(&self, client: &ClientInfo) -> MqttSession {
        let mut all: Vec<_> = client.shares.iter().map(|(filter, options)| shared(filter, *options)).collect();
        for queue in self.queues(&client.id) {
            self.visit_subscriptions(&queue, |binding| all.push(subscription(binding, queue.qos)));
        }
        all.sort_by(|one, other| one.filter.cmp(&other.filter));
        MqttSession { subscription_count: all.len(), subscriptions: Some(all), ..self.summary(client) }
    }

    /// Returns the existing queues of a client id.
    pub(super) fn queues(&self, id: &ShortStr) -> Vec<SessionQueue> {
        let machine = self.app.broker.read_metadata();
        let find = |qos| {
            let queue = machine.queue(self.vhost.as_bytes(), format!("{SESSION_PREFIX}{id}qos{qos}").as_bytes())?;
            Some(SessionQueue { name: queue.name.clone(), id: queue.id, group: queue.group, qos })
        };
        (0..=1).filter_map(find).collect()
    }

    fn visit_subscriptions(&self, queue: &SessionQueue, visit: impl FnMut(BindingRef<'_>)) {
        let exchange = &self.app.broker.security().mqtt_exchange;
        let destination = Destination::Queue(queue.id);
        let machine = self.app.broker.read_metadata();
        machine.bindings_between(self.vhost.as_bytes(), exchange, &destination).take(BINDINGS_MAX).for_each(visit);
    }
}

/// Returns the topic of a routing key.
pub(super) fn topic(key: &[u8]) -> String {
    String::from_utf8_lossy(&message::mqtt::topic(key)).into_owned()
}

/// Returns the topic filter of a binding key.
fn filter(key: &[u8]) -> String {
    let level = |word: &[u8]| match word {
        b"" => String::new(),
        b"*" => "+".to_owned(),
        b"#" => "#".to_owned(),
        word => topic(word),
    };
    key.split(|byte| *byte == b'.').map(level).collect::<Vec<_>>().join("/")
}

fn will(will: &WillInfo) -> MqttWill {
    let topic = (!will.key.is_empty()).then(|| topic(will.key.as_bytes()));
    MqttWill { topic, delay_s: will.delay_ms / 1000, retain: will.is_retained }
}

/// Reads a binding, which has its options in RabbitMQ's argument unless they are the defaults of its queue.
fn subscription(binding: BindingRef<'_>, queue_qos: u8) -> MqttSubscription {
    let option = |name| match binding.arguments.get("x-mqtt-subscription-opts") {
        Some(FieldValue::Table(options)) => options.get(name),
        _ => None,
    };
    let is_exactly_once = queue_qos == 1 && option("qos").and_then(FieldValue::as_i64) == Some(2);
    MqttSubscription {
        filter: filter(binding.routing_key.as_bytes()),
        qos: if is_exactly_once { 2 } else { queue_qos },
        no_local: option("no-local") == Some(&FieldValue::Bool(true)),
        retain_as_published: option("retain-as-published") == Some(&FieldValue::Bool(true)),
    }
}

fn shared(filter: &[u8], options: u8) -> MqttSubscription {
    let Options { qos, no_local, retain_as_published, .. } = Options::from_byte(options).unwrap_or_default();
    MqttSubscription {
        filter: String::from_utf8_lossy(filter).into_owned(),
        qos: qos.number(),
        no_local,
        retain_as_published,
    }
}
