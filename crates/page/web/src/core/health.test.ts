import { expect, test } from "vitest";
import type { Cluster } from "./documents";
import { findings, linkFindings, shown, spareVotes } from "./health";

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

test("a lost majority is an error before the other nodes count as down", () => {
  const lost_majority = { groups: [0], missing: ["n2", "n3"], refused: "" };
  const cut = { ...cluster({ n1: true, n2: true, n3: true }), lost_majority, waiting: "waiting for other nodes" };
  expect(findings(cut, [], [], { status: "failed" })).toEqual([
    { kind: "error", text: "Node n2 is not responding." },
    { kind: "error", text: "Node n3 is not responding." },
    { kind: "error", text: "1 Raft group has no majority: the affected queues are unavailable." },
  ]);
});

test("a drained node, a group with one voter and mixed versions are warnings", () => {
  const whole = cluster({ n1: true, n2: true, n3: true });
  const texts = (...given: Parameters<typeof findings>): string =>
    findings(...given)
      .map(({ text }) => text)
      .join();
  const nodes = whole.nodes.map((node) => (node.name === "n2" ? { ...node, state: "draining" as const } : node));
  expect(texts({ ...whole, nodes }, [], [])).toBe("Node n2 is drained and accepts no clients.");
  const groups = [{ id: 0, leader: "n1", members: ["n1"], wanted: ["n1"] }];
  expect(texts({ ...whole, groups }, [], [])).toContain("would stop if one more node failed");
  const versions = ["0.1.0", "0.2.0"].map((product_version) => ({ name: "", running: true, product_version }));
  expect(texts(whole, versions, [])).toBe("The nodes run different versions: 0.1.0, 0.2.0.");
});

test("a disk that fills up is told in words", () => {
  expect([shown(3.5), shown(0.5), shown(0.01)]).toEqual(["3 days", "12 hours", "less than an hour"]);
});

test("a group that is meant to have one replica is reported only while its node is down", () => {
  const groups = [{ id: 4, leader: "n3", members: ["n3"], wanted: ["n3"] }];
  expect(findings({ ...cluster({ n1: true, n2: true, n3: true }), groups }, [], [])).toEqual([]);
  expect(findings({ ...cluster({ n1: true, n2: true, n3: false }), groups }, [], [])[1]?.text).toContain("no majority");
});

test("failed and blocked links are reported, and stopped ones are not", () => {
  expect(linkFindings([{ state: "running" }, { state: "starting" }, { state: "stopped" }])).toEqual([]);
  expect(linkFindings([{ state: "failed" }, { state: "blocked" }, { state: "failed" }])).toMatchObject([
    { kind: "error", text: "2 links have failed." },
    { kind: "warning", text: "1 link is blocked by the destination." },
  ]);
});
