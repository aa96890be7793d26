import { expect, test } from "vitest";
import { sentence } from "./events";

test.each([
  ["PUT /api/queues/%2F/a%20%241", "Declared queue a $1 in virtual host /."],
  ["DELETE /api/queues/v/%FF", "Deleted queue %FF in virtual host v."],
  ["DELETE /api/bindings/v/e/x/q/y/key", "Deleted a binding from x to y in virtual host v."],
  ["POST /api/cluster/nodes/n1/drain", "Asked to drain node n1."],
  ["PUT /api/policies/v/p: invalid: x", "Failed (invalid: x): Set policy p in virtual host v."],
  ["POST /api/upgrade/hold", "Requested upgrade hold."],
  ["this node no longer leads the group", "This node no longer leads the Raft group."],
  ["publishers are blocked", "Publishers are blocked."],
])("%s reads as a sentence", (text, expected) => {
  expect(sentence(text)).toBe(expected);
});
