//! Whole conversions: the result is loaded as a node loads it.

use identity::Chain;
use toml::{Table, Value};

use super::*;
use crate::{config::Config, keys::Flags};

const TLS_CLUSTER: &str = include_str!("../../../tests/rabbitmq/tls-cluster.conf");
const BACKENDS: &str = include_str!("../../../tests/rabbitmq/backends.conf");
const SIGN_IN: &str = include_str!("../../../tests/rabbitmq/sign-in.conf");

fn converted(text: &str) -> Converted {
    let mut source = Source::default();
    source.add(text).unwrap();
    convert(Conversion::new(source), None, Path::new("/etc/quorate/backends.toml")).unwrap()
}

fn load_file(path: &Path) -> Config {
    Config::load(&Flags { config: Some(path.to_owned()), ..Flags::default() }).unwrap()
}

fn load(converted: &Converted) -> Config {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), &converted.configuration).unwrap();
    load_file(file.path())
}

fn table(text: &str) -> Table {
    toml::from_str(text).unwrap()
}

fn assert_reports(converted: &Converted, parts: &[&str]) {
    for part in parts {
        assert!(converted.report.contains(part), "{part} is not in: {}", converted.report);
    }
}

#[test]
fn a_tls_only_cluster_stays_one() {
    let converted =
        converted(&format!("{TLS_CLUSTER}export RABBITMQ_NODENAME=\"rabbit@mq2\"\nRABBITMQ_DIST_PORT=25000\n"));
    let expected = r#"
        node = { name = "mq2", data_dir = "/var/lib/quorate" }
        storage.disk_free_limit_mb = 1908
        memory.high_watermark_mb = 4096
        limits = { message_bytes_max = 33554432, heartbeat_s = 120, connections_per_node_max = 0 }
        auth = { mechanisms = ["PLAIN", "EXTERNAL"], certificate_login_from = "common_name" }
        stream.advertised_host = "streams.example.org"
        defaults = { password = "", loopback_users = [] }
        definitions = { file = "/etc/mq/definitions.json", skip_if_unchanged = false }
        default_limits.vhosts = [{ pattern = "^tenant-", max_queues = 50 }]
        log = { filter = "warn,openraft=error", json = true }
        cluster = { name = "prod", nodes = ["mq1=mq1:25000", "mq2=mq2:25000", "mq3=mq3:25000"] }
        [listen]
        amqp = "off"
        amqps = "192.0.2.12:5671,[2001:db8::12]:5671"
        stream = "off"
        stream_tls = "*:5551"
        http = "localhost:15672"
        https = "192.0.2.12:15671"
        prometheus = "192.0.2.12:15692"
        peer = "*:25000"
        [tls]
        certificate = "/etc/mq/node.pem"
        key = "/etc/mq/node.key"
        ca = "/etc/mq/ca.pem"
        client_certificates = "required"
        version_min = "1.3"
        [[default_policies.operator]]
        name = "short"
        queue_pattern = '^reply\.'
        definition = { message-ttl = 600000, max-length-bytes = 1048576 }
    "#;
    assert_eq!(table(&converted.configuration), table(expected));
    assert_eq!(load(&converted).cluster.nodes.len(), 3);
    assert_eq!(converted.backends, None);
    assert_reports(
        &converted,
        &[
            "cluster.secret_file",
            "\"required\" also applies to HTTPS",
            "max_message_size is reduced",
            "stream.advertised_host has RabbitMQ's value",
            "Not converted:\n- handshake_timeout: no equivalent\n- management.ssl.keyfile: all listeners share tls.key",
            "Not needed:\n- cluster_partition_handling:",
        ],
    );
    assert_eq!(converted.report.matches("ssl_options.ciphers").count(), 1);
}

#[test]
fn without_settings_the_node_listens_where_rabbitmq_does() {
    let converted = converted("# heartbeat = 10\n");
    let listen = &table(&converted.configuration)["listen"];
    assert_eq!((listen["amqp"].as_str(), listen["http"].as_str()), (Some("*:5672"), Some("*:15672")));
    assert_eq!(load(&converted).defaults.loopback_users, ["guest"]);
    assert_reports(&converted, &["the input has no settings", "a single node"]);
}

#[test]
fn the_legacy_management_listener_is_converted_and_local_tools_still_reach_it() {
    let config = load(&converted("management.listener.ip = 2001:db8::1\nmanagement.listener.port = 8080\n"));
    assert_eq!(config.listen.http, "[2001:db8::1]:8080,localhost:8080");
    let secure = "management.listener.ip = 192.0.2.1\nmanagement.listener.ssl = true\nmanagement.listener.ssl_opts.certfile = a.pem";
    let config = load(&converted(secure));
    assert_eq!((config.listen.https.as_str(), config.listen.amqps.as_str()), ("192.0.2.1:15671", "off"));
    assert_eq!(config.tls.certificate, Path::new("a.pem"));
}

#[test]
fn values_that_cannot_be_used_are_reported_and_the_result_loads() {
    for (text, reported) in [
        ("heartbeat = soon", "heartbeat: it must be a whole number"),
        ("heartbeat =", "heartbeat: it has no value"),
        ("channel_max = 70000", "channel_max: limits.channel_max cannot take this value"),
        ("vm_memory_high_watermark.relative = 4", "memory.high_watermark cannot take"),
        ("disk_free_limit.absolute = 99999999999PB", "disk_free_limit.absolute: it must be"),
        ("disk_free_limit.relative = 1.5", "set storage.disk_free_limit_mb"),
        ("listeners.tcp.1 = unix:/run/mq.sock:0", "listeners.tcp.1: it must be a port"),
        ("listeners.tcp = none", "a node needs an AMQP listener"),
        ("listeners.ssl.default = 5671", "ssl_options.certfile is missing"),
        ("auth_mechanisms.1 = EXTERNAL", "clients can log in with passwords"),
        ("auth_mechanisms.1 = ANONYMOUS", "ANONYMOUS needs auth.anonymous_user"),
        ("auth_backends.1 = rabbit_auth_backend_amqp", "there is no back end amqp"),
        ("auth_backends.1.authn = internal\nauth_backends.1.authz = ldap", "ldap cannot authorize"),
        ("default_limits.vhosts.a.pattern = (", "default_limits.vhosts.a was not converted"),
        ("default_queue_type = '''\na\nb = 1\n'''", "defaults.queue_type cannot take"),
        ("cluster_formation.peer_discovery_backend = k8s", "Helm chart"),
        (
            "cluster_formation.classic_config.nodes.1 = a@h\ncluster_formation.classic_config.nodes.2 = b@h",
            "the same host",
        ),
        ("include conf.d/*.conf", "further arguments"),
        ("MNESIA_BASE=/data", "MNESIA_BASE: see node.data_dir"),
    ] {
        let converted = converted(text);
        load(&converted);
        assert_reports(&converted, &[reported]);
    }
}

#[test]
fn a_password_that_cannot_be_converted_does_not_become_the_default() {
    for value in ["encrypted:s3cret", "$(s3cret)"] {
        let converted = converted(&format!("default_user = admin\ndefault_pass = {value}\n"));
        assert_eq!(load(&converted).defaults.password, "");
        assert!(!converted.configuration.contains("s3cret"), "{}", converted.configuration);
    }
}

#[test]
fn quotes_and_comments_are_read_as_rabbitmq_reads_them() {
    for (written, password) in
        [("a#b", "a"), ("'a#b' # c", "a#b"), ("\"a b\"", "\"a b\""), ("a=b\\c", "a=b\\c"), ("007", "007")]
    {
        assert_eq!(load(&converted(&format!("default_pass = {written}"))).defaults.password, password);
    }
}

#[test]
fn other_formats_are_refused_with_the_line_and_the_cause() {
    let many: String = (0..3000).flat_map(|number| ["key".to_owned(), format!("{number} = 1\n")]).collect();
    for (text, cause) in [
        ("# old\n[{rabbit, []}].", "line 2: this is not the key = value format"),
        ("```ini\nheartbeat = 1\n```", "line 1: the line is a Markdown code fence"),
        ("default_pass s3cret", "line 1: it is not of the form key = value"),
        ("a = '''\nb", "line 1: the value has no closing"),
        (many.as_str(), "more than 2000 settings"),
    ] {
        let error = format!("{:#}", Source::default().add(text).unwrap_err());
        assert!(error.contains(cause) && !error.contains("s3cret"), "{error}");
    }
}

#[test]
fn back_ends_become_a_file_that_loads() {
    let converted = converted(BACKENDS);
    let text = converted.backends.as_deref().unwrap();
    let expected = r#"
        allow_plain_http = true
        allow_plain_ldap = true
        cache_s = 60
        timeout_s = 8
        [[oauth2]]
        name = "oauth2"
        resource_server_id = "mq"
        issuer = "https://login.example.org/main"
        scope_prefix = ""
        algorithms = ["RS256"]
        preferred_username_claims = ["email"]
        scope_aliases = { "mq.admin" = "tag:administrator", "api://reader" = "read:*/*" }
        [[oauth2]]
        name = "oauth2-partners"
        resource_server_id = "partners"
        jwks_uri = "https://partners.example.org/keys"
        scope_prefix = "partner."
        preferred_username_claims = ["email"]
        scope_aliases = { "mq.admin" = "tag:administrator", "api://reader" = "read:*/*" }
        [[http]]
        name = "http"
        authorize_by = "internal"
        http_method = "get"
        user_path = "http://auth.example.org/user"
        [[ldap]]
        name = "ldap"
        servers = ["ldap://ldap1.example.org:389", "ldap://ldap2.example.org:389"]
        user_base = "ou=people,dc=example,dc=org"
        user_attribute = "uid"
        bind_dn = "cn=mq,dc=example,dc=org"
        bind_password = "s3cret#1"
        rule = [{ group = "cn=messaging,dc=REPLACE-ME", vhost = "*", configure = ".*", write = ".*", read = ".*" }]
    "#;
    assert_eq!(table(text), table(expected));
    Chain::parse(text).unwrap();
    assert_eq!(load(&converted).auth.backends_file, Path::new("/etc/quorate/backends.toml"));
    assert_reports(
        &converted,
        &[
            "internal users can always log in",
            "auth_oauth2.algorithms.2: tokens",
            "auth_ldap.queries.tags: write it as",
        ],
    );
    assert!(!converted.configuration.contains("s3cret"));
}

#[test]
fn single_sign_on_keeps_all_its_settings() {
    let converted = converted(SIGN_IN);
    let expected = r#"
        disable_basic_auth = true
        oauth_enabled = true
        oauth_disable_basic_auth = false
        oauth_client_id = "ui"
        oauth_client_secret = "s3cret"
        oauth_scopes = "openid mq.tag:management"
        oauth_provider_url = "https://login.example.org/ui"
        oauth_metadata_url = "https://login.example.org/metadata"
        oauth_authorization_endpoint_params = "audience=a%26b%2Bc%25&prompt=login"
        oauth_token_endpoint_params = "resource=api://mq"
    "#;
    assert_eq!(table(&converted.configuration)["management"], Value::from(table(expected)));
    assert_reports(&converted, &["redirect URI"]);
    for unexpected in ["Not converted", "refuse to start", "s3cret"] {
        assert!(!converted.report.contains(unexpected), "{}", converted.report);
    }
}

#[test]
fn resource_servers_inherit_sign_in_settings_but_not_another_clients_secret() {
    let servers = "
        auth_oauth2.resource_servers.1.id = dev
        auth_oauth2.resource_servers.2.id = apps
        management.oauth_resource_servers.7.id = dev
        management.oauth_resource_servers.7.label = Development
        management.oauth_resource_servers.7.oauth_client_id = dev-ui
        management.oauth_resource_servers.apps.disabled = true";
    let servers = load(&converted(&format!("{SIGN_IN}{servers}"))).management.oauth_resource_servers;
    let found: Vec<_> =
        servers.iter().map(|one| [&*one.name, &*one.label, &*one.oauth_client_id, &*one.oauth_client_secret]).collect();
    assert_eq!(found, [["oauth2", "", "ui", "s3cret"], ["oauth2-1", "Development", "dev-ui", ""]]);
    assert_eq!(servers[1].oauth_scopes, "openid mq.tag:management");
}

#[test]
fn the_url_of_a_portal_does_not_become_the_issuer() {
    let converted = converted(&format!("{SIGN_IN}management.oauth_initiated_logon_type = idp_initiated"));
    assert!(!converted.configuration.contains("oauth_provider_url ="), "{}", converted.configuration);
}

#[test]
fn sign_in_settings_that_cannot_work_are_reported() {
    for (line, expected) in [
        ("management.oauth_response_type = token", "oauth_response_type: the UI always"),
        ("management.oauth_initiated_logon_type = idp_initiated", "logon_type: a sign-in starts in the UI"),
        ("management.oauth_enabled = false", "oauth_client_id: no equivalent, or single sign-on is not"),
        ("management.oauth_resource_servers.none.label = x", "none.label: no equivalent"),
        ("management.oauth_token_endpoint_params.code = x", "a node would refuse to start"),
        ("management.oauth_client_id =", "no sign-in for mq"),
        ("auth_backends.1 = internal", "oauth_enabled: no OAuth 2.0 back end"),
    ] {
        assert_reports(&converted(&format!("{SIGN_IN}{line}")), &[expected]);
    }
}

#[test]
fn ldap_patterns_are_converted_into_sections_that_load() {
    let chain =
        "auth_backends.1.authn = ldap\nauth_backends.1.authz = internal\nauth_ldap.servers.1 = ldap.example.org";
    for (theirs, ours) in [
        ("uid=${username},dc=example", "uid={username},dc=example"),
        ("${username}@example.org", "{username}@example.org"),
    ] {
        let text = converted(&format!("{chain}\nauth_ldap.user_dn_pattern = {theirs}")).backends.unwrap();
        Chain::parse(&text).unwrap();
        let file = table(&text);
        assert_eq!(file["ldap"][0]["user_dn_pattern"], Value::from(ours));
        assert_eq!(file["ldap"][0]["authorize_by"], Value::from("internal"));
    }
}

#[test]
fn ldap_keeps_its_tls_and_a_missing_file_is_reported() {
    let common = "auth_backends.1 = ldap\nauth_ldap.servers.1 = ldap.example.org\nauth_ldap.ssl_options.cacertfile = /nowhere/ca.pem";
    for (theirs, server, starttls) in [
        ("auth_ldap.use_ssl = true\nauth_ldap.port = 636", "ldaps://ldap.example.org:636", false),
        ("auth_ldap.use_starttls = true", "ldap://ldap.example.org:389", true),
    ] {
        let converted = converted(&format!("{common}\n{theirs}"));
        let file = table(converted.backends.as_deref().unwrap());
        assert_eq!(file["ldap"][0]["servers"][0], Value::from(server));
        assert_eq!(file["ldap"][0].get("starttls").is_some(), starttls);
        assert!(!file.contains_key("allow_plain_ldap"));
        assert_reports(&converted, &["could not use the back ends' file", "/nowhere/ca.pem"]);
    }
}

#[test]
fn an_ipv6_ldap_server_gets_brackets_and_tls_to_it_is_reported() {
    let converted = converted("auth_backends.1 = ldap\nauth_ldap.servers.1 = ::1\nauth_ldap.use_starttls = true");
    let file = table(converted.backends.as_deref().unwrap());
    assert_eq!(file["ldap"][0]["servers"][0], Value::from("ldap://[::1]:389"));
    assert_reports(&converted, &["TLS to the IPv6 address"]);
}

#[test]
fn a_service_that_only_authorizes_gets_no_passwords() {
    let paths =
        ["user", "vhost", "resource"].map(|path| format!("auth_http.{path}_path = https://example.org/{path}\n"));
    let text =
        converted(&format!("auth_backends.1.authn = internal\nauth_backends.1.authz = http\n{}", paths.concat()));
    let text = text.backends.unwrap();
    Chain::parse(&text).unwrap();
    assert_eq!(table(&text)["internal"]["authorize_by"], Value::from("http"));
    assert!(!text.contains("user_path"), "{text}");
}

#[test]
fn files_are_read_in_order_and_written_without_overwriting() {
    let folder = tempfile::tempdir().unwrap();
    let (input, output) = (folder.path().join("conf.d"), folder.path().join("quorate.toml"));
    fs::create_dir(&input).unwrap();
    let utf16: Vec<u8> = "\u{feff}heartbeat = 20\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(input.join("20-windows.conf"), utf16).unwrap();
    fs::write(input.join("10-first.conf"), format!("heartbeat = 10\n{BACKENDS}")).unwrap();
    fs::write(input.join("30-old.conf.bak"), "heartbeat = 30").unwrap();
    fs::write(&output, "# mine").unwrap();
    let name = Some("mq7".to_owned());
    let mut command =
        Convert { files: vec![input], output: Some(output.clone()), backends_file: None, name, force: false };
    assert!(command.run().unwrap_err().to_string().contains("--force"));
    assert!(!folder.path().join("backends.toml").exists());
    command.force = true;
    command.run().unwrap();
    let config = load_file(&output);
    assert_eq!((config.limits.heartbeat_s, config.node.name.as_str()), (20, "mq7"));
    assert!(!config.security().unwrap().backends.is_empty());
}

#[test]
fn a_file_that_is_closed_to_the_node_or_shows_a_password_is_reported() {
    assert!(has_password(&converted("default_pass = s3cret").configuration));
    assert!(!has_password(&converted(TLS_CLUSTER).configuration));
    let advice = |mode, is_secret| access_advice(Path::new("q.toml"), mode, is_secret);
    assert!(advice(0o640, false).unwrap().contains("chgrp quorate q.toml"));
    assert!(advice(0o644, true).unwrap().starts_with("Warning: every user can read q.toml"));
    assert_eq!(advice(0o644, false), None);
}

#[test]
fn the_initial_cluster_size_is_rounded_up_to_a_replica_count() {
    let converted = converted("quorum_queue.initial_cluster_size = 4");
    assert_eq!(load(&converted).defaults.replicas, 5);
    assert_reports(&converted, &["defaults.replicas = 5"]);
}

#[test]
fn the_listeners_of_both_mqtt_plugins_become_one_list() {
    for (text, expected) in [
        ("heartbeat = 5", [None, None]),
        ("mqtt.prefetch = 5", [Some("*:1883"), None]),
        ("web_mqtt.ws_path = /mqtt", [Some("*:1883,*:15675"), None]),
        ("mqtt.listeners.tcp = none\nweb_mqtt.tcp.listener = 127.0.0.1:80", [Some("127.0.0.1:80"), None]),
        ("mqtt.listeners.tcp = none\nmqtt.listeners.ssl.1 = 8883", [None, Some("*:8883")]),
        ("web_mqtt.tcp.listener = none\nweb_mqtt.ssl.port = 443", [Some("*:1883"), Some("*:443")]),
    ] {
        let settings = table(&converted(text).configuration);
        assert_eq!(
            ["mqtt", "mqtts"].map(|name| settings["listen"].get(name).and_then(Value::as_str)),
            expected,
            "{text}"
        );
    }
}

#[test]
fn mqtt_settings_keep_their_meaning_or_are_reported() {
    let result = converted(
        "default_vhost = shop\nmqtt.allow_anonymous = $(OPEN)\nmqtt.subscription_ttl = 1500\nmqtt.ssl_cert_login = true",
    );
    let mqtt = load(&result).mqtt;
    assert_eq!((&*mqtt.vhost, mqtt.allow_anonymous, mqtt.session_expiry_s_max), ("/", false, 2));
    assert_reports(&result, &["mqtt.certificate_login needs"]);
    let result = converted("mqtt.max_session_expiry_interval_seconds = infinity\nmqtt.proxy_protocol = true");
    assert_eq!(load(&result).mqtt.session_expiry_s_max, u32::MAX);
    assert_reports(&result, &["mqtt.proxy_protocol differs", "auth.anonymous_user"]);
}

#[test]
fn stomp_settings_keep_their_meaning_or_are_reported() {
    let result = converted(
        "default_vhost = shop\nstomp.default_nack_requeue = false\nweb_stomp.port = 81\nstomp.implicit_connect = true",
    );
    assert_eq!(table(&result.configuration)["listen"]["stomp"].as_str(), Some("*:61613,*:81"));
    let stomp = load(&result).stomp;
    assert_eq!((&*stomp.vhost, stomp.nack_requeue), ("/", false));
    assert_reports(&result, &["must log in with CONNECT"]);
}
