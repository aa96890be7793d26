import { expect, test } from "vitest";
import type { Cluster } from "./documents";
import { findings, shown, spareVotes } from "./health";

function cluster(live: Record<string, boolean>): Cluster {
  const names = Object.keys(live);
  const nodes = names.map((name, id) => {
    return { id, name, address: "", live: live[name] === true, state: "up" as const, replicas: 1, leads: [] };
  });
  return { node: "n1", nodes, groups: [{ id: 0, leader: "n1", members: names, wanted: names }], waiting: null };
}

test("a whole cluster has nothing to tell", () => {
  expect(findings(cluster({ n1: true, n2: true, n3: true }), [], [])).toEqual([]);
  expect(findings(cluster({ n1: true }), [], [])).toEqual([]);
});

test("with one of three nodes down, no other may stop", () => {
  const told = findings(cluster({ n1: true, n2: true, n3: false }), [], []).map((finding) => finding.text);
  expect(told).toEqual([
    "Node n3 is not responding.",
    "1 Raft group would stop if one more node failed. Do not stop another node.",
  ]);
});

test("with two of three nodes down, groups stand still", () => {
  const [worst] = findings(cluster({ n1: true, n2: false, n3: false }), [], ["low on disk"]);
  expect(worst).toEqual({ kind: "error", text: "low on disk" });
  expect(spareVotes(["n1", "n2", "n3"], new Set(["n1"]))).toBe(-1);
});

test("a disk that fills up is told in words", () => {
  expect([shown(3.5), shown(0.5), shown(0.01)]).toEqual(["3 days", "12 hours", "less than an hour"]);
});
