//! The commands of `quorate ctl`.

mod actions;
mod arguments;
mod audit;
mod backup;
mod bindings;
mod clients;
mod cluster;
mod definitions;
mod diagnosis;
mod disks;
mod exchanges;
mod limits;
mod links;
mod lists;
mod message_view;
mod messages;
mod migrate;
mod moves;
mod mqtt;
mod parameters;
mod permissions;
mod policies;
mod publish;
mod queue_show;
mod queue_type;
mod queues;
mod recovery;
mod senders;
mod state_queue;
mod status;
mod streams;
mod top;
mod upgrade;
mod users;
mod vhosts;

use std::{
    io::{self, IsTerminal as _},
    process::ExitCode,
};

use clap::Subcommand;

use self::{
    bindings::Bindings,
    clients::{Channels, Connections, Consumers},
    cluster::Cluster,
    definitions::Definitions,
    exchanges::Exchanges,
    limits::Limits,
    parameters::Parameters,
    permissions::{Permissions, TopicPermissions},
    policies::Policies,
    queues::Queues,
    users::Users,
    vhosts::Vhosts,
};
use crate::{
    client::{Client, Error, TIMEOUT},
    hints, missing,
    output::Format,
    target::{Target, UNKNOWN_CREDENTIALS},
    terminal,
    view::View,
};

/// The exit code for arguments that do not go together: clap's own for arguments that do not exist.
const USAGE: u8 = 2;

/// Administers a cluster through one of its nodes.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    target: Target,
    /// Output format; table by default, but json for `status` when the output is not a terminal
    #[arg(long, global = true, value_enum)]
    format: Option<Format>,
    /// Virtual host that the command applies to
    #[arg(long, short = 'p', global = true)]
    vhost: Option<String>,
    #[command(subcommand)]
    topic: Topic,
}

impl Args {
    /// Returns whether the command is a service, which runs until it is stopped.
    pub fn is_service(&self) -> bool {
        matches!(&self.topic, Topic::Backup(backup::Backup::Follow(follow)) if !follow.once)
    }
}

/// The commands, by the kind of object that they are about.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Topic {
    /// Shows the state of the node, and the problems of the cluster
    Status,
    /// Lists the nodes of the cluster
    Nodes(View),
    /// Shows a live view of memory, disk, message rates and the busiest queues
    Top(top::Top),
    /// Shows the members of the cluster; adds, removes and drains nodes; adds Raft groups; balances the load
    #[command(subcommand)]
    Cluster(Cluster),
    /// Shows the versions of the nodes; holds and finishes an upgrade
    #[command(subcommand)]
    Upgrade(upgrade::Upgrade),
    /// Shows damage and repairs, scrubs the stored data, and drops messages that no replica can read
    #[command(subcommand)]
    Disks(disks::Disks),
    /// Lists active alarms
    Alarms,
    /// Shows the log level of the node, or changes it until the node restarts
    LogLevel(diagnosis::LogLevel),
    /// Writes the state and the settings to one file for a bug report, without secrets or messages
    Report(diagnosis::Report),
    /// Manages virtual hosts
    #[command(subcommand)]
    Vhosts(Vhosts),
    /// Manages users, their passwords and tags
    #[command(subcommand)]
    Users(Users),
    /// Manages the permissions of users in virtual hosts
    #[command(subcommand)]
    Permissions(Permissions),
    /// Manages permissions on the routing keys of topic exchanges
    #[command(subcommand)]
    TopicPermissions(TopicPermissions),
    /// Manages policies and, with --operator, operator policies
    #[command(subcommand)]
    Policies(Policies),
    /// Manages the limits of virtual hosts, users and the node
    #[command(subcommand)]
    Limits(Limits),
    /// Manages runtime parameters and global parameters
    #[command(subcommand)]
    Parameters(Parameters),
    /// Manages queues
    #[command(subcommand)]
    Queues(Queues),
    /// Publishes messages; searches, deletes and moves the messages of a queue; returns dead letters
    #[command(subcommand)]
    Messages(messages::Messages),
    /// Shows streams, their publishers and consumers; manages stored offsets and super streams
    #[command(subcommand)]
    Streams(streams::Streams),
    /// Lists, disconnects and discards MQTT sessions; reads and deletes retained messages
    #[command(subcommand)]
    Mqtt(mqtt::Mqtt),
    /// Manages exchanges
    #[command(subcommand)]
    Exchanges(Exchanges),
    /// Manages bindings
    #[command(subcommand)]
    Bindings(Bindings),
    /// Lists and closes client connections
    #[command(subcommand)]
    Connections(Connections),
    /// Lists channels
    #[command(subcommand)]
    Channels(Channels),
    /// Lists consumers
    #[command(subcommand)]
    Consumers(Consumers),
    /// Exports and imports definitions in RabbitMQ's JSON format
    #[command(subcommand)]
    Definitions(Definitions),
    /// Lists, starts and stops shovels and federation links
    #[command(subcommand)]
    Links(links::Links),
    /// Moves definitions, queues and streams from a running RabbitMQ to this cluster, or back
    #[command(subcommand)]
    Migrate(migrate::Migrate),
    /// Backs up definitions, messages, streams and offsets; checks and restores backups
    #[command(subcommand)]
    Backup(backup::Backup),
    /// Manages the keys that sign deliveries
    #[command(subcommand)]
    Keys(senders::Keys),
    /// Checks that stored messages were not altered or damaged
    #[command(subcommand)]
    Audit(audit::Audit),
}

impl Topic {
    /// Whether the command takes `--vhost`, because it is about one virtual host or can be limited to one.
    fn is_in_vhost(&self) -> bool {
        match self {
            Topic::Status
            | Topic::Nodes(_)
            | Topic::LogLevel(_)
            | Topic::Report(_)
            | Topic::Top(_)
            | Topic::Cluster(_)
            | Topic::Upgrade(_)
            | Topic::Alarms
            | Topic::Backup(_)
            | Topic::Keys(_)
            | Topic::Audit(_)
            | Topic::Vhosts(_)
            | Topic::Users(_) => false,
            Topic::Limits(command) => {
                !matches!(command, Limits::SetUser { .. } | Limits::ClearUser { .. } | Limits::SetNode { .. })
            }
            Topic::Parameters(command) => !matches!(
                command,
                Parameters::ListGlobal(_) | Parameters::SetGlobal { .. } | Parameters::ClearGlobal { .. }
            ),
            Topic::Disks(command) => matches!(command, disks::Disks::DropLost { .. }),
            Topic::Connections(command) => matches!(command, Connections::List { .. }),
            Topic::Permissions(_)
            | Topic::TopicPermissions(_)
            | Topic::Policies(_)
            | Topic::Queues(_)
            | Topic::Streams(_)
            | Topic::Mqtt(_)
            | Topic::Messages(_)
            | Topic::Exchanges(_)
            | Topic::Bindings(_)
            | Topic::Channels(_)
            | Topic::Consumers(_)
            | Topic::Links(_)
            | Topic::Migrate(_)
            | Topic::Definitions(_) => true,
        }
    }
}

/// Runs one command: prints its result or its error, and returns the exit code.
pub fn run(args: &Args) -> ExitCode {
    if args.vhost.is_some() && !args.topic.is_in_vhost() {
        terminal::complain("error: --vhost does not apply to this command");
        return ExitCode::from(USAGE);
    }
    let client = match Client::new(&args.target, TIMEOUT) {
        Ok(client) => client,
        Err(error) => {
            terminal::complain(&format!("error: {error}"));
            return ExitCode::from(USAGE);
        }
    };
    // `top` lays out its own screen.
    if !matches!(args.topic, Topic::Top(_)) {
        terminal::measure();
    }
    let is_piped_status = matches!(args.topic, Topic::Status) && !io::stdout().is_terminal();
    let format = args.format.unwrap_or(if is_piped_status { Format::Json } else { Format::Table });
    match actions::act(&client, &args.topic, format) {
        Ok(text) => {
            terminal::print(&text);
            ExitCode::SUCCESS
        }
        Err(error) => {
            terminal::complain(&match error.downcast_ref::<Error>() {
                Some(Error::NotFound(path)) => format!("error: {}", missing::explain(&client, path)),
                Some(Error::Refused(reason)) if reason == UNKNOWN_CREDENTIALS => {
                    format!("error: {}", args.target.login_refused())
                }
                Some(Error::Failed { .. }) => hints::without_erlang(&format!("error: {error:#}")),
                _ => format!("error: {error:#}"),
            });
            match error.downcast_ref::<Error>() {
                Some(Error::Unreachable { .. }) => ExitCode::from(69),
                Some(Error::Timeout(_)) => ExitCode::from(75),
                Some(Error::Refused(_) | Error::NoCredentials(_)) => ExitCode::from(77),
                _ => ExitCode::FAILURE,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    fn parse(line: &str) -> Args {
        Cli::try_parse_from(std::iter::once("ctl").chain(line.split_whitespace())).unwrap().args
    }

    #[test]
    fn the_virtual_host_may_stand_before_the_command_or_behind_it() {
        for line in [
            "--vhost v queues purge q",
            "-p v queues purge q",
            "queues purge q -p v",
            "queues --vhost v purge q",
            "queues purge q --vhost v",
        ] {
            let Topic::Queues(Queues::Purge { vhost, .. }) = parse(line).topic else { panic!("{line}") };
            assert_eq!(vhost, "v", "{line}");
        }
        let Topic::Queues(Queues::Purge { vhost, .. }) = parse("queues purge q").topic else { panic!("purge") };
        assert_eq!(vhost, "/");
        for list in [
            "permissions",
            "topic-permissions",
            "policies",
            "limits",
            "parameters",
            "queues",
            "streams",
            "exchanges",
            "bindings",
            "connections",
            "channels",
            "consumers",
        ] {
            let all = parse(&format!("{list} list"));
            assert!(all.vhost.is_none() && all.topic.is_in_vhost(), "{list}");
            assert_eq!(parse(&format!("{list} list --vhost v")).vhost.as_deref(), Some("v"), "{list}");
        }
        let limit = parse("limits set-vhost v max-queues 5");
        assert!(
            matches!(limit.topic, Topic::Limits(Limits::SetVhost { vhost, value: crate::units::Limit::Number(5), .. }) if vhost == "v")
        );
    }

    #[test]
    fn what_is_in_no_virtual_host_does_not_take_one() {
        for line in [
            "status",
            "nodes",
            "disks status",
            "disks scrub --on n --rate 50 --wait",
            "users list",
            "vhosts list",
            "limits set-user u max-channels 1",
            "parameters list-global",
        ] {
            assert!(!parse(line).topic.is_in_vhost(), "{line}");
        }
    }

    #[test]
    fn who_asks_is_not_who_is_spoken_of() {
        for line in
            ["permissions set u a b c", "permissions clear u", "limits set-user u max-channels 1", "users delete u"]
        {
            assert_eq!(parse(line).target.user, None, "{line}");
            let target = parse(&format!("--user admin --password secret {line}")).target;
            assert_eq!((target.user.as_deref(), &*target.password), (Some("admin"), "secret"), "{line}");
        }
        let args = parse("--user admin --password secret users add u other");
        assert_eq!(args.target.password, "secret");
        assert!(
            matches!(args.topic, Topic::Users(Users::Add { password, .. }) if password.text.as_deref() == Some("other"))
        );
        let args = parse("users add CN=u --without-password");
        assert!(matches!(args.topic, Topic::Users(Users::Add { without_password: true, .. })));
        let neither = Cli::try_parse_from(["ctl", "users", "add", "u"]);
        assert!(neither.is_err(), "a forgotten password is not a user without one");
    }

    #[test]
    fn the_node_that_is_asked_is_not_the_one_that_is_spoken_of() {
        let words = ["ctl", "--node", "http://h:1", "cluster", "transfer-leader", "3", "n2"];
        let args = Cli::try_parse_from(words).unwrap().args;
        assert_eq!(args.target.node, "http://h:1");
        assert!(matches!(args.topic, Topic::Cluster(Cluster::TransferLeader { group: 3, name }) if name == "n2"));
    }

    #[test]
    fn a_move_has_exactly_one_destination() {
        let is_valid = |line: &str| Cli::try_parse_from(format!("ctl queues move q {line}").split_whitespace()).is_ok();
        assert_eq!(["--group 2 --wait", "--replicas 5 --vhost v", "--cancel"].map(is_valid), [true; 3]);
        assert_eq!(["--wait", "--group 2 --replicas 5", "--cancel --group 2"].map(is_valid), [false; 3]);
    }
}
