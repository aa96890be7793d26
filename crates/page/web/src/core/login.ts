/** The login of this tab: a password, or tokens that are refreshed while the UI is in use. */

import { signal } from "@preact/signals";
import * as openid from "./openid";
import { load, store, take } from "./stored";
import { RequestError } from "./transport";

/** The value of the header `authorization`; null while nobody is logged in. */
export const login = signal(load("login"));

/** Why the last sign-in or sign-out has failed, or the login has ended. */
export const loginProblem = signal(take("problem"));

/** Whether a sign-out is in progress, which a new sign-in must not overtake. */
export const isSigningOut = signal(false);

let tokens = JSON.parse(load("tokens") ?? "null") as openid.Tokens | null;

/** The refresh in flight. Requests share it, because a provider may accept each refresh token only once. */
let refreshing: Promise<openid.Tokens> | undefined;

/** Returns the header for a name and a password. */
export function loginOf(name: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`;
}

/** Returns the header for the tokens of a sign-in. */
export function bearerOf({ access }: openid.Tokens): string {
  return `Bearer ${access}`;
}

/** Sets or ends the login. If the browser forbids storage, a login lasts until the page is loaded again. */
export function setLogin(header: string | null, issued: openid.Tokens | null = null): void {
  tokens = issued;
  store("login", header);
  store("tokens", issued === null ? null : JSON.stringify(issued));
  loginProblem.value = null;
  login.value = header;
}

/** Makes a request with the login. A token is refreshed first if it is about to expire, or once if it is refused. */
export async function withLogin<T>(request: (header: string | null) => Promise<T>): Promise<T> {
  if (tokens?.refresh !== undefined && Date.now() >= (tokens.refreshAtMs ?? Infinity)) {
    // During an outage, the token is used for as long as the node accepts it.
    await refresh(tokens).catch((error: unknown) => {
      if (!isOutage(error)) throw error;
    });
  }
  for (let isRetry = false; ; isRetry = true) {
    const header = login.value;
    try {
      return await request(header);
    } catch (error) {
      if (!(error instanceof RequestError && error.isLoginRefused) || header === null) throw error;
      const isCurrent = header === login.value;
      if (isRetry || tokens === null) {
        if (isCurrent) expire("the node no longer accepts your login");
        throw error;
      }
      if (isCurrent) await refresh(tokens);
    }
  }
}

/** Ends the login in this tab at once, and then at the provider. */
export async function signOut(): Promise<void> {
  const last = tokens;
  setLogin(null);
  if (last === null) return;
  isSigningOut.value = true;
  // A refresh in flight replaces the token that has to be revoked, unless it fails.
  const newest = (await refreshing?.catch(() => last)) ?? last;
  const [revoked, url] = await Promise.allSettled([openid.revoke(newest), openid.endSessionUrl(newest)]);
  const failed = [revoked, url].find((result) => result.status === "rejected");
  if (failed !== undefined) {
    loginProblem.value = `You are signed out here, but perhaps not at the identity provider: ${openid.describe(failed.reason)}.`;
  }
  if (url.status === "fulfilled" && url.value !== undefined) {
    store("problem", loginProblem.value);
    location.assign(url.value);
  } else {
    loginProblem.value ??= "You are signed out here. To end your session at the identity provider, sign out there too.";
  }
  isSigningOut.value = false;
}

async function refresh(old: openid.Tokens): Promise<void> {
  refreshing ??= openid.refresh(old).finally(() => (refreshing = undefined));
  try {
    const next = await refreshing;
    if (tokens === old) setLogin(bearerOf(next), next);
  } catch (error) {
    // After an outage, the next request tries again.
    if (tokens === old && !isOutage(error)) expire(openid.describe(error));
    throw error;
  }
}

function isOutage(error: unknown): boolean {
  return error instanceof RequestError && (error.status === 0 || error.status >= 500);
}

function expire(reason: string): void {
  setLogin(null);
  loginProblem.value = `Your session has ended: ${reason}. Sign in again.`;
}
