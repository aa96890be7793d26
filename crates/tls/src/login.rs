//! Which part of a client's certificate is the name of its user.

use std::str::FromStr;

use crate::{Certificate, Name};

/// The part of a certificate that names a user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LoginFrom {
    /// The whole subject, such as `CN=alice,O=Example`.
    #[default]
    DistinguishedName,
    /// The common name; several with commas between.
    CommonName,
    /// The first alternative name that is a host.
    Dns,
    /// The first alternative name that is an e-mail address.
    Email,
    /// The first alternative name that is a URI.
    Uri,
}

/// A text that names no part of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a certificate field: use distinguished_name, common_name, dns, email or uri")]
pub struct UnknownPart(String);

impl FromStr for LoginFrom {
    type Err = UnknownPart;

    /// Also takes RabbitMQ's `subject_alternative_name`, whose usual type is a host.
    fn from_str(text: &str) -> Result<Self, UnknownPart> {
        Ok(match text {
            "distinguished_name" => LoginFrom::DistinguishedName,
            "common_name" => LoginFrom::CommonName,
            "dns" | "subject_alternative_name" | "subject_alt_name" => LoginFrom::Dns,
            "email" => LoginFrom::Email,
            "uri" => LoginFrom::Uri,
            _ => return Err(UnknownPart(text.to_owned())),
        })
    }
}

impl Certificate {
    /// The name of the user whose certificate it is; `None` when it lacks that part.
    pub fn login_name(&self, from: LoginFrom) -> Option<String> {
        let first = |wanted: fn(&Name) -> Option<&String>| self.names.iter().find_map(wanted).cloned();
        let name = match from {
            LoginFrom::DistinguishedName => Some(self.subject.clone()),
            LoginFrom::CommonName => Some(self.common_names.join(",")),
            LoginFrom::Dns => first(|name| if let Name::Dns(name) = name { Some(name) } else { None }),
            LoginFrom::Email => first(|name| if let Name::Email(name) = name { Some(name) } else { None }),
            LoginFrom::Uri => first(|name| if let Name::Uri(name) = name { Some(name) } else { None }),
        };
        name.filter(|name| !name.is_empty())
    }
}
