// Drives the management page of a real cluster in a browser.
//
//   npm run browser -- --broker PATH [--screenshots FOLDER] [--only NAME] [--built] [--full]
//
// PATH is a `quorate` binary. With --built, the files in dist/ stand for those in the binary, so that a change of the page
// needs no new one. The browser is Chromium from PATH, or the one that QUORATE_CHROMIUM names.
// --full adds the tests of single sign-on, which wait for tokens to expire, and install Keycloak into the project's cache.
import { accessSync, constants, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { startVitest } from "vitest/node";

const BROWSERS = ["chromium", "chromium-browser", "google-chrome-stable", "google-chrome"];
// Ends a run that hangs. Each test has its own timeout, and a slow machine may take several times as long as a fast one.
const LIMIT_MS = 1_500_000;

function isProgram(path) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function findProgram(names, given = "") {
  const folders = [...(process.env.PATH ?? "").split(delimiter), "/usr/sbin"];
  const found = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  return [given, ...found].find((path) => path !== "" && isProgram(path));
}

const { values } = parseArgs({
  options: {
    broker: { type: "string" },
    screenshots: { type: "string" },
    only: { type: "string" },
    full: { type: "boolean" },
    built: { type: "boolean" },
  },
});
if (values.broker === undefined || !isProgram(resolve(values.broker))) {
  console.error("usage: npm run browser -- --broker PATH [--screenshots FOLDER], where PATH is a quorate binary");
  process.exit(2);
}
const browser = findProgram(BROWSERS, process.env.QUORATE_CHROMIUM);
if (browser === undefined) {
  console.log("browser tests: skipped, there is no Chromium on PATH and QUORATE_CHROMIUM names none");
  process.exit(0);
}

const nginx = findProgram(["nginx"]);
if (nginx === undefined) console.log("reverse proxy test: skipped, there is no nginx on PATH");
else process.env.QUORATE_NGINX = nginx;

if (values.full === true) {
  const missing = ["java", "mvn"].find((name) => findProgram([name]) === undefined);
  if (missing === undefined) process.env.QUORATE_KEYCLOAK = "yes";
  else console.log(`Keycloak tests: skipped, there is no ${missing} on PATH`);
}

process.env.QUORATE_CHROMIUM = browser;
process.env.QUORATE_BROKER = resolve(values.broker);
if (values.screenshots !== undefined) process.env.QUORATE_SCREENSHOTS = resolve(values.screenshots);

// The nodes write their ids here, so that none outlives the tests, however these end.
const folder = mkdtempSync(join(tmpdir(), "quorate-page-"));
process.env.QUORATE_FOLDER = folder;
process.on("exit", () => {
  for (const name of readdirSync(folder, { recursive: true }).filter((file) => file.endsWith(".pid"))) {
    try {
      process.kill(Number(readFileSync(join(folder, name), "utf8")), "SIGKILL");
    } catch {
      // It has ended by itself.
    }
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
setTimeout(() => {
  console.error(`browser tests: not done within ${LIMIT_MS / 1000} seconds`);
  process.exit(1);
}, LIMIT_MS).unref();

const root = fileURLToPath(new URL("../..", import.meta.url));
if (values.built === true) process.env.QUORATE_BUILT = join(root, "dist");
const vitest = await startVitest(values.full === true ? [] : ["page.test.ts"], {
  ...(values.only === undefined ? {} : { testNamePattern: values.only }),
  root,
  config: join(root, "tests/browser/vitest.config.ts"),
  watch: false,
});
await vitest.close();
process.exit();
