import { afterEach, expect, test, vi } from "vitest";

afterEach(() => vi.unstubAllGlobals());

const notFound = (): Response => Response.json({ error: "Object Not Found" }, { status: 404 });

/** Loads a client that has sent nothing yet, and records its requests. */
async function client(answer: (request: string) => Response) {
  const sent: string[] = [];
  vi.resetModules();
  vi.stubGlobal("fetch", (url: string, { method = "" }: RequestInit) => {
    sent.push(`${method} ${url}`);
    return Promise.resolve(answer(`${method} ${url}`));
  });
  return { sent, ...(await import("./client")) };
}

test.each([
  ["no proxy", notFound, "queues/%2F/a~b"],
  ["a proxy that decodes paths", () => Response.json({ name: "guest" }), "queues/~2F/a~7Eb?escape=tilde"],
  ["a proxy that refuses %2F", () => new Response("<html>", { status: 404 }), "queues/~2F/a~7Eb?escape=tilde"],
])("names with slashes reach the node through %s", async (_, probed, expected) => {
  const { sent, request } = await client((asked) => (asked.endsWith("whoami%2F") ? probed() : Response.json({})));
  await Promise.all([request("queues/%2F/a~b"), request("queues/%2F/a~b")]);
  expect(sent).toEqual(["GET api/whoami%2F", `GET api/${expected}`, `GET api/${expected}`]);
});

test("no name is sent before it is known what the proxy does with it", async () => {
  const { sent, request } = await client(() => new Response("<html>", { status: 502 }));
  for (let round = 0; round < 2; round++) {
    await expect(request("queues/%2F/a", { method: "DELETE" })).rejects.toThrow("HTTP status 502");
  }
  expect(sent).toEqual(["GET api/whoami%2F", "GET api/whoami%2F"]);
});

test("an object is created only if it is known not to exist", async () => {
  const answers = new Map([
    ["GET api/users/new", 404],
    ["GET api/users/unknown", 503],
  ]);
  const { sent, create } = await client((asked) => Response.json({}, { status: answers.get(asked) ?? 200 }));
  await expect(create("users/old", {}, "taken")).rejects.toThrow("taken");
  await expect(create("users/unknown", {}, "taken")).rejects.toThrow("503");
  await create("users/new", {}, "taken");
  expect(sent.filter((asked) => asked.startsWith("PUT"))).toEqual(["PUT api/users/new"]);
});
