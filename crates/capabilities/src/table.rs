//! The table of what the latest format adds to the previous one. `cargo xtask docs` copies it into the manual.
//!
//! To change what a node stores, how a state machine applies a command, or what nodes send each other, add a row. When the
//! format becomes the previous one, its rows go, but for those that a state machine needs to replay: they become its [`rules!`](crate::rules).

/// Defines [`Capability`]. A row is its name, its subject in a refusal, and what users notice while it is missing.
macro_rules! table {
    ($($name:ident: $subject:literal, $without:literal;)+) => {
        crate::rules! {
            /// Something that the previous release lacks.
            pub enum Capability {
                $(#[doc = concat!("Allows ", $subject, ".")] $name = LATEST,)+
            }
        }

        impl Capability {
            /// All capabilities, in the order of the table.
            pub const ALL: &[Capability] = &[$(Capability::$name,)+];

            /// Returns its name in a sentence.
            pub const fn subject(self) -> &'static str {
                match self {
                    $(Capability::$name => $subject,)+
                }
            }

            /// Returns what users notice while it is missing, in Markdown.
            pub const fn without(self) -> &'static str {
                match self {
                    $(Capability::$name => $without,)+
                }
            }
        }
    };
}

table! {
    PatientDelays: "extending delays and consumer timeouts while clocks disagree, and `x-expires` during a move",
        "After a [wrong clock](disk-and-restart.md#a-wrong-clock) or an outage, a delayed message with a TTL can expire as soon as it is due, and a queue that was moving can expire early";
    RetryTimes: "retrying a message at a given time", "`x-opt-delivery-time` in a `modified` outcome has no effect";
    RoomForMoves: "stopping a move or restore of messages at a queue with `drop-head`", "A full one drops its oldest messages for them";
    Parking: "parking messages", "Dead letters that cannot be delivered, and messages at the default delivery limit, are dropped";
    FairBlame: "counting a lost connection only against a consumer's oldest message", "It counts as a failed delivery of all that the consumer holds";
    RoutingWhenDue: "routing a delayed message when it is due", "An `x-delayed-message` exchange routes it at once, and it waits in its queues";
    LastingSessions: "lifting the default expiry of stored MQTT sessions", "One whose client has not connected since the upgrade ends after a day";
    ClosedPeerPort: "closing the peer port of a cluster that ran without TLS", "Its nodes still accept [anybody there](../how-to/secure-a-cluster.md#upgrade-a-cluster-without-tls)";
    OffsetFloor: "starting new streams above the offsets from before a restore", "They start at 0";
}
