/**
 * Single sign-on against a real OpenID provider. n1 has a public client, a path prefix and no passwords. n2 has a list
 * of providers, a confidential client and the password form. The URL of n3 is not registered at the provider.
 */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { expectAccessible, openBrowser, openWindow } from "./browser";
import { Cluster, freePorts, type NodeName, until } from "./cluster";
import { startNginx } from "./nginx";
import { IdentityProvider, RESOURCE, SCOPES, SECRET } from "./provider";

const { QUORATE_BROKER = "", QUORATE_CHROMIUM = "", QUORATE_FOLDER = "", QUORATE_NGINX = "" } = process.env;
const folder = join(QUORATE_FOLDER, "sign-in");

let cluster: Cluster;
let provider: IdentityProvider;
let browser: Browser;
let page: Page;
let complaints: string[];
let proxied: string;

function configurations(issuer: string): Record<NodeName, string> {
  const backends = `oauth2 = [
    { name = "corp", resource_server_id = "mq", issuer = "${issuer}" },
    { name = "other", resource_server_id = "mq", issuer = "${issuer}/other" }]`;
  writeFileSync(join(folder, "backends.toml"), backends);
  const enabled = `
    auth.backends_file = "backends.toml"
    [management]
    oauth_enabled = true`;
  const requests = `
    oauth_scopes = "${SCOPES}"
    oauth_authorization_endpoint_params = "resource=${RESOURCE}"
    oauth_token_endpoint_params = "resource=${RESOURCE}"`;
  const strict = `${enabled}${requests}
    oauth_client_id = "public"
    disable_basic_auth = true`;
  return {
    n1: `${strict}\npath_prefix = "/mq"`,
    n2: `${enabled}
      oauth_disable_basic_auth = false
      [[management.oauth_resource_servers]]${requests}
      name = "corp"
      label = "Example Corp"
      oauth_client_id = "confidential"
      oauth_client_secret = "${SECRET}"
      [[management.oauth_resource_servers]]
      name = "other"
      oauth_client_id = "public"
      oauth_metadata_url = "${issuer}/.well-known/openid-configuration"`,
    n3: `${strict}\nbasic_auth_users = ["guest"]`,
  };
}

beforeAll(async () => {
  mkdirSync(folder);
  const [port = 0] = await freePorts(1);
  [cluster, browser] = await Promise.all([
    Cluster.start(QUORATE_BROKER, folder, configurations(`http://127.0.0.1:${port}`)),
    openBrowser(QUORATE_CHROMIUM),
  ]);
  const urls = [cluster.url("n1"), `${cluster.url("n1")}mq/`, cluster.url("n2")];
  if (QUORATE_NGINX !== "") {
    proxied = await startNginx(QUORATE_NGINX, folder, cluster.url("n1"), "/tools/broker/");
    urls.push(proxied);
  }
  provider = new IdentityProvider(port, urls);
  await provider.start();
});

afterAll(async () => {
  await Promise.all([browser.close(), cluster.kill("n1"), cluster.kill("n2"), cluster.kill("n3")]);
  provider.stop();
});

beforeEach(async () => {
  provider.isDown = false;
  provider.claims = {};
  ({ page, complaints } = await openWindow(browser));
});

afterEach(async ({ task }) => {
  if (task.result?.state === "fail") console.error(`${page.url()}\n${await page.locator("body").innerText()}`);
  await page.context().close();
  // These include violations of the content security policy.
  expect(complaints).toEqual([]);
});

const click = (name: string) => page.getByRole("button", { name }).first().click();
const heading = (name: string) => page.getByRole("heading", { name, level: 1 }).waitFor();

async function begin(url = cluster.url("n1")): Promise<void> {
  await page.goto(url);
  await click("Sign in with");
}

async function continueAs(account: string): Promise<void> {
  await page.getByLabel("Account").fill(account);
  await click("Continue");
}

async function signInAs(account: string, url?: string): Promise<void> {
  await begin(url);
  await continueAs(account);
  await page.locator("header .user").getByText(account).waitFor();
}

async function tokens(): Promise<{ access: string; refresh: string }> {
  const stored = await page.evaluate(() => sessionStorage.getItem("quorate.tokens"));
  return JSON.parse(stored ?? "") as { access: string; refresh: string };
}

async function status(node: NodeName, path: string, authorization: string): Promise<number> {
  return (await fetch(`${cluster.url(node)}api/${path}`, { headers: { authorization } })).status;
}

async function expectSignedOut(reason: string): Promise<void> {
  await page.locator(".login").getByRole("alert").getByText(reason).waitFor({ timeout: 20_000 });
  expect(await page.evaluate(() => Object.keys(sessionStorage))).toEqual([]);
}

/** Signs in through a link, works after the first token has expired, and signs out. */
async function wholeSession(url: string, queue: string): Promise<void> {
  await signInAs("ann", `${url}#/queues`);
  await heading("Queues");
  expect(page.url()).toBe(`${url}#/queues`);
  const first = `Bearer ${(await tokens()).access}`;
  await until("the first token has expired", async () => (await status("n1", "whoami", first)) === 401);
  await click("Add a queue");
  await page.getByRole("dialog").getByLabel("Name").first().fill(queue);
  await page.waitForFunction(() => document.querySelector("dialog select:empty") === null);
  await page.locator("dialog button[type=submit]").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect(await status("n2", `queues/%2F/${queue}`, `Basic ${btoa("guest:guest")}`)).toBe(200);

  const { refresh } = await tokens();
  expect(await provider.knows(refresh)).toBe(true);
  await click("Sign out");
  await page.getByRole("button", { name: "End session" }).waitFor();
  expect(await provider.knows(refresh)).toBe(false);
  await click("End session");
  await page.waitForURL(url);
  expect(await page.evaluate(() => Object.keys(sessionStorage))).toEqual([]);
  await click("Sign in with");
  await page.getByLabel("Account").waitFor();
}

test("a user signs in below a path prefix, works past the token's lifetime, and signs out", async () => {
  await wholeSession(`${cluster.url("n1")}mq/`, "prefixed");
});

test.skipIf(QUORATE_NGINX === "")("a session works behind a proxy that strips its prefix", async () => {
  await wholeSession(proxied, "proxied");
});

test("a session works with a confidential client, whose secret stays on the node", async () => {
  await wholeSession(cluster.url("n2"), "confidential");
  for (const path of ["auth", "quorate/sign-in?provider=corp"]) {
    const response = await fetch(`${cluster.url("n2")}api/${path}`);
    expect(response.status).toBe(200);
    expect(await response.text()).not.toContain("s3cret");
  }
});

test("tags come from scopes, and a user without one can choose another account", async () => {
  await begin();
  await continueAs("eve");
  await expectSignedOut("needs one of the tags");
  await click("Sign in with");
  const whoami = page.waitForResponse("**/api/whoami");
  await continueAs("bob");
  expect(await (await whoami).json()).toMatchObject({ name: "bob", tags: ["management"] });
  await heading("Overview");
  expect(await page.getByRole("link", { name: "Users" }).count()).toBe(0);
});

test("a user who was granted only some of the requested scopes works past the token's lifetime", async () => {
  await signInAs("bob");
  const first = (await tokens()).access;
  await until("the token is replaced", async () => (await tokens()).access !== first);
  expect(await status("n1", "whoami", `Bearer ${(await tokens()).access}`)).toBe(200);
});

test("a session outlasts a reload and an outage of the provider, and ends when its grant is withdrawn", async () => {
  await signInAs("ann");
  provider.isDown = true;
  await page.getByText("the identity provider is unavailable").first().waitFor({ timeout: 20_000 });
  await page.goto("about:blank");
  provider.isDown = false;
  await page.goto(cluster.url("n1"));
  await heading("Overview");
  await provider.withdraw((await tokens()).refresh);
  await expectSignedOut("Your session has ended");
}, 60_000);

test.each(["state", "iss"])("a response with a wrong %s is refused", async (parameter) => {
  await page.addInitScript((name) => {
    const url = new URL(location.href);
    if (!url.searchParams.has("code")) return;
    url.searchParams.set(name, "wrong");
    history.replaceState(null, "", url);
  }, parameter);
  await begin();
  await continueAs("ann");
  await expectSignedOut(`unexpected "${parameter}"`);
});

test("a response is refused in a tab that has not asked for it", async () => {
  await page.goto(`${cluster.url("n1")}?code=a&state=b`);
  await expectSignedOut("not started in this tab");
});

test("an ID token with a wrong nonce is refused", async () => {
  await page.route(`${provider.issuer}/auth?*`, (route) =>
    route.continue({ url: route.request().url().replace("nonce=", "nonce=wrong") }),
  );
  await begin();
  await continueAs("ann");
  await expectSignedOut('"nonce"');
});

test("a refresh for another user ends the session", async () => {
  await signInAs("ann");
  await page.route("**/sign-in/token?*", async (route) => {
    const json = (await (await route.fetch()).json()) as { id_token: string };
    const [header, claims = "", signature] = json.id_token.split(".");
    const changed = Buffer.from(claims, "base64url").toString().replace('"ann"', '"bob"');
    json.id_token = [header, Buffer.from(changed).toString("base64url"), signature].join(".");
    await route.fulfill({ json });
  });
  await expectSignedOut("for another user");
});

test.each([
  ["aud", "lacks the audience 'mq'"],
  ["iss", "issuer is 'wrong'"],
])("an access token with a wrong %s is refused", async (claim, logged) => {
  provider.claims = { [claim]: "wrong" };
  await begin();
  await continueAs("ann");
  await expectSignedOut("the node refused the access token");
  await expect.poll(() => readFileSync(join(folder, "n1.log"), "utf8"), { timeout: 10_000 }).toContain(logged);
});

test("a discovery document with a wrong issuer is refused", async () => {
  await page.goto(cluster.url("n2"));
  await click("Sign in with other");
  await expectSignedOut("another issuer");
  await expectAccessible(page, "sign-in");
});

test("a redirect URI that is not registered is refused", async () => {
  await begin(cluster.url("n3"));
  await page.getByText("invalid_redirect_uri").waitFor();
});

test.each(["redirect_uri", "code_verifier"])("a code with a wrong %s is refused", async (field) => {
  await page.route("**/sign-in/token?*", (route) => {
    const form = new URLSearchParams(route.request().postData() ?? "");
    form.set(field, field === "redirect_uri" ? cluster.url("n2") : "x".repeat(43));
    return route.continue({ postData: form.toString() });
  });
  await begin();
  await continueAs("ann");
  await expectSignedOut("invalid_grant");
});

test("the provider's refusal of a user is shown", async () => {
  await begin();
  await continueAs("nobody");
  await expectSignedOut("access_denied");
});

test("the node refuses passwords that are turned off, except those of listed users", async () => {
  const guest = `Basic ${btoa("guest:guest")}`;
  const body = JSON.stringify({ password: "pw", tags: "administrator" });
  await fetch(`${cluster.url("n2")}api/users/kim`, { method: "PUT", headers: { authorization: guest }, body });
  const onAll = (login: string) =>
    Promise.all((["n1", "n2", "n3"] as const).map((node) => status(node, "whoami", login)));
  expect(await onAll(guest)).toEqual([401, 200, 200]);
  expect(await onAll(`Basic ${btoa("kim:pw")}`)).toEqual([401, 200, 401]);
  const form = { method: "POST", body: "username=guest&password=guest" };
  expect((await fetch(`${cluster.url("n1")}api/login`, form)).status).toBe(401);
  const local = readFileSync(join(folder, "n1", "admin.token"), "utf8").trim();
  expect(await status("n1", "overview", `Bearer ${local}`)).toBe(200);

  await page.goto(cluster.url("n1"));
  await page.getByRole("button", { name: "Sign in with single sign-on" }).waitFor();
  expect(await page.getByLabel("Password").count()).toBe(0);
  await page.goto(cluster.url("n2"));
  await page.getByLabel("User").fill("kim");
  await page.getByLabel("Password").fill("pw");
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await heading("Overview");
});
