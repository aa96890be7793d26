import { expect, test } from "vitest";
import { type Row, rowsOf, written } from "./values";

test("an object comes back as it was", () => {
  const value = { "x-max-length": 10, durable: true, name: "7", list: [1, { a: null }], ["__proto__"]: "x" };
  const rows = rowsOf(value);
  expect(rows.at(-1)).toEqual({ id: 5, key: "", kind: "text", value: "" });
  expect(JSON.parse(written(rows).json)).toEqual(value);
});

test("a value that is not of its kind is told with its key", () => {
  const row = (kind: Row["kind"], value: string): Row => ({ id: 0, key: "size", kind, value });
  expect(written([row("number", "ten")])).toEqual({ json: "null", error: "The value of “size” is not a number." });
  expect(written([row("number", " ")]).error).toContain("not a number");
  expect(written([row("JSON", "{")]).error).toContain("not valid JSON");
  expect(written([row("text", "ten")]).values).toEqual({ size: "ten" });
});
