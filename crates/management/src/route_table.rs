//! Routes together with their description: the router and the reference page are made from the same lines.

use std::sync::Arc;

use axum::{
    Router,
    handler::Handler,
    routing::{MethodRouter, delete, get, post, put},
};

use crate::{app::App, body_limits::REQUEST_BODY_BYTES_MAX};

/// Who may use a route, besides administrators. It is enforced before the request's query or body is read. A handler
/// checks only what depends on more than the path's virtual host: permissions on a resource, or names in the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everybody who reaches the port, without a login.
    Everybody,
    /// Every user who may log in here. Lists show only what the user may see.
    User,
    /// Users with permissions in the virtual host that the path names.
    Vhost,
    /// Users with permissions in the virtual host that the path names, and users with the tag `monitoring`.
    VhostOrMonitoring,
    /// Users whose permissions in the virtual host allow it.
    Permitted,
    /// Users with the tag `policymaker` and permissions in the virtual host.
    Policymaker,
    /// Users with the tag `monitoring`.
    Monitoring,
    /// Users with the tag `quorate-backup`, who need no other tag for these routes.
    Backup,
    /// Only administrators.
    Administrator,
}

/// One method of one path, as the reference describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The heading under which the reference lists the route.
    pub heading: &'static str,
    /// `GET`, `PUT`, `POST` or `DELETE`.
    pub method: &'static str,
    /// The path, with the variable parts as names in braces.
    pub path: String,
    /// Who may use the route.
    pub access: Access,
    /// What the route does: a verb and its object.
    pub does: &'static str,
}

/// What a request must satisfy before it reaches a route's handler.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rule {
    pub(crate) access: Access,
    /// Whether the user whom the path names may use the route regardless of `access`.
    pub(crate) admits_named_user: bool,
    /// Set if an administrator gets the handler's answer for a virtual host that does not exist.
    pub(crate) admits_missing_vhost: bool,
    /// Whether the names in the path are bytes rather than text, which decides how a malformed one is refused.
    pub(crate) has_binary_names: bool,
    /// Set if the route has metrics, which are also opened by other means than a user's login.
    pub(crate) is_metrics: bool,
    pub(crate) body_bytes_max: usize,
    /// Set if the route deletes or overwrites something. It then refuses conditions that it does not read.
    pub(crate) is_destructive: bool,
    /// The conditions that such a route reads from the query.
    pub(crate) query_conditions: &'static [&'static str],
    /// The same for the fields of the body.
    pub(crate) body_conditions: &'static [&'static str],
}

/// Wraps the handler of a path in the layers that enforce its rule.
type Layers = fn(MethodRouter<App>, &str, Rule, &Arc<App>) -> MethodRouter<App>;

#[derive(Debug)]
struct Entry {
    route: Route,
    rule: Rule,
    handler: MethodRouter<App>,
}

/// Handlers with their descriptions and rules.
#[derive(Debug)]
pub(crate) struct Routes {
    heading: &'static str,
    path: &'static str,
    has_binary_names: bool,
    entries: Vec<Entry>,
}

impl Access {
    /// Returns the word for it in the reference.
    pub fn word(self) -> &'static str {
        match self {
            Access::Everybody => "everybody",
            Access::User => "user",
            Access::Vhost => "user of the vhost",
            Access::VhostOrMonitoring => "user of the vhost, monitoring",
            Access::Permitted => "permitted user",
            Access::Policymaker => "policymaker",
            Access::Monitoring => "monitoring",
            Access::Backup => "backup",
            Access::Administrator => "administrator",
        }
    }
}

impl Routes {
    /// Creates an empty table; the routes that are added to it belong under that heading.
    pub(crate) fn new(heading: &'static str) -> Self {
        Routes { heading, path: "/", has_binary_names: false, entries: Vec::new() }
    }

    /// Declares that the routes that are added next read the names in their paths as bytes, which need not be UTF-8.
    pub(crate) fn with_binary_names(self) -> Self {
        Routes { has_binary_names: true, ..self }
    }

    /// Sets the path of the methods that are added next.
    pub(crate) fn at(self, path: &'static str) -> Self {
        Routes { path, ..self }
    }

    pub(crate) fn get<T: 'static>(self, access: Access, does: &'static str, handler: impl Handler<T, App>) -> Self {
        self.add("GET", access, does, get(handler))
    }

    pub(crate) fn put<T: 'static>(self, access: Access, does: &'static str, handler: impl Handler<T, App>) -> Self {
        self.add("PUT", access, does, put(handler))
    }

    pub(crate) fn post<T: 'static>(self, access: Access, does: &'static str, handler: impl Handler<T, App>) -> Self {
        self.add("POST", access, does, post(handler))
    }

    pub(crate) fn delete<T: 'static>(self, access: Access, does: &'static str, handler: impl Handler<T, App>) -> Self {
        self.add("DELETE", access, does, delete(handler))
    }

    fn add(mut self, method: &'static str, access: Access, does: &'static str, handler: MethodRouter<App>) -> Self {
        let route = Route { heading: self.heading, method, path: self.path.to_owned(), access, does };
        let rule = Rule {
            access,
            admits_named_user: false,
            admits_missing_vhost: false,
            has_binary_names: self.has_binary_names,
            is_metrics: self.path.starts_with("/metrics") || self.path.starts_with("/quorate/v1/"),
            body_bytes_max: REQUEST_BODY_BYTES_MAX,
            is_destructive: method == "DELETE",
            query_conditions: &[],
            body_conditions: &[],
        };
        self.entries.push(Entry { route, rule, handler });
        self
    }

    /// Opens the route that was added last to the user whom its path names, too.
    pub(crate) fn or_named_user(mut self) -> Self {
        self.entries.last_mut().expect("a route was added").rule.admits_named_user = true;
        self
    }

    /// Lets an administrator use the last route with a virtual host that does not exist.
    pub(crate) fn or_missing_vhost(mut self) -> Self {
        self.entries.last_mut().expect("a route was added").rule.admits_missing_vhost = true;
        self
    }

    /// Names the conditions that the last route reads from its query.
    pub(crate) fn with_query_conditions(mut self, names: &'static [&'static str]) -> Self {
        self.entries.last_mut().expect("a route was added").rule.query_conditions = names;
        self
    }

    /// Marks the last route as destructive, as each `DELETE` is, and names the conditions that it reads from its body.
    pub(crate) fn destructive(mut self, conditions: &'static [&'static str]) -> Self {
        let rule = &mut self.entries.last_mut().expect("a route was added").rule;
        rule.is_destructive = true;
        rule.body_conditions = conditions;
        self
    }

    /// Lets the routes that were added so far take bodies of up to `bytes_max` bytes.
    pub(crate) fn with_bodies_of(mut self, bytes_max: usize) -> Self {
        self.entries.iter_mut().for_each(|entry| entry.rule.body_bytes_max = bytes_max);
        self
    }

    /// Adds other routes, which keep their headings.
    pub(crate) fn merge(mut self, others: Routes) -> Self {
        self.entries.extend(others.entries);
        self
    }

    /// Adds other routes below a path; they keep their headings.
    pub(crate) fn nest(self, path: &'static str, mut others: Routes) -> Self {
        others.entries.iter_mut().for_each(|entry| entry.route.path.insert_str(0, path));
        self.merge(others)
    }

    /// Builds the router, in which every handler is behind the layers that enforce its rule.
    pub(crate) fn into_router(self, app: &App, with_layers: Layers) -> Router<App> {
        let app = Arc::new(app.clone());
        self.entries.into_iter().fold(Router::new(), |router, Entry { route, rule, handler }| {
            router.route(&route.path, with_layers(handler, &route.path, rule, &app))
        })
    }

    /// Returns the routes grouped by heading, with the headings in the order of their first use.
    pub(crate) fn into_table(self) -> Vec<Route> {
        let mut routes: Vec<Route> = self.entries.into_iter().map(|entry| entry.route).collect();
        let headings: Vec<&'static str> = routes.iter().map(|route| route.heading).collect();
        routes.sort_by_key(|route| headings.iter().position(|heading| *heading == route.heading));
        routes
    }
}
