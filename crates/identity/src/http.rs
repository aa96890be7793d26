//! The four calls of RabbitMQ's HTTP back end. A service answers each with `allow` or `deny`.

use std::{sync::Arc, time::Duration};

use auth::Credentials;
use origin::Authority;
use serde::Deserialize;
use types::ShortStr;

use crate::{
    Error, Identity, Question,
    cache::{Cache, Key},
    client::{Client, FORM, form},
    login::Verify,
    refused,
    rights::Rights,
    service::Service,
    settings::Times,
    token::contains_token,
    values,
};

/// Most tags of a user, and most characters of a refusal's reason. Both are kept in the cache.
const TAGS_MAX: usize = 32;
const REASON_MAX: usize = 200;

/// `[[http]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    #[serde(deserialize_with = "values::text")]
    pub name: String,
    authorize_by: Option<String>,
    /// Whether passwords that are tokens are sent to it. By default they are not if any back end checks tokens.
    #[serde(default, deserialize_with = "values::switch")]
    pub accept_tokens: Option<bool>,
    #[serde(default)]
    http_method: Method,
    user_path: Option<String>,
    vhost_path: Option<String>,
    resource_path: Option<String>,
    topic_path: Option<String>,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Method {
    Get,
    #[default]
    Post,
}

pub(crate) struct Http {
    settings: Settings,
    client: Client,
    pub answers: Arc<Cache<()>>,
}

impl Http {
    pub(crate) fn new(
        settings: Settings,
        client: &Client,
        service: &Arc<Service>,
        times: Times,
    ) -> Result<Self, String> {
        let paths = [&settings.user_path, &settings.vhost_path, &settings.resource_path, &settings.topic_path];
        paths.into_iter().flatten().try_for_each(|url| client.check(url))?;
        // Clients that are logged in go on with what they were allowed, however long an outage lasts.
        let answers = Cache::new(Arc::clone(service), Times { stale: Duration::MAX, ..times });
        Ok(Http { settings, client: client.clone(), answers })
    }

    pub(crate) fn can_authorize(&self) -> bool {
        self.settings.vhost_path.is_some() && self.settings.resource_path.is_some()
    }

    /// Returns the name of the back end that decides for its users.
    pub(crate) fn authorized_by(&self) -> Option<&str> {
        self.settings.authorize_by.as_deref().or(Some(&self.settings.name))
    }

    pub(crate) fn known(&self, who: &Identity, vhost: &[u8], question: &Question) -> Option<bool> {
        let Some((url, fields)) = self.request(who, vhost, question) else { return Some(true) };
        self.answers.known(self.key(who, url, &fields)).map(|answer| answer.is_ok())
    }

    pub(crate) fn is_undecided(&self, who: &Identity, vhost: &[u8], question: &Question) -> bool {
        let Some((url, fields)) = self.request(who, vhost, question) else { return false };
        matches!(self.answers.known(self.key(who, url, &fields)), None | Some(Err(Error::Unavailable(_))))
    }

    pub(crate) async fn find_out(self: &Arc<Self>, who: &Identity, vhost: &[u8], question: &Question) -> bool {
        let Some((url, fields)) = self.request(who, vhost, question) else { return true };
        let key = self.key(who, url, &fields);
        let (http, url) = (Arc::clone(self), url.to_owned());
        self.answers.get(key, move || http.call(&url, &fields).map(drop)).await.is_ok()
    }

    fn key(&self, who: &Identity, url: &str, fields: &str) -> Key {
        self.answers.key(who.name.as_bytes(), [url, fields].join(" ").as_bytes())
    }

    /// Returns address and fields; `None` for routing keys where the settings have no `topic_path`.
    fn request(&self, who: &Identity, vhost: &[u8], question: &Question) -> Option<(&str, String)> {
        let (user, tags) =
            (who.name.as_bytes(), who.tags.iter().map(ShortStr::as_bytes).collect::<Vec<_>>().join(&b' '));
        let about = |kind: &str, name: &ShortStr, access: &str| {
            form(&[("resource", kind.as_bytes()), ("name", name.as_bytes()), ("permission", access.as_bytes())])
        };
        let (url, more) = match question {
            Question::Vhost(from) => {
                (&self.settings.vhost_path, form(&[("ip", from.to_canonical().to_string().as_bytes())]))
            }
            Question::Resource(access, kind, name) => {
                (&self.settings.resource_path, about(kind.as_str(), name, access.as_str()))
            }
            Question::Topic(access, exchange, key) => {
                let key =
                    [("routing_key", key.as_bytes()), ("variable_map.username", user), ("variable_map.vhost", vhost)];
                (&self.settings.topic_path, format!("{}&{}", about("topic", exchange, access.as_str()), form(&key)))
            }
        };
        Some((url.as_deref()?, format!("{}&{more}", form(&[("username", user), ("vhost", vhost), ("tags", &tags)]))))
    }

    /// Returns the words behind `allow`.
    fn call(&self, url: &str, fields: &str) -> Result<Vec<ShortStr>, Error> {
        let joint = if url.contains('?') { '&' } else { '?' };
        let answer = match self.settings.http_method {
            Method::Get => self.client.ask(&format!("{url}{joint}{fields}"), &[], None),
            Method::Post => self.client.ask(url, &[FORM], Some(fields)),
        }?;
        if matches!(answer.status, 401 | 403) {
            return Err(refused(format!("status {}", answer.status)));
        }
        let text = answer.text()?.trim().to_lowercase();
        let mut words = text.split_whitespace();
        match words.next() {
            Some("allow") => Ok(words.take(TAGS_MAX).map(ShortStr::truncated).collect()),
            Some("deny") => Err(refused(text.chars().take(REASON_MAX).collect::<String>())),
            _ => Err(answer.unusable("neither allow nor deny")),
        }
    }
}

impl Verify for Arc<Http> {
    fn authority(&self) -> Authority {
        Authority::Http
    }

    fn takes(&self, credentials: &Credentials) -> bool {
        self.settings.user_path.is_some()
            && !credentials.user.is_empty()
            && (self.settings.accept_tokens == Some(true) || !contains_token(&credentials.password))
    }

    fn verify(&self, Credentials { user, password }: &Credentials) -> Result<Identity, Error> {
        let url = self.settings.user_path.as_deref().unwrap_or_default();
        let tags = self.call(url, &form(&[("username", user.as_bytes()), ("password", password)]))?;
        Ok(Identity { tags, ..Identity::new(user.clone(), Authority::Http, Rights::Asked(Arc::clone(self))) })
    }
}
