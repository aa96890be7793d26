//! The standard loads: three nodes, persistent messages, confirms with 1,000 unconfirmed, manual acks with prefetch 500
//! and an ack for every 50 deliveries, which are the load generator's defaults.

/// A load, which the load generator puts on a broker.
#[derive(Debug)]
pub(super) struct Work {
    /// The load's name in the table.
    pub(super) name: &'static str,
    pub(super) load: Load,
    pub(super) references: &'static [Reference],
    /// Runs the load on a cluster with the defaults of this many cores.
    pub(super) cores: Option<u8>,
}

/// The same load on something that is no AMQP broker.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reference {
    /// Only the network writes and syncs that a confirm needs.
    Floor,
    /// NATS JetStream, with this many unconfirmed messages.
    Nats { window: u32 },
}

/// A task of the load generator.
#[derive(Clone, Copy, Debug)]
pub(super) enum Load {
    /// `quorate perf run` with these arguments.
    Run(&'static str),
    /// One publisher and one consumer at this part of the rate that the same broker has reached just before.
    Part(f64),
    /// One publisher and eight consumers on a queue with ordered groups. Other brokers and older builds lack those.
    Groups,
    /// `quorate perf stream` with these arguments.
    Stream(&'static str),
    /// `quorate perf run` with the publisher on one follower, the consumer on the other, and 2 ms between the nodes.
    Followers(&'static str),
    /// Busy queues, with clients on all nodes and 2 ms between these.
    Zones,
    /// Busy queues that are spread over the groups, with clients on all nodes.
    Balanced,
    /// One call at a time, with the caller and the server on different nodes.
    Rpc,
    /// Many queues with few messages each, at random times. Its figure is the CPU time per message.
    Many,
    /// Several queues are filled in bulk, and later drained at once with prefetch 1.
    Backlog,
    /// One client declares new queues, one after the other.
    Declare,
    /// One client declares queues that are there.
    DeclareAgain,
    /// One client deletes queues.
    Delete,
    /// Nothing, beside many queues and connections.
    Idle,
    /// The clients of a killed node declare, bind and consume on the other nodes.
    Return,
    /// The same for `quorate perf agents` with these arguments.
    Agents(&'static str),
}

impl Work {
    /// Returns whether the rate is given, not measured.
    pub(super) fn has_given_rate(&self) -> bool {
        self.is_paced() || matches!(self.load, Load::Many)
    }

    /// Returns whether the load is one publisher and one consumer at a given rate.
    pub(super) fn is_paced(&self) -> bool {
        matches!(self.load, Load::Part(_)) || matches!(self.load, Load::Run(arguments) if arguments.contains("--rate"))
    }

    /// Returns whether the load is that of the work before it, but over AMQP 1.0.
    pub(super) fn is_amqp10(&self) -> bool {
        matches!(self.load, Load::Run(arguments) if arguments.contains("--protocol amqp10"))
    }

    /// Returns whether the nodes reach each other through a [relay](super::relay).
    pub(super) fn is_relayed(&self) -> bool {
        matches!(self.load, Load::Followers(_) | Load::Zones)
    }

    /// Returns whether the load needs a new cluster of its own.
    pub(super) fn needs_cluster(&self) -> bool {
        self.cores.is_some()
            || self.is_relayed()
            || matches!(self.load, Load::Groups | Load::Idle | Load::Return | Load::Agents(_))
    }
}

const fn work(name: &'static str, load: Load) -> Work {
    Work { name, load, references: &[], cores: None }
}

pub(super) const fn run(name: &'static str, arguments: &'static str) -> Work {
    work(name, Load::Run(arguments))
}

/// The work with which [`Load::Groups`] is compared.
pub(super) static PLAIN: &Work = &WORKS[0];

/// All standard loads. The first takes a new cluster past its first log files; those that leave a disk with much to tidy come late.
pub(super) static WORKS: [Work; 36] = [
    Work { references: &[Reference::Nats { window: 1000 }], ..run("1 + 1, 1 KiB", "--size 1024") },
    run("AMQP 1.0, 1 KiB", "--size 1024 --protocol amqp10"),
    run("1 + 1, 1 KiB, 1,000/s", "--size 1024 --rate 1000"),
    run("1 + 1, 1 KiB, 5,000/s", "--size 1024 --rate 5000"),
    run("1 + 1, 1 KiB, 20,000/s", "--size 1024 --rate 20000"),
    Work {
        references: &[Reference::Floor, Reference::Nats { window: 1 }],
        ..run("1 + 1, 1 KiB, one at a time", "--size 1024 --confirm-window 1")
    },
    run("drain with prefetch 1", "--messages 3000 --fill --drain --prefetch 1 --ack-every 1"),
    work("rpc: one call at a time", Load::Rpc),
    work("many: 200 queues at 5/s", Load::Many),
    work("declare a new queue", Load::Declare),
    work("declare a queue that is there", Load::DeclareAgain),
    work("delete a queue", Load::Delete),
    run("500 publishers that wait", "--publishers 500 --consumers 6 --queues 6 --confirm-window 1"),
    run("5,000 publishers that wait", "--publishers 5000 --consumers 6 --queues 6 --confirm-window 1"),
    work("10 % of the most", Load::Part(0.1)),
    work("50 % of the most", Load::Part(0.5)),
    work("80 % of the most", Load::Part(0.8)),
    run("4 + 4 on 4 queues, 1 KiB", "--publishers 4 --consumers 4 --queues 4 --size 1024"),
    run("1 + 1, 16 B", "--size 16"),
    run("1 + 1, 16 KiB", "--size 16k"),
    work("backlog: 8 queues, prefetch 1", Load::Backlog),
    work("stream, 1 reader", Load::Stream("--readers 1 --messages 400000")),
    work("stream, 10 readers", Load::Stream("--readers 10 --messages 200000")),
    work("stream, 1,000 readers", Load::Stream("--readers 1000 --messages 3000")),
    run("1 + 1, 1 MiB", "--size 1M --confirm-window 16 --prefetch 16 --ack-every 1"),
    run("20 + 4, 8 MiB", "--publishers 20 --consumers 4 --size 8M --confirm-window 1 --prefetch 4 --ack-every 1"),
    work("1,000 groups", Load::Groups),
    Work { cores: Some(8), ..work("many: with the defaults of 8 cores", Load::Many) },
    Work { cores: Some(16), ..work("12 busy queues: with the defaults of 16 cores", Load::Balanced) },
    work("zones: 9 queues, clients on all nodes", Load::Zones),
    work("zones: on the followers, 1 KiB", Load::Followers("--size 1024")),
    work(
        "zones: on the followers, 1 MiB",
        Load::Followers("--size 1M --confirm-window 16 --prefetch 16 --ack-every 1"),
    ),
    work("idle: 10,000 queues, 1,000 connections", Load::Idle),
    work("10,000 clients return after a kill", Load::Return),
    work("2,000 agents return: transient", Load::Agents("")),
    work("2,000 agents return: replicated", Load::Agents("--replicated")),
];
