/** The server's list of what is wrong, and its reasons why a queue's messages wait. */

export type ProblemObject =
  | { type: "cluster" }
  | { type: "node" | "vhost" | "user"; name: string }
  | { type: "queue" | "link"; vhost: string; name: string };

export interface Problem {
  kind: string;
  severity: "error" | "warning";
  object: ProblemObject;
  cause: string;
  next_step: string;
}

export interface Problems {
  problems: Problem[];
  omitted: number;
  unchecked_nodes: string[];
}

export interface HeldMessage {
  holder: { consumer_id: string | null; node: string; consumer_tag?: string; channel?: string };
  bytes: number;
  age?: number;
  held_for?: number;
  routing_key?: string;
  message_id?: string;
  message_group?: string;
}

export interface Progress {
  reasons: { kind: string; cause: string; next_step: string }[];
  unacknowledged: HeldMessage[];
  held_groups: { message: HeldMessage; waiting: number; has_more: boolean }[];
}

/** Returns the page that shows an object. */
export function pageOf(object: ProblemObject): string[] {
  switch (object.type) {
    case "vhost":
      return ["vhosts", object.name];
    case "user":
      return ["users", object.name];
    case "queue":
      return ["queues", object.vhost, object.name];
    case "link":
      return ["links"];
    default:
      return ["cluster"];
  }
}
