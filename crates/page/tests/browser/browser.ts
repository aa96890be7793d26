/** The browser, with what all tests do in it. */

import { readdirSync } from "node:fs";
import { extname, join } from "node:path";
import axe from "axe-core";
import { type Browser, type BrowserContext, chromium, type Page, type Route } from "playwright-core";
import { expect } from "vitest";

/** Without these a browser looks for its maker's hosts at each start. */
const QUIET = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

export async function openBrowser(program: string): Promise<Browser> {
  return chromium.launch({ executablePath: program, args: QUIET });
}

/** Opens a window in which nothing may go wrong unseen: what the browser complains about is in `complaints`. */
export async function openWindow(
  browser: Browser,
): Promise<{ page: Page; context: BrowserContext; complaints: string[] }> {
  const context = await browser.newContext({ viewport: { width: 1300, height: 850 }, locale: "en-GB" });
  const { QUORATE_BUILT: built } = process.env;
  if (built !== undefined) await context.route(/\/(assets\/.*|icon\.svg)?$/, (route) => serve(route, built));
  const page = await context.newPage();
  page.setDefaultTimeout(10_000);
  const complaints: string[] = [];
  page.on("pageerror", (error) => complaints.push(`error: ${error.message}`));
  page.on("dialog", (dialogue) => {
    complaints.push(`dialogue: ${dialogue.message()}`);
    void dialogue.dismiss();
  });
  page.on("console", (message) => {
    // Answers such as 404 are the API's, and the page tells them.
    const isAnswer = message.text().startsWith("Failed to load resource");
    if (["error", "warning"].includes(message.type()) && !isAnswer) complaints.push(message.text());
  });
  return { page, context, complaints };
}

/** Answers with a file of the last build, under the content security policy of the node. */
async function serve(route: Route, folder: string): Promise<void> {
  const path = new URL(route.request().url()).pathname;
  const { headers } = await fetch(new URL(".", route.request().url()));
  const policy = headers.get("content-security-policy") ?? "";
  // Routes miss redirects, so after a sign-in the node's own index asks for the files of its build.
  const asset = readdirSync(join(folder, "assets")).find((name) => extname(name) === extname(path));
  const file = join(folder, asset === undefined ? (/icon\.svg$/.exec(path)?.[0] ?? "index.html") : `assets/${asset}`);
  await route.fulfill({ path: file, headers: { "content-security-policy": policy } });
}

export async function signIn(page: Page, url: string, name = "guest", password = "guest"): Promise<void> {
  await page.goto(url);
  await page.getByLabel("User").fill(name);
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByRole("heading", { name: "Overview", level: 1 }).waitFor();
}

/** Goes to a place on the page as a link does, without loading it again. */
export async function visit(page: Page, parts: string[], query = ""): Promise<void> {
  await page.evaluate((hash) => (location.hash = hash), `/${parts.map(encodeURIComponent).join("/")}${query}`);
}

/** Checks names, roles and contrast of what is shown, as tools for people who do not see it read them. */
export async function expectAccessible(page: Page, what: string): Promise<void> {
  await page.evaluate(axe.source);
  const found = await page.evaluate(async () => {
    const tool = (window as unknown as { axe: typeof axe }).axe;
    // A note that is still fading in has less contrast.
    const finite = document.getAnimations().filter((one) => one.effect?.getTiming().iterations !== Infinity);
    await Promise.allSettled(finite.map((one) => one.finished));
    const { violations } = await tool.run(document, { runOnly: ["wcag2a", "wcag2aa", "wcag21aa", "best-practice"] });
    return violations.map(
      ({ id, nodes }) =>
        `${id}: ${nodes
          .map((node) => node.html)
          .join("\n   ")
          .slice(0, 600)}`,
    );
  });
  expect(found, what).toEqual([]);
}
