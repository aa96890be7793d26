/** The command that starts a new member of the cluster. */

import type { Cluster } from "./documents";

/** A node's effective configuration, by section and key. */
export type Settings = Partial<Record<string, Partial<Record<string, unknown>>>>;

/** Settings that the new node copies, each with the default that needs no flag. */
const COPIED = [
  ["cluster", "id", ""],
  ["tls", "ca", ""],
  ["tls", "client_certificates", "off"],
  ["tls", "revoked", ""],
  ["peer_tls", "mode", "secret"],
  ["peer_tls", "ca", ""],
  ["peer_tls", "revoked", ""],
  ["defaults", "queue_type", ""],
  ["auth", "backends_file", ""],
  ["auth", "mechanisms", "PLAIN,AMQPLAIN"],
  ["auth", "certificate_login_from", "distinguished_name"],
] as const;

/** Whether the nodes authenticate each other with the cluster secret. */
export function usesSecret(settings: Settings): boolean {
  const mode = settings.peer_tls?.mode;
  return mode === "secret" || mode === "secret-optional";
}

/** Builds the command from the settings of a member. Words in capitals are for the operator to replace. */
export function joinCommand(cluster: Cluster, settings: Settings): string {
  const get = (section: string, key: string): string => {
    const value = settings[section]?.[key];
    return Array.isArray(value) ? value.join(",") : typeof value === "string" ? value : "";
  };
  const flags: [flag: string, value: string][] = [
    ["name", "NAME"],
    ["data-dir", "/var/lib/quorate"],
    ["cluster-name", get("cluster", "name")],
    [
      "cluster-seeds",
      cluster.nodes
        .filter(({ live }) => live)
        .map(({ address }) => address)
        .join(","),
    ],
    ["peer", "ADDRESS:25672"],
  ];
  if (usesSecret(settings)) flags.push(["cluster-secret-file", "/etc/quorate/cluster-secret"]);
  if (cluster.nodes.some(({ zone }) => zone !== undefined)) flags.push(["node-zone", "ZONE"]);

  for (const [key, port] of [
    ["amqp", 5672],
    ["amqps", 5671],
    ["http", 15672],
    ["https", 15671],
  ] as const) {
    const addresses = get("listen", key);
    const isUsed = !key.endsWith("s") || get("tls", "certificate") !== "";
    if (isUsed && addresses !== "") flags.push([`listen-${key}`, listener(addresses, port)]);
  }
  for (const [section, file] of [
    ["tls", "NAME"],
    ["peer_tls", "NAME-peer"],
  ] as const) {
    if (get(section, "certificate") === "") continue;
    flags.push(
      [flagOf(section, "certificate"), `/etc/quorate/${file}.pem`],
      [flagOf(section, "key"), `/etc/quorate/${file}.key`],
    );
  }
  for (const [section, key, usual] of COPIED) {
    const value = get(section, key);
    if (value !== "" && value !== usual) flags.push([flagOf(section, key), value]);
  }
  return ["quorate server", ...flags.map(([flag, value]) => `--${flag} ${quoted(value)}`)].join(" \\\n    ");
}

/** A listener that is off, or open only to the member's own machine, stays so on the new node. */
function listener(addresses: string, port: number): string {
  if (addresses === "off") return "off";
  const isLocal = addresses.split(",").every((address) => /^\s*(localhost\b|127\.|\[::1\])/.test(address));
  return `${isLocal ? "localhost" : "ADDRESS"}:${port}`;
}

function flagOf(section: string, key: string): string {
  return `${section}-${key}`.replaceAll("_", "-");
}

/** Quotes a word for a POSIX shell. */
function quoted(word: string): string {
  return /^[\w./:,@=+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
