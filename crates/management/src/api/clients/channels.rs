//! `/api/channels`, also those of one vhost.

use axum::extract::{Path, RawQuery, State};

use super::{HEADING, has_stats, listing, seen_by, sees, user_of};
use crate::{
    api::caller::Caller,
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, found},
    route_table::{
        Access::{User, Vhost},
        Routes,
    },
    view::{ClientsOf, question::ClientsQuestion},
};

pub(super) fn routes() -> Routes {
    Routes::new(HEADING)
        .at("/channels")
        .get(User, "Lists the channels", list)
        .at("/channels/{name}")
        .get(User, "Shows a channel; other users' channels require the `monitoring` tag", one)
        .at("/vhosts/{vhost}/channels")
        .get(Vhost, "Lists the channels in a virtual host", of_vhost)
}

async fn list(State(app): State<App>, caller: Caller, query: ListQuery, RawQuery(raw): RawQuery) -> Outcome {
    has_stats(query.has_no_stats)?;
    let all = ClientsQuestion::all(ClientsOf::Channels, raw);
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), is_cut: true, ..all }).await
}

async fn one(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(name): Path<String>,
) -> Outcome {
    has_stats(query.has_no_stats)?;
    let (connection, number) = parts(&name).ok_or_else(Failure::not_found)?;
    let question = ClientsQuestion {
        connection: Some(connection.to_owned()),
        channel: Some(number),
        is_detailed: true,
        ..ClientsQuestion::all(ClientsOf::Channels, raw)
    };
    let channel = listing::one(&app, question).await.ok_or_else(Failure::not_found)?;
    sees(&caller, user_of(&channel))?;
    found(&channel)
}

async fn of_vhost(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(vhost): Path<String>,
) -> Outcome {
    let all = ClientsQuestion::all(ClientsOf::Channels, raw);
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), vhost: Some(vhost), ..all }).await
}

/// Returns the connection's name and the channel's number, which are in the channel's name.
fn parts(name: &str) -> Option<(&str, u16)> {
    let (connection, number) = name.strip_suffix(')')?.rsplit_once(" (")?;
    Some((connection, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channels_name_has_that_of_its_connection() {
        assert_eq!(parts("1.2.3.4:5 -> 6.7.8.9:10 (11)"), Some(("1.2.3.4:5 -> 6.7.8.9:10", 11)));
        for name in ["", "1.2.3.4:5 -> 6.7.8.9:10", "x (1", "x (y)", "x (70000)"] {
            assert_eq!(parts(name), None, "{name}");
        }
    }
}
