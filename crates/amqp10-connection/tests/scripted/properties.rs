//! Seeded property tests: any frames of a client between any calls of a broker.

use std::collections::{BTreeMap, BTreeSet};

use amqp10_codec::{
    Attach, Detach, Disposition, End, Error, Flow, FrameKind, Outcome, Performative, ReceiverSettleMode, Role,
    Transfer, condition,
};
use amqp10_connection::{Event, LinkId, LinkOptions, Receipt};
use proptest::{collection::vec, prelude::*, sample::Index, test_runner::RngSeed};
use types::SeqRange;

use crate::client::{Client, Got, attach, begin, credit, disposition, frame, seqs, transfer};

#[derive(Clone, Debug)]
enum Step {
    Frame(Performative, usize),
    Deliver(Index, usize),
    Confirm(Index),
    Drained(Index),
    Detach(Index),
    Release(Index),
    Receipt(bool),
}

fn step() -> impl Strategy<Value = Step> {
    let frame = |performative: Performative| Step::Frame(performative, 0);
    let receiver = || prop_oneof![Just(1_u32), Just(3)];
    prop_oneof![
        6 => (0..2_u32, any::<[bool; 2]>(), 0..600_usize).prop_map(|(half, [more, settled], len)| {
            Step::Frame(Transfer { more, settled: Some(settled), ..transfer(2 * half, 0) }.into(), len)
        }),
        8 => (receiver(), 0..40_u32, 0..60_u32, any::<bool>()).prop_map(move |(handle, granted, incoming_window, drain)| {
            frame(Flow { incoming_window, drain, ..credit(handle, 0, granted) }.into())
        }),
        6 => (0..12_u32, 0..4_u32, any::<bool>()).prop_map(move |(first, more, settled)| {
            frame(Disposition { settled, ..disposition(first, first + more, Outcome::ACCEPTED) }.into())
        }),
        1 => (0..4_u32).prop_map(move |handle| frame(Detach { handle, ..Detach::default() }.into())),
        1 => Just(frame(End::default().into())),
        16 => (any::<Index>(), 0..1200_usize).prop_map(|(link, len)| Step::Deliver(link, len)),
        2 => any::<Index>().prop_map(Step::Confirm),
        1 => any::<Index>().prop_map(Step::Drained),
        1 => any::<Index>().prop_map(Step::Detach),
        3 => any::<Index>().prop_map(Step::Release),
        2 => any::<bool>().prop_map(Step::Receipt),
    ]
}

/// A broker that knows the messages that each link holds.
#[derive(Default)]
struct Broker {
    links: Vec<LinkId>,
    held: BTreeMap<LinkId, BTreeSet<u64>>,
    receipts: Vec<(LinkId, SeqRange, Receipt)>,
    last_seq: u64,
    /// The events and the output so far.
    trace: Vec<String>,
    /// The handles with which the server has attached, by channel.
    handles: BTreeSet<(u16, u32)>,
}

impl Broker {
    /// Even handles send, and odd ones receive.
    fn attach(handle: u32) -> Performative {
        let role = if handle.is_multiple_of(2) { Role::Sender } else { Role::Receiver };
        let rcv_settle_mode = if handle < 2 { ReceiverSettleMode::First } else { ReceiverSettleMode::Second };
        Box::new(Attach { rcv_settle_mode, ..attach(handle, role) }).into()
    }

    /// Sends a frame in pieces, and then attaches again what it has ended.
    fn send(&mut self, client: &mut Client, performative: Performative, len: usize, piece: usize) {
        frame(FrameKind::Amqp, 0, &performative, &vec![1; len])
            .chunks(piece)
            .for_each(|piece| client.send_bytes(piece));
        self.follow(client);
        match performative {
            Performative::End(_) => self.send(client, begin(4).into(), 0, piece),
            Performative::Begin(_) => (0..4).for_each(|handle| self.send(client, Broker::attach(handle), 0, piece)),
            Performative::Detach(detach) => self.send(client, Broker::attach(detach.handle), 0, piece),
            _ => {}
        }
    }

    fn act(&mut self, client: &mut Client, step: Step, piece: usize) {
        let recent = self.links[self.links.len().saturating_sub(6)..].to_vec();
        match step {
            Step::Frame(performative, len) => self.send(client, performative, len, piece),
            Step::Deliver(link, len) => {
                self.last_seq += 1;
                if client.deliver(*link.get(&recent), self.last_seq, len).is_ok() {
                    self.held.get_mut(link.get(&recent)).unwrap().insert(self.last_seq);
                }
            }
            Step::Confirm(link) => client.server.confirm(*link.get(&recent), seqs(1, 99), Outcome::ACCEPTED.into()),
            Step::Drained(link) => client.server.drained(*link.get(&recent)),
            Step::Detach(link) => client.server.detach(*link.get(&recent), Error::new(condition::DETACH_FORCED, "")),
            Step::Release(link) => client.server.release_link(*link.get(&self.links)),
            Step::Receipt(is_committed) => match self.receipts.pop() {
                Some((_, _, receipt)) if is_committed => client.server.settle(receipt),
                Some((link, seqs, receipt)) if client.server.reopen(receipt.clone()) => {
                    self.held.get_mut(&link).unwrap().extend(seqs.first..=seqs.last);
                }
                _ => {}
            },
        }
        self.follow(client);
    }

    fn follow(&mut self, client: &mut Client) {
        for event in client.events() {
            self.trace.push(format!("{event:?}"));
            match event {
                Event::Attach(link, _) => {
                    self.links.push(link);
                    assert!(self.held.insert(link, BTreeSet::new()).is_none());
                    client.server.accept_link(link, LinkOptions::default());
                }
                Event::Settled(settled) => {
                    let held = self.held.get_mut(&settled.link).unwrap();
                    assert!((settled.seqs.first..=settled.seqs.last).all(|seq| held.remove(&seq)), "settled twice");
                    self.receipts.extend(settled.receipt.map(|receipt| (settled.link, settled.seqs, receipt)));
                }
                Event::Detached(detached) => {
                    let mut back: Vec<_> = detached.unsettled.iter().flat_map(|seqs| seqs.first..=seqs.last).collect();
                    back.extend(detached.unsent);
                    back.sort_unstable();
                    assert_eq!(back, Vec::from_iter(self.held.remove(&detached.link).unwrap()));
                }
                Event::Message(message) => assert!(self.held.contains_key(&message.link)),
                _ => {}
            }
        }
        for got in client.got() {
            self.trace.push(format!("{got:?}"));
            let Got::Frame(channel, performative, _) = got else { continue };
            match performative {
                Performative::Attach(attach) => assert!(self.handles.insert((channel, attach.handle))),
                Performative::Detach(detach) => assert!(self.handles.remove(&(channel, detach.handle))),
                Performative::Transfer(Transfer { handle, .. })
                | Performative::Flow(Flow { handle: Some(handle), .. }) => {
                    assert!(self.handles.contains(&(channel, handle)), "a frame of a link that is not attached");
                }
                Performative::End(_) => self.handles.retain(|(other, _)| *other != channel),
                _ => {}
            }
        }
    }
}

fn run(steps: &[Step], piece: usize) -> Vec<String> {
    let (mut client, mut broker) = (Client::with_small_frames(), Broker::default());
    broker.send(&mut client, End::default().into(), 0, piece);
    steps.iter().for_each(|step| broker.act(&mut client, step.clone(), piece));
    client.server.handle_eof();
    broker.follow(&mut client);
    assert!(broker.held.is_empty() && client.server.is_closed());
    assert_eq!(client.server.unfinished_bytes(), 0);
    broker.trace
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_delivery_comes_back_once_wherever_the_input_is_cut(steps in vec(step(), 0..120), piece in 1..40_usize) {
        prop_assert_eq!(run(&steps, usize::MAX), run(&steps, piece));
    }
}
