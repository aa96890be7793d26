import { expect, test } from "vitest";
import type { Cluster } from "./documents";
import { joinCommand, type Settings } from "./join";

const nodes = [true, false, true].map((live, id) => {
  return { id, name: `n${id}`, address: `10.0.0.${id}:25672`, live, state: "up" as const, replicas: 1, leads: [] };
});
const cluster: Cluster = { node: "n0", nodes, groups: [], waiting: null };

function flags(settings: Settings): string[] {
  return joinCommand(cluster, settings).split(" \\\n    ").slice(1);
}

test("a new node gets the cluster's name and the addresses of the live members", () => {
  const listen = { amqp: "0.0.0.0:5672", http: "127.0.0.1:15672", amqps: "off" };
  expect(flags({ cluster: { name: "ann's $shop" }, listen, peer_tls: { mode: "off" } })).toEqual([
    "--name NAME",
    "--data-dir /var/lib/quorate",
    `--cluster-name 'ann'\\''s $shop'`,
    "--cluster-seeds 10.0.0.0:25672,10.0.0.2:25672",
    "--peer ADDRESS:25672",
    "--listen-amqp ADDRESS:5672",
    "--listen-http localhost:15672",
    "--peer-tls-mode off",
  ]);
});

test("a new node reads the cluster secret from a file", () => {
  const file = "--cluster-secret-file /etc/quorate/cluster-secret";
  expect(flags({ peer_tls: { mode: "secret" } }).slice(5)).toEqual([file]);
  expect(flags({ peer_tls: { mode: "secret-optional" } }).slice(5)).toEqual([file, "--peer-tls-mode secret-optional"]);
});

test("a new node of a TLS-only cluster uses TLS only, with its own certificate", () => {
  const settings = {
    listen: { amqp: "off", amqps: "0.0.0.0:5671" },
    tls: { certificate: "/pki/n0.pem", key: "/pki/n0.key", ca: "/pki/ca.pem", revoked: [] },
    peer_tls: { mode: "required", certificate: "" },
  };
  expect(flags(settings).slice(5)).toEqual([
    "--listen-amqp off",
    "--listen-amqps ADDRESS:5671",
    "--tls-certificate /etc/quorate/NAME.pem",
    "--tls-key /etc/quorate/NAME.key",
    "--tls-ca /pki/ca.pem",
    "--peer-tls-mode required",
  ]);
});
