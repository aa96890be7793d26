/** Messages as the API shows them. */

export interface Message {
  payload: string;
  payload_encoding: "string" | "base64";
  payload_bytes: number;
  exchange: string;
  routing_key: string;
  /** Only known of a message that was fetched. */
  redelivered?: boolean;
  /** The publisher, as the broker has recorded them. Nodes of older versions do not tell. */
  sender?: Record<string, unknown>;
  properties: Record<string, unknown> | [];
}

/** Longest payload that is set out as JSON. */
const PRETTY_MAX = 100_000;
const HEX_BYTES = 512;

/** Sets JSON out in lines, and shows what is no text as bytes. */
export function readable({ payload, payload_encoding }: Pick<Message, "payload" | "payload_encoding">): string {
  if (payload_encoding === "base64") return hex(bytesOf(payload));
  if (payload.length > PRETTY_MAX || !/^\s*[[{]/.test(payload)) return payload;
  try {
    return hasLargeNumber(payload) ? payload : JSON.stringify(JSON.parse(payload), null, 2);
  } catch {
    return payload;
  }
}

/** Numbers that JavaScript would round must be seen as they are. */
function hasLargeNumber(json: string): boolean {
  return /\d{16,}|\d[eE]/.test(json);
}

export function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** Writes bytes in lines of sixteen, each with its text beside it. */
function hex(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < Math.min(bytes.length, HEX_BYTES); at += 16) {
    const line = [...bytes.slice(at, at + 16)];
    const digits = line.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = line.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : "·")).join("");
    lines.push(`${at.toString(16).padStart(4, "0")}  ${digits.padEnd(47)}  ${text}`);
  }
  if (bytes.length > HEX_BYTES) lines.push(`… ${bytes.length - HEX_BYTES} more bytes`);
  return lines.join("\n");
}
