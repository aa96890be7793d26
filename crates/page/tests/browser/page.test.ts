/** What operators do on the page, on a cluster of three nodes. */

import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import type { Browser, Locator, Page } from "playwright-core";
import rhea from "rhea";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import type { Disks } from "../../web/src/core/disks";
import { expectAccessible, openBrowser, openWindow, signIn, visit } from "./browser";
import { Cluster, until } from "./cluster";
import { connectDevice } from "./device";
import { HOSTILE, NAMES } from "./names";
import { startNginx } from "./nginx";

const {
  QUORATE_BROKER = "",
  QUORATE_CHROMIUM = "",
  QUORATE_FOLDER = "",
  QUORATE_NGINX = "",
  QUORATE_SCREENSHOTS,
} = process.env;

let cluster: Cluster;
let browser: Browser;
let page: Page;
let complaints: string[];

beforeAll(async () => {
  [cluster, browser] = await Promise.all([
    Cluster.start(QUORATE_BROKER, QUORATE_FOLDER),
    openBrowser(QUORATE_CHROMIUM),
  ]);
  ({ page, complaints } = await openWindow(browser));
  const routes = Object.entries({ "orders.eu": "eu.#", "orders.us": "us.*", audit: "#" });
  const common = { vhost: "/", durable: true, auto_delete: false, arguments: {} };
  await cluster.api("POST", "definitions", {
    exchanges: [{ ...common, name: "orders", type: "topic", internal: false }],
    queues: routes.map(([name]) => ({ ...common, name })),
    bindings: routes.map(([destination, routing_key]) => {
      return { vhost: "/", source: "orders", destination, destination_type: "queue", routing_key, arguments: {} };
    }),
  });
  await signIn(page, cluster.url("n1"));
});

afterAll(async () => {
  await browser.close();
});

afterEach(async ({ task }) => {
  if (task.result?.state !== "fail") return;
  console.error(`The page when "${task.name}" failed:\n${(await page.locator("body").innerText()).slice(0, 3_000)}`);
});

async function picture(name: string): Promise<void> {
  if (QUORATE_SCREENSHOTS === undefined) return;
  mkdirSync(QUORATE_SCREENSHOTS, { recursive: true });
  await page.screenshot({ path: join(QUORATE_SCREENSHOTS, `${name}.png`) });
}

/** Opens a dialogue, fills its fields in, and submits it. */
async function submit(button: string, fields: Record<string, string>, window = page): Promise<Locator> {
  await window.getByRole("button", { name: button, exact: true }).first().click();
  const dialogue = window.getByRole("dialog");
  for (const [label, value] of Object.entries(fields)) await dialogue.getByLabel(label).first().fill(value);
  // The list of virtual hosts arrives after the dialogue opens.
  await window.waitForFunction(() => document.querySelector("dialog select:empty") === null);
  await dialogue.locator("button[type=submit]").click();
  return dialogue;
}

/** Submits a dialogue, and waits until it has done its work. */
async function act(button: string, fields: Record<string, string> = {}): Promise<void> {
  await (await submit(button, fields)).waitFor({ state: "detached" });
}

test("a wrong password is told, and the right one shows that the cluster is well", async () => {
  const { page, context, complaints } = await openWindow(browser);
  await page.goto(cluster.url("n1"));
  await page.getByLabel("User").waitFor();
  await expectAccessible(page, "login");
  await page.getByLabel("User").fill("guest");
  await page.getByLabel("Password").fill("wrong");
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText("Wrong user name or password").waitFor();
  await signIn(page, cluster.url("n1"));
  // The nodes report to each other every five seconds.
  await page.getByRole("heading", { name: "All is well" }).waitFor({ timeout: 25_000 });
  expect(await page.locator(".card.node").count()).toBe(3);
  await page.reload();
  await page.getByRole("heading", { name: "All is well" }).waitFor();
  expect(complaints).toEqual([]);
  await context.close();
});

test("a queue is added, published to, looked into, moved, purged and deleted", async () => {
  await page.keyboard.press("g");
  await page.keyboard.press("q");
  await act("Add a queue…", { Name: "first" });
  await page.getByRole("heading", { name: "first", level: 1 }).waitFor();
  for (const payload of ['{"order":1}', "<script>window.hacked=1</script>"])
    await act("Publish…", { Message: payload });

  await page.getByRole("button", { name: "Browse messages" }).click();
  await page.getByText("<script>window.hacked=1</script>").waitFor();
  expect(await page.getByLabel("Message 1").textContent()).toBe('{\n  "order": 1\n}');
  const [looked] = (await cluster.api("POST", "queues/%2F/first/get", {
    count: 1,
    ackmode: "ack_requeue_true",
    encoding: "auto",
  })) as {
    redelivered: boolean;
  }[];
  expect(looked?.redelivered, "looking leaves no trace").toBe(false);

  await cluster.api("PUT", "queues/%2F/second", { durable: true });
  await act("Move messages…", { "Destination queue": "second" });
  await visit(page, ["queues", "/", "second"]);
  await page.getByRole("region", { name: "Statistics" }).getByText("2", { exact: true }).waitFor();

  await act("Purge…", { "This cannot be undone": "second" });
  await until(
    "it is empty",
    async () => ((await cluster.api("GET", "queues/%2F/second")) as { messages: number }).messages === 0,
  );
  await page.getByRole("button", { name: "Delete…" }).click();
  const confirm = page.getByRole("dialog").locator("button[type=submit]");
  expect(await confirm.isDisabled()).toBe(true);
  await page.getByLabel("This cannot be undone").fill("second");
  await confirm.click();
  await page.getByRole("heading", { name: "Queues", level: 1 }).waitFor();
});

test("a dead letter is found by a header and returned to its paused queue", async () => {
  const dying = { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "jobs.dead" };
  await cluster.api("PUT", "queues/%2F/jobs.dead", { durable: true });
  await cluster.api("PUT", "queues/%2F/jobs", { durable: true, arguments: dying });
  for (const tenant of ["other", "acme", "third"]) {
    const message = { routing_key: "jobs", properties: { headers: { tenant } }, payload: `job of ${tenant}` };
    await cluster.api("POST", "exchanges/%2F/amq.default/publish", { ...message, payload_encoding: "string" });
  }
  const get = (queue: string, ackmode: string) =>
    cluster.api("POST", `queues/%2F/${queue}/get`, { count: 9, ackmode, encoding: "auto" });
  await get("jobs", "reject_requeue_false");
  await until(
    "they are dead",
    async () => ((await cluster.api("GET", "queues/%2F/jobs.dead")) as { messages: number }).messages === 3,
  );
  await visit(page, ["queues", "/", "jobs"]);
  await act("Pause…");
  await page.getByText("Deliveries are paused.").waitFor();

  await visit(page, ["queues", "/", "jobs.dead"]);
  await page.getByText(/^\d+.*Oldest message$/).waitFor();
  const section = page.getByRole("region", { name: "Find messages" });
  const find = async (selector: string, expected: string): Promise<void> => {
    await section.getByLabel("Selector").fill(selector);
    await section.getByRole("button", { name: "Find", exact: true }).click();
    await section.getByText(expected).waitFor();
  };
  await find("tenant =", "invalid selector");
  await find("tenant = 'acme'", "1 found in 3 messages.");
  expect(await section.getByLabel("Message 1").textContent()).toBe("job of acme");
  await section.getByRole("button", { name: "Return all matches…" }).click();
  await page.getByLabel("Dry run").check();
  await page.getByRole("dialog").locator("button[type=submit]").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await section.getByText("1 message would be returned.").waitFor();
  await expectAccessible(page, "found messages");
  await picture("search");
  await act("Return message…");
  await section.getByText("1 message returned.").waitFor();
  expect(await get("jobs", "ack_requeue_false")).toMatchObject([{ payload: "job of acme", routing_key: "jobs" }]);

  await find("", "2 found in 2 messages.");
  await act("Delete all matches…", { "This cannot be undone": "jobs.dead" });
  await section.getByText("2 messages deleted.").waitFor();

  const headers = { "x-death": [{ queue: "jobs", exchange: "", "routing-keys": ["jobs"] }] };
  const forged = { routing_key: "jobs.dead", properties: { headers }, payload: "", payload_encoding: "string" };
  await cluster.api("POST", "exchanges/%2F/amq.default/publish", forged);
  await find("", "origin unverified");
  await act("Return message…");
  await section.getByText("by an unverified origin").waitFor();
  for (const name of ["jobs", "jobs.dead"]) await cluster.api("DELETE", `queues/%2F/${name}`);
});

test("a queue changes its group, and the proposed moves are applied", { timeout: 60_000 }, async () => {
  const names = ["a", "b", "c", "d", "e", "f"].map((letter) => `crowded-${letter}`);
  const groupOf = async (name: string) => ((await cluster.api("GET", `queues/%2F/${name}`)) as { group: number }).group;
  const moved = () =>
    until("the moves end", async () => ((await cluster.api("GET", "cluster/moves")) as unknown[]).length === 0);
  const confirm = async (): Promise<void> => {
    await page.getByRole("dialog").locator("button[type=submit]").click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await moved();
  };
  for (const name of names) {
    await cluster.api("PUT", `queues/%2F/${name}`, { durable: true });
    await cluster.api("POST", `queues/%2F/${name}/move`, { group: 1 });
  }
  await moved();
  await visit(page, ["queues", "/", "crowded-a"]);
  await page.getByText("1, for 3 replicas").waitFor();
  await page.getByRole("button", { name: "Change Raft group…" }).click();
  await page.getByRole("dialog").getByLabel("Destination").selectOption('{"group":2}');
  await confirm();
  expect(await groupOf("crowded-a")).toBe(2);

  await until(
    "the load is measured",
    async () => ((await cluster.api("GET", "cluster/rebalance")) as { measured: boolean }).measured,
  );
  await visit(page, ["nodes"]);
  await page.getByText("Rebalance queues").click();
  await page.getByRole("region", { name: "Proposed moves" }).waitFor();
  await expectAccessible(page, "the proposal");
  await page.getByRole("button", { name: "Apply moves…" }).click();
  await confirm();
  await page.getByText("No moves are needed.").waitFor();
  expect((await Promise.all(names.map(groupOf))).filter((group) => group === 1).length).toBeLessThan(4);
  for (const name of names) await cluster.api("DELETE", `queues/%2F/${name}`);
});

test("many queues are searched, sorted and turned over by the server", async () => {
  const queues = Array.from({ length: 120 }, (_, at) => ({
    name: `many.${at}`,
    vhost: "/",
    durable: true,
    auto_delete: false,
    arguments: {},
  }));
  await cluster.api("POST", "definitions", { queues });
  await visit(page, ["queues"]);
  await page.getByText("Page 1 of 3").waitFor();
  await page.getByRole("button", { name: "Next ›" }).click();
  await page.getByText("Page 2 of 3").waitFor();
  await page.keyboard.press("/");
  await page.keyboard.type("many.11");
  await page.getByText(/^11 of \d+ queues$/).waitFor();
  await page.getByRole("button", { name: "Name", exact: true }).click();
  await page.locator("th[aria-sort=ascending]").waitFor();
  await page.getByRole("button", { name: "Name", exact: true }).click();
  await page.locator("tbody tr").first().getByText("many.119").waitFor();
});

test("an exchange shows its bindings, and the way of a message", async () => {
  await visit(page, ["exchanges", "/", "orders"]);
  const drawn = page.getByRole("region", { name: "Binding diagram" });
  for (const text of ["orders.eu", "us.*", "audit"]) await drawn.getByText(text, { exact: true }).waitFor();

  await page.getByRole("link", { name: "Where would a message go?" }).click();
  await page.getByLabel("Routing key").fill("eu.new");
  const way = page.getByRole("region", { name: "Message route" });
  await way.getByText("orders.eu", { exact: true }).waitFor();
  expect(await way.getByText("orders.us", { exact: true }).count()).toBe(0);
  await picture("where-is-my-message");
  await expectAccessible(page, "trace");
});

test("a policy shows what it would change before it is set", async () => {
  await visit(page, ["policies"]);
  await page.getByRole("button", { name: "Add a policy…" }).first().click();
  const dialogue = page.getByRole("dialog");
  await dialogue.getByLabel("Name", { exact: true }).fill("short");
  await dialogue.getByLabel("Pattern").fill("^orders\\.");
  await dialogue.getByLabel("Settings: name").first().fill("max-length");
  await dialogue.getByLabel("Settings: value").first().fill("1000");
  await dialogue.getByText("It matches 2 queues and changes 2 queues.").waitFor();
  await expectAccessible(page, "preview of a policy");
  await dialogue.locator("button[type=submit]").click();
  await visit(page, ["queues", "/", "orders.eu"]);
  await page.getByRole("link", { name: "short" }).waitFor();
});

test("a quota is set, shown with its usage, and removed", async () => {
  for (const place of [
    ["vhosts", "/"],
    ["users", "guest"],
  ]) {
    await visit(page, place);
    await page.getByRole("heading", { name: place[1] ?? "", level: 1 }).waitFor();
    await page.getByRole("button", { name: "Set a limit…" }).click();
    const dialogue = page.getByRole("dialog");
    await dialogue.getByRole("combobox").selectOption("max-stored-bytes");
    await dialogue.getByLabel("Value").fill(String(2 ** 30));
    await dialogue.locator("button[type=submit]").click();
    const row = page.getByRole("row").filter({ hasText: /max-stored-bytes1 GiB.*B0 %/ });
    await row.waitFor();
    await expectAccessible(page, "limits");
    await row.getByRole("button", { name: "Change…" }).click();
    await dialogue.getByRole("textbox").fill("");
    await dialogue.locator("button[type=submit]").click();
    await page.getByText("No limits are set.").waitFor();
  }
});

test("the overview shows the age of the standby's last round, while there is a follower", async () => {
  await cluster.api("PUT", `quorate/backup/follower?time_ms=${Date.now() - 70_000}`, {});
  await visit(page, []);
  const line = page.getByText(/last stored round is 1 min \d+ s old/);
  await line.waitFor();
  await cluster.api("DELETE", "quorate/backup/follower");
  await line.waitFor({ state: "detached" });
});

test("a full quota is named on the overview and on the connection that it blocks", { timeout: 60_000 }, async () => {
  await cluster.api("PUT", "vhosts/tenant", {});
  await cluster.api("PUT", "permissions/tenant/guest", { configure: ".*", write: ".*", read: ".*" });
  await cluster.api("PUT", "vhost-limits/tenant/max-stored-bytes", { value: 50_000 });
  const name = "Shop.Billing.Contracts.Invoices:InvoiceIssued".repeat(2);
  const client = await connect(cluster.amqp("n2", "tenant"), { clientProperties: { connection_name: name } });
  const blocked = new Promise((resolve) => client.on("blocked", resolve));
  const closed = new Promise((resolve) => client.on("close", resolve));
  const channel = await client.createChannel();
  for (const queue of [name, `${name}_error`]) await channel.assertQueue(queue);
  for (let at = 0; at < 8; at++) channel.sendToQueue(name, Buffer.alloc(10_000));
  await blocked;

  await page.setViewportSize({ width: 1366, height: 850 });
  await visit(page, []);
  await page.getByRole("heading", { name: "The cluster has errors" }).waitFor();
  await expectAccessible(page, "a full quota");
  await picture("full-quota");
  await page.getByRole("link", { name: /'tenant' uses .* quota max-stored-bytes .* publishers are blocked/ }).click();
  await page.getByRole("cell", { name: /^messages: / }).waitFor();
  await visit(page, ["connections"]);
  await page.getByRole("row", { name: /blocked.*the limit max-stored-bytes/ }).waitFor();
  await expectFitting("connections");
  await visit(page, ["events"]);
  await page.getByText("Set the limit max-stored-bytes of virtual host tenant.").waitFor();
  await picture("events");
  await visit(page, ["queues"], "?name=Shop");
  await page.getByRole("link", { name: `${name}_error` }).waitFor();
  await expectFitting("queues");
  await page.setViewportSize({ width: 390, height: 850 });
  await page.getByRole("columnheader", { name: "Ready" }).waitFor();
  await expectFitting("queues");
  await page.setViewportSize({ width: 1300, height: 850 });
  await cluster.api("DELETE", "vhosts/tenant");
  await closed;
});

/** A list needs no scrolling sideways, and none of its names is cut. */
async function expectFitting(list: string): Promise<void> {
  await picture(`${list}-${page.viewportSize()?.width}`);
  const excess = await page.getByRole("region", { name: list, exact: true }).evaluate((region) => {
    return Math.max(...[region, ...region.querySelectorAll(".name")].map((one) => one.scrollWidth - one.clientWidth));
  });
  expect(excess, list).toBe(0);
}

test("a held message group is shown with its holder", async () => {
  const client = await connect(cluster.amqp("n2"));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue("grouped", {
    arguments: { "x-message-groups": "ordered", "x-group-key": "header:customer" },
  });
  for (let at = 0; at < 5; at++)
    channel.sendToQueue("grouped", Buffer.from("m"), { messageId: `m-${at}`, headers: { customer: "<b>acme</b>" } });
  await channel.waitForConfirms();
  await channel.prefetch(1);
  await new Promise((resolve) => void channel.consume("grouped", resolve, { consumerTag: "slow" }));
  await channel.consume("grouped", () => undefined, { consumerTag: "idle" });

  await visit(page, ["queues", "/", "grouped"]);
  await page.getByText("so 1 idle consumer cannot take them").waitFor();
  const row = (table: string, name: RegExp) => page.getByRole("region", { name: table }).getByRole("row", { name });
  await row("Held message groups", /^<b>acme<\/b> slow .* 4$/).waitFor();
  await row("Oldest unacknowledged messages", /^slow .* m-0 grouped$/).waitFor();
  await page.locator(".features").getByText("message groups").waitFor();
  await expectAccessible(page, "a held message group");
  await picture("held-group");
  await client.close();
  await cluster.api("DELETE", "queues/%2F/grouped");
});

test("a shovel is added, shows why it fails, and is stopped and deleted", async () => {
  await visit(page, ["links"]);
  await act("Add a shovel…", {
    Name: "orders.completed.".repeat(4),
    "Source URI": "amqp://u:hidden@/nowhere",
    "Source queue": `<b>in</b>${".billing".repeat(8)}`,
  });
  const row = page.getByRole("row").filter({ hasText: "<b>in</b>" });
  await row.getByText("vhost nowhere not found").waitFor();
  expect(await page.content()).not.toContain("u:hidden");
  await expectAccessible(page, "links");
  const table = page.getByRole("region", { name: "links", exact: true });
  expect(await table.evaluate((element) => element.scrollWidth - element.clientWidth)).toBe(0);
  await visit(page, []);
  await page.getByRole("link", { name: /^Shovel .* has failed: .*vhost nowhere not found/ }).click();
  await act("Stop…", {});
  await row.getByText("an operator has stopped it").waitFor();
  await act("Delete…", {});
  await row.waitFor({ state: "detached" });
});

test("a user is made, and tried before the application uses it", async () => {
  await visit(page, ["users"]);
  await act("Add a user…", { Name: "ann", Password: "ann's" });
  await page.getByRole("heading", { name: "ann", level: 1 }).waitFor();
  await act("Grant permissions…", { "Configure:": "^$", "Write:": "^orders", "Read:": ".*" });
  await page.getByLabel("Resource name").fill("invoices");
  await page.getByRole("button", { name: "Test" }).click();
  await page.getByText("may not bind the queue").waitFor();
  await page.getByLabel("Resource name").fill("orders.x");
  await page.getByRole("button", { name: "Test" }).click();
  await page.getByText("may bind the queue").waitFor();
  await visit(page, ["users"]);
  const row = page.getByRole("row").filter({ has: page.getByRole("link", { name: "ann", exact: true }) });
  await row.getByRole("link", { name: "/", exact: true }).waitFor();
});

test("no form for something new overwrites what exists", async () => {
  await cluster.api("PUT", "topic-permissions/%2F/ann", { exchange: "orders", write: "^eu", read: "^eu" });
  await cluster.api("PUT", "operator-policies/%2F/cap", {
    pattern: "^none$",
    "apply-to": "queues",
    definition: { "max-length": 1 },
  });
  const before = await cluster.api("GET", "definitions");
  const forms: [place: string[], button: string, fields: Record<string, string>][] = [
    [["users"], "Add a user…", { Name: "ann", Password: "other" }],
    [["vhosts"], "Add a virtual host…", { Name: "/", Description: "other" }],
    [["queues"], "Add a queue…", { Name: "audit" }],
    [["exchanges"], "Add an exchange…", { Name: "orders" }],
    [["policies"], "Add a policy…", { Name: "short" }],
    [["policies"], "Add an operator policy…", { Name: "cap" }],
    [["users", "ann"], "Grant permissions…", {}],
    [["users", "ann"], "Restrict routing keys…", { Exchange: "orders" }],
  ];
  for (const [place, button, fields] of forms) {
    await visit(page, place);
    const dialogue = await submit(button, fields);
    await dialogue.getByText(/already (exists|has)/).waitFor();
    await dialogue.getByRole("button", { name: "Cancel" }).click();
  }
  expect(await cluster.api("GET", "definitions")).toEqual(before);
});

test("a stream is shown as a stream, and its messages have dates", async () => {
  await visit(page, ["queues"]);
  await page.getByRole("button", { name: "Add a queue…" }).click();
  const dialogue = page.getByRole("dialog");
  await dialogue.locator("[name=name]").fill("events");
  await dialogue.locator("[name=type]").selectOption("stream");
  await dialogue.getByLabel("Arguments: name").first().fill("x-max-age");
  await dialogue.getByLabel("Arguments: value").first().fill("7D");
  await dialogue.locator("button[type=submit]").click();
  await page.getByText("maximum age 7D").waitFor();
  expect(await page.getByRole("button", { name: /Purge|Move/ }).count()).toBe(0);

  for (const payload of ["zero", "one"]) {
    const properties = { timestamp: 1_781_000_000, headers: { trail: [{ time: 1_750_000_000 }] } };
    await cluster.api("POST", "exchanges/%2F/amq.default/publish", {
      routing_key: "events",
      payload,
      payload_encoding: "string",
      properties,
    });
  }
  await page.getByLabel("Start at offset").fill("1");
  await page.getByRole("button", { name: "Browse messages" }).click();
  expect(await page.getByLabel("Message 1").textContent()).toBe("one");
  expect(await page.locator(".messages").innerText()).toMatch(/timestamp: \d+ Jun 2026.*time: \d+ Jun 2025/s);
  await page.getByText("0 to 1", { exact: true }).waitFor();

  // With a prefetch of 1 and no ack, the consumer stays one message behind.
  const connection = await connect(cluster.amqp("n2"));
  const channel = await connection.createChannel();
  await channel.prefetch(1);
  await new Promise((resolve) => {
    const options = { consumerTag: HOSTILE.markup, arguments: { "x-stream-offset": "first" } };
    void channel.consume("events", resolve, options);
  });
  const consumer = page.getByRole("region", { name: "Consumers" }).getByRole("row").nth(1).getByRole("cell");
  await expect
    .poll(async () => (await consumer.allInnerTexts()).slice(0, 3), { timeout: 15_000 })
    .toEqual([HOSTILE.markup, "1", "0"]);
  await page.getByText("No stored offsets.").waitFor();
  await expectAccessible(page, "stream");
  await connection.close();

  await visit(page, ["queues"], "?name=events");
  await page.getByRole("row", { name: /events.*max age.*stream/ }).waitFor();
  await visit(page, ["trace"], "?key=events");
  await page.getByRole("region", { name: "Message route" }).getByText("stream", { exact: true }).waitFor();
});

test("a super stream is added and deleted with its partitions", async () => {
  const partitions = async (): Promise<unknown> => cluster.api("GET", "queues?page=1&name=invoices&columns=name,type");
  await visit(page, ["queues"]);
  await act("Add a super stream…", { Name: "invoices", "Binding keys": "eu, us" });
  expect(await partitions()).toMatchObject({
    items: ["invoices-eu", "invoices-us"].map((name) => ({ name, type: "stream" })),
  });
  await act("Delete the super stream…", { "to confirm": "invoices" });
  expect(await partitions()).toMatchObject({ items: [] });
});

test.skipIf(QUORATE_NGINX === "")("names with slashes work behind a proxy that decodes them", async () => {
  const url = await startNginx(QUORATE_NGINX, QUORATE_FOLDER, cluster.url("n1"));
  const other = await openWindow(browser);
  await signIn(other.page, url);
  // Decoded and normalized, the first name is that of the queue `audit`.
  for (const name of ["x/../audit", `~2F${HOSTILE.path}`]) {
    await visit(other.page, ["queues"]);
    await submit("Add a queue…", { Name: name }, other.page);
    await other.page.getByRole("region", { name: "Statistics" }).waitFor();
    expect(await cluster.api("GET", `queues/%2F/${encodeURIComponent(name)}`)).toMatchObject({ name });
    await submit("Delete…", { "This cannot be undone": name }, other.page);
    await other.page.getByRole("heading", { name: "Queues", level: 1 }).waitFor();
  }
  await cluster.api("GET", "queues/%2F/audit");
  expect(other.complaints).toEqual([]);
  await other.context.close();
});

test("Nodes shows our version, and a join command with the configured cluster name", async () => {
  await cluster.api("PUT", "cluster-name", { name: "renamed" });
  const { product_version } = (await cluster.api("GET", "overview")) as { product_version: string };
  await visit(page, ["cluster"]);
  await page.getByText("Add a node").click();
  expect(await page.getByLabel("Command").textContent()).toContain("--cluster-name quorate ");
  await page.getByText("quorate ctl cluster secret", { exact: true }).waitFor();
  await page.locator(".card.node").first().getByText(product_version, { exact: true }).waitFor();
  await cluster.api("PUT", "cluster-name", { name: "quorate" });
});

test("a scrub is started on one node, and its end is shown", async () => {
  const scrubOf = async (name: string) => {
    const { nodes } = (await cluster.api("GET", "cluster/disks")) as Disks;
    return nodes.find((node) => node.name === name)?.scrub;
  };
  await until("the first scrub ends", async () => ((await scrubOf("n2"))?.passes ?? 0) > 0);
  const before = (await scrubOf("n2"))?.passes ?? 0;
  await visit(page, ["nodes"]);
  await page.getByRole("button", { name: "Start a scrub…" }).click();
  const dialogue = page.getByRole("dialog");
  await dialogue.getByLabel("Node").selectOption("n2");
  await dialogue.getByLabel("MiB per second").fill("100");
  await dialogue.locator("button[type=submit]").click();
  await page.getByText("The scrub has started.").waitFor();
  await until("the scrub ends", async () => ((await scrubOf("n2"))?.passes ?? 0) > before);
  await page
    .getByRole("region", { name: "Disks" })
    .getByRole("row", { name: /^n2 idle .* took / })
    .waitFor();
});

test("an upgrade is held and finished", async () => {
  const isHeld = async () => ((await cluster.api("GET", "upgrade")) as { hold: boolean }).hold;
  await visit(page, ["nodes"]);
  await page
    .getByRole("region", { name: "Versions" })
    .getByRole("row", { name: /^n2 \d+\.\d+\.\d+ / })
    .waitFor();
  await page.getByRole("button", { name: "Hold upgrades…" }).click();
  await page.getByRole("dialog").locator("button[type=submit]").click();
  await page.getByText("Upgrades are held by an operator.").waitFor();
  expect(await isHeld()).toBe(true);
  await page.getByRole("button", { name: "Finish the upgrade…" }).click();
  await page.getByRole("dialog").locator("button[type=submit]").click();
  await page.getByText("No upgrade is in progress.").waitFor();
  expect(await isHeld()).toBe(false);
});

test("lost messages are shown with their queue, and dropped after a confirmation", async () => {
  // The fault tests damage disks. Here only the reports are replaced, and the drop reaches the node.
  const { page, context, complaints } = await openWindow(browser);
  const lost = { vhost: "/", queue: "audit", group: 1, messages: 12, unanswered: ["n3"] };
  const disks: Disks = { nodes: [], silent: ["n3"], lost: [lost], lost_messages: 12 };
  const alarms = [{ node: "n1", resource: "messages", groups: [1] }];
  await page.route("**/api/cluster/disks", (route) => route.fulfill({ json: disks }));
  await page.route("**/api/health/checks/alarms", (route) => route.fulfill({ status: 503, json: { alarms } }));
  await signIn(page, cluster.url("n1"));
  await visit(page, ["nodes"]);
  await page.getByText("No answer from n3.").waitFor();
  await expectAccessible(page, "lost messages");
  await page.getByRole("region", { name: "Lost messages" }).getByRole("link", { name: "audit" }).click();
  await page.getByRole("alert").getByText("No replica can read 12 messages.").waitFor();

  await page.getByRole("button", { name: "Drop lost messages…" }).click();
  const confirm = page.getByRole("dialog").locator("button[type=submit]");
  expect(await confirm.isDisabled()).toBe(true);
  await page.getByText("A copy may still be on n3.").waitFor();
  await page.getByLabel("Proceed even if a replica does not answer").check();
  await page.getByLabel("This cannot be undone").fill("audit");
  const sent = page.waitForRequest((request) => request.method() === "DELETE");
  await confirm.click();
  expect((await sent).url()).toMatch(/\/api\/queues\/%2F\/audit\/lost\?force=true$/);
  await page.getByText("0 lost messages dropped.").waitFor();
  expect(complaints).toEqual([]);
  await context.close();
});

test("a client is seen with what it holds, and can be sent away with a reason", async () => {
  const client = await connect(cluster.amqp("n2"), { clientProperties: { connection_name: HOSTILE.markup } });
  const closed = new Promise<string>((resolve) => client.on("close", (error?: Error) => resolve(error?.message ?? "")));
  const channel = await client.createChannel();
  await channel.prefetch(10);
  for (let at = 0; at < 3; at++) channel.sendToQueue("audit", Buffer.from(`message ${at}`));
  await channel.consume("audit", () => undefined, { consumerTag: "holder" });
  await visit(page, ["queues", "/", "audit"]);
  const consumer = page.getByRole("region", { name: "Consumers" }).getByRole("row", { name: /holder/ });
  await consumer.getByRole("cell", { name: "3", exact: true }).waitFor();
  await consumer.getByRole("link").click();
  await page.getByRole("heading", { level: 1, name: "(1)" }).waitFor();
  await page.getByRole("main").getByRole("link", { name: "->" }).click();
  await page.getByText("<img src=x", { exact: false }).first().waitFor();
  await act("Close…", { Reason: "maintenance" });
  expect(await closed).toContain("maintenance");
});

test("an AMQP 1.0 client of another node is seen with its sessions and links", async () => {
  await cluster.api("PUT", "queues/%2F/links", { durable: true });
  const { hostname: host, port, username, password } = new URL(cluster.amqp("n2"));
  const container = rhea.create_container({ id: HOSTILE.markup });
  const client = container.connect({ host, port: Number(port), username, password, reconnect: false });
  const sender = client.open_sender({ name: HOSTILE.markup, target: "/queues/links" });
  const receiver = client.open_receiver({ name: HOSTILE.long, source: "/queues/links", autoaccept: false });
  sender.once("sendable", () => sender.send({ body: "held" }));
  await new Promise((resolve) => receiver.once("message", resolve));

  await visit(page, ["connections"]);
  await page.getByRole("row", { name: "<img src=x" }).getByRole("link").first().click();
  const cells = (region: string): Promise<string[]> =>
    page.getByRole("region", { name: region, exact: true }).getByRole("cell").allTextContents();
  await until("the delivery is shown", async () => (await cells("Outgoing links")).at(-1) === "1");
  expect((await cells("Sessions")).slice(0, 4)).toEqual(["0", "1", "1", "1"]);
  expect((await cells("Incoming links")).slice(0, 3)).toEqual(["0", HOSTILE.markup, "/queues/links"]);
  expect((await cells("Outgoing links")).slice(0, 4)).toEqual(["0", HOSTILE.long, "/queues/links", "links"]);
  expect(await page.locator("dt:text-is('Container ID') + dd").textContent()).toBe(HOSTILE.markup);
  await expectText("sessions");
  await expectAccessible(page, "sessions");
  await page.getByRole("heading", { name: "Outgoing links" }).scrollIntoViewIfNeeded();
  await picture("sessions");

  client.close();
  await new Promise((resolve) => client.once("connection_close", resolve));
  await cluster.api("DELETE", "queues/%2F/links");
});

test("an MQTT device is found and removed, and amq.state warns before its deletion", async () => {
  const id = HOSTILE.markup;
  const topics = Array.from({ length: 51 }, (_, at) => `state/${100 + at}`);
  const device = connectDevice(cluster.mqttPort("n2"), id, "commands/+", topics);
  await until(
    "the messages are retained",
    async () => ((await cluster.api("GET", "quorate/mqtt/%2F/retained")) as { items: unknown[] }).items.length === 51,
  );
  await visit(page, ["mqtt"]);
  await page.getByRole("link", { name: id }).click();
  await page.getByText("commands/+").waitFor();
  await page.getByText("last/will").waitFor();
  await expectText("a session");
  await expectAccessible(page, "a session");
  await act("Disconnect…");
  await until("the device is disconnected", () => Promise.resolve(device.closed));
  await page.getByText("Offline since").waitFor();
  await act("Discard session…", { "This cannot be undone": id });
  await page.getByText("No sessions to show.").waitFor();

  await visit(page, ["retained"]);
  await page.getByRole("button", { name: "Next ›" }).click();
  await page.getByRole("link", { name: "state/150" }).click();
  expect(await page.getByLabel("Message 1").textContent()).toBe(id);
  await expectText("a retained message");
  await expectAccessible(page, "a retained message");
  await page.getByLabel("Topic filter").fill("state/+");
  await page.keyboard.press("Enter");
  await act("Delete all matches…", { "This cannot be undone": "state/+" });
  await page.getByText("51 retained messages deleted.").waitFor();

  await visit(page, ["queues", "/", "amq.state"]);
  await page.getByRole("button", { name: "Delete…" }).click();
  await page.getByRole("dialog").getByText("All MQTT clients will be disconnected.").waitFor();
  await page.getByLabel("This cannot be undone").fill("amq.state");
  await page.keyboard.press("Enter");
  await page.getByText("Queue amq.state deleted.").waitFor();
});

test("names stay text on every page, and fit on it", { timeout: 90_000 }, async () => {
  await cluster.api("POST", "definitions", hostileDefinitions());
  for (const name of NAMES) {
    const message = {
      routing_key: name,
      payload: name,
      payload_encoding: "string",
      properties: { headers: { [name]: name } },
    };
    await cluster.api("POST", `exchanges/${encodeURIComponent(name)}/amq.default/publish`, message);
    for (const place of [
      ["exchanges", name, name],
      ["vhosts", name],
      ["users", name],
      ["queues", name, name],
    ]) {
      await visit(page, place);
      await page.locator(".facts").or(page.getByText("No limits are set.")).first().waitFor();
      await expectText(place.join(" "));
    }
    await page.getByRole("button", { name: "Browse messages" }).click();
    expect(await page.getByLabel("Message 1").textContent()).toBe(name);
  }
  const asked = new URLSearchParams({ vhost: HOSTILE.markup, exchange: HOSTILE.markup, key: HOSTILE.markup });
  await visit(page, ["trace"], `?${asked.toString()}`);
  await page.getByRole("region", { name: "Message route" }).waitFor();
  await expectText("trace");
  for (const list of LISTS) {
    await visit(page, [list]);
    await page.getByRole("heading", { level: 1 }).waitFor();
    await page.waitForFunction(() => document.querySelector(".loading") === null);
    await expectText(list);
    await expectAccessible(page, list);
  }
});

const LISTS = [
  "queues",
  "exchanges",
  "vhosts",
  "users",
  "policies",
  "events",
  "definitions",
  "connections",
  "channels",
  "cluster",
  "may",
];

/** For each name a virtual host in which everything is called so. */
function hostileDefinitions(): Record<string, unknown> {
  const all = <T>(make: (name: string) => T): T[] => NAMES.map(make);
  const common = { durable: true, auto_delete: false };
  const rights = { configure: ".*", write: ".*", read: ".*" };
  return {
    vhosts: all((name) => ({ name, description: name })),
    users: all((name) => ({ name, password: "x", tags: name })),
    permissions: all((vhost) => [vhost, "guest"].map((user) => ({ user, vhost, ...rights }))).flat(),
    policies: all((name) => {
      return {
        name,
        vhost: name,
        pattern: ".*",
        "apply-to": "queues",
        priority: 0,
        definition: { "dead-letter-exchange": name },
      };
    }),
    exchanges: all((name) => ({ ...common, name, vhost: name, type: "topic", internal: false, arguments: {} })),
    queues: all((name) => ({ ...common, name, vhost: name, arguments: { "x-dead-letter-exchange": name } })),
    bindings: all((name) => {
      const ends = { vhost: name, source: name, destination: name, destination_type: "queue" };
      return { ...ends, routing_key: name, arguments: { [name]: name } };
    }),
  };
}

/** Nothing that a name holds has become a part of the page, and the page is not wider than a window or a telephone. */
async function expectText(where: string): Promise<void> {
  for (const width of [390, 1300]) {
    await page.setViewportSize({ width, height: 850 });
    const seen = await page.evaluate(() => ({
      hacked: "hacked" in window,
      images: document.querySelectorAll("img:not([src='icon.svg']), script:not([src])").length,
      excess: Math.max(0, document.documentElement.scrollWidth - document.documentElement.clientWidth),
    }));
    expect(seen, `${where}, ${width} wide`).toEqual({ hacked: false, images: 0, excess: 0 });
  }
}

test("a user without tags of an operator sees only what is theirs", async () => {
  await cluster.api("PUT", "users/bob", { password: "bob", tags: "management" });
  await cluster.api("PUT", "permissions/%2F/bob", { configure: "^bob", write: "", read: ".*" });
  const other = await openWindow(browser);
  await signIn(other.page, cluster.url("n2"), "bob", "bob");
  await other.page.getByRole("region", { name: "Totals" }).waitFor();
  expect(await other.page.getByRole("navigation").getByText("Users").count()).toBe(0);
  await visit(other.page, ["users"]);
  await other.page.getByText("You do not have permission to view this").waitFor();
  await other.page.getByRole("button", { name: "Sign out" }).click();
  await other.page.getByRole("button", { name: "Sign in" }).waitFor();
  const kept = await other.page.evaluate(() => JSON.stringify([sessionStorage, localStorage]));
  expect(kept, "the login is forgotten").toBe("[{},{}]");
  expect(other.complaints).toEqual([]);
  await other.context.close();
});

test(
  "a node that is killed is seen at once, and so are a lost majority and its return",
  { timeout: 90_000 },
  async () => {
    await visit(page, []);
    await page.getByRole("heading", { name: "All is well" }).waitFor();
    await picture("overview");
    await page.emulateMedia({ colorScheme: "dark" });
    await expectAccessible(page, "overview in the dark");
    await cluster.kill("n3");
    await page.getByText("Node n3 is not responding.").waitFor({ timeout: 20_000 });
    await page.getByText("would stop if one more node failed").waitFor();
    await page.emulateMedia({ colorScheme: "light" });
    await cluster.kill("n2");
    await visit(page, ["cluster"]);
    await page.getByTestId("state").getByText("no majority").waitFor({ timeout: 20_000 });
    await page.getByText("This node cannot reach a majority").waitFor();
    expect(await page.locator(".state.good, .notice.good").count()).toBe(0);
    await visit(page, ["queues", "/", "audit"]);
    await page.getByText("This queue is unavailable").waitFor();
    cluster.run("n2");
    cluster.run("n3");
    await visit(page, []);
    await page.getByRole("heading", { name: "All is well" }).waitFor({ timeout: 30_000 });
  },
);

test("the page outlives the node that it asks", async () => {
  await cluster.kill("n1");
  await page.getByText("Showing the last known data").waitFor({ timeout: 15_000 });
  await page.getByRole("heading", { name: "The state of the cluster is unknown" }).waitFor();
  await page.locator(".card.node.unknown").nth(2).waitFor();
  cluster.run("n1");
  await page.getByText("Showing the last known data").waitFor({ state: "detached", timeout: 30_000 });
  expect(complaints).toEqual([]);
});

test("definitions are downloaded, and uploaded again", async () => {
  await visit(page, ["definitions"]);
  const saved = page.waitForEvent("download");
  await act("Download…");
  const held = JSON.parse(readFileSync(await (await saved).path(), "utf8")) as { queues: { name: string }[] };
  expect(held.queues.map(({ name }) => name)).toContain("orders.eu");

  const queue = { name: "uploaded", vhost: "/", durable: true, auto_delete: false, arguments: {} };
  const upload = async (buffer: Buffer): Promise<void> => {
    await page.getByRole("button", { name: "Upload…" }).click();
    const file = { name: "definitions.json", mimeType: "application/json", buffer };
    await page.getByLabel("File").setInputFiles(file);
    await page.getByRole("dialog").locator("button[type=submit]").click();
  };
  const text = JSON.stringify({ queues: [queue] }, undefined, 2).replaceAll("\n", "\r\n");
  await upload(Buffer.from(text, "utf16le"));
  await page.getByText("save it as UTF-8").waitFor();
  await page.keyboard.press("Escape");
  await upload(Buffer.from(`\ufeff${text}`));
  await page.getByText("Definitions imported: 1 queue.").waitFor();
  await visit(page, ["queues", "/", "uploaded"]);
  await page.getByRole("heading", { name: "uploaded", level: 1 }).waitFor();
});

test("a node is drained, and another one leaves for good", { timeout: 90_000 }, async () => {
  await visit(page, ["cluster"]);
  const card = (name: string): Locator => page.locator(".card.node", { has: page.getByRole("heading", { name }) });
  const order = async (name: string, label: string): Promise<void> => {
    await card(name)
      .getByRole("button", { name: `${label}…` })
      .click();
    const dialogue = page.getByRole("dialog");
    if (label === "Decommission") {
      await dialogue.getByLabel("This cannot be undone").fill(name);
      await dialogue.getByLabel("Proceed even if queues are left with too few replicas").check();
    }
    await dialogue.locator("button[type=submit]").click();
    await dialogue.waitFor({ state: "detached" });
  };
  await order("n2", "Drain");
  await card("n2")
    .getByText(/^drain/)
    .waitFor();
  await order("n2", "Undrain");
  await card("n2").getByText("up", { exact: true }).waitFor();
  await order("n3", "Decommission");
  await card("n3").waitFor({ state: "detached", timeout: 60_000 });
  expect(await page.locator(".card.node").count()).toBe(2);
});
