//! Turns definitions into commands.

mod access;
mod item;
mod sections;
mod settings;
mod topology;

use std::{cell::Cell, collections::BTreeMap, iter::Enumerate, mem};

use auth::Credentials;
use metadata::Command;
use serde_json::{Map, Value};
use types::{FieldTable, ShortStr};

use super::{
    Refused,
    document::{Elements, Text},
    withheld::Withheld,
};
use item::{Frame, Item, Result};
use sections::UnknownKeys;

/// The vhost of items that name none, in a document that does not say which vhost it is from.
const HOME: &str = "/";

/// One step of an import.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Planned {
    /// The thing that the step is about, for messages: `queue 'q' in vhost '/'`.
    pub(crate) what: String,
    /// The step itself.
    pub(crate) step: Step,
}

/// What one step of an import does.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    /// Proposes this command.
    Change(Box<Command>),
    /// Creates or changes a user with this password, which has to be hashed, and these tags.
    User(Credentials, Vec<ShortStr>),
    /// Declares a queue, for which a group has to be chosen.
    Queue(QueueDefinition),
}

/// A queue as a document declares it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct QueueDefinition {
    /// Name of the vhost.
    pub(crate) vhost: ShortStr,
    /// Name of the queue.
    pub(crate) name: ShortStr,
    /// Whether the queue outlives restarts.
    pub(crate) durable: bool,
    /// Whether the queue is deleted when its last consumer ends.
    pub(crate) auto_delete: bool,
    /// The queue's arguments.
    pub(crate) arguments: FieldTable,
}

/// The steps that import an item, and what is wrong with it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Plan {
    /// The permissions that must not be imported after this.
    pub(crate) withheld: Withheld,
    /// The steps, in the order in which they depend on each other.
    pub(crate) steps: Vec<Planned>,
    /// The items that cannot be understood.
    pub(crate) refused: Vec<Refused>,
    /// In words: what has no effect here or is left out.
    pub(crate) warnings: Vec<String>,
    /// The size of the item in the document. Unit: bytes.
    pub(crate) text_bytes: usize,
    generated: Generated,
}

/// Queues that are left out because a server generated their names, and bindings to them.
#[derive(Clone, Debug, Default, PartialEq)]
struct Generated {
    queues: usize,
    bindings: usize,
    example: Option<ShortStr>,
}

impl Plan {
    fn change(&mut self, what: String, command: Command) {
        self.steps.push(Planned { what, step: Step::Change(Box::new(command)) });
    }

    fn warn(&mut self, what: &str, text: &str) {
        self.warnings.push(format!("{what}: {text}"));
    }

    /// Adds one warning for all queues and bindings that are left out, of which there may be thousands.
    fn tell_generated(&mut self) {
        if let Generated { queues, bindings, example: Some(name) } = &self.generated {
            self.warnings.push(format!(
                "queues whose names begin with 'amq.', such as '{name}', were skipped ({queues}), and bindings to them ({bindings}): \
                 a server generates these names, and clients declare such queues again"
            ));
        }
    }
}

const TOPIC_PERMISSIONS: &str = "topic_permissions";

/// A function that reads one item of a list.
type Read = fn(&Item<'_>, &mut Plan) -> Result<()>;

/// The lists of a document, in the order in which they depend on each other.
const LISTS: [(&str, Read); 10] = [
    ("vhosts", access::vhost),
    ("users", access::user),
    // They narrow the permissions, which must never be there without them.
    (TOPIC_PERMISSIONS, access::topic_permissions),
    ("permissions", access::permissions),
    ("global_parameters", settings::global_parameter),
    ("parameters", settings::parameter),
    ("policies", settings::policy),
    ("exchanges", topology::exchange),
    ("queues", topology::queue),
    ("bindings", topology::binding),
];
/// How many of the first [`LISTS`] it takes to know the users.
const USER_LISTS: usize = 2;
/// How many of the first [`LISTS`] are about the whole cluster, and are skipped by an import into one vhost.
const CLUSTER_LISTS: usize = 5;

/// The keys that say where a document comes from.
const ORIGIN_KEYS: [&str; 3] = ["original_vhost_name", "rabbit_version", "rabbitmq_version"];
/// The keys with which an export of a single vhost has that vhost's own settings at the top level.
const VHOST_KEYS: [&str; 7] =
    ["default_queue_type", "description", "limits", "metadata", "protected_from_deletion", "tags", "tracing"];

/// Yields the plan of one item after another, and at the end one with what concerns the whole document.
#[derive(Debug)]
pub(crate) struct Planner<'a> {
    fields: BTreeMap<String, Text<'a>>,
    unknown: UnknownKeys,
    frame: Frame<'a>,
    is_of_one_vhost: bool,
    /// Whether the settings of that vhost have yet to be read.
    has_vhost_settings: bool,
    /// The index in [`LISTS`] of the list that is being read.
    list: usize,
    /// Its remaining items, once it has been opened.
    items: Option<Enumerate<Elements<'a>>>,
    /// `None` after the last plan.
    generated: Option<Generated>,
}

impl<'a> Planner<'a> {
    /// Starts to read a document. `only` is the vhost that everything goes into when the document is that of a single
    /// vhost, whose items name none, or another.
    ///
    /// # Errors
    /// When the document is not an object. Anything else that is wrong is in the plans, item by item.
    pub(crate) fn new(document: Text<'a>, only: Option<&'a ShortStr>) -> Result<Self> {
        let mut unknown = UnknownKeys::default();
        let is_known = |key: &str| {
            let is_read =
                ORIGIN_KEYS.contains(&key) || VHOST_KEYS.contains(&key) || LISTS.iter().any(|(list, _)| *list == key);
            if !is_read {
                unknown.add(key);
            }
            is_read
        };
        let mut fields =
            document.fields(is_known).ok_or_else(|| refused("definitions", "they have to be a JSON object"))?;
        // Templates write an empty list so.
        fields.retain(|key, text| {
            key != TOPIC_PERMISSIONS || !text.parse().is_ok_and(|value| value == serde_json::json!({}))
        });
        let [original, version, newer_version] = ORIGIN_KEYS.map(|key| fields.get(key)?.string());
        let original = original.and_then(|name| ShortStr::copy_from(&name).ok());
        if only.is_none() && original.as_ref().is_some_and(ShortStr::is_empty) {
            return Err(refused("definitions", "'original_vhost_name' is empty"));
        }
        let is_of_one_vhost = original.is_some();
        let frame = Frame {
            only,
            home: original.unwrap_or_else(|| ShortStr::from_static(HOME)),
            without_vhost: Cell::new(0),
            is_md5: version.or(newer_version).is_some_and(|version| had_only_md5(&version)),
        };
        Ok(Planner {
            fields,
            unknown,
            frame,
            is_of_one_vhost,
            has_vhost_settings: is_of_one_vhost && only.is_none(),
            list: if only.is_some() { CLUSTER_LISTS } else { 0 },
            items: None,
            generated: Some(Generated::default()),
        })
    }

    /// Yields the plans up to those of the users, and at most one more.
    pub(crate) fn until_users(mut self) -> impl Iterator<Item = Plan> {
        std::iter::from_fn(move || if self.list < USER_LISTS { self.next() } else { None })
    }

    fn read_vhost_settings(&self, plan: &mut Plan) -> Result<()> {
        let (what, mut fields) = (format!("vhost '{}'", self.frame.home), Map::new());
        for (key, text) in self.fields.iter().filter(|(key, _)| VHOST_KEYS.contains(&key.as_str())) {
            fields.insert(key.clone(), text.parse().map_err(|why| refused(&what, &format!("'{key}': {why}")))?);
        }
        access::put_vhost(&Item { what, fields: &fields, frame: &self.frame }, &self.frame.home, plan)
    }

    /// Refuses a part of a list. If that has topic permissions, nobody can tell whose rights it was to narrow.
    fn unreadable(plan: &mut Plan, list: &str, what: &str, why: &str) -> Refused {
        plan.withheld.is_everybody |= list == TOPIC_PERMISSIONS;
        refused(what, why)
    }

    /// Reads the next item into the plan; `None` when there is none left.
    fn read_item(&mut self, plan: &mut Plan) -> Option<Result<()>> {
        loop {
            let (key, read) = *LISTS.get(self.list)?;
            if self.items.is_none() {
                let list = self.fields.get(key).filter(|list| !list.is_null());
                let items = list.map_or_else(|| Some(Elements::default()), |list| list.items());
                let Some(items) = items else {
                    self.list += 1;
                    return Some(Err(Self::unreadable(plan, key, key, "they have to be a list")));
                };
                self.items = Some(items.enumerate());
            }
            if let Some((at, text)) = self.items.as_mut()?.next() {
                let what = format!("{key}[{at}]");
                plan.text_bytes = text.size();
                return Some(match text.is_object().then(|| text.parse()) {
                    Some(Ok(Value::Object(fields))) => read(&Item { what, fields: &fields, frame: &self.frame }, plan),
                    Some(Err(why)) => Err(Self::unreadable(plan, key, &what, &why)),
                    Some(Ok(_)) | None => Err(Self::unreadable(plan, key, &what, "it has to be an object")),
                });
            }
            (self.list, self.items) = (self.list + 1, None);
        }
    }
}

impl Iterator for Planner<'_> {
    type Item = Plan;

    fn next(&mut self) -> Option<Plan> {
        let mut plan = Plan { generated: self.generated.take()?, ..Plan::default() };
        let read = if mem::take(&mut self.has_vhost_settings) {
            Some(self.read_vhost_settings(&mut plan))
        } else {
            self.read_item(&mut plan)
        };
        if let Some(read) = read {
            plan.refused.extend(read.err());
            self.generated = Some(mem::take(&mut plan.generated));
            return Some(plan);
        }
        let without_vhost = self.frame.without_vhost.get();
        if without_vhost > 0 && !self.is_of_one_vhost {
            plan.warnings.push(format!("items without a vhost were assigned to '{HOME}' ({without_vhost})"));
        }
        plan.tell_generated();
        self.check_sections(&mut plan);
        Some(plan)
    }
}

/// Returns the plans of all items of a document as one.
///
/// # Errors
/// As [`Planner::new`].
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn plan(document: &Value, only: Option<&ShortStr>) -> Result<Plan> {
    let (text, mut whole) = (document.to_string(), Plan::default());
    let text = Text::new(text.as_bytes()).map_err(|why| refused("definitions", &why.to_string()))?;
    for plan in Planner::new(text, only)? {
        whole.steps.extend(plan.steps);
        whole.refused.extend(plan.refused);
        whole.warnings.extend(plan.warnings);
    }
    Ok(whole)
}

fn refused(item: &str, reason: &str) -> Refused {
    Refused { item: item.to_owned(), reason: reason.to_owned() }
}

/// Returns whether that version of RabbitMQ (3.0 to 3.5) had MD5 hashes only, and did not name their algorithm.
fn had_only_md5(version: &str) -> bool {
    let mut numbers = version.split('.').map(str::parse::<u32>);
    matches!((numbers.next(), numbers.next()), (Some(Ok(3)), Some(Ok(0..=5))))
}
