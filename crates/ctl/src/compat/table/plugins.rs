//! The commands of `rabbitmq-plugins`.

use super::{Action::Run, Command, Extra, Opt, Program, Scope, command};
use crate::compat::act::plugins;

const SCOPE: Scope = Scope::Of(&[Program::Plugins]);
const PLUGINS: Extra = Extra::Many("plugin");
const MODES: &[Opt] = &[Opt::flag("online"), Opt::flag("offline")];
const MODES_AND_ALL: &[Opt] = &[Opt::flag("online"), Opt::flag("offline"), Opt::flag("all")];

pub(super) const COMMANDS: &[Command] = &[
    command("list", &[], "", Run(plugins::list))
        .extra(Extra::Optional("pattern"))
        .options(&[
            Opt::flag("verbose").short('v'),
            Opt::flag("minimal").short('m'),
            Opt::flag("enabled").short('E'),
            Opt::flag("implicitly-enabled").short('e'),
        ])
        .scope(SCOPE),
    command("enable", &[], "Enabling plugins on node {node}:\n{0..}", Run(plugins::enable))
        .extra(PLUGINS)
        .options(MODES_AND_ALL)
        .scope(SCOPE),
    command("disable", &[], "Disabling plugins on node {node}:\n{0..}", Run(plugins::disable))
        .extra(PLUGINS)
        .options(MODES_AND_ALL)
        .scope(SCOPE),
    command("set", &[], "Enabling plugins on node {node}:\n{0..}", Run(plugins::set))
        .extra(PLUGINS)
        .options(MODES)
        .scope(SCOPE),
    command("is_enabled", &["plugin"], "Asking node {node} if plugin {0..} is enabled...", Run(plugins::is_enabled))
        .extra(PLUGINS)
        .options(MODES)
        .scope(SCOPE),
];
