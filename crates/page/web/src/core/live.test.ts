import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RequestError } from "./client";
import { PAUSE_MS, poll, troubles } from "./live";

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("document", Object.assign(new EventTarget(), { hidden: false }));
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test.each([PAUSE_MS, 60_000, Infinity])("a node that is back is noticed soon, with a pause of %d ms", async (pause) => {
  const ask = vi.fn().mockRejectedValueOnce(new RequestError(0, "no answer")).mockResolvedValue("data");
  const stop = poll(ask, vi.fn(), pause);
  await vi.advanceTimersByTimeAsync(0);
  expect([...troubles.value.values()]).toEqual(["no answer"]);
  await vi.advanceTimersByTimeAsync(PAUSE_MS);
  expect(troubles.value.size).toBe(0);
  await vi.advanceTimersByTimeAsync(PAUSE_MS);
  expect(ask).toHaveBeenCalledTimes(pause === PAUSE_MS ? 3 : 2);
  stop();
});

test("a refusal is not repeated before its pause is over", async () => {
  const ask = vi.fn().mockRejectedValue(new RequestError(403, "refused"));
  const stop = poll(ask, vi.fn(), 60_000);
  await vi.advanceTimersByTimeAsync(59_000);
  expect(ask).toHaveBeenCalledOnce();
  stop();
});
