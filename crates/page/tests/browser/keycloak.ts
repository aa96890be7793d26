/** A real Keycloak on loopback, with its data in memory. It is installed into the project's cache at its first use. */

import { execFile, spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { promisify } from "node:util";
import { freePorts, until } from "./cluster";

const VERSION = "26.7.3";
const SHA256 = "77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47";
const READY_MS = 300_000;

const { XDG_CACHE_HOME = "" } = process.env;
const CACHE = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(homedir(), ".cache");
const HOME = join(CACHE, "quorate", `keycloak-${VERSION}`);
const PROGRAM = join(HOME, "bin/kc.sh");
const ENVIRONMENT = {
  PATH: process.env.PATH,
  JAVA_HOME: process.env.JAVA_HOME,
  // A short run is over before the optimizing compiler pays.
  JAVA_OPTS: "-Xmx768m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
};

export class Keycloak {
  private constructor(
    readonly url: string,
    private readonly password: string,
    private readonly group: number,
  ) {}

  /** Starts Keycloak. `run.mjs` ends it, by the id that is left in the folder. */
  static async start(folder: string): Promise<Keycloak> {
    await install();
    const [port = 0] = await freePorts(1);
    const [url, password, log] = [`http://127.0.0.1:${port}`, randomUUID(), join(folder, "keycloak.log")];
    const listening = ["--http-enabled=true", "--http-host=127.0.0.1", `--http-port=${port}`, `--hostname=${url}`];
    const output = openSync(log, "w");
    const child = spawn(PROGRAM, ["start", "--optimized", "--cache=local", ...listening], {
      stdio: ["ignore", output, output],
      detached: true,
      env: { ...ENVIRONMENT, KC_BOOTSTRAP_ADMIN_USERNAME: "admin", KC_BOOTSTRAP_ADMIN_PASSWORD: password },
    });
    if (child.pid === undefined) throw new Error(`cannot run ${PROGRAM}`);
    // Java is the script's child. A negative id names the process group of both.
    writeFileSync(join(folder, "keycloak.pid"), String(-child.pid));
    const keycloak = new Keycloak(url, password, -child.pid);
    const isReady = async (): Promise<boolean> => {
      if (child.exitCode !== null) throw new Error("Keycloak has ended");
      return (await keycloak.adminToken().catch(() => undefined)) !== undefined;
    };
    await until("Keycloak is ready", isReady, READY_MS).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${readFileSync(log, "utf8").slice(-3_000)}`);
    });
    return keycloak;
  }

  stop(): void {
    process.kill(this.group, "SIGKILL");
  }

  /** Asks the API behind the admin console, below `/admin/realms`. */
  async admin(method: string, path: string, body?: unknown): Promise<Response> {
    const response = await fetch(`${this.url}/admin/realms${path}`, {
      method,
      headers: { authorization: `Bearer ${await this.adminToken()}`, "content-type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response;
  }

  /** Creates an object, and returns its path. */
  async create(path: string, body: unknown): Promise<string> {
    const { headers } = await this.admin("POST", path, body);
    return headers.get("location")?.replace(`${this.url}/admin/realms`, "") ?? "";
  }

  private async adminToken(): Promise<string> {
    const form = { grant_type: "password", client_id: "admin-cli", username: "admin", password: this.password };
    const request = { method: "POST", body: new URLSearchParams(form) };
    const response = await fetch(`${this.url}/realms/master/protocol/openid-connect/token`, request);
    if (!response.ok) throw new Error(`Keycloak refuses its administrator: ${response.status}`);
    return ((await response.json()) as { access_token: string }).access_token;
  }
}

/** Installs Keycloak by Maven. An installation that was interrupted starts again. */
async function install(): Promise<void> {
  const done = join(HOME, "installed");
  if (existsSync(done)) return;
  console.log(`installing Keycloak ${VERSION}, once on this machine`);
  rmSync(HOME, { recursive: true, force: true });
  mkdirSync(HOME, { recursive: true });
  const run = (program: string, words: string[], env = process.env) =>
    promisify(execFile)(program, words, { cwd: HOME, env }).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${(error as { stdout?: string }).stdout ?? ""}`);
    });
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`;
  const copy = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy";
  await run("mvn", ["--batch-mode", "--quiet", copy, artifact, `-DoutputDirectory=${HOME}`]);
  const archive = join(HOME, `keycloak-quarkus-dist-${VERSION}.tar.gz`);
  const hash = createHash("sha256").update(readFileSync(archive)).digest("hex");
  if (hash !== SHA256) throw new Error(`${archive} has the SHA-256 ${hash}, and not ${SHA256}`);
  await run("tar", ["-xzf", archive, "--strip-components=1"]);
  rmSync(archive);
  await run(PROGRAM, ["build", "--db=dev-mem"], ENVIRONMENT);
  writeFileSync(done, "");
}
