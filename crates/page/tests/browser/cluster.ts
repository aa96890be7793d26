/** A cluster of three real nodes on loopback, in a folder of its own. */

import { type ChildProcess, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { type EventEmitter, once } from "node:events";
import { createWriteStream, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";

const NAMES = ["n1", "n2", "n3"] as const;
export type NodeName = (typeof NAMES)[number];
const READY_MS = 40_000;
const FIRST_PORT = 10_000;
const LAST_PORT = 15_000;
const BLOCK = 20;

interface Ports {
  amqp: number;
  http: number;
  peer: number;
  mqtt: number;
}

export class Cluster {
  private readonly processes = new Map<NodeName, ChildProcess>();

  private constructor(
    private readonly binary: string,
    private readonly folder: string,
    private readonly ports: Record<NodeName, Ports>,
  ) {}

  /** Starts the nodes, with `settings` in TOML. `run.mjs` ends them, by the ids that are left in the folder. */
  static async start(binary: string, folder: string, settings?: Record<NodeName, string>): Promise<Cluster> {
    const free = await freePorts(12);
    const portsOf = (at: number): Ports => ({
      amqp: free[at] ?? 0,
      http: free[at + 1] ?? 0,
      peer: free[at + 2] ?? 0,
      mqtt: free[at + 3] ?? 0,
    });
    const cluster = new Cluster(binary, folder, { n1: portsOf(0), n2: portsOf(4), n3: portsOf(8) });
    for (const name of NAMES) writeFileSync(join(folder, `${name}.toml`), settings?.[name] ?? "[node]");
    for (const name of NAMES) cluster.run(name);
    for (const name of NAMES) await cluster.ready(name);
    return cluster;
  }

  run(name: NodeName): void {
    const { amqp, http, peer, mqtt } = this.ports[name];
    const nodes = NAMES.map((one) => `${one}=127.0.0.1:${this.ports[one].peer}`).join(",");
    const child = spawn(this.binary, ["server", "--config", `${name}.toml`], {
      cwd: this.folder,
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        PATH: process.env.PATH,
        QUORATE_NODE_NAME: name,
        QUORATE_NODE_DATA_DIR: join(this.folder, name),
        QUORATE_LISTEN_AMQP: `127.0.0.1:${amqp}`,
        QUORATE_LISTEN_HTTP: `127.0.0.1:${http}`,
        QUORATE_LISTEN_PEER: `127.0.0.1:${peer}`,
        QUORATE_LISTEN_MQTT: `127.0.0.1:${mqtt}`,
        QUORATE_LISTEN_PROMETHEUS: "off",
        QUORATE_CLUSTER_NODES: nodes,
      },
    });
    const log = createWriteStream(join(this.folder, `${name}.log`), { flags: "a" });
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    writeFileSync(join(this.folder, `${name}.pid`), String(child.pid));
    this.processes.set(name, child);
  }

  async ready(name: NodeName): Promise<void> {
    const isReady = async (): Promise<boolean> => (await fetch(`${this.url(name)}healthz/ready`)).ok;
    await until(`${name} is ready`, () => isReady().catch(() => false), READY_MS).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${readFileSync(join(this.folder, `${name}.log`), "utf8").slice(-3_000)}`);
    });
  }

  async kill(name: NodeName): Promise<void> {
    const child = this.processes.get(name);
    if (child?.exitCode !== null) return;
    const gone = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await gone;
    rmSync(join(this.folder, `${name}.pid`));
  }

  url(name: NodeName): string {
    return `http://127.0.0.1:${this.ports[name].http}/`;
  }

  amqp(name: NodeName, vhost = "/"): string {
    return `amqp://guest:guest@127.0.0.1:${this.ports[name].amqp}/${encodeURIComponent(vhost)}`;
  }

  mqttPort(name: NodeName): number {
    return this.ports[name].mqtt;
  }

  /** Asks the API as an administrator. Names in the path are encoded by who calls. */
  async api(method: string, path: string, body?: unknown): Promise<unknown> {
    const response = await fetch(`${this.url("n1")}api/${path}`, {
      method,
      headers: { authorization: `Basic ${btoa("guest:guest")}`, "content-type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text === "" ? undefined : JSON.parse(text);
  }
}

export async function until(what: string, is: () => Promise<boolean>, withinMs = 15_000): Promise<void> {
  const end = Date.now() + withinMs;
  while (!(await is())) {
    if (Date.now() > end) throw new Error(`not within ${withinMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Returns ports that no other test on this machine has, by the rule of `cluster-tests/harness/src/ports.rs`. */
export async function freePorts(many: number): Promise<number[]> {
  const ports: number[] = [];
  for (let first = FIRST_PORT; first < LAST_PORT && ports.length < many; first += BLOCK) {
    const claim = createSocket("udp4").bind(first, "127.0.0.1").unref();
    if (!(await listens(claim))) {
      claim.close();
      continue;
    }
    for (let port = first; port < first + BLOCK && ports.length < many; port++) {
      const server = createServer().listen(port, "127.0.0.1");
      if (!(await listens(server))) continue;
      await once(server.close(), "close");
      ports.push(port);
    }
  }
  if (ports.length < many) throw new Error("all ports are taken: stop other tests on this machine");
  return ports;
}

function listens(socket: EventEmitter): Promise<boolean> {
  return once(socket, "listening").then(
    () => true,
    () => false,
  );
}
