//! Passes each call to its handler.

use queue::Command;

use super::{
    Protocol, Response,
    caller::Caller,
    consuming,
    declaring::Step,
    look_up,
    order::Session,
    request::{Call, RequestKind},
    shared::Context,
};
use crate::failure::Failure;

impl Session {
    /// Acts on a call, or begins the operation that does.
    pub(crate) fn dispatch(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        call: Call,
    ) -> Result<(), Failure> {
        let Session { endpoint, consuming, declaring, .. } = self;
        let step = match call {
            Call::DeclareExchange(declare) => return declaring.exchange_declare(cx, endpoint, caller, declare),
            Call::DeleteExchange(delete) => return declaring.exchange_delete(cx, endpoint, caller, &delete),
            Call::DeclareQueue(declare) => return declaring.queue_declare(cx, endpoint, caller, declare),
            Call::DeleteQueue(delete) => return declaring.queue_delete(cx, endpoint, caller, &delete),
            Call::Bind(binding) => {
                let prepared = declaring.prepare_bind(cx, binding)?;
                return declaring.carry_out(cx, endpoint, caller, prepared);
            }
            Call::Unbind(binding) => {
                let prepared = declaring.prepare_unbind(cx, binding)?;
                return declaring.carry_out(cx, endpoint, caller, prepared);
            }
            Call::Purge(purge) => Some(consuming::purge(cx, &declaring.last_queue, &purge)?),
            Call::Get(get) => Some(consuming::get(cx, endpoint, &declaring.last_queue, &get)?),
            Call::Subscribe(consume) => Some(consuming.consume(cx, endpoint, &declaring.last_queue, consume)?),
            Call::Cancel(cancel) => consuming.cancel(cx, endpoint, cancel),
            Call::SetPrefetch(prefetch) => {
                consuming.set_prefetch(cx, endpoint, prefetch);
                None
            }
            Call::CheckExchange(name) => return look_up::check_exchange(cx, endpoint, &name),
            Call::FindQueue(find) => return look_up::find_queue(cx, endpoint, &find),
            Call::ListBindings(binding) => return look_up::list_bindings(cx, endpoint, &binding),
            Call::Browse(browse) => Some(consuming::browse(cx, browse)?),
            Call::Annotate(annotate) => consuming.annotate(cx, endpoint, annotate),
            Call::Locate(held) => Some(consuming.locate(cx.shared, held)?),
            Call::State(call) => return self.state_call(cx, caller, call, false),
            Call::Barrier => {
                endpoint.hurry_acks(cx.shared);
                endpoint.send(cx, Response::Done(RequestKind::Barrier));
                None
            }
            Call::Commit => {
                self.commit(cx, caller);
                return Ok(());
            }
            Call::Rollback => {
                self.roll_back(cx);
                return Ok(());
            }
        };
        if let Some(step) = step {
            if let Step::Attach { place, consume, .. } = &step
                && consume.takes_over
            {
                endpoint.chunk(cx.shared, place.group).push(Command::Evict { queue: place.queue });
            }
            let lease = step.lease();
            declaring.begin(cx, endpoint, caller, step);
            // In one entry with the consumer's start, so that the messages of evicted consumers come first.
            lease.into_iter().for_each(|(group, lease)| _ = endpoint.chunk(cx.shared, group).push(lease));
        }
        Ok(())
    }
}
