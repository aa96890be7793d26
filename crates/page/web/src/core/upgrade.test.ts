import { expect, test } from "vitest";
import { describe, type Upgrade } from "./upgrade";

const node = (name: string, holds_upgrade: boolean) => ({
  name,
  running: true,
  version: "0.5.0",
  latest_data_format: 5,
  holds_upgrade,
});
const held: Upgrade = {
  data_format: 5,
  latest_data_format: 5,
  state: "held",
  hold: true,
  waiting: null,
  nodes: [node("a", true), node("b", false)],
};

test("a hold is shown with all its causes", () => {
  expect(describe(held)).toBe("Upgrades are held by an operator and by the settings of a.");
  expect(describe({ ...held, hold: false })).toBe("Upgrades are held by the settings of a.");
  expect(describe({ ...held, nodes: [] })).toBe("Upgrades are held by an operator.");
});

test("a setting that holds nothing by itself is not named", () => {
  expect(describe({ ...held, hold: false, state: "in_progress" })).toBe("An upgrade is in progress, and is not held.");
});
