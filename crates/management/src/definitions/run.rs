//! Carries out an import, and reports on each item.

use std::mem;

use auth::Credentials;
use broker_core::{AdminError, Broker, NewQueue, Placements};
use futures_util::future::join_all;
use links::{Component, store::Definition};
use metadata::{Change, Command, Machine, PutUser, Reply};
use serde::Serialize;
use serde_json::Value;
use types::ShortStr;

use super::{
    Planned, QueueDefinition, Step, batch::Batch, document::Text, import::Planner, link_mode::LinkMode, read_text,
    withheld::Withheld,
};

/// AMQP's reply code for something that does not exist.
const NOT_FOUND: u16 = 404;
/// Most refused items that the text of an error names.
const REFUSED_SHOWN_MAX: usize = 20;
/// Most refused items, and most warnings, that are kept of one document. Nobody reads more of them one by one.
const KEPT_MAX: usize = 1000;

const WITHHELD: &str =
    "topic permissions that may narrow them are refused, misspelled or without a vhost: correct those first";

const GUEST: &str = "guest";
const GUEST_CREATED: &str = "user 'guest' did not exist and was created with the password, tags and permissions in the \
                             definitions. To remove it: quorate ctl users delete guest";
const RENAMED: &str = "the definitions set 'cluster_name', which replaces the cluster's name in the management UI, the API and \
                       the labels of metrics. To show cluster.name again: quorate ctl parameters clear-global cluster_name";

/// An item of a document that was not imported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[error("{item}: {reason}")]
pub struct Refused {
    /// What the item is (`queue 'q' in vhost '/'`), or where it stands in the document (`queues[3]`).
    pub item: String,
    /// What is wrong with the item.
    pub reason: String,
}

/// The result of an import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Imported {
    /// Number of changes that were made, or were not needed since everything was as the document says.
    pub items: usize,
    /// Names of the vhosts that the import created.
    pub new_vhosts: Vec<ShortStr>,
    /// The items that were not imported, up to a thousand.
    pub refused: Vec<Refused>,
    /// In words: changes that are easily overlooked, imported settings that have no effect, items that were left out on
    /// purpose, and things that existed and were not changed. Up to a thousand.
    pub warnings: Vec<String>,
    /// Number of refused items beyond those that are listed.
    pub more_refused: usize,
    /// Number of warnings beyond those that are listed.
    pub more_warnings: usize,
}

/// The reason why definitions were not imported, or not completely.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// The document is not an object, and nothing was imported; or some of its items were refused, and the others are
    /// imported.
    #[error("{0}")]
    Refused(String),
    /// No majority answered at the item that the text names; the items before it are imported, and some after it may be.
    #[error("{0}")]
    Unavailable(String),
}

impl Imported {
    /// Returns the number of items that were not imported.
    pub fn refused_count(&self) -> usize {
        self.refused.len() + self.more_refused
    }

    /// Adds refused items and warnings, of which only the first are kept.
    fn note(&mut self, refused: Vec<Refused>, warnings: Vec<String>) {
        self.more_refused += keep_first(&mut self.refused, refused);
        self.more_warnings += keep_first(&mut self.warnings, warnings);
    }

    /// Logs the refused items, the warnings and the totals. `from` says where the document came from.
    pub fn log(&self, from: &str) {
        for warning in &self.warnings {
            tracing::warn!(from, warning, "warning about a definition");
        }
        for Refused { item, reason } in &self.refused {
            tracing::warn!(from, item, reason, "definition refused");
        }
        let (items, refused, warnings) = (self.items, self.refused_count(), self.warnings.len() + self.more_warnings);
        tracing::info!(from, items, refused, warnings, "definitions imported");
    }

    /// Logs the one warning that a later pass over the same document does not repeat.
    pub(super) fn log_created_guest(&self, from: &str) {
        if self.warnings.iter().any(|warning| warning == GUEST_CREATED) {
            tracing::warn!(from, warning = GUEST_CREATED, "warning about a definition");
        }
    }

    /// Returns the number of items, if none was refused.
    ///
    /// # Errors
    /// The refused items in one text, which names only the first of many.
    pub fn whole(&self) -> Result<usize, ImportError> {
        if self.refused.is_empty() {
            return Ok(self.items);
        }
        let shown: Vec<String> = self.refused.iter().take(REFUSED_SHOWN_MAX).map(ToString::to_string).collect();
        let rest = match self.refused_count() - shown.len() {
            0 => String::new(),
            more => format!("; and {more} more"),
        };
        Err(ImportError::Refused(format!("{}{rest}", shown.join("; "))))
    }
}

/// Checks a document of a whole cluster without importing it.
///
/// # Errors
/// The first item that cannot be understood, and why.
pub fn check(document: &Value) -> Result<(), String> {
    check_text(read_text(document.to_string().as_bytes())?)
}

/// Checks the text of a document as [`check`] does.
pub(super) fn check_text(document: Text<'_>) -> Result<(), String> {
    let plans = Planner::new(document, None).map_err(|error| error.to_string())?;
    plans.flat_map(|plan| plan.refused).next().map_or(Ok(()), |refused| Err(refused.to_string()))
}

/// Imports definitions, and returns the number of items. Exchanges and queues that exist already stay as they are. With
/// `vhost`, the document is that of a single vhost, and everything goes into this one.
///
/// # Errors
/// When an item was refused or no majority answered; the text names the items.
pub async fn import(broker: &Broker, document: &Value, vhost: Option<&ShortStr>) -> Result<usize, ImportError> {
    import_items(broker, document, vhost).await?.whole()
}

/// Imports definitions as [`import`] does, and returns what became of the items. A refused item does not stop the
/// others.
///
/// # Errors
/// When the document is not an object, or no majority answers.
pub async fn import_items(
    broker: &Broker,
    document: &Value,
    vhost: Option<&ShortStr>,
) -> Result<Imported, ImportError> {
    let text = document.to_string();
    import_text(broker, read_text(text.as_bytes()).map_err(ImportError::Refused)?, vhost, LinkMode::default()).await
}

/// Imports the text of a document as [`import_items`] does. Only one batch of items at a time is parsed.
pub(crate) async fn import_text(
    broker: &Broker,
    document: Text<'_>,
    vhost: Option<&ShortStr>,
    links: LinkMode,
) -> Result<Imported, ImportError> {
    run(broker, document, vhost, Mode::Import(links), (Pass::All, &mut Withheld::default())).await
}

/// Imports a part of one of several documents that are imported together.
pub(super) async fn import_pass(
    broker: &Broker,
    document: Text<'_>,
    pass: (Pass, &mut Withheld),
) -> Result<Imported, ImportError> {
    run(broker, document, None, Mode::Import(LinkMode::default()), pass).await
}

/// The steps of a document that are carried out. Each pass over several documents needs the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pass {
    VhostsAndUsers,
    TopicPermissions,
    All,
}

impl Pass {
    fn has(self, step: &Step) -> bool {
        let command = if let Step::Change(command) = step { Some(&**command) } else { None };
        match self {
            Pass::VhostsAndUsers => {
                matches!(step, Step::User(..)) || matches!(command, Some(Command::PutVhost(_) | Command::PutUser(_)))
            }
            Pass::TopicPermissions => matches!(command, Some(Command::SetTopicPermissions(_))),
            Pass::All => true,
        }
    }
}

/// Returns what an import would refuse and warn about, and changes nothing.
pub(crate) async fn preview(broker: &Broker, document: Text<'_>) -> Result<Imported, ImportError> {
    let copy = Box::new(broker.read_metadata().clone());
    run(broker, document, None, Mode::Preview(copy), (Pass::All, &mut Withheld::default())).await
}

enum Mode {
    Import(LinkMode),
    /// Applies the steps to this copy of the metadata.
    Preview(Box<Machine>),
}

impl Mode {
    fn has_user(&self, broker: &Broker, user: &ShortStr) -> bool {
        match self {
            Mode::Import(_) => broker.read_metadata().user(user.as_bytes()).is_some(),
            Mode::Preview(machine) => machine.user(user.as_bytes()).is_some(),
        }
    }
}

async fn run(
    broker: &Broker,
    document: Text<'_>,
    vhost: Option<&ShortStr>,
    mut mode: Mode,
    (pass, withheld): (Pass, &mut Withheld),
) -> Result<Imported, ImportError> {
    let plans = Planner::new(document, vhost).map_err(|error| ImportError::Refused(error.to_string()))?;
    // What is wrong with the document is listed before what the cluster has refused.
    let (mut read, mut done) = (Imported::default(), Imported::default());
    let (mut batch, mut notices) = (Batch::default(), Vec::new());
    for plan in plans {
        read.note(plan.refused, plan.warnings);
        withheld.add(plan.withheld);
        for planned in plan.steps.into_iter().filter(|planned| pass.has(&planned.step)) {
            if !batch.admits(&planned) || is_withheld(&planned.step, withheld) {
                carry_out(broker, batch.take(), &mut mode, withheld, (&mut done, &mut notices)).await?;
            }
            // The batch may have withheld it just now.
            if is_withheld(&planned.step, withheld) {
                done.note(vec![Refused { item: planned.what, reason: WITHHELD.to_owned() }], Vec::new());
            } else {
                batch.push(planned, plan.text_bytes);
            }
        }
        // Items that are refused or change nothing never wait, and there may be millions.
        tokio::task::coop::consume_budget().await;
    }
    carry_out(broker, batch.take(), &mut mode, withheld, (&mut done, &mut notices)).await?;
    read.note(done.refused, done.warnings);
    // They come first, since an answer shows only the first few warnings.
    let others = mem::replace(&mut read.warnings, notices.into_iter().map(str::to_owned).collect());
    read.note(Vec::new(), others);
    Ok(Imported {
        items: done.items,
        new_vhosts: done.new_vhosts,
        more_refused: read.more_refused + done.more_refused,
        more_warnings: read.more_warnings + done.more_warnings,
        ..read
    })
}

fn is_withheld(step: &Step, withheld: &Withheld) -> bool {
    matches!(step, Step::Change(command) if matches!(&**command, Command::SetPermissions(set) if withheld.has(set)))
}

/// Carries out the steps of a batch side by side, and notes their outcomes in order.
async fn carry_out(
    broker: &Broker,
    batch: Vec<Planned>,
    mode: &mut Mode,
    withheld: &mut Withheld,
    (imported, notices): (&mut Imported, &mut Vec<&'static str>),
) -> Result<(), ImportError> {
    let (items, steps): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|Planned { what, step }| ((what, Subject::of(&step)), step)).unzip();
    let outcomes = match mode {
        Mode::Preview(machine) => steps.into_iter().map(|step| Ok((try_on(machine, broker, step)?, None))).collect(),
        Mode::Import(links) => {
            let placements = Placements::default();
            join_all(steps.into_iter().map(|step| apply(broker, step, *links, &placements))).await
        }
    };
    for (item, outcome) in items.into_iter().zip(outcomes) {
        let notice = note_outcome(broker, item, outcome, mode, withheld, imported)?;
        notices.extend(notice.filter(|notice| !notices.contains(notice)));
    }
    Ok(())
}

/// Returns a notice if the step made a change that is easily overlooked.
fn note_outcome(
    broker: &Broker,
    (what, subject): (String, Subject),
    outcome: Result<(Reply, Option<String>), AdminError>,
    mode: &Mode,
    withheld: &mut Withheld,
    imported: &mut Imported,
) -> Result<Option<&'static str>, ImportError> {
    match (outcome, subject) {
        (Ok((reply, why)), subject) => {
            imported.note(Vec::new(), why.iter().map(|why| format!("{what}: it is not started: {why}")).collect());
            imported.items += 1;
            match (reply, subject) {
                (Reply::Done(Change::Created), Subject::Vhost(name)) => imported.new_vhosts.push(name),
                (Reply::Done(Change::Created), Subject::Guest) => return Ok(Some(GUEST_CREATED)),
                (Reply::Done(Change::Created | Change::Updated), Subject::ClusterName) => return Ok(Some(RENAMED)),
                _ => {}
            }
        }
        (Err(error @ (AdminError::Unavailable | AdminError::NoMajority | AdminError::Unrepaired)), _) => {
            return Err(ImportError::Unavailable(format!("{what}: {error}")));
        }
        (Err(AdminError::Refused { text, .. }), Subject::TopicPermissions(user)) => {
            withheld.is_everybody |= !mode.has_user(broker, &user);
            withheld.users.insert((user, None));
            imported.note(vec![Refused { item: what, reason: text }], Vec::new());
        }
        (Err(AdminError::Refused { code, text }), subject) => match subject.excuse(broker, code) {
            Some(excuse) => imported.note(Vec::new(), vec![format!("{what}: {excuse}: {text}")]),
            None => imported.note(vec![Refused { item: what, reason: text }], Vec::new()),
        },
    }
    Ok(None)
}

/// Returns the reply to a step, and for a link the reason why it could not be started.
async fn apply(
    broker: &Broker,
    step: Step,
    links: LinkMode,
    placements: &Placements,
) -> Result<(Reply, Option<String>), AdminError> {
    let reply = match step {
        Step::Change(command) => {
            if let Command::PutParameter(put) = &*command
                && let Some(component) = Component::parse(put.component.as_bytes())
            {
                let definition = Definition { vhost: put.vhost.clone(), component, name: put.name.clone() };
                return links.put(broker, &definition, &put.value).await;
            }
            broker.change(*command).await?
        }
        Step::User(Credentials { user, password }, tags) => {
            let password = broker.hash_password(&user, &password).await;
            broker.change(Command::PutUser(PutUser { user, password, tags })).await?
        }
        Step::Queue(queue) => {
            broker.import_queue(new_queue(queue), placements).await.map(|_| Reply::Done(Change::Updated))?
        }
    };
    Ok((reply, None))
}

fn try_on(machine: &mut Machine, broker: &Broker, step: Step) -> Result<Reply, AdminError> {
    let command = match step {
        Step::Change(command) => *command,
        Step::User(Credentials { user, .. }, tags) => Command::PutUser(PutUser { user, password: None, tags }),
        Step::Queue(queue) => Command::DeclareQueue(broker.queue_declaration(new_queue(queue))),
    };
    let reply = machine
        .refusal_now(&command)
        .map_or_else(|| machine.apply(&command, replication::clock::now()).0, Reply::Refused);
    match reply {
        Reply::Refused(refusal) => Err(AdminError::Refused { code: refusal.reply_code(), text: refusal.reply_text() }),
        // Nothing was changed, so there is nothing to give notice of.
        _ => Ok(Reply::Done(Change::Unchanged)),
    }
}

fn new_queue(QueueDefinition { vhost, name, durable, auto_delete, arguments }: QueueDefinition) -> NewQueue {
    NewQueue { vhost, name, durable, auto_delete, arguments }
}

/// Appends to `kept` up to its limit, and returns how many are left out.
fn keep_first<T>(kept: &mut Vec<T>, more: Vec<T>) -> usize {
    let room = KEPT_MAX - kept.len();
    let left_out = more.len().saturating_sub(room);
    kept.extend(more.into_iter().take(room));
    left_out
}

/// The thing that a step is about, for the kinds of which more must be known than whether the step succeeded.
enum Subject {
    TopicPermissions(ShortStr),
    Vhost(ShortStr),
    Exchange(ShortStr, ShortStr),
    Queue(ShortStr, ShortStr),
    Binding,
    /// The default user, which most exports contain and most operators have deleted.
    Guest,
    ClusterName,
    Other,
}

impl Subject {
    fn of(step: &Step) -> Self {
        match step {
            Step::Queue(queue) => Subject::Queue(queue.vhost.clone(), queue.name.clone()),
            Step::Change(command) => match &**command {
                Command::PutVhost(c) => Subject::Vhost(c.vhost.clone()),
                Command::DeclareExchange(c) => Subject::Exchange(c.vhost.clone(), c.name.clone()),
                Command::Bind(_) => Subject::Binding,
                Command::SetTopicPermissions(c) => Subject::TopicPermissions(c.user.clone()),
                Command::PutUser(c) if c.user == GUEST => Subject::Guest,
                Command::PutGlobalParameter(c) if c.name == Machine::CLUSTER_NAME => Subject::ClusterName,
                _ => Subject::Other,
            },
            Step::User(credentials, _) if credentials.user == GUEST => Subject::Guest,
            Step::User(..) => Subject::Other,
        }
    }

    /// Returns why a refusal is not an error, as in RabbitMQ; `None` when it is one.
    fn excuse(&self, broker: &Broker, code: u16) -> Option<&'static str> {
        let machine = broker.read_metadata();
        let is_there = match self {
            // It may have messages, and clients may declare it as it is now.
            Subject::Exchange(vhost, name) => machine.exchange(vhost.as_bytes(), name.as_bytes()).is_some(),
            Subject::Queue(vhost, name) => machine.queue(vhost.as_bytes(), name.as_bytes()).is_some(),
            // RabbitMQ exports the bindings of exclusive queues, but not these queues.
            Subject::Binding => return (code == NOT_FOUND).then_some("it was skipped"),
            Subject::Vhost(_)
            | Subject::TopicPermissions(_)
            | Subject::Guest
            | Subject::ClusterName
            | Subject::Other => false,
        };
        is_there.then_some("it exists already and was not changed")
    }
}
