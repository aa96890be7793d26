//! `quorate scale-down`: removes the nodes that a smaller release has no pods for, while their pods still run.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use ctl::{Client, Target, part};
use serde_json::{Value, json};

use crate::{
    members::{Member, members, ordinal},
    release::{Release, Size},
    time::{parse, wait},
};

/// How long one request may take. An order answers after five seconds at the latest.
const TIMEOUT: Duration = Duration::from_secs(30);

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct ScaleDown {
    /// Number of nodes to keep
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    to: u64,
    /// The node names without the trailing ordinal, such as mq-quorate-
    #[arg(long, value_name = "TEXT")]
    name_prefix: String,
    /// Maximum time to wait; after that, the command fails, but the removal continues
    #[arg(long, value_name = "TIME", value_parser = parse, default_value = "10min")]
    within: Duration,
    /// Does nothing unless this StatefulSet, in the pod's namespace, has more replicas than --to
    #[arg(long, value_name = "NAME", env = "QUORATE_SCALE_DOWN_STATEFUL_SET", hide_env_values = true)]
    stateful_set: Option<String>,
    #[command(flatten)]
    target: Target,
}

impl ScaleDown {
    /// Removes the nodes and waits until they are gone.
    ///
    /// # Errors
    /// When the address of the node cannot be used, or the StatefulSet cannot be read.
    pub fn run(&self) -> anyhow::Result<ExitCode> {
        // This comes first, so that a sync that removes no node works while the cluster is down or not yet installed.
        if let Some(name) = &self.stateful_set
            && !shrinks(size_of_set(name)?, self.to)
        {
            println!("the StatefulSet {name} has no more than {} replicas, so no node is removed", self.to);
            return Ok(ExitCode::SUCCESS);
        }
        let end = Instant::now() + self.within;
        let mut told = String::new();
        let mut tell = |text: String| {
            if text != told {
                println!("{text}");
                told = text;
            }
        };
        let done = wait(end, || match self.remove_surplus(&mut tell) {
            Ok(false) => None,
            result => Some(result),
        });
        if done.transpose()?.is_some() {
            println!("the cluster has no node beyond {}{}", self.name_prefix, self.to - 1);
            return Ok(ExitCode::SUCCESS);
        }
        eprintln!("error: the nodes have not left in time; run this again, or see `quorate ctl cluster status`");
        Ok(ExitCode::FAILURE)
    }

    /// Orders each surplus node to leave. Returns whether there was none.
    fn remove_surplus(&self, mut tell: impl FnMut(String)) -> anyhow::Result<bool> {
        // A new connection each time: the Service may have led the last one to a node that has left since.
        let client = Client::direct(&self.target, TIMEOUT)?;
        let cluster = match client.get("cluster") {
            Ok(cluster) => cluster,
            Err(error) => {
                tell(error.to_string());
                return Ok(false);
            }
        };
        let Some(members) = members(&cluster) else {
            tell("the node's answer lists no members".to_owned());
            return Ok(false);
        };
        let surplus = surplus(members, &self.name_prefix, self.to);
        for member in &surplus {
            if !member.is_live
                && let Err(why) = check_forgettable(&client, &member.name)
            {
                tell(format!("node {}: {why}", member.name));
                continue;
            }
            // A node that is dead has nothing to give away.
            let order = if member.is_live { "decommission" } else { "forget" };
            let path = format!("cluster/nodes/{}/{order}", part(&member.name));
            match client.post_for(&path, &json!({ "force": true })) {
                Ok(answer) => tell(answer["answer"].as_str().unwrap_or_default().to_owned()),
                Err(error) => tell(format!("node {}: {error}", member.name)),
            }
        }
        Ok(surplus.is_empty())
    }
}

/// Fails if forgetting a node would lose the messages of queues with one replica.
fn check_forgettable(client: &Client, node: &str) -> anyhow::Result<()> {
    let shards = client.get("cluster/shards")?;
    anyhow::ensure!(
        !has_only_replica(&shards, node),
        "it is down and has the only replica of some queues; start it, or discard their messages with `quorate ctl cluster forget`"
    );
    Ok(())
}

fn has_only_replica(shards: &Value, node: &str) -> bool {
    shards.as_array().into_iter().flatten().any(|shard| shard["members"] == json!([node]) && shard["queues"] != 0)
}

/// Reads the size of a StatefulSet. Errors are retried, because a new RoleBinding takes a moment to apply.
fn size_of_set(name: &str) -> anyhow::Result<Size> {
    let release = Release::new("", name)?;
    let size = wait(Instant::now() + TIMEOUT, || release.size().ok());
    size.map_or_else(|| release.size(), Ok).with_context(|| format!("cannot read the StatefulSet {name}"))
}

fn shrinks(size: Size, to: u64) -> bool {
    matches!(size, Size::Pods(pods) if pods > to)
}

/// The members that are pods with a number from `to` on, the highest first.
fn surplus(members: Vec<Member>, prefix: &str, to: u64) -> Vec<Member> {
    let numbered = members.into_iter().filter_map(|member| Some((ordinal(&member.name, prefix)?, member)));
    let mut surplus: Vec<_> = numbered.filter(|(ordinal, _)| *ordinal >= to).collect();
    surplus.sort_by_key(|(ordinal, _)| std::cmp::Reverse(*ordinal));
    surplus.into_iter().map(|(_, member)| member).collect()
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead, BufReader, Write},
        net::{TcpListener, TcpStream},
        thread,
    };

    use clap::{Args, Command, FromArgMatches};

    use super::*;

    /// Gives the same answer to all requests of a connection.
    fn serve(mut socket: &TcpStream, answer: &Value) {
        let body = answer.to_string();
        for _ in BufReader::new(socket).lines().map_while(Result::ok).filter(String::is_empty) {
            write!(socket, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
    }

    #[test]
    fn the_command_does_not_stay_with_a_node_that_cannot_help() {
        let service = TcpListener::bind("127.0.0.1:0").unwrap();
        let node = format!("--node=http://{}", service.local_addr().unwrap());
        thread::spawn(move || {
            for answer in [json!({}), json!({"nodes": [{"name": "mq-0"}]})] {
                serve(&service.accept().unwrap().0, &answer);
            }
        });
        let line = ["scale-down", "--to=1", "--name-prefix=mq-", "--within=1min", "--user=u", "--password=p", &node];
        let matches = ScaleDown::augment_args(Command::new("scale-down")).try_get_matches_from(line).unwrap();
        assert_eq!(ScaleDown::from_arg_matches(&matches).unwrap().run().unwrap(), ExitCode::SUCCESS);
    }

    #[test]
    fn only_a_running_set_with_more_replicas_shrinks() {
        assert!(shrinks(Size::Pods(4), 3));
        assert!(!shrinks(Size::Pods(3), 3) && !shrinks(Size::Pods(1), 3) && !shrinks(Size::None, 3));
    }

    #[test]
    fn the_nodes_beyond_the_new_size_leave_the_highest_first() {
        let member = |name: &str| Member { name: name.to_owned(), is_live: true, state: "up".to_owned() };
        let all = ["mq-0", "mq-10", "mq-3", "mq-4", "other-9"].map(member).to_vec();
        let names: Vec<_> = surplus(all, "mq-", 3).into_iter().map(|member| member.name).collect();
        assert_eq!(names, ["mq-10", "mq-4", "mq-3"]);
    }

    #[test]
    fn only_a_group_with_queues_and_no_other_member_keeps_a_dead_node() {
        let shards = json!([
            {"members": ["a"], "queues": 1}, {"members": ["b"], "queues": 0}, {"members": ["a", "b", "c"], "queues": 9},
        ]);
        assert_eq!(["a", "b", "c"].map(|node| has_only_replica(&shards, node)), [true, false, false]);
    }
}
