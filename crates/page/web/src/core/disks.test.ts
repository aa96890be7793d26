import { expect, test } from "vitest";
import { lastScrub, lostPath, type Scrub, scrubProgress } from "./disks";

const IDLE: Scrub = { passes: 0, finished_at: null, took_ms: null, running: null };

test("the progress of a scrub stays between 0 and 100 %", () => {
  const at = (entries_checked: number, entries: number): string =>
    scrubProgress({ ...IDLE, running: { started_at: 0, bytes: 2048, entries_checked, entries } });
  expect([at(0, 0), at(199, 200), at(300, 200)]).toEqual(["0 %, 2 KiB read", "99 %, 2 KiB read", "100 %, 2 KiB read"]);
  expect(scrubProgress(IDLE)).toBe("idle");
});

test("the last scrub is shown with its duration", () => {
  expect(lastScrub(IDLE)).toBe("none yet");
  expect(lastScrub({ ...IDLE, finished_at: 0, took_ms: 90_000 })).toMatch(/, took 1 min 30 s$/);
});

test("the names in the path of lost messages are encoded", () => {
  expect(lostPath({ vhost: "/", queue: "a?b", group: 1, messages: 1, unanswered: [] })).toBe("queues/%2F/a%3Fb/lost");
});
