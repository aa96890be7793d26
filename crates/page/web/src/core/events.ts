/** Turns the events of the log into sentences. The audit log names a change by its HTTP request. */

const QUEUE = "queue $2 in virtual host $1";

/** Paths, in which `*` is a name, each with its object and the verbs of its methods. The first that matches counts. */
const CHANGES: readonly (readonly [path: string, object: string, verbs: Readonly<Record<string, string>>])[] = [
  ["queues/*/*", QUEUE, { PUT: "Declared" }],
  ["queues/*/*/contents", QUEUE, { DELETE: "Purged" }],
  ["queues/*/*/pause", QUEUE, { PUT: "Paused" }],
  ["queues/*/*/resume", QUEUE, { PUT: "Resumed" }],
  ["queues/*/*/type", `the type of ${QUEUE}`, {}],
  ["queues/*/*/get", `messages from ${QUEUE}`, { POST: "Fetched" }],
  ["queues/*/*/lost", `the lost messages of ${QUEUE}`, {}],
  ["queues/*/*/move", `a move of ${QUEUE} to another Raft group`, { POST: "Started", DELETE: "Cancelled" }],
  ["quorate/queues/*/*/keys", `the deduplication keys of ${QUEUE}`, {}],
  ["quorate/queues/*/*/(?:messages/)?move", `messages from ${QUEUE}`, { POST: "Asked to move" }],
  ["quorate/queues/*/*/messages/*", `messages of ${QUEUE}`, { POST: "Asked to $3" }],
  ["exchanges/*/*", "exchange $2 in virtual host $1", { PUT: "Declared" }],
  ["exchanges/*/*/publish", "a message to exchange $2 in virtual host $1", { POST: "Published" }],
  ["bindings/*/e/*/[qe]/*(?:/.+)?", "a binding from $2 to $3 in virtual host $1", { POST: "Added" }],
  ["stream/super-streams/*/*", "super stream $2 in virtual host $1", { PUT: "Declared" }],
  ["vhosts/*", "virtual host $1", { PUT: "Saved" }],
  ["users/*", "user $1", { PUT: "Saved" }],
  ["permissions/*/*", "the permissions of $2 in virtual host $1", {}],
  ["topic-permissions/*/*(?:/.+)?", "topic permissions of $2 in virtual host $1", {}],
  ["policies/*/*", "policy $2 in virtual host $1", {}],
  ["operator-policies/*/*", "operator policy $2 in virtual host $1", {}],
  ["parameters/*/*/*", "$1 $3 in virtual host $2", {}],
  ["global-parameters/*", "global parameter $1", {}],
  ["vhost-limits/*/*", "the limit $2 of virtual host $1", {}],
  ["user-limits/*/*", "the limit $2 of user $1", {}],
  ["definitions(?:/.+)?", "definitions", { POST: "Imported" }],
  ["connections/*", "connection $1", { DELETE: "Closed" }],
  ["connections/username/*", "the connections of $1", { DELETE: "Closed" }],
  ["quorate/links/*/*/*/*", "$1 $3 in virtual host $2", { POST: "Asked to $4" }],
  ["cluster/nodes/*/*", "node $1", { POST: "Asked to $2" }],
  ["cluster/shards", "Raft groups", { PUT: "Added" }],
  ["cluster/rebalance", "the leaders of the Raft groups", { POST: "Rebalanced" }],
  ["cluster/groups/*/leader", "the leader of Raft group $1", {}],
  ["cluster/disks/scrub", "a scrub", { POST: "Started" }],
  // Rare changes are named by the words of their paths.
  ["(.+)", "$1", { POST: "Requested" }],
];

const VERBS: Readonly<Record<string, string>> = { PUT: "Set", DELETE: "Deleted" };
const PATTERNS = CHANGES.map(([path]) => new RegExp(`^${path.replaceAll("*", "([^/]*)")}$`));

/** Returns the text of an event as a sentence. The text of a refused change is its request, a colon and the reason. */
export function sentence(text: string): string {
  const [, method = "", path = "", reason] = /^(PUT|POST|DELETE) \/api\/(\S+?)(?:: (.*))?$/s.exec(text) ?? [];
  // The log's own texts mean Raft groups wherever they name no other kind.
  let words = text.replace(/\b(the|a|all) (groups?)\b/g, "$1 Raft $2");
  for (const [at, [, object, verbs]] of CHANGES.entries()) {
    const names = PATTERNS[at]?.exec(path);
    const verb = verbs[method] ?? VERBS[method];
    if (!names || verb === undefined) continue;
    const name = (_: string, number: string): string => decoded((names[Number(number)] ?? "").replaceAll("/", " "));
    words = `${verb} ${object}`.replace(/\$(\d)/g, name);
    if (reason !== undefined) words = `Failed (${reason}): ${words}`;
    break;
  }
  return words.charAt(0).toUpperCase() + words.slice(1) + (words.endsWith(".") ? "" : ".");
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    // A name need not be UTF-8.
    return name;
  }
}
