//! The commands of `rabbitmq-plugins`. The features of some plugins are built in, so these commands change nothing: they
//! succeed if the node already is as they ask, and otherwise fail and name the setting.

use patterns::Expression;
use serde_json::{Value, json};

use super::{Context, Failure, Output, Result, status::serves};
use crate::{
    client::Error,
    compat::failure::{DATA, SOFTWARE, USAGE},
    terminal::complain,
};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A plugin of RabbitMQ whose feature is built in.
#[derive(Clone, Copy, Debug)]
struct Plugin {
    name: &'static str,
    /// The listener that the plugin stands for; without one, the plugin is always enabled.
    listener: Option<Listener>,
}

#[derive(Clone, Copy, Debug)]
struct Listener {
    protocols: &'static [&'static str],
    setting: &'static str,
    /// The values of the setting that enable and disable it, in words.
    values: [&'static str; 2],
    is_on_by_default: bool,
}

const fn always(name: &'static str) -> Plugin {
    Plugin { name, listener: None }
}

const fn listening(name: &'static str, protocols: &'static [&'static str], setting: &'static str) -> Plugin {
    Plugin {
        name,
        listener: Some(Listener { protocols, setting, values: ["an address", "\"off\""], is_on_by_default: true }),
    }
}

const fn switched(name: &'static str, protocols: &'static [&'static str], setting: &'static str) -> Plugin {
    Plugin { name, listener: Some(Listener { protocols, setting, values: ["true", "false"], is_on_by_default: true }) }
}

const fn optional(
    name: &'static str,
    protocols: &'static [&'static str],
    setting: &'static str,
    on: &'static str,
) -> Plugin {
    Plugin { name, listener: Some(Listener { protocols, setting, values: [on, "\"off\""], is_on_by_default: false }) }
}

const BUILT_IN: &[Plugin] = &[
    optional("quorate_zeromq", &["zeromq"], "listen.zeromq", "an address"),
    switched("rabbitmq_amqp1_0", &["amqp10"], "amqp10.enabled"),
    always("rabbitmq_auth_backend_cache"),
    always("rabbitmq_auth_backend_http"),
    always("rabbitmq_auth_backend_ldap"),
    always("rabbitmq_auth_backend_oauth2"),
    always("rabbitmq_auth_mechanism_ssl"),
    always("rabbitmq_consistent_hash_exchange"),
    always("rabbitmq_delayed_message_exchange"),
    always("rabbitmq_event_exchange"),
    always("rabbitmq_exchange_federation"),
    always("rabbitmq_federation"),
    always("rabbitmq_federation_management"),
    always("rabbitmq_federation_prometheus"),
    always("rabbitmq_management"),
    always("rabbitmq_management_agent"),
    optional("rabbitmq_mqtt", &["mqtt", "mqtt/ssl"], "listen.mqtt", "an address"),
    listening("rabbitmq_prometheus", &["http/prometheus"], "listen.prometheus"),
    always("rabbitmq_queue_federation"),
    always("rabbitmq_random_exchange"),
    always("rabbitmq_recent_history_exchange"),
    always("rabbitmq_shovel"),
    always("rabbitmq_shovel_management"),
    always("rabbitmq_shovel_prometheus"),
    optional("rabbitmq_stomp", &["stomp", "stomp/ssl"], "listen.stomp", "an address"),
    listening("rabbitmq_stream", &["stream", "stream/ssl"], "listen.stream"),
    listening("rabbitmq_stream_management", &["stream", "stream/ssl"], "listen.stream"),
    switched("rabbitmq_web_amqp", &["websocket"], "websocket.enabled"),
    always("rabbitmq_web_dispatch"),
    optional(
        "rabbitmq_web_mqtt",
        &["http/web-mqtt", "https/web-mqtt"],
        "listen.mqtt",
        "an address, leave websocket.enabled on",
    ),
    optional(
        "rabbitmq_web_stomp",
        &["http/web-stomp", "https/web-stomp"],
        "listen.stomp",
        "an address, leave websocket.enabled on",
    ),
];

/// The listeners of the node. `None` if the node was not asked or does not run, as while an image is built; the
/// default settings are assumed then.
#[derive(Debug)]
struct State(Option<Vec<Value>>);

impl State {
    fn of(context: &Context<'_>) -> Result<Self> {
        if context.call.flag("offline") {
            return Ok(State(None));
        }
        let is_optional = !context.call.flag("online") && !context.call.flag("node");
        match context.client.get("overview") {
            Ok(overview) => Ok(State(Some(context.listeners(&overview)?))),
            Err(Error::Unreachable { .. } | Error::NoCredentials(_)) if is_optional => Ok(State(None)),
            Err(error) => Err(error.into()),
        }
    }

    /// The listener that the node lacks for a plugin; `None` if the plugin is enabled.
    fn lacks(&self, plugin: &Plugin) -> Option<Listener> {
        let needed = plugin.listener?;
        let is_its = |listener: &Value| needed.protocols.iter().any(|protocol| serves(listener, protocol));
        let is_on = self.0.as_ref().map_or(needed.is_on_by_default, |listeners| listeners.iter().any(is_its));
        (!is_on).then_some(needed)
    }

    fn enabled(&self) -> Vec<&'static str> {
        BUILT_IN.iter().filter(|plugin| self.lacks(plugin).is_none()).map(|plugin| plugin.name).collect()
    }

    fn unchanged(&self) -> Output {
        let enabled = self.enabled();
        let text = format!(
            "The following plugins have been configured:\n  {}\nPlugin configuration unchanged.",
            enabled.join("\n  ")
        );
        Output::Document(text, json!({"set": enabled, "started": [], "stopped": []}))
    }

    fn require(&self, names: &[String]) -> Result<()> {
        for name in names {
            let Some(plugin) = BUILT_IN.iter().find(|plugin| plugin.name == name) else {
                return Err(Failure::new(
                    SOFTWARE,
                    format!(
                        "{{:plugins_not_found, [:{name}]}}\nThis broker loads no plugins. 'rabbitmq-plugins list' shows those that are built in."
                    ),
                ));
            };
            if let Some(Listener { setting, values: [on, _], .. }) = self.lacks(plugin) {
                return Err(Failure::unavailable(format!(
                    "{name} is built in, but the node has no listener for it: set {setting} to {on}, and restart the node"
                )));
            }
        }
        Ok(())
    }
}

/// The names of the plugins that are enabled on a node with these listeners.
pub(super) fn enabled_with(listeners: &[Value]) -> Vec<&'static str> {
    State(Some(listeners.to_vec())).enabled()
}

pub(crate) fn list(context: &Context<'_>) -> Result<Output> {
    let call = context.call;
    let wanted = call.arguments.first().map_or(".*", String::as_str);
    let pattern = Expression::new(wanted).map_err(|why| Failure::new(DATA, format!("pattern '{wanted}': {why}")))?;
    let state = State::of(context)?;
    let (is_minimal, is_running) = (call.flag("minimal") || call.flag("silent"), state.0.is_some());
    let mut lines = Vec::new();
    if !is_minimal && !call.is_quiet() {
        lines.push(format!("Listing plugins with pattern \"{wanted}\" ..."));
        lines.push(" Configured: E = explicitly enabled; e = implicitly enabled".to_owned());
        let status = if is_running { "* = running on {node}" } else { "[failed to contact {node} - status not shown]" };
        lines.extend([format!(" | Status: {}", context.fill(status)), " |/".to_owned()]);
    }
    let mut plugins = Vec::new();
    for plugin in BUILT_IN.iter().filter(|plugin| pattern.matches(plugin.name.as_bytes())) {
        let (name, is_enabled) = (plugin.name, state.lacks(plugin).is_none());
        if !is_enabled && (call.flag("enabled") || call.flag("implicitly-enabled")) {
            continue;
        }
        let marks = match (is_enabled, is_running) {
            (true, true) => "E*",
            (true, false) => "E ",
            (false, _) => "  ",
        };
        lines.push(if is_minimal { name.to_owned() } else { format!("[{marks}] {name:<33} {VERSION}") });
        let enabled = if is_enabled { "enabled" } else { "not_enabled" };
        plugins
            .push(json!({"name": name, "enabled": enabled, "running": is_enabled && is_running, "version": VERSION}));
    }
    let status = if is_running { "running" } else { "node_down" };
    Ok(Output::Document(lines.join("\n"), json!({"status": status, "format": "normal", "plugins": plugins})))
}

pub(crate) fn enable(context: &Context<'_>) -> Result<Output> {
    let names = named(context)?;
    let state = State::of(context)?;
    state.require(&names)?;
    Ok(state.unchanged())
}

pub(crate) fn set(context: &Context<'_>) -> Result<Output> {
    let state = State::of(context)?;
    state.require(&context.call.arguments)?;
    let mut others = state.enabled();
    others.retain(|name| !context.call.arguments.iter().any(|given| given == name));
    if !others.is_empty() {
        complain(&format!("Warning: these plugins are built in, and stay enabled: {}", others.join(", ")));
    }
    Ok(state.unchanged())
}

pub(crate) fn disable(context: &Context<'_>) -> Result<Output> {
    let names = named(context)?;
    let state = State::of(context)?;
    let is_in_the_way =
        |plugin: &&Plugin| names.iter().any(|name| name == plugin.name) && state.lacks(plugin).is_none();
    let Some(Plugin { name, listener }) = BUILT_IN.iter().find(is_in_the_way) else { return Ok(state.unchanged()) };
    Err(Failure::unavailable(match listener {
        Some(Listener { setting, values: [_, off], .. }) => {
            format!("{name} is built in: to close its listener, set {setting} to {off}, and restart the node")
        }
        None => format!("{name} is built in, and cannot be disabled"),
    }))
}

pub(crate) fn is_enabled(context: &Context<'_>) -> Result<Output> {
    let enabled = State::of(context)?.enabled();
    let node = context.node();
    match context.call.arguments.iter().find(|name| !enabled.contains(&name.as_str())) {
        None => Ok(Output::Text(context.fill("Plugin {0..} is enabled on node {node}"))),
        Some(name) => Err(Failure::unavailable(format!(
            "Plugin {name} is not enabled on node {node}. Enabled plugins and dependencies: {}",
            enabled.join(", ")
        ))),
    }
}

/// The plugins that the arguments name. `--all` names those that are on by default.
fn named(context: &Context<'_>) -> Result<Vec<String>> {
    let usual = BUILT_IN.iter().filter(|plugin| plugin.listener.is_none_or(|listener| listener.is_on_by_default));
    match (context.call.flag("all"), context.call.arguments.as_slice()) {
        (true, []) => Ok(usual.map(|plugin| plugin.name.to_owned()).collect()),
        (false, names @ [_, ..]) => Ok(names.to_vec()),
        (true, [_, ..]) | (false, []) => Err(Failure::new(USAGE, "give either the names of plugins or --all")),
    }
}
