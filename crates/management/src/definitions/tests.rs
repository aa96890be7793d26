//! Documents become commands, and metadata becomes documents again.

use metadata::{Machine, Reply};
use serde_json::{Value, json};
use types::{ShortStr, Timestamp};

use super::*;

/// An export of RabbitMQ 3.10.8, made with rabbitmqctl: users of all hashes, vhosts, permissions, policies, limits,
/// bindings.
const EXPORTED: &str = include_str!("../../tests/rabbitmq-3.10.8.json");

fn import(machine: &mut Machine, document: &Value) {
    for command in crate::fuzzing::commands(document).unwrap() {
        let (reply, _) = machine.apply(&command, Timestamp(1));
        assert!(!matches!(reply, Reply::Refused(_)), "{command:?}: {reply:?}");
    }
}

fn imported(document: &Value) -> Machine {
    let mut machine = Machine::latest();
    import(&mut machine, document);
    machine
}

fn exported(machine: &Machine) -> Value {
    serde_json::from_slice(&export(machine, None, ("Quorate", "1"), None).into_bytes()).unwrap()
}

/// A list of the document, each item only with the keys that were in the original.
fn like(original: &Value, now: &Value, list: &str, id: &[&str]) {
    for item in original[list].as_array().unwrap() {
        let same = |other: &&Value| id.iter().all(|key| other[*key] == item[*key]);
        let other = now[list].as_array().unwrap().iter().find(same);
        let other = other.unwrap_or_else(|| panic!("{list}: {item} is missing"));
        for (key, value) in item.as_object().unwrap() {
            assert_eq!(other.get(key), Some(value), "{list}: {key} of {item}");
        }
    }
}

#[test]
fn an_export_of_rabbitmq_comes_in_and_out_again() {
    let original: Value = serde_json::from_str(EXPORTED).unwrap();
    let now = exported(&imported(&original));
    like(&original, &now, "users", &["name"]);
    like(&original, &now, "permissions", &["user", "vhost"]);
    like(&original, &now, "topic_permissions", &["user", "vhost"]);
    let mut parameters = original.clone();
    // This one it writes as a list of pairs, where it writes other policies as objects.
    for parameter in parameters["parameters"].as_array_mut().unwrap() {
        if parameter["component"] == "operator_policy" {
            parameter["value"]["definition"] = json!({"max-length": 1000});
        }
    }
    like(&parameters, &now, "parameters", &["component", "name"]);
    like(&original, &now, "policies", &["vhost", "name"]);
    like(&original, &now, "queues", &["vhost", "name"]);
    like(&original, &now, "exchanges", &["vhost", "name"]);
    like(&original, &now, "bindings", &["vhost", "source", "destination", "routing_key"]);
}

#[test]
fn users_of_an_export_of_rabbitmq_can_log_in() {
    let machine = imported(&serde_json::from_str(EXPORTED).unwrap());
    for (user, password, algorithm) in
        [("alice", "wonder-land", auth::Algorithm::Sha256), ("guest", "guest", auth::Algorithm::Sha256)]
    {
        let stored = machine.user(user.as_bytes()).unwrap().password.clone().unwrap();
        assert!(auth::check_password(Some((algorithm, &stored.salted)), password.as_bytes()), "{user}");
        assert!(!auth::check_password(Some((algorithm, &stored.salted)), b"another"), "{user}");
    }
}

#[test]
fn an_import_may_be_repeated() {
    let original: Value = serde_json::from_str(EXPORTED).unwrap();
    let mut machine = imported(&original);
    let once = exported(&machine);
    import(&mut machine, &original);
    assert_eq!(exported(&machine), once);
}

#[test]
fn an_export_imported_elsewhere_exports_the_same() {
    let once = exported(&imported(&serde_json::from_str(EXPORTED).unwrap()));
    assert_eq!(exported(&imported(&once)), once);
}

#[test]
fn tags_of_older_exports_are_one_text() {
    let document = json!({"users": [{"name": "u", "password_hash": "", "tags": "administrator, monitoring"}]});
    let machine = imported(&document);
    let tags: Vec<String> = machine.user(b"u").unwrap().tags.iter().map(ShortStr::to_string).collect();
    assert_eq!(tags, ["administrator", "monitoring"]);
}

#[test]
fn a_document_of_one_vhost_goes_into_the_vhost_that_is_asked() {
    let document = json!({"queues": [{"name": "q", "durable": true, "auto_delete": false, "arguments": {}}]});
    let vhost = ShortStr::from_static("other");
    let steps = plan(&document, Some(&vhost)).unwrap().steps;
    let Step::Queue(queue) = &steps[0].step else { panic!("{steps:?}") };
    assert_eq!(queue.vhost, "other");
}

/// What is done, what is refused, and what is warned of.
fn planned(document: &Value) -> (Vec<String>, Vec<String>, Vec<String>) {
    let plan = plan(document, None).unwrap();
    let steps = plan.steps.into_iter().map(|step| step.what).collect();
    (steps, plan.refused.iter().map(ToString::to_string).collect(), plan.warnings)
}

#[test]
fn a_document_that_is_no_object_is_refused_as_a_whole() {
    assert_eq!(plan(&json!([]), None).unwrap_err().to_string(), "definitions: they have to be a JSON object");
}

#[test]
fn an_item_that_cannot_be_understood_is_refused_and_leaves_the_others() {
    let document = json!({
        "vhosts": {},
        "users": [{"name": "u", "password_hash": "x", "tags": []}, {"name": "v", "tags": ""}],
        "permissions": [{"user": "v", "vhost": "/", "configure": "(", "write": "", "read": ""}],
        "queues": [7, {"vhost": "/"}, {"name": "q", "vhost": "/", "durable": "maybe"}, {"name": "q", "vhost": "/"}],
    });
    let (steps, refused, warnings) = planned(&document);
    assert_eq!(steps, ["user 'v'", "queue 'q' in vhost '/'"]);
    let expected = [
        "vhosts: they have to be a list",
        "users[0]: password hash is not base64",
        "permissions[0]: 'configure': not a regular expression that can be used as a permission: unclosed group",
        "queues[0]: it has to be an object",
        "queues[1]: 'name' is missing",
        "queues[2]: 'durable' has to be true or false",
    ];
    assert_eq!((refused, warnings), (expected.map(str::to_owned).to_vec(), Vec::new()));
}

#[test]
fn a_hash_without_algorithm_is_sha_256_unless_the_file_is_older_than_that() {
    let user = |hash: String| json!([{"name": "u", "password_hash": hash, "tags": ""}]);
    for (version, algorithm) in [
        (json!({}), auth::Algorithm::Sha256),
        (json!({"rabbit_version": "3.6.0"}), auth::Algorithm::Sha256),
        (json!({"rabbit_version": "3.10.8"}), auth::Algorithm::Sha256),
        (json!({"rabbitmq_version": "4.1.0"}), auth::Algorithm::Sha256),
        (json!({"rabbit_version": "3.5.7"}), auth::Algorithm::Md5),
        (json!({"rabbit_version": "3.0.0"}), auth::Algorithm::Md5),
    ] {
        let mut document = version.clone();
        document["users"] = user(auth::encode_hash(&auth::hash_password(algorithm, b"secret")));
        let machine = imported(&document);
        let stored = machine.user(b"u").unwrap().password.clone().unwrap();
        assert!(auth::check_password(Some((algorithm, &stored.salted)), b"secret"), "{version}");
    }
}

#[test]
fn a_hash_of_argon2id_goes_out_and_comes_in_under_its_own_name() {
    let hash = auth::encode_hash(&auth::hash_password(auth::Algorithm::Argon2id, b"secret"));
    assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{hash}");
    let user = json!({
        "name": "u", "password_hash": hash, "hashing_algorithm": "argon2id", "tags": ["management"], "limits": {},
    });
    let now = exported(&imported(&json!({"users": [user]})));
    assert_eq!(now["users"][0], user);
    let unnamed = exported(&imported(&json!({"users": [{"name": "u", "password_hash": hash, "tags": "management"}]})));
    assert_eq!(unnamed["users"][0], user);
    for wrong in ["", "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR", &hash.replace("m=19456", "m=194560000")] {
        let document = json!({"users": [{"name": "u", "password_hash": wrong, "hashing_algorithm": "argon2id"}]});
        assert_eq!(plan(&document, None).unwrap().refused.len(), usize::from(!wrong.is_empty()), "{wrong}");
    }
}

#[test]
fn a_password_in_a_document_is_hashed_when_it_is_imported_and_not_printed_before() {
    let document = json!({"users": [{"name": "u", "password": "s3cret", "tags": "management"}]});
    let steps = plan(&document, None).unwrap().steps;
    assert!(matches!(&steps[0].step, Step::User(credentials, _) if credentials.password == "s3cret"));
    assert!(!format!("{steps:?}").contains("s3cret"));
}

#[test]
fn queues_that_a_server_named_are_left_out_with_their_bindings() {
    let bind = |queue: &str| json!({"source": "x", "vhost": "/", "destination": queue, "destination_type": "queue"});
    let (steps, refused, warnings) = planned(&json!({
        "exchanges": [{"name": "x", "vhost": "/", "type": "fanout"}],
        "queues": [{"name": "amq.gen-Xa3", "vhost": "/"}, {"name": "q", "vhost": "/"}],
        "bindings": [bind("amq.gen-Xa3"), bind("amq.gen-gone"), bind("q")],
    }));
    let expected =
        ["exchange 'x' in vhost '/'", "queue 'q' in vhost '/'", "binding from 'x' to queue 'q' in vhost '/'"];
    assert_eq!(steps, expected);
    assert_eq!((refused.len(), warnings.len()), (0, 1));
    assert!(warnings[0].contains("'amq.gen-Xa3', were skipped (1), and bindings to them (2)"), "{warnings:?}");
}

#[test]
fn what_has_no_effect_here_is_imported_with_a_warning() {
    let (steps, refused, warnings) = planned(&json!({
        "parameters": [{"vhost": "/", "component": "shovel", "name": "move", "value": {"src-uri": "amqp://"}}],
        "policies": [{
            "vhost": "/", "name": "mirror", "pattern": r"^(?!amq\.).*", "definition": {"ha-mode": "all", "max-length": 1},
        }],
    }));
    let (parameter, policy) = ("parameter 'move' of component 'shovel' in vhost '/'", "policy 'mirror' in vhost '/'");
    assert_eq!((steps, refused.len()), (vec![parameter.to_owned(), policy.to_owned()], 0));
    assert_eq!(
        warnings,
        [
            format!("{parameter}: it cannot run: Key \"dest-uri\" not found in move"),
            format!("{policy}: 'ha-mode' has no effect: durable queues are always replicated"),
        ]
    );
}

/// What RabbitMQ 4 writes of one vhost: its items name none.
fn of_one_vhost() -> Value {
    json!({
        "rabbit_version": "4.1.0", "rabbitmq_definition_format": "single_virtual_host", "original_vhost_name": "sales",
        "description": "shop", "metadata": {"tags": ["t"], "default_queue_type": "quorum"}, "limits": {"max-queues": 9},
        "parameters": [], "policies": [{"name": "p", "pattern": "", "apply-to": "all", "definition": {"max-length": 1}, "priority": 0}],
        "exchanges": [{"name": "x", "type": "topic", "durable": true, "auto_delete": false, "arguments": {}}],
        "queues": [{"name": "q", "durable": true, "auto_delete": false, "arguments": {}}],
        "bindings": [{"source": "x", "destination": "q", "destination_type": "queue", "routing_key": "#", "arguments": {}}],
    })
}

#[test]
fn an_export_of_one_vhost_is_taken_as_a_whole_too() {
    let machine = imported(&of_one_vhost());
    let vhost = machine.vhost(b"sales").unwrap();
    assert_eq!((vhost.description.as_str(), vhost.default_queue_type), ("shop", Some(metadata::QueueType::Quorum)));
    assert_eq!(vhost.limits.get(metadata::VhostLimit::MaxQueues), Some(9));
    assert!(machine.queue(b"sales", b"q").is_some() && machine.policy(b"sales", b"p", false).is_some());
    assert_eq!(machine.bindings(b"sales").count(), 1);
    let one = read_definitions(&export(&machine, Some("sales"), ("Quorate", "1"), None).into_bytes()).unwrap();
    assert!(imported(&one).queue(b"sales", b"q").is_some(), "and so is ours");
}

#[test]
fn what_people_leave_out_has_a_default() {
    let machine = imported(&json!({
        "vhosts": [{"name": "/"}],
        "users": [{"name": "u", "password": "secret"}],
        "exchanges": [{"name": "x"}],
        "queues": [{"name": "q", "auto_delete": "false"}],
        "bindings": [{"source": "x", "destination": "q"}],
        "policies": [{"name": "p", "pattern": "^q", "definition": {"max-length": 1}}],
    }));
    assert!(machine.queue(b"/", b"q").unwrap().durable && machine.exchange(b"/", b"x").unwrap().durable);
    assert_eq!(machine.exchange(b"/", b"x").unwrap().kind.as_str(), "direct");
    assert_eq!(machine.bindings(b"/").count(), 1);
}

#[test]
fn deletion_protection_is_read_from_the_metadata_and_survives_an_export() {
    let protection = json!({"protected_from_deletion": true});
    for document in [
        json!({"vhosts": [{"name": "v", "metadata": protection}]}),
        json!({"vhosts": [{"name": "v", "protected_from_deletion": true}]}),
        json!({"vhosts": [{"name": "v", "protected_from_deletion": false, "metadata": protection}]}),
        json!({"original_vhost_name": "v", "metadata": protection}),
    ] {
        let mut machine = imported(&exported(&imported(&document)));
        import(&mut machine, &json!({"vhosts": [{"name": "v"}]}));
        assert!(machine.vhost(b"v").unwrap().protected, "{document}");
    }
}

#[test]
fn sections_that_are_not_read_are_reported() {
    let (_, refused, warnings) = planned(&json!({"rabbit_version": "4.2.5", "product_name": "x", "Queues": []}));
    assert!(refused[0].starts_with("definitions: they have none of the sections vhosts, users"), "{refused:?}");
    assert_eq!(warnings, ["unknown sections were skipped (1): 'Queues'"]);
    assert_eq!(plan(&json!({"queues": []}), None), Ok(Default::default()));
    let document = json!({"vhosts": [], "users": [{"name": "u"}]});
    let warnings = plan(&document, Some(&ShortStr::from_static("v"))).unwrap().warnings;
    assert_eq!(warnings, ["an import into vhost 'v' skips these sections: users"]);
    let document = json!({"queues": [], "metadata": {"protected_from_deletion": true}});
    let warnings = plan(&document, Some(&ShortStr::from_static("v"))).unwrap().warnings;
    assert_eq!(warnings, ["an import into vhost 'v' does not change its protection from deletion"]);
}

#[test]
fn an_empty_name_is_refused_or_reported() {
    let bind = |key: &str| json!({"source": "", "vhost": "/", "destination": "q", "routing_key": key});
    let (steps, refused, warnings) = planned(&json!({
        "vhosts": [{"name": ""}],
        "users": [{"name": ""}],
        "exchanges": [{"name": "", "vhost": "/"}],
        "queues": [{"name": "", "vhost": "/"}, {"name": "q", "vhost": ""}],
        "bindings": [bind("q"), bind("other")],
    }));
    let expected = [
        "vhosts[0]: 'name' is empty",
        "users[0]: 'name' is empty",
        "queues[0]: 'name' is empty",
        "queues[1]: 'vhost' is empty",
    ];
    assert_eq!(refused, expected);
    assert_eq!((steps.len(), warnings.len()), (0, 2), "{warnings:?}");
}

#[test]
fn numbers_as_text_or_with_a_point_give_the_same_result() {
    let with = |ten: Value, yes: Value| {
        exported(&imported(&json!({
            "vhosts": [{"name": "/", "limits": {"max-queues": ten}}],
            "global_parameters": [{"name": "vhost_max", "value": ten}],
            "policies": [{"name": "p", "pattern": "", "priority": ten, "definition": {"max-length": ten}}],
            "queues": [{"name": "q", "durable": yes, "arguments": {
                "x-message-ttl": ten, "x-single-active-consumer": yes,
                "x-dead-letter-exchange": "x", "x-dead-letter-routing-key": "10",
            }}],
        })))
    };
    let plain = with(json!(10), json!(true));
    assert_eq!(plain["queues"][0]["arguments"]["x-dead-letter-routing-key"], "10");
    assert_eq!(with(json!("10"), json!("True")), plain);
    assert_eq!(with(json!(10.0), json!("true")), plain);
    assert_eq!(lenient::integer(&json!(10.5)), None);
}

#[test]
fn an_export_that_rabbitmq_would_refuse_has_a_warning() {
    assert_eq!(refused_by_rabbitmq(&imported(&serde_json::from_str(EXPORTED).unwrap()), None), [""; 0]);
    let hash = auth::encode_hash(&auth::hash_password(auth::Algorithm::Argon2id, b"secret"));
    let machine = imported(&json!({
        "vhosts": [{"name": "/"}, {"name": "other"}],
        "users": [{"name": "u", "password_hash": hash}],
        "policies": [{"name": "p", "pattern": "", "definition": {"sender-identity": "headers"}}],
    }));
    let warnings = refused_by_rabbitmq(&machine, None);
    assert!(warnings[0].contains("argon2id") && warnings[0].ends_with("(1), such as 'u'"), "{warnings:?}");
    assert!(warnings[1].ends_with("such as 'p' in vhost '/'"), "{warnings:?}");
    assert_eq!(refused_by_rabbitmq(&machine, Some("other")), [""; 0]);
}

#[test]
fn mqtt_subscriptions_and_parameters_come_in_and_out_again() {
    let queue = "mqtt-subscription-lampqos1";
    let options = json!({"id": 7, "no-local": true, "qos": 1, "retain-as-published": false, "retain-handling": 0});
    let original = json!({
        "vhosts": [{"name": "/"}],
        "global_parameters": [
            {"name": "mqtt_port_to_vhost_mapping", "value": {"1883": "/"}},
            {"name": "mqtt_default_vhosts", "value": {"O=client,CN=lamp": "/"}},
        ],
        "queues": [{"vhost": "/", "name": queue, "durable": true, "arguments": {"x-expires": 86_400_000}}],
        "bindings": [{
            "vhost": "/", "source": "amq.topic", "destination": queue, "destination_type": "queue", "routing_key": "a.*",
            "arguments": {"x-binding-key": "a.*", "x-mqtt-subscription-opts": options},
        }],
    });
    let now = exported(&imported(&original));
    like(&original, &now, "global_parameters", &["name"]);
    like(&original, &now, "bindings", &["destination"]);
}
