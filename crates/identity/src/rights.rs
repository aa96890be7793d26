//! Decides what a user of a back end may do.

use std::{net::IpAddr, sync::Arc};

use auth::{Access, Kind, Spelling, Variables};
use types::ShortStr;

use crate::{Identity, grants::Granted, http::Http, oauth2::scopes::Scopes};

/// Something that a client wants to do in a virtual host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    /// To enter it, from this address.
    Vhost(IpAddr),
    /// To use an exchange or a queue.
    Resource(Access, Kind, ShortStr),
    /// To use a topic exchange, which is named first, with a routing key.
    Topic(Access, ShortStr, ShortStr),
}

/// The source of a user's rights.
#[derive(Clone)]
pub(crate) enum Rights {
    /// The permissions of the cluster's own user of that name.
    Internal,
    Scopes(Scopes),
    Rules(Granted),
    Asked(Arc<Http>),
}

impl Question {
    /// Asks about an exchange or queue. The default exchange goes by `amq.default`.
    pub fn resource(access: Access, kind: Kind, name: &ShortStr) -> Self {
        let is_default = kind == Kind::Exchange && name.is_empty();
        Question::Resource(access, kind, if is_default { ShortStr::from_static("amq.default") } else { name.clone() })
    }
}

impl Identity {
    /// Returns whether tags and permissions are those of the cluster's own user of that name. Such an identity allows
    /// nothing by itself.
    pub fn has_internal_rights(&self) -> bool {
        matches!(self.rights, Rights::Internal)
    }

    /// Returns whether a service is asked about each right.
    pub fn has_asked_rights(&self) -> bool {
        matches!(self.rights, Rights::Asked(_))
    }

    /// Answers at once for a client whose certificate names these hosts; `None`: [`Identity::find_out`] has to ask a service.
    pub fn allows(&self, vhost: &[u8], question: &Question, hosts: &[String]) -> Option<bool> {
        self.allows_as(vhost, question, hosts, Spelling::Literal)
    }

    /// Returns whether a question is refused only because its service is unavailable.
    pub fn is_undecided(&self, vhost: &[u8], question: &Question) -> bool {
        matches!(&self.rights, Rights::Asked(http) if http.is_undecided(self, vhost, question))
    }

    /// Does as [`Identity::allows`], with that spelling of names in routing keys.
    pub fn allows_as(&self, vhost: &[u8], question: &Question, hosts: &[String], spelling: Spelling) -> Option<bool> {
        match &self.rights {
            Rights::Internal => Some(false),
            Rights::Scopes(scopes) => Some(scopes.allow(vhost, question, spelling)),
            Rights::Rules(rules) => {
                Some(rules.allow(&Variables { username: self.name.as_bytes(), vhost, hosts }, question, spelling))
            }
            Rights::Asked(http) => http.known(self, vhost, question),
        }
    }

    /// Answers for a client without a certificate, and asks a service if it has to. [`Identity::allows`] then knows the answer.
    pub async fn find_out(&self, vhost: &[u8], question: &Question) -> bool {
        match &self.rights {
            Rights::Asked(http) => http.find_out(self, vhost, question).await,
            _ => self.allows(vhost, question, &[]) == Some(true),
        }
    }
}
