/** Signing in, with a password or at an identity provider. A login counts once the node has accepted it. */

import { signal } from "@preact/signals";
import { bearerOf, login, loginOf, loginProblem, setLogin } from "./login";
import * as openid from "./openid";
import { failureOf, fetchApi } from "./transport";
import { me, type WhoAmI } from "./user";

const WRONG_PASSWORD = "Wrong user name or password, or this user cannot log in with a password from here";
const WRONG_TOKEN = "the node refused the access token. Its log has the reason, such as a wrong audience or issuer";
const NEEDS_TAG = "the user needs one of the tags management, policymaker, monitoring or administrator";
const SSO_FAILED = "Single sign-on failed: ";

/** The document of `/api/auth`. */
export interface LoginMethods {
  oauth_disable_basic_auth?: boolean;
  providers?: { name: string; label: string | null }[];
}

/** Whether a sign-in is in progress. */
export const isSigningIn = signal(false);

/** Whether the node has refused the provider's last token. The provider would otherwise choose the same account again. */
let isAccountRefused = false;

export async function signInWithPassword(name: string, password: string): Promise<void> {
  await attempt("", async () => {
    const header = loginOf(name, password);
    me.value = await identify(header, WRONG_PASSWORD);
    setLogin(header);
  });
}

/** Sends the browser to a provider. */
export async function signInAt(provider: string): Promise<void> {
  await attempt(SSO_FAILED, async () => location.assign(await openid.authorizationUrl(provider, isAccountRefused)));
}

/** Completes a sign-in, if a provider has sent the browser back. A link cannot replace or end an existing login. */
export async function completeSignIn(): Promise<void> {
  const response = openid.takeResponse();
  if (response === undefined || login.value !== null) return;
  await attempt(SSO_FAILED, async () => {
    const tokens = await openid.redeem(response);
    try {
      me.value = await identify(bearerOf(tokens), WRONG_TOKEN);
    } catch (error) {
      isAccountRefused = true;
      throw error;
    }
    setLogin(bearerOf(tokens), tokens);
  });
}

/** Runs one step of a sign-in, and shows its failure after `prefix`. */
async function attempt(prefix: string, step: () => Promise<void>): Promise<void> {
  isSigningIn.value = true;
  loginProblem.value = null;
  try {
    await step();
  } catch (error) {
    loginProblem.value = `${prefix}${openid.describe(error)}.`;
  } finally {
    isSigningIn.value = false;
  }
}

async function identify(header: string, ifRefused: string): Promise<WhoAmI> {
  const response = await fetchApi("whoami", {}, header);
  if (response.ok) return (await response.json()) as WhoAmI;
  const failure = await failureOf(response);
  if (failure.status !== 401) throw failure;
  throw new Error(failure.isLoginRefused ? ifRefused : `${failure.message}: ${NEEDS_TAG}`);
}
