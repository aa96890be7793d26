//! The cache in which a channel keeps the routes that it uses.

use std::{collections::HashMap, sync::Arc};

use types::ShortStr;

use crate::{client::TablesVersion, message::route::Route};

/// Most routes that a channel remembers. Publishers use few keys, or so many that remembering them is in vain.
const ROUTES_MAX: usize = 512;
/// Most queues in the routes that a channel remembers, 256 KiB, unless a single route has more.
const QUEUES_MAX: usize = 32 * 1024;

/// The routes that a channel used lately, of publishes that were permitted.
#[derive(Debug, Default)]
pub(crate) struct RouteCache {
    version: TablesVersion,
    last: Option<(RouteKey, Arc<Route>)>,
    routes: HashMap<RouteKey, Arc<Route>>,
    /// The number of queues in all routes; consecutive routes that share their memory count once.
    queues: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RouteKey {
    exchange: ShortStr,
    routing_key: ShortStr,
}

impl RouteCache {
    /// Returns the route, when it is known and of that version.
    pub(crate) fn get(
        &mut self,
        version: TablesVersion,
        exchange: &ShortStr,
        routing_key: &ShortStr,
    ) -> Option<Arc<Route>> {
        if self.version != version {
            self.clear();
            self.version = version;
            return None;
        }
        if let Some((key, route)) = &self.last
            && key.routing_key == *routing_key
            && key.exchange == *exchange
        {
            return Some(Arc::clone(route));
        }
        let key = RouteKey { exchange: exchange.clone(), routing_key: routing_key.clone() };
        let (key, route) = self.routes.get_key_value(&key)?;
        self.last = Some((key.clone(), Arc::clone(route)));
        Some(Arc::clone(route))
    }

    /// Remembers a route of the version that was last asked for.
    pub(crate) fn put(&mut self, exchange: &ShortStr, routing_key: &ShortStr, route: &Arc<Route>) {
        if !self.last.as_ref().is_some_and(|(_, last)| Arc::ptr_eq(last, route)) {
            self.queues += route.queue_count();
        }
        if self.routes.len() >= ROUTES_MAX || self.queues > QUEUES_MAX.max(route.queue_count()) {
            self.clear();
            self.queues = route.queue_count();
        }
        let key = RouteKey { exchange: exchange.compact(), routing_key: routing_key.compact() };
        self.last = Some((key.clone(), Arc::clone(route)));
        self.routes.insert(key, Arc::clone(route));
    }

    /// Forgets all routes and gives their memory back.
    pub(crate) fn clear(&mut self) {
        self.last = None;
        self.routes = HashMap::new();
        self.queues = 0;
    }
}
