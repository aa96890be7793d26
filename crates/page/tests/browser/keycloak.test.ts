/**
 * Single sign-on against a real Keycloak. n1 and n2 have the settings that the how-to prints. n3 has a confidential
 * client whose id is the resource server's, so that its ID tokens have the right audience, and which gets its scopes
 * without asking.
 */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { parse, stringify } from "smol-toml";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { openBrowser, openWindow } from "./browser";
import { Cluster, type NodeName, until } from "./cluster";
import { Keycloak } from "./keycloak";

const { QUORATE_BROKER = "", QUORATE_CHROMIUM = "", QUORATE_FOLDER = "", QUORATE_KEYCLOAK } = process.env;
const folder = join(QUORATE_FOLDER, "keycloak");

const HOW_TO = readFileSync(new URL("../../../../docs/how-to/set-up-single-sign-on.md", import.meta.url), "utf8");
const [BACKENDS = "", SETTINGS = ""] = [...HOW_TO.matchAll(/```toml\n(.*?)```/gs)].map((block) => block[1]);
const { management } = parse(SETTINGS) as { management: { oauth_client_id: string; oauth_scopes: string } };
const AUDIENCE = "rabbitmq";
const SECRET = "s3cret +&:%";
const TOKEN_LIFETIME_S = 8;

let keycloak: Keycloak;
let cluster: Cluster;
let browser: Browser;
let page: Page;
let complaints: string[];
/** The paths of the users in Keycloak's API. */
const users = new Map<string, string>();

function configurations(): Record<NodeName, string> {
  writeFileSync(join(folder, "backends.toml"), BACKENDS.replace("https://login.example.org", keycloak.url));
  const printed = SETTINGS.replace("/etc/quorate/", "");
  const confidential = {
    ...management,
    oauth_scopes: "",
    oauth_client_id: AUDIENCE,
    oauth_client_secret: SECRET,
    oauth_client_auth_method: "client_secret_post",
  };
  return { n1: printed, n2: printed, n3: stringify({ ...parse(printed), management: confidential }) };
}

/** Follows the how-to's section on Keycloak, with the requests of the admin console. */
async function setUpRealm(): Promise<void> {
  // Refresh tokens work only once, so that a request that the node repeats must not have used one up.
  await keycloak.create("", {
    realm: "main",
    enabled: true,
    accessTokenLifespan: TOKEN_LIFETIME_S,
    revokeRefreshToken: true,
  });
  const role: unknown = await (
    await keycloak.admin("GET", await keycloak.create("/main/roles", { name: "mq" }))
  ).json();
  const scopes = [];
  for (const name of management.oauth_scopes.split(" ").filter((scope) => scope.startsWith(`${AUDIENCE}.`))) {
    const attributes = { "include.in.token.scope": "true" };
    const scope = await keycloak.create("/main/client-scopes", { name, protocol: "openid-connect", attributes });
    await keycloak.admin("POST", `${scope}/scope-mappings/realm`, [role]);
    scopes.push(idOf(scope));
  }
  for (const own of [
    { clientId: management.oauth_client_id, publicClient: true, redirectUris: [cluster.url("n1")] },
    { clientId: AUDIENCE, publicClient: false, secret: SECRET, redirectUris: [cluster.url("n3")] },
  ]) {
    // Without this list the API derives the web origins from the redirect URIs, which the console does not.
    const client = await keycloak.create("/main/clients", { ...own, webOrigins: [] });
    const type = own.publicClient ? "optional" : "default";
    for (const scope of scopes) await keycloak.admin("PUT", `${client}/${type}-client-scopes/${scope}`);
    await keycloak.create(`${client}/protocol-mappers/models`, {
      name: "audience",
      protocol: "openid-connect",
      protocolMapper: "oidc-audience-mapper",
      config: { "included.custom.audience": AUDIENCE, "access.token.claim": "true" },
    });
  }
  for (const name of ["ann", "bob", "eve"]) {
    const person = { username: name, firstName: name, lastName: name, email: `${name}@example.org` };
    const credentials = [{ type: "password", value: name }];
    const user = await keycloak.create("/main/users", { ...person, enabled: true, emailVerified: true, credentials });
    if (name !== "eve") await keycloak.admin("POST", `${user}/role-mappings/realm`, [role]);
    users.set(name, user);
  }
}

const idOf = (path = "") => path.slice(path.lastIndexOf("/") + 1);
const click = (name: string) => page.getByRole("button", { name }).first().click();

async function signInAs(name: string, url: string): Promise<void> {
  await page.goto(url);
  await click("Sign in with");
  await page.locator("#username").fill(name);
  await page.locator("#password").fill(name);
  await page.locator("#kc-login").click();
}

async function tokens(): Promise<{ access: string; refresh: string; id: string }> {
  const stored = await page.evaluate(() => sessionStorage.getItem("quorate.tokens"));
  return JSON.parse(stored ?? "") as { access: string; refresh: string; id: string };
}

const whoami = (node: NodeName, token: string) =>
  fetch(`${cluster.url(node)}api/whoami`, { headers: { authorization: `Bearer ${token}` } });

async function sessionsOf(name: string): Promise<unknown> {
  return (await keycloak.admin("GET", `${users.get(name) ?? ""}/sessions`)).json();
}

describe.skipIf(QUORATE_KEYCLOAK === undefined)("Keycloak", { timeout: 120_000 }, () => {
  beforeAll(async () => {
    mkdirSync(folder);
    keycloak = await Keycloak.start(folder);
    [cluster, browser] = await Promise.all([
      Cluster.start(QUORATE_BROKER, folder, configurations()),
      openBrowser(QUORATE_CHROMIUM),
    ]);
    await setUpRealm();
  }, 600_000);

  afterAll(async () => {
    keycloak.stop();
    await Promise.all([browser.close(), cluster.kill("n1"), cluster.kill("n2"), cluster.kill("n3")]);
  });

  beforeEach(async () => {
    ({ page, complaints } = await openWindow(browser));
    // Keycloak compiles each of its pages at the first visit.
    page.context().setDefaultTimeout(40_000);
    page.setDefaultTimeout(40_000);
    // With --built, the UI's files would also stand for Keycloak's.
    await page.context().route(`${keycloak.url}/**`, (route) => route.continue());
  });

  afterEach(async ({ task }) => {
    if (task.result?.state === "fail") console.error(`${page.url()}\n${await page.locator("body").innerText()}`);
    await page.context().close();
    expect(complaints).toEqual([]);
  });

  test.each([
    ["as the how-to says", "n1"],
    ["with a confidential client", "n3"],
  ] as const)("%s, a user signs in, works past the token's lifetime, and signs out", async (_, node) => {
    const url = cluster.url(node);
    await signInAs("ann", url);
    await page.locator("header .user").getByText("ann@example.org").waitFor();
    const first = await tokens();
    expect(await (await whoami("n2", first.access)).json()).toMatchObject({ tags: ["management"] });
    expect((await whoami(node, first.id)).status, "the ID token").toBe(401);

    await until("the first token has expired", async () => (await whoami(node, first.access)).status === 401, 30_000);
    await cluster.api("PUT", `queues/%2F/later-${node}`, { durable: true });
    await page.getByRole("link", { name: "Queues" }).first().click();
    await page.getByRole("link", { name: `later-${node}` }).waitFor();
    expect(await (await whoami(node, (await tokens()).access)).json()).toMatchObject({ name: "ann@example.org" });

    expect(await sessionsOf("ann")).toHaveLength(1);
    const { refresh } = await tokens();
    const ending = page.waitForRequest(/\/logout\?/);
    await click("Sign out");
    const hint = new URL((await ending).url()).searchParams.get("id_token_hint") ?? "";
    for (const one of ["n1", "n2", "n3"] as const) expect((await whoami(one, hint)).status, one).toBe(401);
    await (await ending).response();
    await page.waitForURL(url);
    await click("Sign in with");
    await page.locator("#username").waitFor();
    expect(await sessionsOf("ann")).toEqual([]);
    const body = new URLSearchParams({ grant_type: "refresh_token", refresh_token: refresh });
    const again = await fetch(`${url}api/quorate/sign-in/token?provider=corp`, { method: "POST", body });
    expect(await again.text()).toContain("invalid_grant");
  });

  test("a user without the role is refused", async () => {
    await signInAs("eve", cluster.url("n1"));
    await page.getByRole("alert").getByText("needs one of the tags").waitFor();
  });

  test("a user who takes an administrator's address does not get that name", async () => {
    await cluster.api("PUT", "users/boss@example.org", { password: "pw", tags: "administrator" });
    await signInAs("bob", cluster.url("n1"));
    await page.locator("header .user").getByText("bob@example.org").waitFor();
    const account = await page.context().newPage();
    await account.goto(`${keycloak.url}/realms/main/account`);
    await account.locator("#email").fill("boss@example.org");
    await account.getByRole("button", { name: "Save" }).click();
    await account.getByText("Your account has been updated").waitFor();
    await account.close();

    const nameNow = async (): Promise<unknown> => (await whoami("n1", (await tokens()).access)).json();
    await expect
      .poll(nameNow, { timeout: 30_000 })
      .toMatchObject({ name: idOf(users.get("bob")), tags: ["management"] });
  });

  test("as the how-to warns, a scope without a role is granted to everybody", async () => {
    await keycloak.admin("DELETE", "/main/roles/mq");
    await signInAs("eve", cluster.url("n1"));
    await page.locator("header .user").getByText("eve@example.org").waitFor();
  });
});
