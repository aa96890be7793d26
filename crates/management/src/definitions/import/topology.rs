//! Reads the exchanges, queues and bindings of a document.

use metadata::{Bind, Command, ConnectionId, DeclareExchange, Target};
use types::ShortStr;

use super::{
    Plan, Planned, QueueDefinition, Step,
    item::{Item, Result},
};
use crate::definitions::lenient;

pub(super) fn exchange(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let (vhost, name) = (item.vhost()?, item.name_or_empty("name")?);
    if name.is_empty() {
        plan.warn(&item.what, "it was skipped: 'name' is empty, and the default exchange cannot be declared");
        return Ok(());
    }
    // Every vhost has the predeclared exchanges already.
    if is_reserved(&name) {
        return Ok(());
    }
    let what = format!("exchange '{name}' in vhost '{vhost}'");
    let declare = DeclareExchange {
        vhost,
        name,
        kind: item.short("type", item.text("type")?.unwrap_or("direct"))?,
        durable: item.flag("durable")?.unwrap_or(true),
        auto_delete: item.flag("auto_delete")?.unwrap_or(false),
        internal: item.flag("internal")?.unwrap_or(false),
        arguments: item.table("arguments")?,
        history: None,
    };
    plan.change(what, Command::DeclareExchange(declare));
    Ok(())
}

pub(super) fn queue(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let definition = QueueDefinition {
        vhost: item.vhost()?,
        name: item.name("name")?,
        durable: item.flag("durable")?.unwrap_or(true),
        auto_delete: item.flag("auto_delete")?.unwrap_or(false),
        arguments: lenient::settings(item.table("arguments")?),
    };
    if is_reserved(&definition.name) {
        plan.generated.queues += 1;
        plan.generated.example.get_or_insert(definition.name);
        return Ok(());
    }
    let what = format!("queue '{}' in vhost '{}'", definition.name, definition.vhost);
    plan.steps.push(Planned { what, step: Step::Queue(definition) });
    Ok(())
}

pub(super) fn binding(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let (vhost, source, destination) = (item.vhost()?, item.name_or_empty("source")?, item.name("destination")?);
    let kind = item.text("destination_type")?.unwrap_or("queue");
    let what = format!("binding from '{source}' to {kind} '{destination}' in vhost '{vhost}'");
    let routing_key = item.short("routing_key", item.text("routing_key")?.unwrap_or_default())?;
    if source.is_empty() {
        // The default exchange implicitly binds each queue by its name.
        if routing_key != destination {
            plan.warn(&what, "it was skipped: 'source' is empty, and the default exchange cannot have bindings");
        }
        return Ok(());
    }
    let destination = match kind {
        "queue" if is_reserved(&destination) => {
            plan.generated.bindings += 1;
            plan.generated.example.get_or_insert(destination);
            return Ok(());
        }
        "queue" => Target::Queue(destination),
        "exchange" => Target::Exchange(destination),
        other => return Err(item.error(format!("unknown destination type '{other}'"))),
    };
    let arguments = item.table("arguments")?;
    let bind = Bind { vhost, source, destination, routing_key, arguments, connection: ConnectionId::default() };
    plan.change(what, Command::Bind(bind));
    Ok(())
}

fn is_reserved(name: &ShortStr) -> bool {
    name.as_bytes().starts_with(b"amq.")
}
