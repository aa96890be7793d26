import { expect, test } from "vitest";
import { features, retention } from "./features";

const plain = { durable: true, auto_delete: false };

test("features come from flags, arguments and policies", () => {
  const found = features({
    ...plain,
    exclusive: true,
    arguments: { "x-message-ttl": 60_000, "x-single-active-consumer": false, "x-dead-letter-exchange": "" },
    effective_policy_definition: { "message-ttl": 5_000, "max-length": 0 },
  });
  expect(found.map(({ label }) => label)).toEqual(["durable", "exclusive", "TTL", "max length", "DLX"]);
  expect(found[2]?.details).toEqual(["Argument x-message-ttl: 1 min", "Policy message-ttl: 5 s"]);
});

test("a policy overrides the retention that a stream was declared with", () => {
  const stream = { ...plain, arguments: { "x-max-age": "7D", "x-max-length-bytes": 1024 } };
  expect(retention({ ...stream, effective_policy_definition: { "max-length-bytes": 2048 } })).toBe(
    "maximum age 7D, maximum size 2 KiB",
  );
  expect(retention(plain)).toMatch(/^unlimited/);
});
