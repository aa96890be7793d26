//! A look-up in a column finds exactly the messages that its selector matches.

use filter::{Column, Filter, Lookup};
use message::amqp10::{Sections, Value};
use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};

use crate::{Message, string};

const NAMES: [&str; 5] = ["x", "x", "y", "JMSCorrelationID", "JMSPriority"];
/// The large ones are the first integers that a float and a double cannot represent, and their neighbours.
const LITERALS: &str = "'a' '1' '' TRUE FALSE 0 1 4 -1 1.0 0.5 16777216 16777217 -16777217 9007199254740993";
const VALUES: [Value<'static>; 18] = [
    Value::Null,
    Value::String(b"a"),
    Value::String(b""),
    Value::Symbol(b"1"),
    Value::Binary(b"a"),
    Value::Bool(true),
    Value::Ulong(1),
    Value::Long(-1),
    Value::Long(16_777_216),
    Value::Long(9_007_199_254_740_993),
    Value::Float(1.0),
    Value::Float(16_777_216.0),
    Value::Float(-16_777_216.0),
    Value::Double(-0.0),
    Value::Double(0.5),
    Value::Double(f64::NAN),
    Value::Double(16_777_216.0),
    Value::Double(9_007_199_254_740_992.0),
];

fn selectors() -> impl Strategy<Value = String> {
    let forms = select(&["$ = #", "$ = #", "$ = #", "# = $", "$ IN ('a', '1')", "$ <> #", "$ NOT IN ('a')"][..]);
    let comparison = (forms, select(&NAMES[..]), select(Vec::from_iter(LITERALS.split(' '))))
        .prop_map(|(form, name, literal)| form.replace('$', name).replace('#', literal));
    comparison.prop_recursive(2, 6, 2, |inner| {
        (vec(inner, 1..3), select(&[" AND ", " OR "][..])).prop_map(|(terms, word)| format!("({})", terms.join(word)))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_lookup_agrees_with_its_selector(text in selectors(), others in vec(select(&VALUES[..]), 3)) {
        let filter = Filter::jms_selector(&text).unwrap();
        let lookup = Lookup::of(text.as_bytes()).unwrap();
        let column = Column::compile(&lookup.column).unwrap();
        for x in VALUES {
            for &other in others.iter().chain(&[x, string("a")]) {
                let fields = [&[Value::Null; 5][..], &[other]].concat();
                let message = Message::default().properties(&fields).application_properties(&[("x", x), ("y", other)]);
                let value = column.value(&Sections::scan(&[&message.0]).unwrap());
                let is_found = value.is_some_and(|value| lookup.values.contains(&value));
                prop_assert_eq!(is_found, message.passes(&filter), "{:?} and {:?}", x, other);
            }
        }
    }
}

#[test]
fn equalities_on_the_same_properties_share_a_column() {
    let column = |text: &str| Lookup::of(text.as_bytes()).unwrap().column;
    assert_eq!(column("JMSCorrelationID = 'a'"), column("JMSCorrelationID IN ('b', 'c') OR 'd' = JMSCorrelationID"));
    assert_eq!(column("x = 1 AND y = 'a'"), column("y = TRUE AND x = 9007199254740993"));
    assert_eq!(column("x = 1"), column("x = -1"));
    assert_ne!(column("x = 1"), column("y = 1"));
}
