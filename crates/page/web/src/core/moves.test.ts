import { expect, test } from "vitest";
import { destinations, progress } from "./moves";

test("a queue is offered other available groups, those of its size first, and other sizes", () => {
  const shard = (id: number, replicas: number, leader: string | null) => ({
    id,
    replicas,
    leader,
    queues: 0,
    message_rate: 0,
    bytes: 0,
  });
  const offered = destinations(1, 3, [shard(1, 3, "a"), shard(2, 1, "a"), shard(3, 3, null), shard(4, 3, "a")]);
  expect(offered.map(([body]) => body).join("")).toBe(
    '{"group":4}{"group":2}{"replicas":1}{"replicas":5}{"replicas":7}',
  );
});

test("a move shows its phase and its last failure", () => {
  const move = { from: 1, to: 2, phase: "handing_over", failures: 0, error: null };
  expect(progress(move)).toBe("handing over");
  expect(progress({ ...move, failures: 2, error: "no leader" })).toBe(
    "handing over, after 2 failed attempts: no leader",
  );
});
