/** Requests to the API, with the login of who uses the page. */

import { signal } from "@preact/signals";
import { tell, warningsOf } from "./notes";
import { tildeEscaped } from "./url";

const STORED = "quorate.login";
/** How long a request may take before it is given up. */
const PATIENCE_MS = 30_000;

/** The value of the header `authorization`; null while nobody is logged in. */
export const login = signal<string | null>(stored());

/** Tells why a request failed. `status` is 0 when no answer came at all. */
export class RequestError extends Error {
  override name = "RequestError";
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export interface Asked {
  method?: "GET" | "PUT" | "POST" | "DELETE";
  query?: Record<string, string | number | boolean | undefined> | undefined;
  body?: unknown;
  /** A body that is JSON already, and is sent as it is: reading it would round large numbers. */
  json?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** A status that is an answer here and no failure, such as 503 of a health check. */
  accept?: number;
}

export function loginOf(name: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`;
}

export function signIn(header: string): void {
  login.value = header;
  try {
    sessionStorage.setItem(STORED, header);
  } catch {
    // Without a store the login lasts until the page is loaded again.
  }
}

export function signOut(): void {
  login.value = null;
  try {
    sessionStorage.removeItem(STORED);
  } catch {
    // There is nothing to forget.
  }
}

function stored(): string | null {
  try {
    return sessionStorage.getItem(STORED);
  } catch {
    return null;
  }
}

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

/** Sends a request with the login in force, or with `header` in its place. */
export async function send(path: string, asked: Asked = {}, header = login.value): Promise<Response> {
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
  throw await failureOf(response, header);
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
    throw await failureOf(response, header);
  };
  escapesKept ??= probe().catch((error: unknown) => {
    escapesKept = undefined;
    throw error;
  });
  return escapesKept;
}

async function fetchApi(path: string, asked: Asked, header: string | null): Promise<Response> {
  const headers: Record<string, string> = { "x-requested-with": "quorate-page", ...asked.headers };
  if (header !== null) headers.authorization = header;
  const body = asked.json ?? (asked.body === undefined ? null : JSON.stringify(asked.body));
  if (body !== null) headers["content-type"] = "application/json";
  const limit = AbortSignal.timeout(PATIENCE_MS);
  try {
    return await fetch(`api/${path}${queryOf(asked.query)}`, {
      method: asked.method ?? "GET",
      headers,
      body,
      signal: asked.signal === undefined ? limit : AbortSignal.any([asked.signal, limit]),
      credentials: "omit",
      cache: "no-store",
    });
  } catch (error) {
    if (asked.signal?.aborted) throw error;
    throw new RequestError(0, limit.aborted ? "The request timed out." : "The node is not responding.");
  }
}

async function failureOf(response: Response, header: string | null): Promise<RequestError> {
  const why = await reasonOf(response);
  // The password may have been changed, or the user deleted, while the page was open.
  if (response.status === 401 && header === login.value && why.isLogin) signOut();
  return new RequestError(response.status, why.text);
}

function queryOf(query: Asked["query"]): string {
  const asked = new URLSearchParams();
  for (const [key, value] of Object.entries(query ?? {})) {
    if (value !== undefined && value !== "") asked.set(key, String(value));
  }
  const text = asked.toString();
  return text === "" ? "" : `?${text}`;
}

/** Reads the reason of a failure. A wrong login and a missing right have the same status. */
async function reasonOf(response: Response): Promise<{ text: string; isLogin: boolean }> {
  const text = (await response.text().catch(() => "")).slice(0, 2_000);
  try {
    const { error, reason } = JSON.parse(text) as { error?: unknown; reason?: unknown };
    const isLogin = error === "not_authorized" && reason === "Not_Authorized";
    const told = typeof reason === "string" ? reason : typeof error === "string" ? error : "";
    return { text: told === "" ? `The node returned HTTP status ${response.status}.` : told, isLogin };
  } catch {
    // The error page of a proxy is HTML.
    if (text === "" || text.startsWith("<")) {
      return { text: `The server returned HTTP status ${response.status}.`, isLogin: false };
    }
    return { text, isLogin: false };
  }
}
