//! What is in force for a queue: arguments, policy and operator policy, merged key by key.

use metadata::{
    Command, DeadLetterStrategy, DeclareQueue, DelayedRetry, DelayedRetryKind, LeaderLocator, Overflow, PutPolicy,
    QueueSettings, QueueType, SetQueueType,
};
use types::FieldValue;

use crate::world::{VHOST, World, queue, s, table, text};

type Fields = Vec<(&'static str, FieldValue)>;

fn number(value: i64) -> FieldValue {
    FieldValue::I64(value)
}

/// Three times nothing, to be filled in.
#[derive(Clone, Default)]
struct Given {
    arguments: Fields,
    policy: Fields,
    operator: Fields,
}

impl Given {
    fn settings(self) -> QueueSettings {
        self.settings_of("q")
    }

    fn settings_of(self, name: &'static str) -> QueueSettings {
        let mut world = World::new();
        let arguments = table(&self.arguments);
        world.declare(DeclareQueue { arguments, auto_delete: false, ..queue(name) });
        for (definition, operator) in [(self.policy, false), (self.operator, true)] {
            if definition.is_empty() {
                continue;
            }
            world.apply(Command::PutPolicy(PutPolicy {
                vhost: VHOST,
                name: s("p"),
                pattern: format!("^{name}$"),
                priority: 0,
                apply_to: s("queues"),
                definition: table(&definition),
                operator,
            }));
            assert!(world.machine.policy(b"/", b"p", operator).is_some(), "it is valid");
        }
        world.settings(name)
    }

    fn quorum(mut self) -> QueueSettings {
        self.arguments.push(("x-queue-type", text("quorum")));
        self.settings()
    }
}

fn arguments(fields: &[(&'static str, FieldValue)]) -> Given {
    Given { arguments: fields.to_vec(), ..Given::default() }
}

fn policy(fields: &[(&'static str, FieldValue)]) -> Given {
    Given { policy: fields.to_vec(), ..Given::default() }
}

/// One setting, from three sources.
fn three(names: (&'static str, &'static str), values: [Option<i64>; 3]) -> QueueSettings {
    let of = |name, value: Option<i64>| value.map(|value| (name, number(value))).into_iter().collect();
    let [argument, policy, operator] = values;
    Given { arguments: of(names.0, argument), policy: of(names.1, policy), operator: of(names.1, operator) }.settings()
}

#[test]
fn a_plain_queue_has_no_limits_but_a_quorum_queues_delivery_limit() {
    let plain = Given::default().settings();
    let expected = QueueSettings {
        message_ttl_ms: None,
        expires_ms: None,
        max_length: None,
        max_length_bytes: None,
        overflow: Overflow::DropHead,
        dead_letter_exchange: None,
        dead_letter_routing_key: None,
        dead_letter_strategy: DeadLetterStrategy::Park,
        lacks_dead_letter_exchange: false,
        is_default_delivery_limit: false,
        max_priority: None,
        is_priority_by_policy: false,
        is_rabbitmq_classic: false,
        single_active_consumer: false,
        delivery_limit: None,
        delayed_retry: None,
        deduplication: None,
        groups: None,
        drops_qos0_offline: false,
        consumer_timeout_ms: None,
        consumer_disconnected_timeout_ms: None,
        auto_delete: false,
        leader_locator: LeaderLocator::ClientLocal,
        initial_group_size: None,
        target_group_size: None,
        policy: None,
        operator_policy: None,
    };
    assert_eq!(plain, expected);
    assert_eq!(
        Given::default().quorum(),
        QueueSettings { delivery_limit: Some(20), is_default_delivery_limit: true, ..expected }
    );
}

#[test]
fn of_numeric_limits_the_smallest_is_in_force() {
    let ttl: fn(&QueueSettings) -> Option<u64> = |settings| settings.message_ttl_ms;
    for (names, read) in [
        (("x-message-ttl", "message-ttl"), ttl),
        (("x-expires", "expires"), |settings| settings.expires_ms),
        (("x-max-length", "max-length"), |settings| settings.max_length),
        (("x-max-length-bytes", "max-length-bytes"), |settings| settings.max_length_bytes),
    ] {
        for (values, expected) in [
            ([Some(3), None, None], 3),
            ([None, Some(3), None], 3),
            ([None, None, Some(3)], 3),
            ([Some(5), Some(3), None], 3),
            ([Some(3), Some(5), None], 3),
            ([None, Some(3), Some(5)], 3),
            ([None, Some(5), Some(3)], 3),
            ([Some(5), Some(4), Some(3)], 3),
            ([Some(3), Some(4), Some(5)], 3),
        ] {
            assert_eq!(read(&three(names, values)), Some(expected), "{names:?} {values:?}");
        }
    }
}

#[test]
fn a_negative_delivery_limit_is_none_and_the_other_one_counts() {
    let limit = |values| three(("x-delivery-limit", "delivery-limit"), values).delivery_limit;
    assert_eq!(limit([Some(5), Some(3), None]), Some(3));
    assert_eq!(limit([Some(-1), Some(3), None]), Some(3));
    assert_eq!(limit([Some(3), Some(-1), None]), Some(3));
    assert_eq!(limit([None, Some(-1), Some(3)]), Some(3));
    assert_eq!(limit([Some(-1), None, None]), None);
    assert_eq!(limit([Some(0), None, None]), Some(0));
    assert_eq!(arguments(&[("x-delivery-limit", number(-1))]).quorum().delivery_limit, None, "off");
    assert_eq!(arguments(&[("x-delivery-limit", number(50))]).quorum().delivery_limit, Some(50), "no minimum with 20");
    assert_eq!(arguments(&[("x-delivery-limit", number(i64::MAX))]).settings().delivery_limit, Some(u32::MAX));
}

#[test]
fn an_argument_names_the_overflow_of_a_classic_queue_and_a_policy_that_of_a_quorum_queue() {
    let both =
        Given { policy: vec![("overflow", text("drop-head"))], ..arguments(&[("x-overflow", text("reject-publish"))]) };
    assert_eq!(both.clone().settings().overflow, Overflow::RejectPublish);
    assert_eq!(both.clone().quorum().overflow, Overflow::DropHead);
    let operator = Given { operator: vec![("overflow", text("reject-publish-dlx"))], ..both };
    assert_eq!(operator.quorum().overflow, Overflow::RejectPublishDlx, "the operator's wins over the policy's");
}

#[test]
fn dead_letters_go_where_the_argument_says_or_else_the_policy() {
    let by_policy = policy(&[("dead-letter-exchange", text("p")), ("dead-letter-routing-key", text("pk"))]);
    let settings = by_policy.clone().settings();
    assert_eq!((settings.dead_letter_exchange, settings.dead_letter_routing_key), (Some(s("p")), Some(s("pk"))));
    let both = Given { arguments: vec![("x-dead-letter-exchange", text(""))], ..by_policy };
    let settings = both.settings();
    assert_eq!((settings.dead_letter_exchange, settings.dead_letter_routing_key), (Some(s("")), Some(s("pk"))));
    let key_alone = policy(&[("dead-letter-routing-key", text("pk"))]).settings();
    assert_eq!(key_alone.dead_letter_routing_key, None, "without an exchange it means nothing");
}

#[test]
fn at_least_once_needs_an_exchange_and_a_queue_that_can_say_no() {
    let strategy = ("x-dead-letter-strategy", text("at-least-once"));
    let (exchange, reject) = (("x-dead-letter-exchange", text("x")), ("x-overflow", text("reject-publish")));
    let dropping = ("x-dead-letter-strategy", text("at-most-once"));
    for (fields, expected, lacks_exchange) in [
        (vec![strategy.clone(), exchange.clone(), reject.clone()], DeadLetterStrategy::AtLeastOnce, false),
        (vec![strategy.clone(), exchange.clone()], DeadLetterStrategy::Park, false),
        (vec![strategy, reject.clone()], DeadLetterStrategy::Park, true),
        (vec![exchange.clone(), reject], DeadLetterStrategy::Park, false),
        (vec![exchange, dropping], DeadLetterStrategy::AtMostOnce, false),
    ] {
        let settings = arguments(&fields).settings();
        let found = (settings.dead_letter_strategy, settings.lacks_dead_letter_exchange);
        assert_eq!(found, (expected, lacks_exchange), "{fields:?}");
    }
}

#[test]
fn a_delivery_limit_is_the_default_unless_somebody_has_set_it() {
    let quorum = ("x-queue-type", text("quorum"));
    let limit = ("x-delivery-limit", FieldValue::I32(20));
    let found = [vec![quorum.clone()], vec![quorum, limit], vec![]].map(|fields| arguments(&fields).settings());
    let found = found.map(|settings| (settings.delivery_limit, settings.is_default_delivery_limit));
    assert_eq!(found, [(Some(20), true), (Some(20), false), (None, false)]);
}

#[test]
fn delayed_retry_takes_the_greater_minimum_and_the_lesser_maximum() {
    let given = Given {
        arguments: vec![
            ("x-delayed-retry-type", text("failed")),
            ("x-delayed-retry-min", number(10)),
            ("x-delayed-retry-max", number(500)),
        ],
        policy: vec![("delayed-retry-min", number(20)), ("delayed-retry-max", number(300))],
        operator: vec![("delayed-retry-min", number(15)), ("delayed-retry-max", number(400))],
    };
    let retry = DelayedRetry { kind: DelayedRetryKind::Failed, min_ms: 20, max_ms: Some(300) };
    assert_eq!(given.settings().delayed_retry, Some(retry));
    let of = |fields: &[_]| policy(fields).settings().delayed_retry;
    assert_eq!(of(&[("delayed-retry-type", text("all"))]), None, "there is nothing to wait");
    assert_eq!(of(&[("delayed-retry-type", text("disabled")), ("delayed-retry-min", number(5))]), None);
    let all = of(&[("delayed-retry-type", text("all")), ("delayed-retry-min", number(5))]).unwrap();
    assert_eq!(all, DelayedRetry { kind: DelayedRetryKind::All, min_ms: 5, max_ms: None });
    let returned = of(&[("delayed-retry-type", text("returned")), ("delayed-retry-min", number(5))]).unwrap();
    assert_eq!(returned.kind, DelayedRetryKind::Returned);
}

#[test]
fn the_consumer_timeout_is_off_until_an_argument_or_a_policy_turns_it_on() {
    let timeout = |values| three(("x-consumer-timeout", "consumer-timeout"), values).consumer_timeout_ms;
    assert_eq!(timeout([None, None, None]), None);
    assert_eq!(timeout([None, Some(5), None]), Some(5));
    assert_eq!(timeout([Some(7), Some(5), None]), Some(7), "the argument wins");
    assert_eq!(timeout([Some(0), Some(5), None]), None, "zero turns it off");
    let fields = [("x-consumer-disconnected-timeout", number(9))];
    assert_eq!(arguments(&fields).settings().consumer_disconnected_timeout_ms, Some(9));
}

#[test]
fn priorities_and_a_single_active_consumer_are_for_arguments_of_every_type_of_queue() {
    let fields = [("x-max-priority", FieldValue::U8(10)), ("x-single-active-consumer", FieldValue::Bool(true))];
    for settings in [arguments(&fields).settings(), arguments(&fields).quorum()] {
        assert_eq!((settings.max_priority, settings.single_active_consumer), (Some(10), true));
    }
}

#[test]
fn leaders_and_replicas_are_placed_as_policies_say() {
    let fields = [("x-queue-leader-locator", text("client-local")), ("x-quorum-target-group-size", number(3))];
    let own = arguments(&fields).settings();
    assert_eq!((own.leader_locator, own.target_group_size), (LeaderLocator::ClientLocal, Some(3)));
    let by_policy = [("queue-leader-locator", text("balanced")), ("target-group-size", number(5))];
    let both = Given { policy: by_policy.to_vec(), ..arguments(&fields) }.settings();
    assert_eq!((both.leader_locator, both.target_group_size), (LeaderLocator::Balanced, Some(5)));
    let old = arguments(&[("x-queue-leader-locator", text("least-leaders"))]).settings();
    assert_eq!(old.leader_locator, LeaderLocator::Balanced);
}

#[test]
fn a_queue_that_is_not_declared_yet_has_the_policy_of_its_type() {
    let mut world = World::new();
    for (name, apply_to) in [("quorum", "quorum_queues"), ("stream", "streams")] {
        world.apply(Command::PutPolicy(PutPolicy {
            vhost: VHOST,
            name: s(name),
            pattern: "^q$".to_owned(),
            priority: 0,
            apply_to: s(apply_to),
            definition: table(&[("queue-leader-locator", text("balanced"))]),
            operator: false,
        }));
    }
    let of = |declare: DeclareQueue| {
        let settings = world.machine.effective_declared_queue(&declare).unwrap();
        (settings.policy, settings.leader_locator)
    };
    let typed = |name, kind| DeclareQueue { arguments: table(&[("x-queue-type", text(kind))]), ..queue(name) };
    assert_eq!(of(queue("q")), (None, LeaderLocator::ClientLocal));
    assert_eq!(of(typed("other", "quorum")), (None, LeaderLocator::ClientLocal));
    assert_eq!(of(typed("q", "quorum")), (Some(s("quorum")), LeaderLocator::Balanced));
    assert_eq!(of(typed("q", "stream")), (Some(s("stream")), LeaderLocator::Balanced));
    let by_default = DeclareQueue { default_type: Some(QueueType::Quorum), ..queue("q") };
    assert_eq!(of(by_default), (Some(s("quorum")), LeaderLocator::Balanced));
}

#[test]
fn times_that_no_timer_can_hold_are_as_long_as_one_can() {
    let ten_years = 315_360_000_000;
    let settings = policy(&[("message-ttl", number(i64::MAX)), ("expires", number(i64::MAX))]).settings();
    assert_eq!((settings.message_ttl_ms, settings.expires_ms), (Some(ten_years), Some(ten_years)));
}

#[test]
fn dead_arguments_have_no_effect_whatever_the_type() {
    let dead = [
        ("x-queue-mode", text("lazy")),
        ("x-queue-version", number(1)),
        ("x-max-in-memory-length", number(5)),
        ("x-queue-master-locator", text("min-masters")),
        ("x-ha-policy", text("all")),
    ];
    assert_eq!(arguments(&dead).settings(), Given::default().settings());
    assert_eq!(arguments(&dead).quorum(), Given::default().quorum());
}

#[test]
fn a_policy_sets_the_highest_priority_of_a_queue_that_declares_none() {
    let highest = |values| three(("x-max-priority", "max-priority"), values).max_priority;
    assert_eq!(highest([None, Some(0), None]), Some(0));
    assert_eq!(highest([None, Some(5), Some(0)]), Some(0));
    assert_eq!(highest([Some(9), Some(0), Some(0)]), Some(9));
}

fn retype(name: &'static str, queue_type: QueueType) -> Command {
    Command::SetQueueType(SetQueueType { vhost: VHOST, name: s(name), queue_type })
}

#[test]
fn a_retyped_queue_has_the_settings_of_its_new_type_and_is_declared_with_either() {
    let mut world = World::new();
    let typed = |name| DeclareQueue { arguments: table(&[("x-queue-type", text(name))]), ..queue("q") };
    let id = world.declare(queue("q"));
    world.apply(Command::PutPolicy(PutPolicy {
        vhost: VHOST,
        name: s("p"),
        pattern: "^q$".to_owned(),
        apply_to: s("classic_queues"),
        priority: 0,
        definition: table(&[("max-length", number(7))]),
        operator: false,
    }));
    world.refused(Command::DeclareQueue(typed("quorum")));
    for (queue_type, delivery_limit, max_length) in
        [(QueueType::Quorum, Some(20), None), (QueueType::Classic, None, Some(7))]
    {
        world.apply(retype("q", queue_type));
        assert_eq!(world.settings("q").delivery_limit, delivery_limit);
        assert_eq!(world.settings("q").max_length, max_length);
        for declare in [queue("q"), typed("classic"), typed("quorum")] {
            assert_eq!(world.declare(declare), id);
        }
        world.refused(Command::DeclareQueue(typed("stream")));
    }
}

#[test]
fn a_queue_cannot_get_a_type_that_it_could_not_be_declared_with() {
    for (declare, queue_type, property) in [
        (queue("q"), QueueType::Stream, "stream"),
        (DeclareQueue { durable: false, ..queue("q") }, QueueType::Quorum, "non-durable"),
        (DeclareQueue { auto_delete: true, ..queue("q") }, QueueType::Quorum, "auto-delete"),
        (DeclareQueue { exclusive: true, ..queue("q") }, QueueType::Quorum, "exclusive-owner"),
    ] {
        let mut world = World::new();
        world.declare(declare);
        assert!(world.refused(retype("q", queue_type)).reply_text().contains(property));
    }
}

#[test]
fn a_policy_does_not_reorder_an_mqtt_session() {
    let given = policy(&[
        ("delayed-retry-type", text("all")),
        ("delayed-retry-min", number(5)),
        ("max-priority", number(5)),
        ("delivery-limit", number(2)),
        ("max-length", number(7)),
    ]);
    let settings = given.settings_of("mqtt-subscription-lampqos1");
    assert_ne!(settings.delivery_limit, Some(2));
    assert_eq!((settings.delayed_retry, settings.max_priority, settings.max_length), (None, None, Some(7)));
}
