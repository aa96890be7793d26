//! Every known argument and policy key is read by the broker, refused, or warned about.
//!
//! A key counts as read if it changes a field of the effective settings, and the broker or the replication uses that
//! field. A new key needs a value in [`sample`].
#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

use std::{collections::BTreeMap, fs, path::Path};

use metadata::{
    Command, DeclareQueue, POLICY_KEYS_WITHOUT_EFFECT, PutGlobalParameter, PutPolicy, Reply, STREAM_ARGUMENTS,
    policy_keys, queue_arguments, senders,
};
use types::{FieldTable, FieldValue, ShortStr};

use crate::world::{VHOST, World, queue, s, table, text};

/// The effective settings, by the names of their fields.
type Fields = BTreeMap<String, String>;

/// Returns a value that is not the default, and the keys that it depends on. Keys are written without `x-`.
fn sample(key: &str) -> (FieldValue, &'static [&'static str]) {
    match key.trim_start_matches("x-") {
        "queue-type" => (text("quorum"), &[]),
        "alternate-exchange" | "dead-letter-exchange" => (text("x"), &[]),
        "dead-letter-routing-key" => (text("k"), &["dead-letter-exchange"]),
        "dead-letter-strategy" => (text("at-least-once"), &["dead-letter-exchange", "overflow"]),
        "overflow" => (text("reject-publish"), &[]),
        "single-active-consumer" | "message-deduplication" | "rabbitmq-classic" => (FieldValue::Bool(true), &[]),
        "cache-size" | "cache-ttl" => (FieldValue::I64(16), &["message-deduplication"]),
        "deduplication-key" => (text("message_id"), &["message-deduplication"]),
        "deduplication-header" | "deduplication-scope" => (text("queue"), &["message-deduplication"]),
        "message-groups" => (text("ordered"), &[]),
        "group-key" => (text("routing-key"), &["message-groups"]),
        "queue-leader-locator" => (text("balanced"), &[]),
        "max-age" => (text("1h"), &[]),
        "delayed-retry-type" => (text("all"), &["delayed-retry-min"]),
        "delayed-retry-min" => (FieldValue::I64(16), &["delayed-retry-type"]),
        "delayed-retry-max" => (FieldValue::I64(32), &["delayed-retry-type", "delayed-retry-min"]),
        _ => (FieldValue::I64(16), &[]),
    }
}

/// Returns the tables without and with a key. Both have the keys that it depends on.
fn tables(prefix: &str, key: &str) -> [FieldTable; 2] {
    let entry = |key: &str| (ShortStr::truncated(&format!("{prefix}{key}")), sample(key).0);
    let without: Vec<_> = sample(key).1.iter().copied().map(entry).collect();
    let with = without.iter().cloned().chain([entry(key)]).collect();
    [FieldTable(without), FieldTable(with)]
}

fn world_with_streams() -> World {
    let name = ShortStr::from_bytes([senders::KEY_PREFIX, b"1".as_slice()].concat().into()).unwrap();
    let mut world = World::new();
    world.apply(Command::PutGlobalParameter(PutGlobalParameter { name, value: "{}".to_owned() }));
    world
}

/// Splits the output of `{:#?}` for a struct into its fields.
fn fields(settings: &impl std::fmt::Debug) -> Fields {
    let (mut fields, mut name) = (Fields::new(), String::new());
    for line in format!("{settings:#?}").lines().filter_map(|line| line.strip_prefix("    ")) {
        if line.starts_with(char::is_lowercase) {
            name = line.split(':').next().unwrap().to_owned();
        }
        fields.entry(name.clone()).or_default().push_str(line);
    }
    fields.retain(|name, _| name != "policy" && name != "operator_policy");
    fields
}

/// Declares the queue or stream `q`, and returns its settings; `None` when it is refused.
fn declare(world: &mut World, is_stream: bool, mut arguments: FieldTable) -> Option<Fields> {
    if is_stream {
        arguments.push(s("x-queue-type"), text("stream"));
    }
    world.apply(Command::DeclareQueue(DeclareQueue { arguments, ..queue("q") }));
    let queue = world.machine.queue(b"/", b"q")?;
    let mut all = fields(&world.machine.effective_queue(queue));
    all.extend(world.machine.effective_stream(queue).iter().flat_map(fields));
    Some(all)
}

/// Returns the settings of a queue, a stream and an exchange under a policy.
fn under_policy(definition: &FieldTable) -> [Fields; 3] {
    let mut world = world_with_streams();
    if !definition.is_empty() {
        let (pattern, apply_to, definition) = (".*".to_owned(), s("all"), definition.clone());
        let put = PutPolicy { vhost: VHOST, name: s("p"), pattern, priority: 0, apply_to, definition, operator: false };
        let reply = world.apply(Command::PutPolicy(put));
        assert!(matches!(reply, Reply::Done(_)), "add a valid value to `sample`: {reply:?}");
    }
    let of_queue = |is_stream| declare(&mut world.clone(), is_stream, table(&[])).unwrap();
    let exchange = world.machine.exchange(b"/", b"amq.direct").unwrap();
    [of_queue(false), of_queue(true), fields(&world.machine.effective_exchange(exchange))]
}

/// Returns the code, without comments and tests, of the broker's and the replication's files that obtain settings.
fn readers() -> String {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut paths =
        Vec::from(["broker-core/src", "replication-core/src", "replication/src"].map(|src| crates.join(src)));
    let mut code = String::new();
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") && !path.ends_with("tests.rs") {
            let source = fs::read_to_string(&path).unwrap();
            if source.contains(".effective_") || source.contains(".applied_to_") || source.contains("senders::") {
                let lines = source.lines().take_while(|line| *line != "#[cfg(test)]");
                code.extend(lines.filter(|line| !line.trim_start().starts_with("//")).flat_map(|line| [line, "\n"]));
            }
        }
    }
    code
}

/// Returns whether any field that differs is accessed, or bound under another name, in the code.
fn is_read(code: &str, without: &Fields, with: &Fields) -> bool {
    let is_used = |name: &str| {
        let is_word = |(at, used): (usize, &str)| {
            !code.split_at(at + used.len()).1.starts_with(|next: char| next.is_alphanumeric() || next == '_')
        };
        code.match_indices(format!(".{name}").as_str()).any(is_word)
            || code.lines().any(|line| line.contains("Settings {") && line.contains(name))
    };
    with.iter().any(|(name, value)| without.get(name) != Some(value) && is_used(name))
}

#[test]
fn every_argument_is_read_or_refused_or_warned_about() {
    let code = readers();
    for name in queue_arguments().map(|argument| argument.name).chain(STREAM_ARGUMENTS) {
        let [without, with] = tables("x-", name.strip_prefix("x-").unwrap());
        let mut is_accepted = false;
        for is_stream in [false, true] {
            let mut world = world_with_streams();
            let Some(with) = declare(&mut world, is_stream, with.clone()) else { continue };
            is_accepted = true;
            let without = declare(&mut world_with_streams(), is_stream, without.clone()).unwrap();
            let queue = world.machine.queue(b"/", b"q").unwrap();
            let is_warned = queue.arguments_without_effect().any(|(argument, _)| argument == name);
            assert!(is_warned != is_read(&code, &without, &with), "{name}: stream {is_stream}, warned {is_warned}");
        }
        assert!(is_accepted, "add a valid value for {name} to `sample`");
    }
}

#[test]
fn every_policy_key_is_read_or_warned_about() {
    let code = readers();
    let prefixes = POLICY_KEYS_WITHOUT_EFFECT.map(|(prefixes, _)| prefixes).concat();
    for key in policy_keys().filter(|key| !prefixes.iter().any(|prefix| key.starts_with(*prefix))) {
        let is_used = match key {
            _ if key.starts_with("federation-") => {
                include_str!("../../../links/src/plan.rs").contains(&format!("\"{key}\""))
            }
            senders::VIEW => code.contains("value(senders::VIEW)"),
            senders::REQUIRED => code.contains("value(senders::REQUIRED)"),
            _ => {
                let [without, with] = tables("", key).map(|definition| under_policy(&definition));
                without.iter().zip(&with).any(|(without, with)| is_read(&code, without, with))
            }
        };
        assert!(is_used, "nothing reads the policy key {key}: use it, or add it to POLICY_KEYS_WITHOUT_EFFECT");
    }
}
