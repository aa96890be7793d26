//! A remote broker's replies to a shovel, in both versions of AMQP.

use amqp_codec::{Method, frame};
use amqp10_codec::{Frame, FrameKind, Performative, ProtocolHeader, sasl::Sasl};
use bytes::{Buf, BytesMut};
use links::fuzzing::{Scene, Transcript, converse};

use crate::{input::Input, memory};

/// In place of a frame's type: the rest of the piece is passed on as it is.
pub(crate) const UNFRAMED: u8 = 0xFF;

/// Runs [`link_transcript`]. The link's output has to be valid frames, and no reply may make it count a message as
/// forwarded that it has not sent.
pub fn link_replies(data: &[u8]) {
    let (scene, mut transcript) = memory::bounded(data.len(), 0, || link_transcript(data));
    assert!(transcript.forwarded <= transcript.handled);
    let output = &mut transcript.output;
    while !output.is_empty() {
        if output.starts_with(b"AMQP") {
            output.advance(ProtocolHeader::BYTES);
        } else if scene.is_amqp10 {
            take_amqp10_frame(output);
        } else {
            take_amqp091_frame(output);
        }
    }
}

/// Takes the protocol and the end of the link from the first byte, and a read from each piece behind it: the type of a
/// frame, then its body.
pub fn link_transcript(data: &[u8]) -> (Scene, Transcript) {
    let mut input = Input(data);
    let choice = input.byte();
    let scene = Scene { is_amqp10: choice & 2 != 0, is_source: choice & 1 != 0 };
    let mut reads = Vec::new();
    for (&kind, body) in input.pieces().filter_map(<[u8]>::split_first) {
        let length = u32::try_from(body.len()).expect("a piece is short");
        reads.push(match kind {
            UNFRAMED => body.to_vec(),
            _ if scene.is_amqp10 => [&(length + 8).to_be_bytes(), &[2, kind, 0, 0], body].concat(),
            _ => [&[kind, 0, 1], &length.to_be_bytes()[..], body, &[0xCE]].concat(),
        });
    }
    (scene, converse(scene, &reads))
}

fn take_amqp091_frame(output: &mut BytesMut) {
    let frame = frame::decode_frame(output, 0).ok().flatten().expect("the output is whole frames");
    if frame.kind == frame::FrameKind::Method {
        Method::decode(frame.payload).expect("the output has valid methods");
    }
}

fn take_amqp10_frame(output: &mut BytesMut) {
    let mut frame = Frame::take(output, u32::MAX).ok().flatten().expect("the output is whole frames");
    if frame.kind == FrameKind::Sasl {
        Sasl::decode(&frame.body).expect("the output has valid SASL frames");
    } else if !frame.body.is_empty() {
        Performative::decode(&mut frame.body).expect("the output has valid performatives");
    }
}
