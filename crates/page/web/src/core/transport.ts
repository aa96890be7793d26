/** One HTTP request to the node, and the reason for its failure. `client.ts` adds the login. */

/** How long a request may take before it is given up. */
const TIMEOUT_MS = 30_000;

/** Tells why a request failed. `status` is 0 when no answer came at all. */
export class RequestError extends Error {
  override name = "RequestError";
  constructor(
    readonly status: number,
    message: string,
    /** Whether the login is wrong, as opposed to lacking a right. */
    readonly isLoginRefused = false,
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
  form?: URLSearchParams;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** A status that is an answer here and no failure, such as 503 of a health check. */
  accept?: number;
}

/** Sends a request with `header` as its login, and returns the response, whatever its status. */
export async function fetchApi(path: string, asked: Asked, header: string | null): Promise<Response> {
  const headers: Record<string, string> = { "x-requested-with": "quorate-page", ...asked.headers };
  if (header !== null) headers.authorization = header;
  const body = asked.json ?? (asked.body === undefined ? null : JSON.stringify(asked.body));
  if (body !== null) headers["content-type"] = "application/json";
  const limit = AbortSignal.timeout(TIMEOUT_MS);
  try {
    return await fetch(`api/${path}${queryOf(asked.query)}`, {
      method: asked.method ?? "GET",
      headers,
      body: asked.form ?? body,
      signal: asked.signal === undefined ? limit : AbortSignal.any([asked.signal, limit]),
      credentials: "omit",
      cache: "no-store",
    });
  } catch (error) {
    if (asked.signal?.aborted) throw error;
    throw new RequestError(0, limit.aborted ? "The request timed out." : "The node is not responding.");
  }
}

/** Returns the error for a response that reports a failure. */
export async function failureOf(response: Response): Promise<RequestError> {
  const why = await reasonOf(response);
  return new RequestError(response.status, why.text, response.status === 401 && why.isLogin);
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
