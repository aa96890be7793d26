//! Authenticates the caller of a request and says what the caller may do. A caller is a user with name, password and
//! tags, or somebody who can read the node's token file.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use axum::{
    extract::{ConnectInfo, FromRequestParts},
    http::{StatusCode, header, request::Parts},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use futures_util::{StreamExt, stream};
use identity::{Identity, Question};
use metadata::{Creator, Machine};
use origin::Authority;
use subtle::ConstantTimeEq;
use telemetry::audit::{self, Who};
use types::ShortStr;

use super::{audit::note_sender, foreign::is_foreign};
use crate::{
    app::App,
    listener::{Peer, local::is_local},
    outcome::Failure,
    route_table::Access,
};

/// The reason that `/health/ready` gives, too.
const NOT_SET_UP: &str = "the cluster is not set up yet";

/// RabbitMQ's reason for refusing access to a policy, a parameter or another user's connection.
pub(super) const NOT_THEIRS: &str = "User not authorised to access object";

/// A login back end is asked about so many virtual hosts at once.
const ASKED_AT_ONCE: usize = 8;

/// The authenticated sender of a request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Caller {
    /// Name of the user; `None` for a caller with the node's token, who administers the node from its own machine.
    pub(crate) user: Option<ShortStr>,
    tags: Vec<String>,
    /// The user as a login back end knows them.
    pub(crate) identity: Option<Arc<Identity>>,
    /// The virtual hosts that such a back end lets the user enter.
    vhosts: BTreeSet<ShortStr>,
}

impl Caller {
    /// Returns the caller who has the node's token, with administrator rights.
    fn local() -> Self {
        Caller { tags: vec!["administrator".to_owned()], ..Caller::default() }
    }

    /// Returns whether the cluster itself has checked the login.
    pub(crate) fn is_internal(&self) -> bool {
        self.identity.as_ref().is_none_or(|identity| identity.authority == Authority::Internal)
    }

    /// Returns the identity whose back end decides what the caller may do; `None`: internal permissions do.
    pub(crate) fn deciding(&self) -> Option<&Identity> {
        self.identity.as_deref().filter(|identity| !identity.has_internal_rights())
    }

    /// Asks the back end beforehand, since lists are filtered while the metadata is locked.
    async fn find_vhosts(&mut self, app: &App, from: IpAddr) {
        let Some(identity) = self.deciding().filter(|_| !self.has(&["administrator"])) else { return };
        let all: Vec<_> = app.broker.read_metadata().vhosts().map(|vhost| vhost.name.clone()).collect();
        let ask = |vhost: ShortStr| async move {
            identity.find_out(vhost.as_bytes(), &Question::Vhost(from)).await.then_some(vhost)
        };
        let answers: Vec<_> = stream::iter(all).map(ask).buffer_unordered(ASKED_AT_ONCE).collect().await;
        self.vhosts = answers.into_iter().flatten().collect();
    }

    fn has(&self, tags: &[&str]) -> bool {
        self.tags.iter().any(|tag| tags.contains(&tag.as_str()))
    }

    /// Returns the caller's tags, for `whoami`.
    pub(crate) fn tags(&self) -> &[String] {
        &self.tags
    }

    /// Returns whose quotas the caller's new exchanges and bindings count against.
    pub(super) fn creator(&self) -> Option<Creator> {
        self.user.clone().map(|user| Creator { user, connection: None })
    }

    /// Returns whether the caller is the user of that name.
    pub(super) fn is(&self, user: &str) -> bool {
        self.user.as_ref().is_some_and(|name| name.as_bytes() == user.as_bytes())
    }

    /// Returns whether the caller learns of all vhosts, and sees everybody's connections.
    pub(crate) fn sees_all(&self) -> bool {
        self.has(&["administrator", "monitoring"])
    }

    /// Checks that the caller is an administrator.
    ///
    /// # Errors
    /// 401 otherwise.
    pub(crate) fn administrates(&self) -> Result<(), Failure> {
        self.allowed(&["administrator"], "Not administrator user")
    }

    /// Checks that the caller may take backups. The tag has a prefix, so that no tag of an imported user grants this.
    ///
    /// # Errors
    /// 401 otherwise.
    pub(crate) fn backs_up(&self) -> Result<(), Failure> {
        self.allowed(&["administrator", "quorate-backup"], "Not administrator user")
    }

    /// Checks that the caller may set policies.
    ///
    /// # Errors
    /// 401 otherwise.
    pub(crate) fn sets_policies(&self) -> Result<(), Failure> {
        self.allowed(&["administrator", "policymaker"], NOT_THEIRS)
    }

    /// Checks that the caller may set policies and parameters in a vhost, and see them one by one.
    ///
    /// # Errors
    /// As [`Caller::enters`].
    pub(crate) fn sets_policies_in(&self, app: &App, vhost: &str) -> Result<(), Failure> {
        self.sets_policies()?;
        self.enters(app, vhost).map_err(|failure| match failure.status {
            StatusCode::UNAUTHORIZED => Failure::not_authorized(NOT_THEIRS),
            _ => failure,
        })
    }

    /// Checks that the caller may monitor the whole cluster.
    ///
    /// # Errors
    /// 401 otherwise.
    pub(crate) fn monitors(&self) -> Result<(), Failure> {
        self.allowed(&["administrator", "monitoring"], "Not monitor user")
    }

    fn allowed(&self, tags: &[&str], why: &str) -> Result<(), Failure> {
        if self.has(tags) { Ok(()) } else { Err(Failure::not_authorized(why)) }
    }

    /// Returns whether the caller may see what is in a vhost: administrators, and users with permissions there.
    pub(crate) fn sees(&self, machine: &Machine, vhost: &[u8]) -> bool {
        self.has(&["administrator"])
            || match self.deciding() {
                Some(_) => self.vhosts.contains(vhost),
                None => self.user.as_ref().is_some_and(|user| machine.permissions(user.as_bytes(), vhost).is_some()),
            }
    }

    /// Returns whether the caller may know that a vhost is there, and how much happens in it: monitors learn that of all.
    pub(crate) fn knows(&self, machine: &Machine, vhost: &[u8]) -> bool {
        self.sees_all() || self.sees(machine, vhost)
    }

    /// Checks that a vhost exists and that the caller may see what is in it.
    ///
    /// # Errors
    /// 401 when the caller may not. 404 when there is no such vhost, unless that would tell the caller which there are.
    pub(crate) fn enters(&self, app: &App, vhost: &str) -> Result<(), Failure> {
        self.is_let_in(app, vhost, Self::sees)
    }

    /// Checks that a vhost exists and that the caller may [know](Self::knows) of it.
    ///
    /// # Errors
    /// As [`Caller::enters`].
    pub(crate) fn looks_at(&self, app: &App, vhost: &str) -> Result<(), Failure> {
        self.is_let_in(app, vhost, Self::knows)
    }

    fn is_let_in(&self, app: &App, vhost: &str, may: impl Fn(&Self, &Machine, &[u8]) -> bool) -> Result<(), Failure> {
        let machine = app.broker.read_metadata();
        if self.sees_all() && machine.vhost(vhost.as_bytes()).is_none() {
            return Err(Failure::not_found());
        }
        if may(self, &machine, vhost.as_bytes()) {
            return Ok(());
        }
        Err(Failure::not_authorized("User not authorised to access virtual host"))
    }
}

/// Hands a handler the caller whom the access layer has authenticated.
impl FromRequestParts<App> for Caller {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _app: &App) -> Result<Self, Failure> {
        parts.extensions.get().cloned().ok_or_else(Failure::not_logged_in)
    }
}

impl Caller {
    /// Authenticates the sender of a request by its headers.
    ///
    /// # Errors
    /// 401 unless the sender may use the API, or routes with this access; 503 while the node knows no users.
    pub(super) async fn authenticate(parts: &Parts, app: &App, access: Access) -> Result<Self, Failure> {
        if is_foreign(&parts.method, &parts.headers) {
            return Err(Failure::not_authorized("cross-site requests are not allowed"));
        }
        let Some(header) = parts.headers.get(header::AUTHORIZATION) else { return Err(Failure::not_logged_in()) };
        let header = header.to_str().ok();
        let (scheme, value) = header.and_then(|text| text.split_once(' ')).unwrap_or_default();
        if scheme.eq_ignore_ascii_case("bearer") && is_same(value.trim().as_bytes(), app.token.as_bytes()) {
            if let Some(ConnectInfo(peer)) = parts.extensions.get::<ConnectInfo<Peer>>() {
                note_sender(parts, Who::with_token(peer.address));
            }
            return Ok(Caller::local());
        }
        let refused = Failure::login_refused;
        let (mechanism, pair) = if scheme.eq_ignore_ascii_case("bearer") && app.broker.has_login_backends() {
            // A token is a password without a name.
            ("Bearer", Some(format!(":{}", value.trim()).into_bytes()))
        } else {
            ("Basic", STANDARD.decode(value.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic")))
        };
        let pair = pair.ok_or_else(refused)?;
        let at = pair.iter().position(|byte| *byte == b':').ok_or_else(refused)?;
        let (name, password) = (&pair[..at], &pair[at + 1..]);
        let peer = parts.extensions.get::<ConnectInfo<Peer>>().ok_or_else(refused)?.0.address;
        if mechanism == "Basic" && !app.login_methods.allows_password_of(name) {
            log_refusal(name, peer, mechanism, "management.disable_basic_auth turns passwords off for this user");
            // The response is that of a wrong password, so it does not name the users that may have one.
            return Err(refused());
        }
        let is_relayed =
            || peer.ip().to_canonical().is_loopback() && !is_local(&parts.uri, &parts.headers, &parts.extensions);
        if app.broker.config().loopback_users.has_login(name, password) && is_relayed() {
            let why = "this login works only via localhost, and not through a proxy or under another host name";
            log_refusal(name, peer, mechanism, why);
            return Err(refused());
        }
        let user = match app.broker.log_in_by_chain(name, password, peer.ip()).await {
            Ok(user) => user,
            // A node knows no users before the cluster has its first one, or while it has not copied the metadata.
            Err(_) if !app.broker.read_metadata().is_bootstrapped() => return Err(Failure::unavailable(NOT_SET_UP)),
            Err(reason) => {
                log_refusal(name, peer, mechanism, &reason.to_string());
                if mechanism == "Bearer" && app.broker.security().backends.cannot_check(password) {
                    return Err(Failure::unavailable(
                        "the login back end that checks this token is unavailable, try again later",
                    ));
                }
                return Err(refused());
            }
        };
        note_sender(parts, Who::http(user.name.as_bytes(), peer));
        let tags = user.tags.iter().map(ShortStr::to_string).collect();
        let mut caller = Caller { user: Some(user.name), tags, identity: user.identity, vhosts: BTreeSet::new() };
        let backs_up = access == Access::Backup && caller.backs_up().is_ok();
        if !backs_up && !caller.has(&["administrator", "monitoring", "policymaker", "management"]) {
            return Err(Failure::not_authorized("Not management user"));
        }
        caller.find_vhosts(app, peer.ip()).await;
        Ok(caller)
    }
}

fn log_refusal(name: &[u8], peer: SocketAddr, mechanism: &str, reason: &str) {
    let user = String::from_utf8_lossy(name);
    tracing::warn!(user = &*user, remote = %peer, reason, "login to the HTTP API refused");
    audit::login_refused(&Who::http(name, peer), mechanism, reason);
}

/// Compares two texts in a time that does not show where they differ.
pub(super) fn is_same(one: &[u8], two: &[u8]) -> bool {
    one.ct_eq(two).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(tags: &[&str]) -> Caller {
        Caller { tags: tags.iter().map(|tag| (*tag).to_owned()).collect(), ..Caller::default() }
    }

    #[test]
    fn tags_say_what_a_user_may_do() {
        assert!(caller(&["administrator"]).administrates().is_ok());
        assert!(caller(&["monitoring", "policymaker"]).administrates().is_err());
        assert!(caller(&["policymaker"]).sets_policies().is_ok());
        assert!(caller(&["management"]).sets_policies().is_err());
        assert!(caller(&["monitoring"]).monitors().is_ok() && caller(&["management"]).monitors().is_err());
    }

    #[test]
    fn tokens_are_compared_as_a_whole() {
        assert!(is_same(b"abc", b"abc"));
        assert!(!is_same(b"abc", b"abd") && !is_same(b"abc", b"ab") && !is_same(b"", b"a"));
    }
}
