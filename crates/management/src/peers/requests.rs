//! Converts the questions of the HTTP server to requests between nodes, and back.

use replication::requests::{
    ClientItem, ClientKind, ClientsRequest, EventsRequest, EventsSince, LoginCounts, StatisticsRequest, StoredRequest,
};

use crate::view::{
    ClientsOf, EventsQuestion, LoginsOf, StatisticsQuestion, StoredQuestion,
    question::{ClientSelection, ClientsQuestion},
};

impl From<ClientsOf> for ClientKind {
    fn from(what: ClientsOf) -> Self {
        match what {
            ClientsOf::Connections => ClientKind::Connections,
            ClientsOf::Channels => ClientKind::Channels,
            ClientsOf::Consumers => ClientKind::Consumers,
            ClientsOf::StreamConnections => ClientKind::StreamConnections,
            ClientsOf::StreamPublishers => ClientKind::StreamPublishers,
            ClientsOf::StreamConsumers => ClientKind::StreamConsumers,
        }
    }
}

/// Decodes a [`ClientKind`]; `None` for one of a later version.
pub(crate) fn clients_of(kind: i32) -> Option<ClientsOf> {
    Some(match ClientKind::try_from(kind).ok()? {
        ClientKind::Connections => ClientsOf::Connections,
        ClientKind::Channels => ClientsOf::Channels,
        ClientKind::Consumers => ClientsOf::Consumers,
        ClientKind::StreamConnections => ClientsOf::StreamConnections,
        ClientKind::StreamPublishers => ClientsOf::StreamPublishers,
        ClientKind::StreamConsumers => ClientsOf::StreamConsumers,
    })
}

impl From<LoginsOf> for LoginCounts {
    fn from(what: LoginsOf) -> Self {
        match what {
            LoginsOf::Protocols => LoginCounts::ByProtocol,
            LoginsOf::Sources => LoginCounts::BySource,
            LoginsOf::Nobody => LoginCounts::Reset,
        }
    }
}

/// Decodes [`LoginCounts`]; `None` for those of a later version.
pub(crate) fn logins_of(counts: i32) -> Option<LoginsOf> {
    Some(match LoginCounts::try_from(counts).ok()? {
        LoginCounts::ByProtocol => LoginsOf::Protocols,
        LoginCounts::BySource => LoginsOf::Sources,
        LoginCounts::Reset => LoginsOf::Nobody,
    })
}

impl From<ClientsQuestion> for ClientsRequest {
    fn from(question: ClientsQuestion) -> Self {
        let item =
            |(connection, channel, number): (u64, u16, u32)| ClientItem { connection, channel: channel.into(), number };
        let (places, items) = match question.wanted {
            ClientSelection::Places(places) => (Some(u64::try_from(places).unwrap_or(u64::MAX)), Vec::new()),
            ClientSelection::Items(ids) => (None, ids.into_iter().map(item).collect()),
        };
        ClientsRequest {
            what: ClientKind::from(question.what).into(),
            user: question.user,
            vhost: question.vhost,
            connection: question.connection,
            channel: question.channel.map(u32::from),
            queue: question.queue,
            query: question.query,
            is_cut: question.is_cut,
            is_brief: question.is_brief,
            is_detailed: question.is_detailed,
            has_sessions: question.has_sessions,
            places,
            items,
        }
    }
}

/// Decodes a request for clients; `None` if it names an unknown kind or an impossible channel.
pub(crate) fn clients_question(request: ClientsRequest) -> Option<ClientsQuestion> {
    let id = |item: &ClientItem| Some((item.connection, item.channel.try_into().ok()?, item.number));
    let wanted = match request.places {
        Some(places) => ClientSelection::Places(places.try_into().unwrap_or(usize::MAX)),
        None => ClientSelection::Items(request.items.iter().map(id).collect::<Option<_>>()?),
    };
    Some(ClientsQuestion {
        what: clients_of(request.what)?,
        user: request.user,
        vhost: request.vhost,
        connection: request.connection,
        channel: request.channel.map(u16::try_from).transpose().ok()?,
        queue: request.queue,
        query: request.query,
        is_cut: request.is_cut,
        is_brief: request.is_brief,
        is_detailed: request.is_detailed,
        has_sessions: request.has_sessions,
        wanted,
    })
}

impl From<StatisticsQuestion> for StatisticsRequest {
    fn from(StatisticsQuestion { known, groups }: StatisticsQuestion) -> Self {
        StatisticsRequest { known: Vec::from_iter(known), groups: Vec::from_iter(groups) }
    }
}

impl From<StatisticsRequest> for StatisticsQuestion {
    fn from(StatisticsRequest { known, groups }: StatisticsRequest) -> Self {
        StatisticsQuestion { known: known.into_iter().collect(), groups: groups.into_iter().collect() }
    }
}

impl From<EventsQuestion> for EventsRequest {
    fn from(EventsQuestion { since, since_of_others, count_max }: EventsQuestion) -> Self {
        let since = since.into_iter().map(|(node, time)| EventsSince { node, time }).collect();
        EventsRequest { since, since_of_others, count_max: count_max.try_into().unwrap_or(u64::MAX) }
    }
}

impl From<EventsRequest> for EventsQuestion {
    fn from(EventsRequest { since, since_of_others, count_max }: EventsRequest) -> Self {
        let since = since.into_iter().map(|since| (since.node, since.time)).collect();
        EventsQuestion { since, since_of_others, count_max: count_max.try_into().unwrap_or(usize::MAX) }
    }
}

impl From<StoredQuestion> for StoredRequest {
    fn from(StoredQuestion { group, from, messages }: StoredQuestion) -> Self {
        StoredRequest { group, from, messages }
    }
}

impl From<StoredRequest> for StoredQuestion {
    fn from(StoredRequest { group, from, messages }: StoredRequest) -> Self {
        StoredQuestion { group, from, messages }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_for_clients_arrives_unchanged() {
        let kinds = (0..).map_while(clients_of);
        let selections = [ClientSelection::Places(usize::MAX), ClientSelection::Items(vec![(1, 2, 3)])];
        for (number, (what, wanted)) in kinds.zip(selections.into_iter().cycle()).enumerate() {
            let text = |text: &str| (number > 0).then(|| text.to_owned());
            let question = ClientsQuestion {
                user: text("u"),
                vhost: text("v"),
                connection: text("c"),
                channel: (number > 0).then_some(u16::MAX),
                queue: (number > 0).then_some(9),
                is_cut: number == 1,
                is_brief: number == 2,
                is_detailed: number == 3,
                has_sessions: number == 4,
                wanted,
                ..ClientsQuestion::all(what, text("q"))
            };
            let request = ClientsRequest::from(question.clone());
            assert_eq!(clients_question(request).as_ref(), Some(&question));
        }
    }
}
