//! Derives the cluster's links from its parameters and policies.

use std::{collections::BTreeMap, sync::Arc};

use metadata::{AppliedPolicies, Machine};
use patterns::Expression;
use serde_json::Value;
use types::{GroupId, QueueId, ShortStr};

use crate::{
    Component, Kind, LinkId,
    definition::{
        shovel,
        upstream::{self, Member, Upstream},
    },
    spec::{Spec, Target},
    store::{Definition, Start, stable_hash},
};

/// The keys of policies that choose upstreams.
const ONE: &str = "federation-upstream";
const SET: &str = "federation-upstream-set";
const PATTERN: &str = "federation-upstream-pattern";

/// A link that is defined. It restarts when any of this changes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Planned {
    pub(crate) definition: Definition,
    pub(crate) start: Option<Start>,
    /// The link, or the reason why it cannot run.
    pub(crate) spec: Result<Arc<Spec>, String>,
    /// The queue for whose consumers it waits. It runs on that queue's leader.
    pub(crate) demand: Option<(GroupId, QueueId)>,
    /// Chooses the group on whose leader any other link runs.
    pub(crate) hash: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) links: BTreeMap<LinkId, Planned>,
    /// Set if more links are defined than may run.
    pub(crate) is_truncated: bool,
}

/// An upstream as a policy has chosen it.
struct Chosen {
    definition: Definition,
    start: Option<Start>,
    upstream: Result<Upstream, String>,
    member: Member,
}

struct Planner<'a> {
    machine: &'a Machine,
    count_max: usize,
    plan: Plan,
}

impl Plan {
    pub(crate) fn of(machine: &Machine, count_max: usize) -> Self {
        let mut planner = Planner { machine, count_max, plan: Plan::default() };
        planner.plan.is_truncated = planner.add_all().is_none();
        planner.plan
    }
}

/// Its methods return `None` when the plan is full.
impl Planner<'_> {
    fn add_all(&mut self) -> Option<()> {
        let mut upstreams: BTreeMap<&ShortStr, Vec<&ShortStr>> = BTreeMap::new();
        for parameter in self.machine.parameters() {
            match Component::parse(parameter.component.as_bytes()) {
                Some(component @ Component::Shovel) => {
                    let definition =
                        Definition { vhost: parameter.vhost.clone(), component, name: parameter.name.clone() };
                    let (vhost, name) = (definition.vhost.to_string(), definition.name.to_string());
                    let spec = shovel::read(&name, &parsed(parameter.value)).map(|(spec, _)| spec);
                    let id =
                        LinkId { vhost, kind: Kind::Shovel, name, upstream: String::new(), variant: String::new() };
                    self.add(id, definition.start_record(self.machine), definition, spec)?;
                }
                Some(Component::Upstream) => upstreams.entry(parameter.vhost).or_default().push(parameter.name),
                Some(Component::UpstreamSet) | None => {}
            }
        }
        upstreams.into_iter().try_for_each(|(vhost, names)| self.add_federation(vhost, &names))
    }

    fn add_federation(&mut self, vhost: &ShortStr, upstreams: &[&ShortStr]) -> Option<()> {
        let (machine, mut chosen) = (self.machine, BTreeMap::new());
        let mut add =
            |kind: Kind, name: &ShortStr, policies: Option<&AppliedPolicies>, link: &dyn Fn(&Upstream) -> Spec| {
                let read = |key| Some((key, policies?.value(key)?.as_str()?.to_owned()));
                let Some(choice) = [ONE, SET, PATTERN].into_iter().find_map(read) else { return Some(()) };
                for one in chosen
                    .entry(choice)
                    .or_insert_with_key(|(key, value)| choose(machine, vhost, upstreams, key, value))
                {
                    let variant =
                        one.member.overrides.get(kind.name()).and_then(Value::as_str).unwrap_or_default().to_owned();
                    let upstream = one.member.upstream.to_string();
                    let id = LinkId { vhost: vhost.to_string(), kind, name: name.to_string(), upstream, variant };
                    self.add(
                        id,
                        one.start.clone(),
                        one.definition.clone(),
                        one.upstream.as_ref().map(link).map_err(String::clone),
                    )?;
                }
                Some(())
            };
        for exchange in machine.exchanges(vhost.as_bytes()).filter(|exchange| !exchange.internal) {
            add(Kind::Exchange, &exchange.name, machine.applied_to_exchange(exchange), &|from| {
                from.for_exchange(exchange)
            })?;
        }
        for queue in machine.queues_in_vhost(vhost.as_bytes()) {
            if queue.owner.is_none() && !queue.is_stream() && queue.arguments.get("x-internal-purpose").is_none() {
                add(Kind::Queue, &queue.name, machine.applied_to_queue(queue), &|from| from.for_queue(queue))?;
            }
        }
        Some(())
    }

    fn add(
        &mut self,
        id: LinkId,
        start: Option<Start>,
        definition: Definition,
        spec: Result<Spec, String>,
    ) -> Option<()> {
        // Counted down, since a set that repeats an upstream adds no links but costs time.
        self.count_max = self.count_max.checked_sub(1)?;
        let spec = spec.and_then(|spec| match (spec.privileged_setting(), &start) {
            (Some(setting), Some(start)) if !start.owner.is_administrator(self.machine) => {
                Err(format!("an administrator has to start a link that has {setting}"))
            }
            _ => Ok(Arc::new(spec)),
        });
        let demand = spec.as_ref().ok().filter(|spec| spec.is_on_demand).and_then(|spec| {
            let Target::Queue { queue, .. } = &spec.target else { return None };
            let queue = self.machine.queue(spec.to.local_vhost()?.as_bytes(), queue.name.as_bytes())?;
            Some((queue.address(), queue.id))
        });
        let hash = stable_hash(&id);
        self.plan.links.insert(id, Planned { definition, start, spec, demand, hash });
        Some(())
    }
}

/// Returns the upstreams that a key of a policy chooses.
fn choose(machine: &Machine, vhost: &ShortStr, upstreams: &[&ShortStr], key: &str, value: &str) -> Vec<Chosen> {
    let those = |is_chosen: &dyn Fn(&ShortStr) -> bool| -> Vec<Member> {
        let names = upstreams.iter().copied().filter(|name| is_chosen(name));
        names.map(|name| Member { upstream: name.clone(), ..Member::default() }).collect()
    };
    let members = match (key, value) {
        (ONE, _) => Some(those(&|name| name == value)),
        (SET, "all") => Some(those(&|_| true)),
        (SET, _) => {
            let set = machine.parameter(vhost.as_bytes(), SET.as_bytes(), value.as_bytes());
            set.and_then(|set| upstream::read_set(value, &parsed(set)).ok())
        }
        _ => Expression::new(value).ok().map(|pattern| those(&|name| pattern.matches(name.as_bytes()))),
    };
    let read = |member: Member| {
        let definition =
            Definition { vhost: vhost.clone(), component: Component::Upstream, name: member.upstream.clone() };
        let mut value = parsed(definition.value(machine)?);
        if let Value::Object(fields) = &mut value {
            fields.extend(member.overrides.clone());
        }
        let upstream = Upstream::read(&definition.name.to_string(), &value).map(|(upstream, _)| upstream);
        Some(Chosen { start: definition.start_record(machine), definition, upstream, member })
    };
    members.into_iter().flatten().filter_map(read).collect()
}

fn parsed(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_default()
}
