import { expect, test } from "vitest";
import { time } from "./format";
import { meaning } from "./meaning";

test("timestamps in seconds and in milliseconds are dates", () => {
  const date = time(1_798_275_026_000);
  expect(date).toContain("2026");
  for (const key of ["timestamp", "time", "x-sender-time"]) expect(meaning(key, 1_798_275_026), key).toBe(date);
  for (const key of ["timestamp", "timestamp_in_ms", "x-opt-delivery-time"])
    expect(meaning(key, 1_798_275_026_000), key).toBe(date);
});

test("other numbers are not taken for dates", () => {
  for (const value of [0, 12, -1, 1e11, 1e300, "soon", null]) expect(meaning("time", value)).toBeUndefined();
  expect(meaning("order", 1_798_275_026)).toBeUndefined();
});

test("durations and sizes have their units", () => {
  expect(meaning("x-message-ttl", 86_400_000)).toBe("1 d");
  expect(meaning("expiration", "250")).toBe("250 ms");
  expect(meaning("max-length-bytes", 1_048_576)).toBe("1 MiB");
  expect(meaning("max-length", 1_048_576)).toBeUndefined();
});
