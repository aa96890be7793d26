//! Where a message goes: the cached route of its exchange and key, or a new one, and what its properties add to that.

use std::sync::Arc;

use auth::{Access, Kind};
use bytes::Bytes;
use routing::{ExchangeKind, Message, RouteOutcome, Routes};
use types::{GroupId, ShortStr};

use super::{
    super::{request::Publish, shared::Shared},
    Publishing,
};
use crate::{
    client::TablesVersion,
    failure::{self, Failure},
    message::{
        options::MessageOptions,
        route::{Asks, Route},
    },
    reply_to,
};

/// Where a message that was checked goes.
#[derive(Debug, Default)]
pub(crate) struct Routed {
    /// Its queues.
    pub(crate) route: Arc<Route>,
    /// What it asks of its queues.
    pub(crate) asks: Asks,
    /// What is stored in place of the properties that came.
    pub(crate) properties: Option<Bytes>,
}

/// The options of a message, kept over a pause: to read its routing keys in each time slice would take quadratic time.
pub(super) type ReadOptions = Result<MessageOptions, Failure>;

/// The routing of a message that has taken the steps of one time slice.
#[derive(Debug)]
pub(super) struct Paused {
    pub(super) routes: Routes,
    /// Of the tables when it began.
    pub(super) version: TablesVersion,
    /// If set, the node asks for the newest metadata before it says that no queue takes the message.
    pub(super) is_in_doubt: bool,
    /// For the routing keys in `options`.
    pub(super) _charge: crate::Charge,
    pub(super) options: Option<Box<ReadOptions>>,
}

/// Where routing begins, and how far it may go.
#[derive(Debug)]
pub(super) struct Pace {
    pub(super) steps: usize,
    /// The version of the tables.
    pub(super) now: TablesVersion,
    pub(super) paused: Option<Box<Paused>>,
    /// Given when routing resumes, and left here when it pauses.
    pub(super) options: Option<Box<ReadOptions>>,
}

impl Publishing {
    /// Checks a message, and finds out where it goes. `None`: routing has paused in the connection's routes.
    pub(super) fn routed(
        &mut self,
        shared: &mut Shared,
        publish: &Publish,
        reply_name: Option<&ShortStr>,
        pace: &mut Pace,
    ) -> Result<Option<Routed>, Failure> {
        if let Some(queue) = publish.forward.as_ref().and_then(|forward| forward.queue.as_ref()) {
            return self.forwarded_to(shared, publish, queue, pace);
        }
        let cached = self.routes.get(pace.now, &publish.exchange, &publish.routing_key);
        if publish.view().may_have_options() {
            return self.with_options(shared, publish, cached, reply_name, pace);
        }
        let route = match cached {
            Some(route) => Some(route),
            None => match self.find_route(shared, publish, &[], pace)? {
                // The delay may be an application property, which is no option.
                Some(route) if route.is_delayed() => {
                    let options = MessageOptions::read(publish.view(), reply_name)?;
                    return apply_options(shared, publish, route, options).map(Some);
                }
                route => route,
            },
        };
        let mut asks = Asks::default();
        asks.options.priority = publish.format.default_priority();
        Ok(route.map(|route| Routed { route, asks, properties: None }))
    }

    /// The same for a message whose properties may add to its route.
    fn with_options(
        &mut self,
        shared: &mut Shared,
        publish: &Publish,
        cached: Option<Arc<Route>>,
        reply_name: Option<&ShortStr>,
        pace: &mut Pace,
    ) -> Result<Option<Routed>, Failure> {
        // What is wrong with the exchange is told before what is wrong with the properties.
        let options = match pace.options.take() {
            Some(options) => *options,
            None => {
                check_room_for_keys(shared, publish)?;
                MessageOptions::read(publish.view(), reply_name)
            }
        };
        let more_keys = options.as_ref().map_or(&[][..], |options| &options.more_keys);
        let cached = cached.filter(|_| more_keys.is_empty());
        let route = if cached.is_some() { cached } else { self.find_route(shared, publish, more_keys, pace)? };
        let Some(route) = route else {
            pace.options = Some(Box::new(options));
            return Ok(None);
        };
        apply_options(shared, publish, route, options?).map(Some)
    }

    /// The same for a message that a link forwards to one queue.
    fn forwarded_to(
        &mut self,
        shared: &mut Shared,
        publish: &Publish,
        queue: &ShortStr,
        pace: &mut Pace,
    ) -> Result<Option<Routed>, Failure> {
        let mut route = self.routes.get(pace.now, &ShortStr::EMPTY, queue);
        if route.is_none() {
            let direct = Publish { exchange: ShortStr::EMPTY, routing_key: queue.clone(), ..publish.clone() };
            route = self.find_route(shared, &direct, &[], pace)?;
        }
        route
            .map(|route| apply_options(shared, publish, route, MessageOptions::read(publish.view(), None)?))
            .transpose()
    }

    /// Looks a route up, with the checks that it stands for: permission to write, the exchange is there and not
    /// internal.
    fn find_route(
        &mut self,
        shared: &mut Shared,
        publish: &Publish,
        more_keys: &[Bytes],
        pace: &mut Pace,
    ) -> Result<Option<Arc<Route>>, Failure> {
        shared.client.check(Access::Write, Kind::Exchange, &publish.exchange)?;
        let paused = pace.paused.take();
        let is_of_one_version = paused.as_ref().is_none_or(|paused| paused.version == pace.now);
        if let Some(paused) = paused {
            shared.routes = paused.routes;
        }
        let groups = shared.client.services.groups();
        let here = GroupId::local(shared.client.services.config().node);
        let message = Message {
            more_keys,
            properties: &publish.view(),
            random: rand::random(),
            is_local: &|queue| queue.group == here || groups.is_leader(groups.group_of(queue.group, queue.queue)),
            ..Message::with_key(publish.routing_key.as_bytes())
        };
        let table = shared.client.services.tables().read();
        let (vhost, exchange) = (shared.client.vhost.as_bytes(), publish.exchange.as_bytes());
        let outcome = table.route_part(vhost, exchange, &message, &mut shared.routes, pace.steps);
        drop(table);
        let Some(outcome) = outcome else { return Ok(None) };
        let named = || failure::exchange(&publish.exchange, &shared.client.vhost);
        let (is_topic, cacheable) = match outcome {
            RouteOutcome::NoSuchExchange => return Err(Failure::not_found(named())),
            RouteOutcome::Routed(routed) if routed.exchange.internal => {
                return Err(Failure::access_refused(format!("cannot publish to internal {}", named())));
            }
            RouteOutcome::Routed(routed) => (
                routed.exchange.kind == ExchangeKind::Topic,
                routed.cacheable && more_keys.is_empty() && is_of_one_version,
            ),
        };
        if is_topic {
            shared.client.check_topic(Access::Write, &publish.exchange, &publish.routing_key)?;
            for key in more_keys.iter().filter_map(|key| ShortStr::from_bytes(key.clone()).ok()) {
                shared.client.check_topic(Access::Write, &publish.exchange, &key)?;
            }
        }
        check_destinations(shared, publish, more_keys)?;
        let mut route = held(shared, publish, more_keys).unwrap_or_else(|| Route::of(&shared.routes));
        let has_replies = publish.exchange.is_empty() && add_replies(shared, &mut route, publish, more_keys);
        let route = self.shared_with_last(route);
        if cacheable && !has_replies {
            self.routes.put(&publish.exchange, &publish.routing_key, &route);
        }
        Ok(Some(route))
    }

    /// Returns the route that was looked up last if it is equal, as it is for all keys of a fanout exchange. The messages
    /// then share its memory, and one record of confirms.
    fn shared_with_last(&mut self, route: Route) -> Arc<Route> {
        match &self.last_route {
            Some(last) if **last == route => Arc::clone(last),
            _ => {
                let route = Arc::new(route);
                self.last_route = Some(Arc::clone(&route));
                route
            }
        }
    }
}

/// Returns the route if exchanges hold the message. One that is mandatory and has no queue now is returned instead.
fn held(shared: &Shared, publish: &Publish, more_keys: &[Bytes]) -> Option<Route> {
    if shared.routes.delaying().is_empty() || (publish.mandatory && shared.routes.is_empty()) {
        return None;
    }
    let has_bcc = !more_keys.is_empty() && publish.view().options().is_ok_and(|options| options.has_bcc);
    let machine = shared.client.services.metadata().read();
    Route::held(&shared.routes, &machine, shared.client.vhost.as_bytes(), has_bcc)
}

/// Checks the right and the memory for a long list of routing keys, which takes up to 32 times its size when it is read.
fn check_room_for_keys(shared: &mut Shared, publish: &Publish) -> Result<(), Failure> {
    const UNCHECKED_BYTES_MAX: usize = 32 * 1024;
    if publish.properties.len() <= UNCHECKED_BYTES_MAX {
        return Ok(());
    }
    shared.client.check(Access::Write, Kind::Exchange, &publish.exchange)?;
    let bytes = publish.view().key_bytes();
    if shared.client.services.pressure().has_room_for(bytes) {
        return Ok(());
    }
    Err(Failure::not_allowed(format!(
        "the node lacks the {bytes} bytes of memory for the routing keys in x-cc: send fewer"
    )))
}

fn apply_options(
    shared: &Shared,
    publish: &Publish,
    route: Arc<Route>,
    options: MessageOptions,
) -> Result<Routed, Failure> {
    if let Some(user_id) = &options.user_id {
        shared.client.check_user_id(user_id).map_err(Failure::into_denial)?;
    }
    if options.has_group {
        shared.client.services.group_warnings().check(&shared.client.services, &route);
    }
    let (asks, properties) = options.finish(publish.view(), &route);
    Ok(Routed { route, asks, properties })
}

/// Checks that the exchanges and queues that routing has found take a message from this client.
fn check_destinations(shared: &mut Shared, publish: &Publish, more_keys: &[Bytes]) -> Result<(), Failure> {
    // The default exchange may be another's alternate.
    let is_by_name = publish.exchange.is_empty() || shared.routes.further_exchanges().any(ShortStr::is_empty);
    if is_by_name
        && let Some(text) = crate::subscription_refusal(&publish.routing_key)
        && !shared.client.administers()
    {
        return Err(Failure::access_refused(text));
    }
    if is_by_name && shared.client.services.security().checks_default_exchange {
        let more = more_keys.iter().filter_map(|key| ShortStr::from_bytes(key.clone()).ok());
        for name in more.chain([publish.routing_key.clone()]).filter(|name| !reply_to::is_reserved(name.as_bytes())) {
            shared.client.check(Access::Write, Kind::Queue, &name)?;
        }
    }
    let senders = shared.client.services.senders();
    if !senders.has_guards() {
        return Ok(());
    }
    let keys: Vec<_> = more_keys.iter().map(|key| &key[..]).chain([publish.routing_key.as_bytes()]).collect();
    let machine = shared.client.services.metadata().read();
    senders
        .guard(&machine, shared.client.variables(), &keys)
        .of_mqtt(publish.format == message::Format::Mqtt)
        .check(&publish.exchange, &shared.routes)
}

/// Adds the direct reply-to queues that routing keys name; returns whether any key is such a name. A reply whose asker
/// is gone counts as routed.
fn add_replies(shared: &Shared, route: &mut Route, publish: &Publish, more_keys: &[Bytes]) -> bool {
    let keys = std::iter::once(publish.routing_key.as_bytes()).chain(more_keys.iter().map(|key| &key[..]));
    let mut has_any = false;
    for target in keys.filter_map(reply_to::target) {
        has_any = true;
        route.is_routed = true;
        let groups = shared.client.services.groups();
        if let Some((queue, group)) = target.filter(|(_, group)| reply_to::may_exist(groups, *group)) {
            route.add(queue, group);
        }
    }
    has_any
}
