//! Shows that each check of the ledger can fail.

use super::*;

const SUBSCRIBER: usize = 0;
const PUBLISHER: Option<usize> = Some(1);

/// Returns a ledger with a subscriber and the messages 0 and 1, and the deliveries of these.
fn two_messages(publisher: Option<usize>, qos: Qos) -> (Ledger, [Publish; 2]) {
    let mut ledger = Ledger::new(false);
    ledger.subscribed(SUBSCRIBER, "t".to_owned());
    let deliveries = std::array::from_fn(|_| {
        let payload = ledger.add(publisher, "t", qos).to_string().into();
        Publish { qos, topic: "t".into(), payload, ..Publish::default() }
    });
    (ledger, deliveries)
}

#[test]
fn only_qos_1_may_arrive_twice() {
    for qos in [Qos::AtLeastOnce, Qos::ExactlyOnce] {
        let (mut ledger, [first, _]) = two_messages(PUBLISHER, qos);
        ledger.arrived(SUBSCRIBER, &first).unwrap();
        assert_eq!(ledger.arrived(SUBSCRIBER, &first).is_ok(), qos == Qos::AtLeastOnce);
    }
}

#[test]
fn a_required_message_is_missing_until_it_arrives_unchanged() {
    let (mut ledger, [first, _]) = two_messages(PUBLISHER, Qos::AtLeastOnce);
    ledger.require(0).unwrap();
    assert!(ledger.arrived(SUBSCRIBER, &Publish { topic: "other".into(), ..first.clone() }).is_err());
    assert!(ledger.arrived(SUBSCRIBER, &Publish { qos: Qos::AtMostOnce, ..first.clone() }).is_err());
    assert!(ledger.missing().is_some());
    ledger.arrived(SUBSCRIBER, &first).unwrap();
    assert_eq!(ledger.missing(), None);
}

#[test]
fn a_wrong_order_is_found_once_both_messages_are_acknowledged() {
    let (mut ledger, [first, second]) = two_messages(PUBLISHER, Qos::ExactlyOnce);
    ledger.arrived(SUBSCRIBER, &second).unwrap();
    ledger.arrived(SUBSCRIBER, &first).unwrap();
    ledger.require(0).unwrap();
    assert!(ledger.require(1).is_err());
}

#[test]
fn a_forbidden_will_is_found_whenever_it_arrives() {
    let (mut ledger, [early, late]) = two_messages(None, Qos::ExactlyOnce);
    ledger.arrived(SUBSCRIBER, &early).unwrap();
    assert!(ledger.forbid(0).is_err());
    ledger.forbid(1).unwrap();
    assert!(ledger.arrived(SUBSCRIBER, &late).is_err());
}

#[test]
fn a_new_subscriber_must_end_with_the_acknowledged_value() {
    let (mut ledger, [old, new]) = two_messages(PUBLISHER, Qos::AtLeastOnce);
    ledger.retain(1);
    let mut view = ledger.retained_view();
    assert!(view.outdated(&ledger).is_some());
    assert!(view.arrived(&ledger, &Publish { retain: true, ..old.clone() }).is_err());
    view.arrived(&ledger, &new).unwrap();
    assert_eq!(view.outdated(&ledger), None);
    view.arrived(&ledger, &old).unwrap();
    assert!(view.outdated(&ledger).is_some());
}
