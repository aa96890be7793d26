/** OpenID Connect's authorization code flow with PKCE. Requests to the provider go through the node (ADR 0068). */

import * as oauth from "oauth4webapi";
import { store, take } from "./stored";
import { type Asked, failureOf, fetchApi } from "./transport";

/** A token is refreshed this long before it expires, or after three quarters of a short lifetime. */
const REFRESH_MARGIN_S = 30;

/** The result of a sign-in. */
export interface Tokens {
  provider: string;
  access: string;
  refresh: string | undefined;
  /** The ID token of the sign-in, unless it would log in. Sign-out puts it into a URL. */
  id: string | undefined;
  /** The user that the ID token names. */
  subject: string | undefined;
  /** By the browser's clock. Undefined if the provider has not stated a lifetime. */
  refreshAtMs: number | undefined;
}

/** The document of `/api/quorate/sign-in`. */
interface Registration {
  metadata: oauth.AuthorizationServer & { authorization_endpoint: string };
  client_id: string;
  scopes: string;
  authorization_parameters: [string, string][];
}

/** What the tab keeps while the user is at the provider. */
interface Attempt {
  provider: string;
  state: string;
  nonce: string;
  verifier: string;
  /** The place in the UI to return to. */
  hash: string;
}

/** Starts a sign-in, and returns the provider's URL for it. With `asksAgain`, the user can choose another account. */
export async function authorizationUrl(provider: string, asksAgain: boolean): Promise<URL> {
  if (!isSecureContext) throw new Error("this page needs HTTPS. Open the management UI at an https:// address");
  const { metadata, client_id, scopes, authorization_parameters } = await registration(provider);
  const attempt: Attempt = {
    provider,
    state: oauth.generateRandomState(),
    nonce: oauth.generateRandomNonce(),
    verifier: oauth.generateRandomCodeVerifier(),
    hash: location.hash,
  };
  if (!store("attempt", JSON.stringify(attempt)))
    throw new Error("the browser blocks site data. Allow it for this page");
  const url = urlWith(metadata.authorization_endpoint, {
    client_id,
    response_type: "code",
    redirect_uri: ownUrl(),
    scope: scopes,
    state: attempt.state,
    nonce: attempt.nonce,
    code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
    code_challenge_method: "S256",
  });
  for (const [name, value] of authorization_parameters) url.searchParams.append(name, value);
  if (asksAgain && !url.searchParams.has("prompt")) url.searchParams.set("prompt", "login");
  return url;
}

/** Returns the provider's response if the page's URL has one, and removes it from the address bar. */
export function takeResponse(): URLSearchParams | undefined {
  const response = new URLSearchParams(location.search);
  if (!response.has("code") && !response.has("error")) return undefined;
  history.replaceState(null, "", ownUrl());
  return response;
}

/** Checks the provider's response against the attempt of this tab, and exchanges its code for tokens. */
export async function redeem(response: URLSearchParams): Promise<Tokens> {
  const attempt = take("attempt");
  if (attempt === null) throw new Error("it was not started in this tab. Sign in again");
  const { provider, state, nonce, verifier, hash } = JSON.parse(attempt) as Attempt;
  if (hash !== "") location.replace(hash);
  const { metadata, client_id } = await registration(provider);
  const client = { client_id };
  const checked = oauth.validateAuthResponse(metadata, client, response, state);
  const options = throughNode(provider, "token");
  const answer = await oauth.authorizationCodeGrantRequest(
    metadata,
    client,
    oauth.None(),
    checked,
    ownUrl(),
    verifier,
    options,
  );
  const expected = { expectedNonce: nonce, requireIdToken: true };
  return tokensOf(provider, await oauth.processAuthorizationCodeResponse(metadata, client, answer, expected));
}

/** Returns the tokens that replace `old`. */
export async function refresh(old: Tokens): Promise<Tokens> {
  if (old.refresh === undefined) throw new Error("the identity provider has issued no refresh token");
  const { metadata, client_id } = await registration(old.provider);
  const options = throughNode(old.provider, "token");
  const answer = await oauth.refreshTokenGrantRequest(metadata, { client_id }, oauth.None(), old.refresh, options);
  const next = tokensOf(old.provider, await oauth.processRefreshTokenResponse(metadata, { client_id }, answer));
  // OpenID Connect Core, section 12.2.
  if (next.subject !== undefined && old.subject !== undefined && next.subject !== old.subject)
    throw new Error("the identity provider has refreshed the session for another user");
  // A refreshed ID token has no nonce, by which the node would know it.
  return { ...next, refresh: next.refresh ?? old.refresh, id: old.id, subject: old.subject };
}

/** Revokes the refresh token, if the provider supports that. */
export async function revoke({ provider, refresh }: Tokens): Promise<void> {
  const { metadata, client_id } = await registration(provider);
  if (refresh === undefined || metadata.revocation_endpoint === undefined) return;
  const options = throughNode(provider, "revoke");
  await oauth.processRevocationResponse(
    await oauth.revocationRequest(metadata, { client_id }, oauth.None(), refresh, options),
  );
}

/** Returns the URL that ends the user's session at the provider, if it has one. */
export async function endSessionUrl({ provider, id }: Tokens): Promise<URL | undefined> {
  const { metadata, client_id } = await registration(provider);
  if (metadata.end_session_endpoint === undefined) return undefined;
  return urlWith(metadata.end_session_endpoint, { client_id, id_token_hint: id, post_logout_redirect_uri: ownUrl() });
}

/** Describes an error of this module, without a final period. */
export function describe(error: unknown): string {
  if (error instanceof oauth.AuthorizationResponseError) {
    const detail = error.error_description === undefined ? "" : ` (${error.error_description})`;
    return `the identity provider returned ${error.error}${detail}`;
  }
  if (error instanceof oauth.OperationProcessingError && error.code === oauth.JWT_TIMESTAMP_CHECK)
    return `the token is not valid at this computer's time: check its clock (${error.message})`;
  if (error instanceof oauth.OperationProcessingError)
    return `the identity provider's response is not valid (${error.message})`;
  return (error instanceof Error ? error.message : String(error)).replace(/\.$/, "");
}

/** The redirect URI. Only the browser knows it, since a proxy may change the host and the path. */
function ownUrl(): string {
  return new URL(".", location.href).href;
}

function urlWith(endpoint: string, parameters: Record<string, string | undefined>): URL {
  const url = new URL(endpoint);
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined) url.searchParams.set(name, value);
  }
  return url;
}

function tokensOf(provider: string, response: oauth.TokenEndpointResponse): Tokens {
  const { access_token: access, refresh_token: refresh, expires_in: lifetimeS } = response;
  const id = response.id_token_logs_in === true ? undefined : response.id_token;
  const subject = oauth.getValidatedIdTokenClaims(response)?.sub;
  if (lifetimeS === undefined) return { provider, access, refresh, id, subject, refreshAtMs: undefined };
  const usableS = lifetimeS - Math.min(REFRESH_MARGIN_S, lifetimeS / 4);
  return { provider, access, refresh, id, subject, refreshAtMs: Date.now() + usableS * 1000 };
}

async function registration(provider: string): Promise<Registration> {
  const response = await askNode("quorate/sign-in", { query: { provider } });
  return (await response.json()) as Registration;
}

/** Makes the library send a request to the node's route for that endpoint. */
function throughNode(provider: string, route: "token" | "revoke"): oauth.HttpRequestOptions<"POST", URLSearchParams> {
  return {
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- The node decides which endpoints need TLS.
    [oauth.allowInsecureRequests]: true,
    [oauth.customFetch]: (_, { body }) =>
      askNode(`quorate/sign-in/${route}`, { method: "POST", query: { provider }, form: body }),
  };
}

async function askNode(path: string, asked: Asked): Promise<Response> {
  const response = await fetchApi(path, asked, null);
  if (!response.ok) throw await failureOf(response);
  return response;
}
