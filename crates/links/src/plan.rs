//! Derives the cluster's links from its parameters and policies.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use metadata::{AppliedPolicies, Machine, ParameterRef};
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

/// How many links beyond `links.count_max` are looked at in a virtual host, to find those that run already.
const EXTRA_STEPS: usize = 50_000;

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
    /// Set for a shovel.
    parsed: Option<Arc<ParsedShovel>>,
}

/// A shovel's stored texts with their meaning. Planning holds the metadata's lock, so it parses only what has changed.
#[derive(Debug, PartialEq)]
struct ParsedShovel {
    value: String,
    start_text: Option<String>,
    start: Option<Start>,
    spec: Result<Arc<Spec>, String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(crate) links: BTreeMap<LinkId, Planned>,
    /// The virtual hosts that define links for which `links.count_max` leaves no room.
    pub(crate) truncated: BTreeSet<String>,
}

/// An upstream as a policy has chosen it.
struct Chosen {
    definition: Definition,
    start: Option<Start>,
    upstream: Result<Upstream, String>,
    member: Member,
}

/// Derives the links of one virtual host.
struct Planner<'a> {
    machine: &'a Machine,
    earlier: &'a Plan,
    /// The number of links that it may still look at. A set that repeats an upstream adds no links, but costs time.
    steps: usize,
    /// The most links that it adds to `new`.
    room: usize,
    /// The links that the earlier plan has too.
    kept: BTreeMap<LinkId, Planned>,
    new: BTreeMap<LinkId, Planned>,
    is_truncated: bool,
}

impl Plan {
    /// Returns up to `count_max` links. Those of the earlier plan keep their places, and the virtual hosts share the rest.
    pub(crate) fn of(machine: &Machine, count_max: usize, earlier: &Plan) -> Self {
        let parameters: Vec<_> = machine.parameters().collect();
        let (mut plan, mut newcomers) = (Plan::default(), Vec::new());
        for of_vhost in parameters.chunk_by(|one, next| one.vhost == next.vhost) {
            let vhost = of_vhost[0].vhost;
            let mut planner = Planner {
                machine,
                earlier,
                steps: count_max.saturating_add(EXTRA_STEPS),
                room: count_max,
                kept: BTreeMap::new(),
                new: BTreeMap::new(),
                is_truncated: false,
            };
            if planner.add_all(vhost, of_vhost).is_none() || planner.is_truncated {
                plan.truncated.insert(vhost.to_string());
            }
            plan.links.extend(planner.kept);
            newcomers.push(planner.new);
        }
        // The smallest come first, and leave the rest of their shares to the others.
        newcomers.sort_by_key(|links| std::cmp::Reverse(links.len()));
        while let Some(links) = newcomers.pop() {
            let share = count_max.saturating_sub(plan.links.len()).div_ceil(newcomers.len() + 1);
            let mut links = links.into_iter();
            plan.links.extend(links.by_ref().take(share));
            plan.truncated.extend(links.next().map(|(id, _)| id.vhost));
        }
        plan
    }
}

/// Its methods return `None` when it has used up its steps.
impl Planner<'_> {
    fn add_all(&mut self, vhost: &ShortStr, parameters: &[ParameterRef<'_>]) -> Option<()> {
        let mut upstreams = Vec::new();
        for parameter in parameters {
            match Component::parse(parameter.component.as_bytes()) {
                Some(Component::Shovel) => self.add_shovel(parameter)?,
                Some(Component::Upstream) => upstreams.push(parameter.name),
                Some(Component::UpstreamSet) | None => {}
            }
        }
        if upstreams.is_empty() {
            return Some(());
        }
        self.add_federation(vhost, &upstreams)
    }

    fn add_shovel(&mut self, parameter: &ParameterRef<'_>) -> Option<()> {
        let ParameterRef { vhost, name, value, .. } = *parameter;
        let definition = Definition { vhost: vhost.clone(), component: Component::Shovel, name: name.clone() };
        let id = LinkId {
            vhost: vhost.to_string(),
            kind: Kind::Shovel,
            name: name.to_string(),
            upstream: String::new(),
            variant: String::new(),
        };
        let start_text = definition.start_text(self.machine);
        let shovel = match self.earlier.links.get(&id).and_then(|earlier| earlier.parsed.as_ref()) {
            Some(known) if known.value == value && known.start_text.as_deref() == start_text => Arc::clone(known),
            _ => Arc::new(ParsedShovel {
                value: value.to_owned(),
                start_text: start_text.map(str::to_owned),
                start: definition.start_record(self.machine),
                spec: shovel::read(&id.name, &parsed(value)).map(|(spec, _)| Arc::new(spec)),
            }),
        };
        self.add(id, shovel.start.clone(), definition, Some(&shovel), || shovel.spec.clone())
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
                    self.add(id, one.start.clone(), one.definition.clone(), None, || {
                        one.upstream.as_ref().map(link).map(Arc::new).map_err(String::clone)
                    })?;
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
        parsed: Option<&Arc<ParsedShovel>>,
        spec: impl FnOnce() -> Result<Arc<Spec>, String>,
    ) -> Option<()> {
        self.steps = self.steps.checked_sub(1)?;
        let earlier = self.earlier.links.get(&id);
        let is_new = earlier.is_none();
        if is_new && self.new.len() >= self.room {
            self.is_truncated = true;
            return Some(());
        }
        let spec = spec().and_then(|spec| match (spec.privileged_setting(), &start) {
            (Some(setting), Some(start)) if !start.owner.is_administrator(self.machine) => {
                Err(format!("an administrator has to start a link that has {setting}"))
            }
            _ => Ok(spec),
        });
        let demand = spec.as_ref().ok().filter(|spec| spec.is_on_demand).and_then(|spec| {
            let Target::Queue { queue, .. } = &spec.target else { return None };
            let queue = self.machine.queue(spec.to.local_vhost()?.as_bytes(), queue.name.as_bytes())?;
            Some((queue.address(), queue.id))
        });
        let hash = earlier.map_or_else(|| stable_hash(&id), |earlier| earlier.hash);
        let links = if is_new { &mut self.new } else { &mut self.kept };
        links.insert(id, Planned { definition, start, spec, demand, hash, parsed: parsed.cloned() });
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

#[cfg(test)]
mod tests {
    use metadata::{Command, PutParameter, PutVhost};
    use types::Timestamp;

    use super::*;

    fn add_shovels(machine: &mut Machine, vhost: &str, count: usize) {
        let vhost = ShortStr::truncated(vhost);
        machine.apply(&Command::PutVhost(PutVhost { vhost: vhost.clone(), ..PutVhost::default() }), Timestamp(0));
        for name in (0..count).map(|number| ShortStr::truncated(&number.to_string())) {
            let put = PutParameter {
                vhost: vhost.clone(),
                component: ShortStr::from_static("shovel"),
                name,
                value: "{}".into(),
            };
            machine.apply(&Command::PutParameter(put), Timestamp(0));
        }
    }

    #[test]
    fn running_links_keep_their_places_and_new_ones_share_the_rest() {
        let counts =
            |plan: &Plan| ["lab", "shop", "tiny"].map(|vhost| plan.links.keys().filter(|id| id.vhost == vhost).count());
        let mut machine = Machine::latest();
        add_shovels(&mut machine, "shop", 7);
        let first = Plan::of(&machine, 11, &Plan::default());
        add_shovels(&mut machine, "lab", 50);
        add_shovels(&mut machine, "tiny", 1);

        let second = Plan::of(&machine, 11, &first);
        assert_eq!(counts(&second), [3, 7, 1]);
        assert_eq!(second.truncated, BTreeSet::from(["lab".to_owned()]));
        assert_eq!(counts(&Plan::of(&machine, 11, &Plan::default())), [5, 5, 1], "after a restart");
    }
}
