//! Keeps a queue from expiring in one cluster while its clients are in the other.

use std::collections::BTreeSet;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    Migration,
    copied::{self, digest, record_prefix},
    definitions::Name,
    documents::{Definitions, GlobalParameter, Parameter, Queue, read},
    in_parallel,
};
use crate::client::part;

/// The component of the parameters that each keep one queue of this cluster from expiring.
pub(super) const HOLD: &str = "expiry-hold";
/// The part of a record's name that tells it from the other records.
const RECORD: &str = "expired.";
/// A parameter has at most 64 KiB, and a name at most 1,530 bytes in JSON.
const NAMES_PER_PARAMETER: usize = 40;

/// The virtual hosts in which a policy of either cluster sets `expires`.
pub(super) struct Expiring(BTreeSet<String>);

/// The value of a global parameter with queues that may have expired.
#[derive(Serialize, Deserialize)]
struct Record {
    vhost: String,
    expired: Vec<String>,
}

impl Expiring {
    pub(super) fn of(definitions: [&Definitions; 2]) -> Self {
        let policies = definitions.iter().flat_map(|one| one.policies.iter().chain(&one.operator_policies));
        Expiring(
            policies.filter(|one| one.rule.definition.contains_key("expires")).map(|one| one.vhost.clone()).collect(),
        )
    }

    pub(super) fn includes(&self, queue: &Queue) -> bool {
        queue.has_argument("x-expires") || self.0.contains(&queue.vhost)
    }

    /// Returns the parameters for those of these queues that may expire, and have none in this cluster yet.
    pub(super) fn holds(&self, queues: &[Queue], new: &Definitions) -> Vec<Parameter> {
        let held: BTreeSet<_> = new.parameters.iter().filter(|one| one.component == HOLD).map(Parameter::key).collect();
        let hold = |queue: &Queue| Parameter::new(&queue.vhost, HOLD, &queue.name, json!({}));
        queues.iter().filter(|queue| self.includes(queue) && !held.contains(&queue.key())).map(hold).collect()
    }
}

impl Migration<'_> {
    /// Records queues that may have expired in the source. `finish` reports them, and deletes the record with the others.
    pub(super) fn record_expired(&self, queues: &BTreeSet<Name>) -> Result<()> {
        if !queues.is_empty() {
            self.new.post_for("definitions", &json!({"global_parameters": expiry_records(queues)}))?;
        }
        Ok(())
    }

    pub(super) fn expired(&self, new: &Definitions) -> Result<BTreeSet<Name>> {
        let mut queues = recorded_expiries(new)?;
        queues.retain(|(vhost, _)| self.includes(vhost));
        Ok(queues)
    }

    /// Removes the holds. Each queue's time to expire starts then.
    pub(super) fn release_holds(&self, new: &Definitions) -> Result<()> {
        let holds = new.parameters.iter().filter(|one| one.component == HOLD && self.includes(&one.vhost));
        let holds: Vec<_> = holds.map(Parameter::key).collect();
        in_parallel(&holds, |(vhost, queue)| self.delete(&format!("parameters/{HOLD}/{}/{}", part(vhost), part(queue))))
    }
}

fn expiry_records(queues: &BTreeSet<Name>) -> Vec<GlobalParameter> {
    let record = |queues: &[&Name]| {
        let vhost = &queues[0].0;
        let value =
            json!(Record { vhost: vhost.clone(), expired: queues.iter().map(|(_, queue)| queue.clone()).collect() });
        GlobalParameter::new(format!("{}{RECORD}{}", record_prefix(Some(vhost)), digest(&value.to_string())), value)
    };
    let queues = Vec::from_iter(queues);
    let by_vhost = queues.chunk_by(|one, next| one.0 == next.0);
    by_vhost.flat_map(|queues| queues.chunks(NAMES_PER_PARAMETER)).map(record).collect()
}

fn recorded_expiries(new: &Definitions) -> Result<BTreeSet<Name>> {
    let mut queues = BTreeSet::new();
    for parameter in
        new.global_parameters.iter().filter(|one| copied::is_record(&one.name) && one.name.contains(RECORD))
    {
        let Record { vhost, expired } = read(&format!("global parameter '{}'", parameter.name), &parameter.value)?;
        queues.extend(expired.into_iter().map(|queue| (vhost.clone(), queue)));
    }
    Ok(queues)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_queues_are_read_back_from_parameters_that_fit() {
        let queue = |number: u32| (format!("v{}", number % 2), format!("{number:\u{1}>255}"));
        let queues: BTreeSet<Name> = (0..100).map(queue).collect();
        let records = expiry_records(&queues);
        assert!(records.iter().all(|record| record.value.to_string().len() < 64 * 1024));
        assert_eq!(
            recorded_expiries(&Definitions { global_parameters: records, ..Definitions::default() }).unwrap(),
            queues
        );
    }
}
