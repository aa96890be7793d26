//! Whether a client may publish a message at all: the checks of a channel, in its order.

use auth::{Access, Grants, Kind, PatternCache, Spelling, Variables, text};
use bytes::Bytes;
use message::View;
use metadata::{ExchangeKind, Machine};
use routing::{Message, RouteOutcome, Routes, Table};
use types::ShortStr;

use super::{Inquiry, Note, STEPS_MAX, Weight};
use crate::{
    failure::{self, Failure},
    message::{guard::Guard, options::MessageOptions},
};

/// The reason, and what the client is told.
type Refusal = (Note, (u16, String));

/// Returns the message's options, or why it is refused.
pub(super) fn of(
    machine: &Machine,
    inquiry: &Inquiry,
    options: Result<MessageOptions, Failure>,
    spelling: Spelling,
) -> Result<MessageOptions, Refusal> {
    let Inquiry { vhost, exchange, routing_key, user, .. } = inquiry;
    let refused = |code, failure: Failure| Err(refusal(code, failure));
    if let Some(user) = user {
        let Some(patterns) = machine.permissions(user.as_bytes(), vhost.as_bytes()) else {
            return refused("no-permission", Failure::not_allowed(text::vhost_refused(vhost, user)));
        };
        let who = Variables { username: user.as_bytes(), vhost: vhost.as_bytes(), hosts: &[] };
        let grants = Grants::of(&PatternCache::new(), &who, [&patterns.configure, &patterns.write, &patterns.read]);
        if !grants.allows(Access::Write, Kind::Exchange, exchange.as_bytes()) {
            let text = text::access_refused(Access::Write, Kind::Exchange, exchange.as_bytes(), vhost, user);
            return refused("no-permission", Failure::access_refused(text));
        }
    }
    let declared = machine.exchange(vhost.as_bytes(), exchange.as_bytes());
    if declared.is_none() && !exchange.is_empty() {
        return refused("no-exchange", Failure::not_found(failure::exchange(exchange, vhost)));
    }
    if declared.is_some_and(|exchange| exchange.internal) {
        let text = format!("cannot publish to internal {}", failure::exchange(exchange, vhost));
        return refused("internal", Failure::access_refused(text));
    }
    let options = options.map_err(|failure| refusal("invalid", failure))?;
    let is_topic = declared.is_some_and(|exchange| exchange.kind.routes_as(&exchange.arguments) == ExchangeKind::Topic);
    if let Some(user) = user {
        let more = options.more_keys.iter().filter_map(|key| ShortStr::from_bytes(key.clone()).ok());
        for key in std::iter::once(routing_key.clone()).chain(more).filter(|_| is_topic) {
            check_topic(machine, inquiry, user, &key, spelling)
                .map_err(|failure| refusal("no-topic-permission", failure))?;
        }
        check_user_id(machine, inquiry, user).map_err(|failure| refusal("invalid", failure))?;
    }
    Ok(options)
}

/// Returns the message's options, unless `require-origin` refuses it somewhere on its way.
pub(super) fn of_origin(
    machine: &Machine,
    table: &Table,
    inquiry: &Inquiry,
    properties: &Bytes,
    options: MessageOptions,
) -> Result<MessageOptions, Refusal> {
    let Some(user) = &inquiry.user else { return Ok(options) };
    let (key, more_keys, mut routes) = (inquiry.routing_key.as_bytes(), &options.more_keys[..], Routes::new());
    let who = Variables { username: user.as_bytes(), vhost: inquiry.vhost.as_bytes(), hosts: &[] };
    let message = Message { more_keys, properties: &View::amqp091(properties), ..Message::with_key(key) };
    // A way that takes more steps is shown as cut. What was found until then is checked.
    let outcome = table.route_part(who.vhost, inquiry.exchange.as_bytes(), &message, &mut routes, STEPS_MAX);
    if outcome != Some(RouteOutcome::NoSuchExchange) {
        let keys: Vec<_> = more_keys.iter().map(|key| &key[..]).chain([key]).collect();
        let guard =
            Guard { machine, patterns: &PatternCache::new(), who, via: None, keys: &keys, spelling: Spelling::Literal };
        guard.check(&inquiry.exchange, &routes).map_err(|failure| refusal("no-permission", failure))?;
    }
    Ok(options)
}

fn check_topic(
    machine: &Machine,
    inquiry: &Inquiry,
    user: &ShortStr,
    key: &ShortStr,
    spelling: Spelling,
) -> Result<(), Failure> {
    let Inquiry { vhost, exchange, .. } = inquiry;
    let permissions = machine.topic_permissions(user.as_bytes(), vhost.as_bytes(), exchange.as_bytes());
    let Some(patterns) = permissions else { return Ok(()) };
    let who = Variables { username: user.as_bytes(), vhost: vhost.as_bytes(), hosts: &[] };
    if PatternCache::new().get(&who.expand_keys(&patterns.write, None, spelling)).matches(key.as_bytes()) {
        return Ok(());
    }
    Err(Failure::access_refused(text::topic_refused(Access::Write, key.as_bytes(), exchange, vhost, user)))
}

fn check_user_id(machine: &Machine, inquiry: &Inquiry, user: &ShortStr) -> Result<(), Failure> {
    let is_impersonator = || machine.user(user.as_bytes()).is_some_and(|user| user.has_tag("impersonator"));
    match &inquiry.user_id {
        Some(user_id) if user_id != user && !is_impersonator() => Err(Failure::of_user_id(user_id, user)),
        Some(_) | None => Ok(()),
    }
}

fn refusal(code: &'static str, failure: Failure) -> Refusal {
    let Failure { kind, text, .. } = failure;
    (Note { weight: Weight::Error, code, text: text.clone() }, (kind.code(), text))
}
