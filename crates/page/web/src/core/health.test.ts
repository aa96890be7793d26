import { expect, test } from "vitest";
import { shown, spareVotes } from "./health";

test("a Raft group of three can spare one vote", () => {
  const spare = (...live: string[]): number => spareVotes(["n1", "n2", "n3"], new Set(live));
  expect([spare("n1", "n2", "n3"), spare("n1", "n2"), spare("n1")]).toEqual([1, 0, -1]);
});

test("a disk that fills up is told in words", () => {
  expect([shown(3.5), shown(0.5), shown(0.01)]).toEqual(["3 days", "12 hours", "less than an hour"]);
});
