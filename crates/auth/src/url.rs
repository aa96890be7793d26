//! URLs as they may be shown in logs and error messages.

/// Returns a URL or an address without its user information, query and fragment, any of which may hold a secret.
///
/// The text need not be valid: a password with an unescaped `/`, `?`, `#` or `@` is removed too.
pub fn redacted(url: &str) -> String {
    let is_scheme = |scheme: &str| scheme.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let (scheme, rest) = match url.split_once("://") {
        Some((scheme, rest)) if is_scheme(scheme) => (format!("{scheme}://"), rest),
        _ => (String::new(), url),
    };
    let (place, query) = rest.split_once(['?', '#']).unwrap_or((rest, ""));
    // Either the query has an `@` or the password has a `?`, so any part may be secret.
    let place = if query.contains('@') { "***" } else { place.rsplit('@').next().unwrap_or_default() };
    format!("{scheme}{place}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_secret_of_a_url_is_shown() {
        for (url, shown) in [
            ("https://host:1/a/b", "https://host:1/a/b"),
            ("https://user:secret@host/a", "https://host/a"),
            ("https://secret@host", "https://host"),
            ("https://user:se/c@ret@host/a", "https://host/a"),
            ("https://host/a?token=secret#secret", "https://host/a"),
            ("https://user:sec?ret@host", "https://***"),
            ("https://host/?user=a@b&token=secret", "https://***"),
            ("user:sec://ret@host:1", "host:1"),
            ("", ""),
        ] {
            assert_eq!(super::redacted(url), shown);
        }
    }
}
