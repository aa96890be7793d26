//! The binds and searches of one login. Referrals and aliases are not followed, so passwords go only to the
//! configured servers.

use std::collections::BTreeSet;

use ldap3::{
    Ldap, LdapError, LdapResult, Scope, SearchEntry, SearchOptions, SearchResult, dn_escape, ldap_escape, parse_filter,
};

use super::{
    Settings, USERNAME, check_variables,
    dn::{Dn, is_attribute},
    rules::Rule,
};
use crate::{Error, files, refused};

/// The reason of an operation that has lost its connection.
pub(super) const CLOSED: &str = "it closed the connection";

const USER_DN: &str = "{user_dn}";
const GROUP_FILTER: &str = "(|(member={user_dn})(uniqueMember={user_dn}))";
const MEMBER_OF: &str = "memberOf";
/// Requests no attributes (RFC 4511, section 4.5.1.8).
const NO_ATTRIBUTES: &str = "1.1";

/// Most groups that searches may find for one user, which is also Active Directory's default limit for a search.
const GROUPS_MAX: u16 = 1000;
/// Most characters of a server's message that are logged and cached.
const MESSAGE_CHARS_MAX: usize = 200;

// Result codes (RFC 4511, appendix A).
const SUCCESS: u32 = 0;
const SIZE_LIMIT_EXCEEDED: u32 = 4;
const NO_SUCH_OBJECT: u32 = 32;
/// The codes with which servers refuse a wrong name or password, or a locked or disabled account: constraintViolation,
/// noSuchObject, invalidDNSyntax, inappropriateAuthentication, invalidCredentials, insufficientAccessRights and
/// unwillingToPerform.
const BIND_REFUSED: [u32; 7] = [19, NO_SUCH_OBJECT, 34, 48, 49, 50, 53];

/// A user whose password is correct.
pub(super) struct User {
    /// The name as the directory spells it.
    pub name: String,
    pub groups: Vec<Dn>,
}

pub(super) struct Directory {
    users: Users,
    user_attribute: String,
    /// A further condition for the user's entry, or empty.
    user_filter: String,
    /// The account for searches. Without it, they run as the user once a bind has succeeded, and anonymously before.
    account: Option<Account>,
    groups: Groups,
}

/// The way to a user's entry.
enum Users {
    /// The pattern is its DN.
    Pattern(String),
    /// It is searched for, after a bind with the pattern if there is one.
    Search { base: String, pattern: Option<String> },
}

struct Account {
    dn: String,
    password: String,
}

/// The way to a user's groups.
enum Groups {
    /// No rule names a group.
    Unused,
    MemberOf,
    Search {
        base: String,
        filter: String,
        is_nested: bool,
    },
}

impl Directory {
    pub(super) fn new(settings: &Settings) -> Result<Self, String> {
        for (setting, base) in [("user_base", &settings.user_base), ("group_base", &settings.group_base)] {
            if base.as_ref().is_some_and(|base| Dn::parse(base).is_none() || base.contains(USERNAME)) {
                return Err(format!("{setting} must be a DN without variables, such as ou=people,dc=example,dc=org"));
            }
        }
        let users = Users::new(settings)?;
        let pattern = settings.user_dn_pattern.as_deref().and_then(Dn::parse);
        let of_pattern = pattern.as_ref().and_then(|dn| dn.first_attribute_with(USERNAME));
        let attribute = settings.user_attribute.as_deref().or(of_pattern).filter(|attribute| is_attribute(attribute));
        let attribute = attribute.ok_or("set user_attribute to the attribute with the user name, such as \"uid\"")?;
        let filter = settings.user_filter.as_deref().map(|filter| checked_filter("user_filter", filter, &[USERNAME]));
        Ok(Directory {
            users,
            user_attribute: attribute.to_owned(),
            user_filter: filter.transpose()?.unwrap_or_default(),
            account: Account::new(settings)?,
            groups: Groups::new(settings)?,
        })
    }

    /// Checks the password, and reads the user's name and groups.
    pub(super) async fn log_in(&self, ldap: &mut Ldap, name: &str, password: &str) -> Result<User, Error> {
        let entry = match &self.users {
            Users::Pattern(pattern) => {
                let dn = bind_name(pattern, name);
                bind_user(ldap, &dn, password).await?;
                self.bind_account(ldap).await?;
                self.find_user(ldap, &dn, Scope::Base, name).await?
            }
            Users::Search { base, pattern } => {
                if let Some(pattern) = pattern {
                    bind_user(ldap, &bind_name(pattern, name), password).await?;
                }
                self.bind_account(ldap).await?;
                let entry = self.find_user(ldap, base, Scope::Subtree, name).await?;
                // A bind with the pattern does not prove that the password belongs to the entry that was found.
                bind_user(ldap, &entry.dn, password).await?;
                self.bind_account(ldap).await?;
                entry
            }
        };
        // The directory treats several spellings as one name. The broker's limits and permissions must see only one.
        let attribute = &self.user_attribute;
        let spelled = values(&entry, attribute).find(|value| value.eq_ignore_ascii_case(name));
        let unnamed =
            || refused(format!("'{}' has no readable {attribute} that is spelled like the user name", entry.dn));
        let name = spelled.ok_or_else(unnamed)?.to_owned();
        let groups = self.groups.of(ldap, &entry, &name).await?;
        Ok(User { name, groups: groups.iter().filter_map(|group| Dn::parse(group)).collect() })
    }

    /// A failure says nothing about the user, so it is an outage and closes no connections.
    async fn bind_account(&self, ldap: &mut Ldap) -> Result<(), Error> {
        let Some(Account { dn, password }) = &self.account else { return Ok(()) };
        let result = ldap.simple_bind(dn, password).await.map_err(failed)?;
        if result.rc == SUCCESS { Ok(()) } else { Err(Error::Unavailable(describe("the bind as bind_dn", &result))) }
    }

    async fn find_user(&self, ldap: &mut Ldap, base: &str, scope: Scope, name: &str) -> Result<SearchEntry, Error> {
        let filter =
            format!("(&({}={}){})", self.user_attribute, ldap_escape(name), filled(&self.user_filter, name, ""));
        let mut attributes = vec![self.user_attribute.as_str()];
        attributes.extend(matches!(self.groups, Groups::MemberOf).then_some(MEMBER_OF));
        ldap.with_search_options(SearchOptions::new().sizelimit(2));
        let SearchResult(mut entries, result) = ldap.search(base, scope, &filter, attributes).await.map_err(failed)?;
        if result.rc == SIZE_LIMIT_EXCEEDED || entries.len() > 1 {
            return Err(refused(format!("more than one entry in '{base}' matches {filter}")));
        }
        let is_hidden = result.rc == NO_SUCH_OBJECT && scope == Scope::Base;
        if result.rc != SUCCESS && !is_hidden {
            return Err(Error::Unavailable(describe(&format!("the search in '{base}'"), &result)));
        }
        let entry = entries.pop().ok_or_else(|| refused(format!("no readable entry in '{base}' matches {filter}")))?;
        Ok(SearchEntry::construct(entry))
    }
}

impl Users {
    fn new(settings: &Settings) -> Result<Self, String> {
        if let Some(pattern) = &settings.user_dn_pattern {
            check_variables("user_dn_pattern", pattern, &[USERNAME])?;
            if !pattern.contains(USERNAME) {
                return Err(format!("user_dn_pattern must contain {USERNAME}"));
            }
        }
        match (settings.user_base.clone(), settings.user_dn_pattern.clone()) {
            (Some(base), pattern) => Ok(Users::Search { base, pattern }),
            (None, Some(pattern)) if Dn::parse(&pattern).is_some() => Ok(Users::Pattern(pattern)),
            (None, Some(_)) => {
                Err("user_dn_pattern is not a DN: set user_base too, to find the user's entry".to_owned())
            }
            (None, None) => Err("no user could be found: set user_dn_pattern or user_base".to_owned()),
        }
    }
}

impl Account {
    fn new(settings: &Settings) -> Result<Option<Self>, String> {
        let (dn, password) = match (&settings.bind_dn, &settings.bind_password, &settings.bind_password_file) {
            (None, None, None) => return Ok(None),
            (Some(dn), Some(password), None) => (dn, password.clone()),
            (Some(dn), None, Some(path)) => {
                let text = files::text(path).map_err(|why| format!("bind_password_file: {why}"))?;
                (dn, text.trim_end_matches('\n').to_owned())
            }
            _ => return Err("set bind_dn together with either bind_password or bind_password_file".to_owned()),
        };
        if password.is_empty() {
            return Err("bind_password_file is empty".to_owned());
        }
        Ok(Some(Account { dn: dn.clone(), password }))
    }
}

impl Groups {
    fn new(settings: &Settings) -> Result<Self, String> {
        let groups = match &settings.group_base {
            Some(base) => {
                let filter = settings.group_filter.as_deref().unwrap_or(GROUP_FILTER);
                let filter = checked_filter("group_filter", filter, &[USER_DN, USERNAME])?;
                if !filter.contains(USER_DN) && (settings.nested_groups || !filter.contains(USERNAME)) {
                    return Err(format!("group_filter must contain {USER_DN}, or {USERNAME} if groups are not nested"));
                }
                Groups::Search { base: base.clone(), filter, is_nested: settings.nested_groups }
            }
            None if settings.group_filter.is_some() || settings.nested_groups => {
                return Err("group_filter and nested_groups need group_base".to_owned());
            }
            None => Groups::MemberOf,
        };
        Ok(if settings.rule.iter().any(Rule::has_group) { groups } else { Groups::Unused })
    }

    /// Returns the DNs of the user's groups.
    async fn of(&self, ldap: &mut Ldap, user: &SearchEntry, name: &str) -> Result<BTreeSet<String>, Error> {
        let (base, filter, is_nested) = match self {
            Groups::Unused => return Ok(BTreeSet::new()),
            Groups::MemberOf => return Ok(values(user, MEMBER_OF).map(str::to_owned).collect()),
            Groups::Search { base, filter, is_nested } => (base, filter, *is_nested),
        };
        let (mut groups, mut members) = (BTreeSet::new(), vec![user.dn.clone()]);
        // One search for each level of nesting. Only new groups are searched for, so a cycle ends.
        while !members.is_empty() {
            let filters: Vec<String> = members.iter().map(|member| filled(filter, name, member)).collect();
            let any = format!("(|{})", filters.concat());
            ldap.with_search_options(SearchOptions::new().sizelimit(i32::from(GROUPS_MAX)));
            let SearchResult(entries, result) =
                ldap.search(base, Scope::Subtree, &any, vec![NO_ATTRIBUTES]).await.map_err(failed)?;
            let found = entries.into_iter().map(|entry| SearchEntry::construct(entry).dn);
            members = found.filter(|group| groups.insert(group.clone())).collect();
            if result.rc == SIZE_LIMIT_EXCEEDED || groups.len() > usize::from(GROUPS_MAX) {
                let limit = format!("more groups than {GROUPS_MAX} or the server's size limit");
                return Err(refused(format!("'{name}' is in {limit}: narrow group_base or group_filter")));
            }
            if result.rc != SUCCESS {
                return Err(Error::Unavailable(describe(&format!("the search in '{base}'"), &result)));
            }
            if !is_nested {
                break;
            }
        }
        Ok(groups)
    }
}

/// Describes a failure of the connection.
pub(super) fn failed(error: LdapError) -> Error {
    Error::Unavailable(match error {
        LdapError::Io { source } => tls::why(&source),
        LdapError::OpSend { .. } | LdapError::ResultRecv { .. } | LdapError::EndOfStream => CLOSED.to_owned(),
        // The results of binds and searches are not turned into errors.
        LdapError::LdapResult { result } => describe("StartTLS", &result),
        other => other.to_string(),
    })
}

async fn bind_user(ldap: &mut Ldap, dn: &str, password: &str) -> Result<(), Error> {
    let result = ldap.simple_bind(dn, password).await.map_err(failed)?;
    let reason = || describe(&format!("the bind as '{dn}'"), &result);
    match result.rc {
        SUCCESS => Ok(()),
        code if BIND_REFUSED.contains(&code) => Err(refused(reason())),
        _ => Err(Error::Unavailable(reason())),
    }
}

fn describe(operation: &str, result: &LdapResult) -> String {
    let message: String = result.to_string().chars().filter(|c| !c.is_control()).take(MESSAGE_CHARS_MAX).collect();
    format!("{operation} failed with {message}")
}

fn values<'a>(entry: &'a SearchEntry, attribute: &'a str) -> impl Iterator<Item = &'a str> {
    let named = entry.attrs.iter().filter(move |(name, _)| name.eq_ignore_ascii_case(attribute));
    named.flat_map(|(_, values)| values).map(String::as_str)
}

/// Fills in `user_dn_pattern`. Active Directory's `NAME@DOMAIN` and `DOMAIN\NAME` are not DNs, and have no escapes.
fn bind_name(pattern: &str, name: &str) -> String {
    if pattern.contains('=') { pattern.replace(USERNAME, &dn_escape(name)) } else { pattern.replace(USERNAME, name) }
}

/// Fills in a filter in one pass, so that a variable inside a value stays literal.
fn filled(filter: &str, name: &str, dn: &str) -> String {
    let (name, dn) = (ldap_escape(name).into_owned(), ldap_escape(dn).into_owned());
    filter.split(USERNAME).map(|part| part.replace(USER_DN, &dn)).collect::<Vec<_>>().join(&name)
}

/// Returns the filter in parentheses, if it is valid.
fn checked_filter(setting: &str, filter: &str, variables: &[&str]) -> Result<String, String> {
    check_variables(setting, filter, variables)?;
    let filter = filter.trim();
    let filter = if filter.starts_with('(') { filter.to_owned() } else { format!("({filter})") };
    // The example has an escape, which is valid only in a value: a user's name cannot become an attribute's.
    match parse_filter(filled(&filter, "*", "*")) {
        Ok(_) => Ok(filter),
        Err(()) => Err(format!("{setting} is not an LDAP filter, such as (objectClass=person)")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_name_cannot_change_a_dn_or_a_filter() {
        assert_eq!(bind_name("uid={username},dc=org", "a,ou=b+c"), r"uid=a\2cou\3db\2bc,dc=org");
        assert_eq!(bind_name(r"CORP\{username}", "a,b"), r"CORP\a,b");
        let filter = filled("(|(a={username})(b={user_dn}))", "*)({user_dn}", r"cn=\({username}");
        assert_eq!(filter, r"(|(a=\2a\29\28{user_dn})(b=cn=\5c\28{username}))");
    }
}
