import { expect, test } from "vitest";
import type { Consumer, StreamConsumer } from "./documents";
import { offsets, readers, retained } from "./streams";

const queue = { name: "s", vhost: "/" };

function subscription(id: number, fields: Partial<StreamConsumer>): StreamConsumer {
  const connection_details = { name: "c", user: "u" };
  return { queue, connection_details, subscription_id: id, activity_status: "up", properties: {}, ...fields };
}

test("consumers of all protocols are ordered by lag, and one without a position comes last", () => {
  const consumer: Consumer = {
    queue,
    consumer_tag: "tag",
    ack_required: true,
    exclusive: false,
    prefetch_count: 1,
    offset_lag: 5,
    channel_details: {},
  };
  const subscriptions = [
    subscription(0, { activity_status: "waiting" }),
    subscription(1, { offset_lag: 0 }),
    subscription(2, { offset_lag: 9, properties: { name: "billing" } }),
  ];
  expect(readers([consumer], subscriptions).map(({ name, lag }) => [name, lag])).toEqual([
    ["billing", 9],
    ["tag", 5],
    ["subscription 1", 0],
    ["subscription 0", undefined],
  ]);
  const protocols = readers([consumer, { ...consumer, protocol: "AMQP 1-0" }], []).map(({ protocol }) => protocol);
  expect(protocols).toEqual(["AMQP 0-9-1", "AMQP 1-0"]);
});

test("the last offset is the one before the next, and an empty stream has none", () => {
  expect(offsets({ first_offset: 3, next_offset: 10 })).toBe("3 to 9");
  expect(offsets({ first_offset: 10, next_offset: 10 })).toBe("none; the next is 10");
  expect(offsets({})).toBe("–");
});

test("streams retain the messages that are not backlog", () => {
  expect(retained({ messages: 10 }, { messages: 3 })).toBe(7);
  expect(retained({ messages: 10 }, undefined)).toBeUndefined();
});
