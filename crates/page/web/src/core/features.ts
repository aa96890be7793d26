/** The notable properties of a queue or exchange, as short labels. */

import { bytes, text } from "./format";
import { meaning } from "./meaning";

export interface Declared {
  durable: boolean;
  auto_delete: boolean;
  exclusive?: boolean;
  internal?: boolean;
  arguments?: Record<string, unknown>;
  effective_policy_definition?: Record<string, unknown> | null;
}

export interface Feature {
  label: string;
  /** The settings behind the label, one on each line. */
  details: string[];
}

/** Labels by policy key. The argument has the same name, usually after `x-`. */
const LABELS = [
  ["message-ttl", "TTL"],
  ["expires", "expires"],
  ["max-length", "max length"],
  ["max-length-bytes", "max bytes"],
  ["max-age", "max age"],
  ["overflow", "overflow"],
  ["dead-letter-exchange", "DLX"],
  ["delivery-limit", "delivery limit"],
  ["max-priority", "priority"],
  ["single-active-consumer", "single active"],
  ["message-groups", "message groups"],
  ["message-deduplication", "deduplication"],
  ["alternate-exchange", "alternate exchange"],
] as const;

/** Lists the flags, and the settings from arguments and policies. */
export function features(of: Declared): Feature[] {
  const flags = [
    of.durable ? "durable" : "transient",
    of.auto_delete && "auto-delete",
    of.exclusive === true && "exclusive",
    of.internal === true && "internal",
  ].flatMap((label) => (label === false ? [] : { label, details: [] }));
  const settings = LABELS.flatMap(([key, label]) => {
    const argument = key === "alternate-exchange" ? key : `x-${key}`;
    const details = [
      ...detail("Argument", argument, of.arguments?.[argument]),
      ...detail("Policy", key, of.effective_policy_definition?.[key]),
    ];
    return details.length === 0 ? [] : { label, details };
  });
  return [...flags, ...settings];
}

function detail(source: string, key: string, value: unknown): string[] {
  return value === undefined || value === false || (key.endsWith("message-groups") && value === "none")
    ? []
    : [`${source} ${key}: ${meaning(key, value) ?? text(value)}`];
}

/** Describes the limits in force for a stream. Unlike for queues, a policy overrides an argument. */
export function retention(stream: Declared): string {
  const limit = (key: string): unknown => stream.effective_policy_definition?.[key] ?? stream.arguments?.[`x-${key}`];
  const [age, size] = [limit("max-age"), limit("max-length-bytes")];
  const limits = [
    ...(typeof age === "string" ? [`maximum age ${age}`] : []),
    ...(typeof size === "number" ? [`maximum size ${bytes(size)}`] : []),
  ];
  return limits.length === 0 ? "unlimited: the stream grows until the disk alarm blocks publishers" : limits.join(", ");
}
