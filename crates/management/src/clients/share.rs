//! A node's share of a list that spans the cluster.

use std::sync::Arc;

use broker_core::{Broker, listing::Client};
use bytes::Bytes;
use serde_json::Value;
use types::QueueId;

use super::{
    STREAM_PROTOCOL,
    item::{Item, OfChannel, OfConsumer, OfPublisher, OfSubscription, Site},
    places::{Place, Places},
};
use crate::{
    list::{ListQuery, Names},
    statistics::Statistics,
    view::{
        ClientsOf,
        question::{ClientSelection, ClientsQuestion, Id},
    },
};

/// Most that one answer holds, but for the item that exceeds it: clients choose the size of arguments. Unit: bytes.
const ANSWER_BYTES: usize = 4 * 1024 * 1024;

/// The node whose clients are listed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Host<'a> {
    pub(crate) name: &'a str,
    pub(crate) broker: &'a Broker,
    pub(crate) statistics: Option<&'a Statistics>,
}

/// Answers a question between nodes. Takes time in the number of connections, on the blocking pool.
pub(crate) fn answer(host: Host<'_>, question: &ClientsQuestion) -> Bytes {
    let encoded = match &question.wanted {
        ClientSelection::Places(first) => serde_json::to_vec(&places(host, question, *first)),
        ClientSelection::Items(ids) => {
            let mut answer = vec![b'['];
            for item in items(host, question, ids) {
                if answer.len() > 1 {
                    answer.push(b',');
                }
                answer.extend(item.to_string().as_bytes());
                if answer.len() > ANSWER_BYTES {
                    break;
                }
            }
            answer.push(b']');
            Ok(answer)
        }
    };
    encoded.map(Bytes::from).unwrap_or_default()
}

/// Returns how many clients there are, and the places of the first so many.
pub(crate) fn places(host: Host<'_>, question: &ClientsQuestion, first: usize) -> Places {
    let Ok(query) = ListQuery::parse(&question.query) else { return Places::default() };
    let site = site(host, question, &query);
    let names = query.page.as_ref().filter(|_| question.is_cut).map_or(&Names::All, |page| page.names());
    let (mut total, mut places) = (0, Vec::new());
    for_each(host.broker, question, |item| {
        total += 1;
        let name = item.name();
        if names.have(name.as_bytes()) {
            places.push(item.place(name, &query, &site));
        }
    });
    let filtered = places.len();
    let order = |one: &Place, other: &Place| one.order(other, query.is_reversed);
    if first < filtered {
        places.select_nth_unstable_by(first, order);
        places.truncate(first);
    }
    places.sort_unstable_by(order);
    Places { total, filtered, first: places }
}

/// Returns all about some clients, in the order of the question. What is gone meanwhile is null.
pub(crate) fn items<'a>(
    host: Host<'a>,
    question: &'a ClientsQuestion,
    ids: &'a [Id],
) -> impl Iterator<Item = Value> + 'a {
    let query = ListQuery::parse(&question.query).unwrap_or_default();
    let site = site(host, question, &query);
    ids.iter().map(move |id| find(host.broker, question.what, *id).map_or(Value::Null, |item| item.show(&query, &site)))
}

fn site<'a>(host: Host<'a>, question: &ClientsQuestion, query: &ListQuery) -> Site<'a> {
    let ClientsQuestion { is_brief, is_detailed, has_sessions, .. } = *question;
    let Host { name: node, broker, statistics } = host;
    Site {
        node,
        broker,
        statistics,
        is_alarmed: broker.is_alarmed(),
        is_brief,
        is_detailed,
        has_sessions,
        ranges: query.ranges,
    }
}

/// Calls `visit` with each thing that is meant.
fn for_each(broker: &Broker, question: &ClientsQuestion, mut visit: impl FnMut(Item)) {
    let clients = match &question.connection {
        Some(name) => broker.client_named(name).into_iter().collect(),
        None => broker.clients(),
    };
    let is_of = |wanted: &Option<String>, value: &[u8]| wanted.as_ref().is_none_or(|name| name.as_bytes() == value);
    for client in clients {
        if !is_of(&question.user, client.user().as_bytes()) || !is_of(&question.vhost, client.vhost().as_bytes()) {
            continue;
        }
        let is_of_queue = |queue: QueueId| question.queue.is_none_or(|wanted| wanted == queue.0);
        match question.what {
            ClientsOf::StreamConnections if client.protocol() != STREAM_PROTOCOL => {}
            ClientsOf::Connections | ClientsOf::StreamConnections => visit(Item::Connection(client)),
            ClientsOf::StreamPublishers => {
                for publisher in client.stream_publishers().into_iter().filter(|one| is_of_queue(one.queue)) {
                    visit(Item::Publisher(OfPublisher { client: Arc::clone(&client), publisher }));
                }
            }
            ClientsOf::StreamConsumers => {
                for subscription in client.stream_consumers().into_iter().filter(|one| is_of_queue(one.queue)) {
                    visit(Item::Subscription(OfSubscription { client: Arc::clone(&client), subscription }));
                }
            }
            ClientsOf::Channels | ClientsOf::Consumers => for_each_channel(&client, question, &mut visit),
        }
    }
}

/// Calls `visit` with a connection's channels or consumers.
fn for_each_channel(client: &Arc<Client>, question: &ClientsQuestion, mut visit: impl FnMut(Item)) {
    for channel in client.channels() {
        if question.channel.is_some_and(|number| number != channel.number) {
            continue;
        }
        if question.what == ClientsOf::Channels {
            visit(Item::Channel(OfChannel { client: Arc::clone(client), channel }));
        } else {
            of_channel(client, channel.number, &channel.consumers, question.queue).for_each(&mut visit);
        }
    }
}

fn of_channel(
    client: &Arc<Client>,
    channel: u16,
    consumers: &[broker_core::listing::LiveConsumer],
    queue: Option<u64>,
) -> impl Iterator<Item = Item> {
    let all = consumers.iter().filter(move |one| queue.is_none_or(|queue| queue == one.queue.0)).cloned();
    all.map(move |consumer| Item::Consumer(OfConsumer { client: Arc::clone(client), channel, consumer }))
}

fn find(broker: &Broker, what: ClientsOf, (serial, number, consumer): Id) -> Option<Item> {
    let client = broker.client(serial)?;
    match what {
        ClientsOf::Connections | ClientsOf::StreamConnections => return Some(Item::Connection(client)),
        ClientsOf::StreamPublishers => {
            let publisher = client.stream_publishers().into_iter().find(|one| one.id == consumer)?;
            return Some(Item::Publisher(OfPublisher { client, publisher }));
        }
        ClientsOf::StreamConsumers => {
            let subscription = client.stream_consumers().into_iter().find(|one| one.id == consumer)?;
            return Some(Item::Subscription(OfSubscription { client, subscription }));
        }
        ClientsOf::Channels | ClientsOf::Consumers => {}
    }
    let channel = client.channel(number)?;
    if what == ClientsOf::Channels {
        return Some(Item::Channel(OfChannel { client, channel }));
    }
    // They are in the order in which they came, and so in the order of their numbers.
    let at = channel.consumers.binary_search_by_key(&consumer, |there| there.key.number).ok()?;
    let found = channel.consumers[at].clone();
    Some(Item::Consumer(OfConsumer { client, channel: number, consumer: found }))
}
