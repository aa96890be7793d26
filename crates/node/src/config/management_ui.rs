//! The settings of the management UI and the HTTP API: their path, single sign-on, and logins with passwords.

use anyhow::{anyhow, ensure};
use identity::{Chain, Provider, SignInSettings};
use management::LoginMethods;
use serde::{Deserialize, Serialize};

/// `[management]`. [`SignInSettings`] describes the settings of a provider.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ManagementSection {
    /// Empty: the UI and the API are served at the root only.
    pub path_prefix: String,
    pub public_metrics: bool,
    pub metrics_token: String,
    pub disable_basic_auth: bool,
    pub basic_auth_users: Vec<String>,
    pub oauth_enabled: bool,
    pub oauth_disable_basic_auth: bool,
    pub oauth_client_id: String,
    pub oauth_client_secret: String,
    pub oauth_client_auth_method: String,
    pub oauth_scopes: String,
    pub oauth_provider_url: String,
    pub oauth_metadata_url: String,
    pub oauth_authorization_endpoint_params: String,
    pub oauth_token_endpoint_params: String,
    pub oauth_resource_servers: Vec<SignInSettings>,
}

impl Default for ManagementSection {
    fn default() -> Self {
        ManagementSection {
            path_prefix: String::new(),
            public_metrics: false,
            metrics_token: String::new(),
            disable_basic_auth: false,
            basic_auth_users: Vec::new(),
            oauth_enabled: false,
            oauth_disable_basic_auth: true,
            oauth_client_id: String::new(),
            oauth_client_secret: String::new(),
            oauth_client_auth_method: String::new(),
            oauth_scopes: String::new(),
            oauth_provider_url: String::new(),
            oauth_metadata_url: String::new(),
            oauth_authorization_endpoint_params: String::new(),
            oauth_token_endpoint_params: String::new(),
            oauth_resource_servers: Vec::new(),
        }
    }
}

impl ManagementSection {
    /// Returns how users log in over HTTP. Contacts no provider.
    pub(crate) fn login_methods(&self, backends: &Chain) -> anyhow::Result<LoginMethods> {
        let mut methods = LoginMethods::default();
        methods.password_users = self.disable_basic_auth.then(|| self.basic_auth_users.clone());
        methods.public_metrics = self.public_metrics;
        self.metrics_token.trim().clone_into(&mut methods.metrics_token);
        if self.oauth_enabled {
            methods.providers = self.providers(backends)?;
            methods.hides_password_form = self.oauth_disable_basic_auth;
        }
        Ok(methods)
    }

    /// Returns warnings about settings that have no effect, or lock everyone out of the UI.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let has_provider = self.only_provider() != SignInSettings::default() || !self.oauth_resource_servers.is_empty();
        if has_provider && !self.oauth_enabled {
            warnings.push("the management.oauth_ settings have no effect without management.oauth_enabled");
        }
        if !self.disable_basic_auth && !self.basic_auth_users.is_empty() {
            warnings.push("management.basic_auth_users has no effect without management.disable_basic_auth");
        }
        if self.disable_basic_auth && self.basic_auth_users.is_empty() && !self.oauth_enabled {
            warnings.push("nobody can use the UI with management.disable_basic_auth: set management.oauth_enabled");
        }
        warnings.into_iter().map(str::to_owned).collect()
    }

    /// Replaces the client secrets, so that the settings can be shown.
    pub(crate) fn hide_secrets(&mut self) {
        let listed = self.oauth_resource_servers.iter_mut().map(|server| &mut server.oauth_client_secret);
        for secret in listed.chain([&mut self.oauth_client_secret]).filter(|secret| !secret.is_empty()) {
            "***".clone_into(secret);
        }
    }

    fn providers(&self, backends: &Chain) -> anyhow::Result<Vec<Provider>> {
        if self.oauth_resource_servers.is_empty() {
            let provider = backends.provider(self.only_provider());
            return Ok(vec![provider.map_err(|why| anyhow!("management.oauth_enabled: {why}"))?]);
        }
        let list = "management.oauth_resource_servers";
        ensure!(
            self.only_provider() == SignInSettings::default(),
            "{list} inherits no settings: move oauth_client_id and the provider's other settings into its entries"
        );
        let mut providers: Vec<Provider> = Vec::new();
        for settings in &self.oauth_resource_servers {
            let provider = backends.provider(settings.clone()).map_err(|why| anyhow!("{list}: {why}"))?;
            let name = provider.name();
            ensure!(providers.iter().all(|other| other.name() != name), "{list} names the back end '{name}' twice");
            providers.push(provider);
        }
        Ok(providers)
    }

    /// Returns the provider that is set without `oauth_resource_servers`.
    fn only_provider(&self) -> SignInSettings {
        SignInSettings {
            oauth_client_id: self.oauth_client_id.clone(),
            oauth_client_secret: self.oauth_client_secret.clone(),
            oauth_client_auth_method: self.oauth_client_auth_method.clone(),
            oauth_scopes: self.oauth_scopes.clone(),
            oauth_provider_url: self.oauth_provider_url.clone(),
            oauth_metadata_url: self.oauth_metadata_url.clone(),
            oauth_authorization_endpoint_params: self.oauth_authorization_endpoint_params.clone(),
            oauth_token_endpoint_params: self.oauth_token_endpoint_params.clone(),
            ..SignInSettings::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENABLED: &str = "oauth_enabled = true\noauth_client_id = 'ui'\n";

    fn section(text: &str) -> ManagementSection {
        toml::from_str(text).unwrap()
    }

    fn methods(text: &str) -> anyhow::Result<LoginMethods> {
        let backends = "[[oauth2]]\nname = 'corp'\nresource_server_id = 'mq'\nissuer = 'https://corp.example'";
        section(text).login_methods(&Chain::parse(backends).unwrap())
    }

    #[test]
    fn the_password_form_and_passwords_are_turned_off_separately() {
        for (text, expected) in [
            ("", (true, true, true)),
            (ENABLED, (false, true, true)),
            (&format!("{ENABLED}oauth_disable_basic_auth = false"), (true, true, true)),
            ("disable_basic_auth = true", (false, false, false)),
            ("disable_basic_auth = true\nbasic_auth_users = ['job']", (true, true, false)),
        ] {
            let methods = methods(text).unwrap();
            let [job, ann] = [b"job", b"ann"].map(|user| methods.allows_password_of(user));
            assert_eq!((methods.shows_password_form(), job, ann), expected, "{text}");
        }
    }

    #[test]
    fn incomplete_or_ambiguous_providers_are_refused() {
        let entry = "[[oauth_resource_servers]]\noauth_client_id = 'ui'\n";
        for (text, expected) in [
            ("oauth_enabled = true".to_owned(), "oauth_client_id is empty"),
            (format!("{ENABLED}{entry}"), "inherits no settings"),
            (format!("oauth_enabled = true\n{entry}{entry}"), "'corp' twice"),
        ] {
            let error = methods(&text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn settings_without_an_effect_cause_a_warning() {
        assert!(section(ENABLED).warnings().is_empty());
        for text in ["oauth_client_id = 'ui'", "basic_auth_users = ['job']", "disable_basic_auth = true"] {
            assert_eq!(section(text).warnings().len(), 1, "{text}");
        }
    }
}
