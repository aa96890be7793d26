/** nginx in front of a node, configured so that it decodes and normalizes each path. */

import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, until } from "./cluster";

/** Starts nginx and returns the URL of the UI. `run.mjs` ends it, by the id that is left in the folder. */
export async function startNginx(program: string, folder: string, upstream: string, path = "/"): Promise<string> {
  const [port = 0] = await freePorts(1);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path nginx;`);
  const configuration = `
    daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
    http {
      access_log off; ${temporary.join(" ")}
      server { listen 127.0.0.1:${port}; location ${path} { proxy_pass ${upstream}; } }
    }`;
  writeFileSync(join(folder, "nginx.conf"), configuration);
  // Vitest waits until its worker's output is closed, so nginx must not inherit it.
  spawn(program, ["-p", folder, "-e", "stderr", "-c", "nginx.conf"]).stderr.pipe(process.stderr);
  const url = `http://127.0.0.1:${port}${path}`;
  await until("nginx is ready", () =>
    fetch(url).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return url;
}
