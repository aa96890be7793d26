//! `/api/stream/connections`, `/api/stream/publishers`, `/api/stream/consumers`: the clients of the stream protocol.

use axum::{
    extract::{FromRequestParts, State},
    http::{HeaderMap, request::Parts},
};
use serde_json::Value;
use types::ShortStr;

use super::{closes, connections::close_named, listing, seen_by, sees, user_of};
use crate::{
    api::{
        caller::Caller,
        path::Names,
        streams::{self, HEADING},
    },
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, found},
    route_table::{
        Access::{User, VhostOrMonitoring},
        Routes,
    },
    view::{
        ClientsOf::{self, StreamConnections, StreamConsumers, StreamPublishers},
        question::ClientsQuestion,
    },
};

pub(super) fn routes() -> Routes {
    Routes::new(HEADING)
        .with_binary_names()
        .at("/stream/connections")
        .get(User, "Lists the stream connections to all nodes", |list: List| list.all(StreamConnections))
        .at("/stream/connections/{vhost}")
        .get(VhostOrMonitoring, "Lists the stream connections to a virtual host", |list: List, vhost: Names<1>| {
            list.of_vhost(StreamConnections, vhost)
        })
        .at("/stream/connections/{vhost}/{name}")
        .get(VhostOrMonitoring, "Shows a stream connection; those of other users require the `monitoring` tag", one)
        .delete(
            VhostOrMonitoring,
            "Closes a stream connection; only administrators can close those of other users",
            close,
        )
        .at("/stream/connections/{vhost}/{name}/publishers")
        .get(VhostOrMonitoring, "Lists the publishers of a stream connection", |list: List, names: Names<2>| {
            list.of_connection(StreamPublishers, names)
        })
        .at("/stream/connections/{vhost}/{name}/consumers")
        .get(VhostOrMonitoring, "Lists the consumers of a stream connection", |list: List, names: Names<2>| {
            list.of_connection(StreamConsumers, names)
        })
        .at("/stream/publishers")
        .get(User, "Lists the publishers of the stream protocol", |list: List| list.all(StreamPublishers))
        .at("/stream/publishers/{vhost}")
        .get(VhostOrMonitoring, "Lists the stream publishers in a virtual host", |list: List, vhost: Names<1>| {
            list.of_vhost(StreamPublishers, vhost)
        })
        .at("/stream/publishers/{vhost}/{name}")
        .get(VhostOrMonitoring, "Lists the publishers of a stream", |list: List, names: Names<2>| {
            list.of_stream(StreamPublishers, names)
        })
        .at("/stream/consumers")
        .get(User, "Lists the consumers of the stream protocol with their lag", |list: List| list.all(StreamConsumers))
        .at("/stream/consumers/{vhost}")
        .get(VhostOrMonitoring, "Lists the stream consumers in a virtual host", |list: List, vhost: Names<1>| {
            list.of_vhost(StreamConsumers, vhost)
        })
        .at("/stream/consumers/{vhost}/{name}")
        .get(
            VhostOrMonitoring,
            "Lists the consumers of a stream that use the stream protocol",
            |list: List, names: Names<2>| list.of_stream(StreamConsumers, names),
        )
}

/// A request for a list, which has only what its caller may see.
struct List {
    app: App,
    caller: Caller,
    query: ListQuery,
    raw_query: Option<String>,
}

impl FromRequestParts<App> for List {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Failure> {
        let (caller, query) =
            (Caller::from_request_parts(parts, app).await?, ListQuery::from_request_parts(parts, app).await?);
        Ok(List { app: app.clone(), caller, query, raw_query: parts.uri.query().map(str::to_owned) })
    }
}

impl List {
    fn question(&self, what: ClientsOf) -> ClientsQuestion {
        ClientsQuestion {
            user: seen_by(&self.caller),
            is_cut: true,
            ..ClientsQuestion::all(what, self.raw_query.clone())
        }
    }

    async fn all(self, what: ClientsOf) -> Outcome {
        let question = self.question(what);
        listing::answer(&self.app, self.query, question).await
    }

    async fn of_vhost(self, what: ClientsOf, Names([vhost]): Names<1>) -> Outcome {
        let question = ClientsQuestion { vhost: Some(vhost.to_string()), ..self.question(what) };
        listing::answer(&self.app, self.query, question).await
    }

    async fn of_stream(self, what: ClientsOf, Names([vhost, name]): Names<2>) -> Outcome {
        let question =
            ClientsQuestion { queue: Some(streams::find(&self.app, &vhost, &name)?.0), ..self.question(what) };
        listing::answer(&self.app, self.query, question).await
    }

    async fn of_connection(self, what: ClientsOf, Names(names): Names<2>) -> Outcome {
        sees(&self.caller, user_of(&find(&self.app, &names, None).await?))?;
        let question = ClientsQuestion { connection: Some(names[1].to_string()), ..self.question(what) };
        listing::answer(&self.app, self.query, question).await
    }
}

async fn one(List { app, caller, raw_query, .. }: List, Names(names): Names<2>) -> Outcome {
    let connection = find(&app, &names, raw_query).await?;
    sees(&caller, user_of(&connection))?;
    found(&connection)
}

async fn close(State(app): State<App>, caller: Caller, Names(names): Names<2>, headers: HeaderMap) -> Outcome {
    closes(&caller, user_of(&find(&app, &names, None).await?))?;
    close_named(&app, &names[1].to_string(), &headers).await
}

async fn find(app: &App, [vhost, name]: &[ShortStr; 2], query: Option<String>) -> Result<Value, Failure> {
    let (vhost, connection) = (Some(vhost.to_string()), Some(name.to_string()));
    let question =
        ClientsQuestion { vhost, connection, is_detailed: true, ..ClientsQuestion::all(StreamConnections, query) };
    listing::one(app, question).await.ok_or_else(Failure::not_found)
}
