//! Selectors and filters, and their evaluation against a message.

use filter::Filter;
use message::amqp10::{Sections, Value};

use crate::{input::Input, memory};

/// Compiles the first piece as each kind of filter, and evaluates it against the rest. An expression and its negation
/// must not both match.
pub fn filters(data: &[u8]) {
    let mut input = Input(data);
    let text = input.piece();
    let message = Sections::scan(&[input.0]).unwrap_or_default();
    let negation = [b"NOT (", text, b")"].concat();
    memory::bounded(data.len(), 0, || {
        for compile in [|text: &[u8]| Filter::jms_selector(text), |text: &[u8]| Filter::sql(text)] {
            if let (Ok(filter), Ok(negation)) = (compile(text), compile(&negation)) {
                assert!(!(filter.matches(&message, 1) && negation.matches(&message, 1)));
            }
        }
        let Ok(map) = Value::read(&mut &*text) else { return };
        for filter in [Filter::properties(map), Filter::application_properties(map)].into_iter().flatten() {
            assert_eq!(Filter::all([filter.clone(), filter.clone()]).matches(&message, 1), filter.matches(&message, 1));
        }
    });
}
