//! Stored records of all formats, on their way to the consumers of both protocols and to a dead letter exchange.

use bytes::{Bytes, BytesMut};
use message::{
    BasicProperties, Death, Format, Options, Stored,
    amqp10::{Section, Sections},
};
use routing::Properties;
use types::{ShortStr, Timestamp};

use crate::memory;

/// Decodes the input as a record. Each conversion has to give a valid message, also after the message has died.
pub fn messages(data: &[u8]) {
    let Ok(stored) = Stored::decode(Bytes::copy_from_slice(data)) else { return };
    assert_eq!(Format::of(data), Ok(stored.format));
    let queue = ShortStr::from_static("q");
    let death = Death {
        queue: &queue,
        reason: "expired",
        time: Timestamp(0),
        delivery_count: 1,
        exchange: &queue,
        routing_key: None,
    };
    memory::bounded(data.len(), 0, || {
        convert(&stored, &queue);
        if let Ok(mut letter) = stored.dead_letter(&death) {
            letter.stored.take_delay_ms();
            convert(&letter.stored, &queue);
        }
    });
}

fn convert(stored: &Stored, queue: &ShortStr) {
    let view = stored.view();
    let plain = [None, stored.format.default_priority()].map(|priority| Ok(Options { priority, ..Options::default() }));
    assert!(view.may_have_options() || plain.contains(&view.options()));
    drop((view.options(), view.headers(), view.to_table(), view.payload(), stored.filter_value()));
    let properties = BasicProperties::decode(stored.to_amqp091(queue, b"").properties);
    if stored.format != Format::Amqp091 {
        assert_eq!(properties.expect("converted properties are valid").user_id.filter(|user| !user.is_empty()), None);
    } else if properties.is_ok() {
        let mut sections = BytesMut::new();
        stored.put_amqp10(&mut sections).expect("valid properties are converted");
        Sections::scan(&[&sections[..]]).expect("the sections are valid");
        assert!(Section::all(&sections).flatten().map(|section| section.kind).is_sorted());
    }
}
