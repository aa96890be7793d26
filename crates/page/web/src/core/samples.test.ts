import { expect, test } from "vitest";
import { type Details, daysLeft, levels, rates } from "./samples";

function details(...samples: [seconds: number, sample: number][]): Details {
  return { samples: samples.map(([at, sample]) => ({ sample, timestamp: at * 1000 })).reverse() };
}

test("levels have one axis of time", () => {
  const drawn = levels([
    { label: "a", details: details([5, 1], [10, 2]) },
    { label: "b", details: details([10, 7], [15, 8]) },
    { label: "c", details: undefined },
  ]);
  expect(drawn).toEqual([
    [5, 10, 15],
    [1, 2, null],
    [null, 7, 8],
    [null, null, null],
  ]);
});

test("a counter is drawn as its speed, with a gap where it began again", () => {
  const drawn = rates([{ label: "a", details: details([0, 0], [5, 50], [10, 150], [15, 10], [20, 20]) }]);
  expect(drawn).toEqual([
    [5, 10, 15, 20],
    [10, 20, null, 2],
  ]);
});

test("ten minutes of samples do not predict days", () => {
  const shrinking = details([0, 1002], [300, 1001], [600, 1000]);
  expect(daysLeft(shrinking, 1000, 0)).toBeNull();
  expect(daysLeft(shrinking, 1000, 990)).toBeCloseTo(3000 / 86_400);
});

test("a disk that shrinks is full some day, and one that does not never is", () => {
  const day = 86_400;
  const shrinking = details([0, 1000], [day, 900], [2 * day, 800]);
  expect(daysLeft(shrinking, 800, 300)).toBeCloseTo(5);
  expect(daysLeft(shrinking, 200, 300)).toBe(0);
  expect(daysLeft(details([0, 1], [day, 1], [2 * day, 2]), 2, 0)).toBeNull();
  expect(daysLeft(details([0, 5], [1, 4], [2, 3]), 3, 0)).toBeNull();
  expect(daysLeft(undefined, 3, 0)).toBeNull();
});
