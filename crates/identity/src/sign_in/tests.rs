//! Tests the validation of settings, browser requests and provider responses. `crates/page` tests the whole flow.

use serde_json::json;

use super::*;
use crate::Chain;

const CORP: &str = "[[oauth2]]\nname = 'corp'\nresource_server_id = 'mq'\nissuer = 'https://corp.example'\n";

fn provider(backends: &str, settings: &str) -> Result<Provider, String> {
    let settings = toml::from_str(&format!("oauth_client_id = 'ui'\n{settings}")).unwrap();
    Chain::parse(backends).unwrap().provider(settings)
}

fn metadata(provider: &Provider, field: &str, value: Value) -> Result<ProviderMetadata, String> {
    let mut document = json!({
        "issuer": "https://corp.example",
        "authorization_endpoint": "https://corp.example/auth",
        "token_endpoint": "https://tokens.example",
    });
    document[field] = value;
    provider.discovery.read(document, &provider.client)
}

#[test]
fn wrong_settings_are_refused_by_name() {
    for (backends, settings, expected) in [
        ("", "", "no [[oauth2]] back end"),
        (CORP, "name = 'other'", "named 'other'"),
        (&CORP.replace("issuer", "jwks_uri"), "", "oauth_provider_url"),
        (CORP, "oauth_provider_url = 'http://corp.example'", "has no TLS"),
        (CORP, "oauth_client_auth_method = 'jwt'", "must be client_secret_basic"),
        (CORP, "oauth_client_auth_method = 'client_secret_post'", "needs oauth_client_secret"),
        (CORP, "oauth_metadata_url = 'corp.example'", "is not a URL"),
        (CORP, "oauth_authorization_endpoint_params = 'a=b&state=c'", "sets state"),
        (CORP, "oauth_authorization_endpoint_params = 'scope=a'", "use oauth_scopes"),
        (CORP, "oauth_token_endpoint_params = 'audience: mq'", "not a URL query"),
    ] {
        let error = provider(backends, settings).unwrap_err();
        assert!(error.contains(expected), "{settings}: {error}");
    }
}

#[test]
fn the_scope_openid_is_always_requested() {
    for (scopes, expected) in [("", "openid profile"), ("a  b", "openid a b"), ("a openid", "a openid")] {
        assert_eq!(provider(CORP, &format!("oauth_scopes = '{scopes}'")).unwrap().scopes(), expected);
    }
}

#[test]
fn a_discovery_document_needs_an_accepted_issuer_and_secure_endpoints() {
    let provider = provider(&format!("{CORP}accepted_issuers = 'https://sts.example'"), "").unwrap();
    metadata(&provider, "issuer", json!("https://sts.example")).unwrap();
    for (field, value, expected) in [
        ("issuer", json!("https://other.example"), "another issuer"),
        ("token_endpoint", Value::Null, "invalid discovery document"),
        ("token_endpoint", json!("http://corp.example"), "has no TLS"),
        ("revocation_endpoint", json!("http://corp.example"), "has no TLS"),
        ("authorization_endpoint", json!("javascript:void(0)"), "is not a URL"),
        ("end_session_endpoint", json!("/out"), "is not a URL"),
    ] {
        let error = metadata(&provider, field, value).unwrap_err();
        assert!(error.contains(expected), "{field}: {error}");
    }
}

#[test]
fn only_the_fields_of_a_users_grant_reach_the_provider() {
    for form in [
        "grant_type=authorization_code&code=c&code_verifier=v&redirect_uri=r",
        "grant_type=refresh_token&refresh_token=a%26b",
    ] {
        let extended = format!("{form}&grant_type=client_credentials&client_id=other&scope=all");
        assert_eq!(request::grant(extended.as_bytes()), Ok(request::fields(form.as_bytes())));
    }
    for form in [
        "",
        "grant_type=client_credentials",
        "grant_type=password&username=a&password=b",
        "grant_type=authorization_code&code=c&code_verifier=&redirect_uri=r",
    ] {
        assert!(matches!(request::grant(form.as_bytes()), Err(SignInError::Invalid(_))), "{form}");
    }
}

#[test]
fn the_client_identifies_itself_in_a_way_that_the_provider_supports() {
    for (secret, methods, header, form) in [
        ("", Value::Null, Some(("Origin", "https://mq.example")), "client_id=ui"),
        ("s", Value::Null, Some(("Authorization", "Basic dWk6cw==")), ""),
        ("s", json!(["client_secret_post"]), None, "client_id=ui&client_secret=s"),
    ] {
        let provider = provider(CORP, &format!("oauth_client_secret = '{secret}'")).unwrap();
        let metadata = metadata(&provider, "token_endpoint_auth_methods_supported", methods).unwrap();
        let mut fields = Fields::new();
        let sent = provider.identify_client(&metadata, &mut fields, Some("https://mq.example"));
        assert_eq!(sent, header.map(|(name, value)| (name, value.to_owned())));
        assert_eq!(fields, request::fields(form.as_bytes()));
    }
}

#[test]
fn a_chosen_method_overrides_what_the_provider_announces() {
    let provider =
        provider(CORP, "oauth_client_secret = 's'\noauth_client_auth_method = 'client_secret_post'").unwrap();
    let metadata = metadata(&provider, "token_endpoint_auth_methods_supported", Value::Null).unwrap();
    let mut fields = Fields::new();
    assert_eq!(provider.identify_client(&metadata, &mut fields, None), None);
    assert_eq!(fields, request::fields(b"client_id=ui&client_secret=s"));
}

#[test]
fn only_a_refresh_without_scopes_gets_those_of_the_sign_in() {
    let scoped = |form: &[u8]| request::with_scope(&request::fields(form), "a".to_owned());
    assert_eq!(scoped(b"refresh_token=r"), Some(request::fields(b"refresh_token=r&scope=a")));
    assert_eq!(scoped(b"refresh_token=r&scope=b"), None);
    assert_eq!(scoped(b"code=c"), None);
}
