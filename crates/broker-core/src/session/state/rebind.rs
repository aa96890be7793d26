//! Changes the bindings of many subscriptions in one commit.

use auth::{Access, Kind};
use identity::Question;
use metadata::{Command, Measure};

use crate::{
    Client, Failure,
    session::{
        Protocol, Response,
        caller::Caller,
        declaring::{Prepared, Step, There},
        order::Session,
        request::{Destination, Rebinding, StateResponse},
        shared::Context,
    },
};

impl Session {
    pub(super) fn rebind(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        changes: &[Rebinding],
    ) -> Result<(), Failure> {
        ask_together(&mut cx.shared.client, changes)?;
        // Under a rate each binding waits for its turn, or other clients would wait for the whole batch.
        let has_rate = cx.shared.client.has_rate(Measure::DeclareRate);
        let mut commands = Vec::new();
        let mut are_made = Vec::new();
        for change in changes {
            let may_join = !(has_rate && change.new.is_some());
            let checked = if may_join { self.commands_of(cx, change) } else { None };
            are_made.push(checked.is_some());
            commands.extend(checked.into_iter().flatten());
        }
        let answer = Some(Response::State(StateResponse::Rebound(are_made)));
        if commands.is_empty() {
            self.declaring.finish(cx, &self.endpoint, caller, answer);
        } else {
            self.declaring.propose(cx, &self.endpoint, caller, Command::Rebind(commands), Step::Change { answer });
        }
        Ok(())
    }

    /// Returns `None` if the change is refused, or takes more than a commit.
    fn commands_of(&self, cx: &mut Context<'_, impl Protocol>, change: &Rebinding) -> Option<Vec<Command>> {
        let bind = change.new.clone().map(|new| self.declaring.prepare_bind(cx, new)).transpose().ok()?;
        let unbind = change.old.clone().map(|old| self.declaring.prepare_unbind(cx, old)).transpose().ok()?;
        let mut commands = Vec::new();
        for prepared in bind.into_iter().chain(unbind) {
            if prepared.brings_history(cx) {
                return None;
            }
            if let Prepared::Change { command, there: There::Nothing, .. } = prepared {
                commands.push(*command);
            }
        }
        Some(commands)
    }
}

/// Fails if a login back end has to be asked, which then gets all questions at once.
fn ask_together(client: &mut Client, changes: &[Rebinding]) -> Result<(), Failure> {
    if client.external.is_none() {
        return Ok(());
    }
    let mut questions = Vec::new();
    for binding in changes.iter().flat_map(|change| &change.new) {
        if let Destination::Queue(queue) = &binding.destination {
            questions.push(Question::resource(Access::Write, Kind::Queue, queue));
        }
        questions.push(Question::resource(Access::Read, Kind::Exchange, &binding.source));
        questions.push(Question::Topic(Access::Read, binding.source.clone(), binding.routing_key.clone()));
    }
    let checked = client.check_all(&questions);
    if client.has_unanswered() { checked } else { Ok(()) }
}
