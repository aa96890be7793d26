/** Requests to the API, with the login of who uses the page. */

import { withLogin } from "./login";
import { tell, warningsOf } from "./notes";
import { type Asked, failureOf, fetchApi, RequestError } from "./transport";
import { tildeEscaped } from "./url";

export { type Asked, RequestError };

/** Asks the API and returns the document that it answers with, or undefined if there is none. */
export async function request<T>(path: string, asked: Asked = {}): Promise<T> {
  const response = await send(path, asked);
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as T;
}

/** Creates an object with `PUT`, unless it exists: the same request would overwrite it. `taken` is the error then. */
export async function create(path: string, body: unknown, taken: string): Promise<void> {
  if ((await find(path)) !== undefined) throw new Error(taken);
  await request(path, { method: "PUT", body });
}

/** Returns a document, or undefined if it does not exist. */
export async function find<T = unknown>(path: string): Promise<T | undefined> {
  try {
    return await request<T>(path);
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  }
}

/** Sends a request with the login in force. */
export async function send(path: string, asked: Asked = {}): Promise<Response> {
  return withLogin((header) => sendWith(header, path, asked));
}

async function sendWith(header: string | null, path: string, asked: Asked): Promise<Response> {
  const isEscaped = path.includes("%") && !(await areEscapesKept(header));
  const response = isEscaped
    ? await fetchApi(tildeEscaped(path), { ...asked, query: { ...asked.query, escape: "tilde" } }, header)
    : await fetchApi(path, asked, header);
  if (response.ok || response.status === asked.accept) {
    // What is asked again and again would warn again and again.
    const warnings = asked.method === undefined ? [] : warningsOf(response.headers.get("warning"));
    for (const text of warnings) tell(text, true);
    return response;
  }
  throw await failureOf(response);
}

let escapesKept: Promise<boolean> | undefined;

/**
 * Finds out once if `%2F` reaches the node unchanged. The node then returns its own 404 for `whoami%2F`. A proxy that
 * decodes the path gets the answer to `whoami/`, and one that refuses encoded slashes returns its own error page.
 */
async function areEscapesKept(header: string | null): Promise<boolean> {
  const probe = async (): Promise<boolean> => {
    const response = await fetchApi("whoami%2F", {}, header);
    if (response.status === 404) return response.headers.get("content-type")?.includes("json") === true;
    if (response.ok || [400, 403].includes(response.status)) return false;
    throw await failureOf(response);
  };
  escapesKept ??= probe().catch((error: unknown) => {
    escapesKept = undefined;
    throw error;
  });
  return escapesKept;
}
