//! Hands each command to the module that carries it out.

use anyhow::Result;

use super::{
    Topic, audit, backup, bindings, clients, cluster, definitions, diagnosis, disks, exchanges, limits, links,
    lists::shown, messages, migrate, mqtt, parameters, permissions, policies, queues, senders, status, streams, top,
    upgrade, users, vhosts,
};
use crate::{client::Client, output::Format};

/// Carries out one command through the API; returns the text to print.
pub(super) fn act(client: &Client, topic: &Topic, format: Format) -> Result<String> {
    match topic {
        Topic::Status => status::act(client, format),
        Topic::Nodes(view) => shown(client, "nodes", &["name", "id", "running", "address"], view, format),
        Topic::LogLevel(wanted) => diagnosis::log_level(client, wanted, format),
        Topic::Report(wanted) => diagnosis::report(client, wanted),
        Topic::Top(options) => top::act(client, options, format),
        Topic::Cluster(command) => cluster::act(client, command, format),
        Topic::Upgrade(command) => upgrade::act(client, command, format),
        Topic::Keys(command) => senders::keys(client, command, format),
        Topic::Disks(command) => disks::act(client, command, format),
        Topic::Audit(audit::Audit::Verify) => audit::verify(client, format),
        Topic::Links(command) => links::act(client, command, format),
        Topic::Migrate(command) => migrate::act(client, command, format),
        Topic::Backup(command) => backup::act(client, command),
        Topic::Alarms => status::alarms(client),
        Topic::Vhosts(command) => vhosts::act(client, command, format),
        Topic::Users(command) => users::act(client, command, format),
        Topic::Permissions(command) => permissions::act(client, command, format),
        Topic::TopicPermissions(command) => permissions::act_on_topics(client, command, format),
        Topic::Policies(command) => policies::act(client, command, format),
        Topic::Limits(command) => limits::act(client, command, format),
        Topic::Parameters(command) => parameters::act(client, command, format),
        Topic::Queues(command) => queues::act(client, command, format),
        Topic::Streams(command) => streams::act(client, command, format),
        Topic::Messages(command) => messages::act(client, command, format),
        Topic::Mqtt(command) => mqtt::act(client, command, format),
        Topic::Exchanges(command) => exchanges::act(client, command, format),
        Topic::Bindings(command) => bindings::act(client, command, format),
        Topic::Connections(command) => clients::connections(client, command, format),
        Topic::Channels(command) => clients::channels(client, command, format),
        Topic::Consumers(command) => clients::consumers(client, command, format),
        Topic::Definitions(command) => definitions::act(client, command),
    }
}
