//! Selects the fields of a browser's form that may reach the provider.
//!
//! The sender is not authenticated, and the node adds the client's secret. So only grants that prove a user's sign-in
//! pass: with `client_credentials`, anyone would get a token.

use super::SignInError;

/// The names and values of a form.
pub(super) type Fields = Vec<(String, String)>;

/// Decodes a form or a URL query.
pub(super) fn fields(form: &[u8]) -> Fields {
    form_urlencoded::parse(form).into_owned().collect()
}

/// Returns the fields of a token request (RFC 6749, sections 4.1.3 and 6; RFC 7636, section 4.5).
pub(super) fn grant(form: &[u8]) -> Result<Fields, SignInError> {
    let (_, grant_type) = required(form, "grant_type")?;
    let names: &[&str] = match grant_type.as_str() {
        "authorization_code" => &["grant_type", "code", "code_verifier", "redirect_uri"],
        "refresh_token" => &["grant_type", "refresh_token"],
        _ => return Err(SignInError::Invalid("grant_type must be authorization_code or refresh_token".to_owned())),
    };
    names.iter().map(|name| required(form, name)).collect()
}

/// Returns the fields of a refresh with these scopes; `None` for another grant, or if it has scopes already.
pub(super) fn with_scope(fields: &Fields, scopes: String) -> Option<Fields> {
    let has = |wanted| fields.iter().any(|(name, _)| name == wanted);
    (has("refresh_token") && !has("scope")).then(|| [fields.clone(), vec![("scope".to_owned(), scopes)]].concat())
}

/// Returns the fields of a request that revokes a refresh token.
pub(super) fn revocation(form: &[u8]) -> Result<Fields, SignInError> {
    Ok(vec![required(form, "token")?, ("token_type_hint".to_owned(), "refresh_token".to_owned())])
}

fn required(form: &[u8], name: &str) -> Result<(String, String), SignInError> {
    match form_urlencoded::parse(form).find(|(key, _)| key == name) {
        Some((_, value)) if !value.is_empty() => Ok((name.to_owned(), value.into_owned())),
        _ => Err(SignInError::Invalid(format!("the form lacks the field '{name}'"))),
    }
}
