//! Seeded property tests.

use amqp10_codec::{
    Attach, Error, Frame, Map, Modified, Outcome, Output, Performative, Source, Transfer, Value, condition,
};
use bytes::{Buf, Bytes, BytesMut};
use proptest::{collection::vec, prelude::*, sample::Index, test_runner::RngSeed};

use crate::encoded;

fn attach(name: String, capabilities: &[String]) -> Performative {
    let map = Map::of_symbols([("k", Value::String(name.as_bytes()))]);
    let source = Source {
        default_outcome: Some(match name.len() % 2 {
            0 => Modified { message_annotations: map.clone(), ..Modified::default() }.into(),
            _ => Outcome::rejected(Error::new(condition::NOT_FOUND, &name)),
        }),
        capabilities: capabilities.iter().map(|name| name.as_str().into()).collect(),
        ..Source::default()
    };
    Box::new(Attach { name, source: Some(source), properties: map, ..Attach::default() }).into()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn lists_of_any_size_are_read_as_they_were_written(len in 0..300_usize, capabilities in vec("[a-z]{0,9}", 0..4)) {
        let attach = attach("n".repeat(len), &capabilities);
        prop_assert_eq!(Performative::decode(&mut encoded(&attach)), Ok(attach));
    }

    #[test]
    fn damaged_bytes_are_refused_or_mean_something_that_can_be_written(changes in vec(any::<(Index, u8)>(), 1..4)) {
        let mut bytes = encoded(&attach("name".into(), &["a".into(), "b".into()])).to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut bytes) = byte;
        }
        if let Ok(performative) = Performative::decode(&mut bytes.into()) {
            prop_assert_eq!(Performative::decode(&mut encoded(&performative)), Ok(performative));
        }
    }

    #[test]
    fn a_payload_is_cut_into_frames_that_fit(head in 0..600_usize, rest in 0..12_000_usize, size_max in 512..9_000_u32) {
        let message: Bytes = (0..=250).cycle().take(head + rest).collect();
        let (mut payload, mut output) = (message.slice(..head).chain(message.slice(head..)), Output::default());
        loop {
            let mut transfer = Transfer::default();
            output.put_transfer(0, &mut transfer, &mut payload, size_max.try_into().unwrap()).unwrap();
            prop_assert_eq!(transfer.more, payload.has_remaining());
            if !transfer.more {
                break;
            }
        }
        let mut pieces = Vec::new();
        output.drain_into(&mut pieces);
        let (mut input, mut joined) = (BytesMut::from(&pieces.concat()[..]), Vec::new());
        while let Some(Frame { mut body, .. }) = Frame::take(&mut input, size_max).unwrap() {
            let Ok(Performative::Transfer(transfer)) = Performative::decode(&mut body) else { panic!() };
            joined.extend_from_slice(&body);
            prop_assert_eq!(transfer.more, !input.is_empty());
        }
        prop_assert_eq!(joined, message);
    }
}
