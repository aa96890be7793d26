/** A real OpenID provider on loopback. Its pages ask only for a name, and its access tokens expire within seconds. */

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import Provider, { type ClientMetadata, type Configuration } from "oidc-provider";

/** The resource indicator of the broker. Without it in both requests, the access token is opaque. */
export const RESOURCE = "urn:test:mq";
export const SECRET = "s3cret +&:%";
export const SCOPES = "mq.tag:administrator mq.tag:management mq.configure:*/* mq.read:*/*";
const GRANTED: Record<string, string> = { ann: SCOPES, bob: "mq.tag:management mq.read:*/*", eve: "mq.read:*/*" };
const TOKEN_LIFETIME_S = 4;

export class IdentityProvider {
  /** While this is set, every request gets status 503. */
  isDown = false;
  /** Claims that replace those of the next access tokens. */
  claims: Record<string, string> = {};
  readonly issuer: string;
  private readonly provider: Provider;
  private readonly server = createServer((request, response) => void this.serve(request, response));

  /** Registers the clients `public` and `confidential` for the UI at each of `urls`. */
  constructor(
    private readonly port: number,
    urls: string[],
  ) {
    this.issuer = `http://127.0.0.1:${port}`;
    this.provider = new Provider(this.issuer, this.configuration(urls));
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.port, "127.0.0.1"), "listening");
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }

  /** Returns whether the provider still has a refresh token. */
  async knows(refreshToken: string): Promise<boolean> {
    return (await this.provider.RefreshToken.find(refreshToken)) !== undefined;
  }

  /** Withdraws the grant behind a refresh token, as an administrator would. */
  async withdraw(refreshToken: string): Promise<void> {
    const token = await this.provider.RefreshToken.find(refreshToken);
    const grant = await this.provider.Grant.find(token?.grantId ?? "");
    if (grant === undefined) throw new Error("the provider does not know the refresh token");
    await grant.destroy();
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? "", this.issuer);
    const account = searchParams.get("account");
    if (this.isDown) {
      response.writeHead(503).end();
    } else if (!pathname.startsWith("/interaction/")) {
      await this.provider.callback()(request, response);
    } else if (account === null) {
      response.setHeader("content-type", "text/html");
      response.end('<form><label>Account <input name="account"></label><button>Continue</button></form>');
    } else {
      await this.admit(account, request, response);
    }
  }

  private async admit(accountId: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const granted = GRANTED[accountId];
    if (granted === undefined) return this.provider.interactionFinished(request, response, { error: "access_denied" });
    const { params } = await this.provider.interactionDetails(request, response);
    const grant = new this.provider.Grant({ accountId, clientId: String(params.client_id) });
    grant.addOIDCScope("openid");
    grant.addResourceScope(RESOURCE, granted);
    for (const scope of SCOPES.split(" ")) {
      if (!granted.includes(scope)) grant.rejectResourceScope(RESOURCE, scope);
    }
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await this.provider.interactionFinished(request, response, result);
  }

  private configuration(urls: string[]): Configuration {
    const client: Partial<ClientMetadata> = {
      redirect_uris: urls,
      post_logout_redirect_uris: urls,
      grant_types: ["authorization_code", "refresh_token"],
    };
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    return {
      clients: [
        { ...client, client_id: "public", token_endpoint_auth_method: "none" },
        { ...client, client_id: "confidential", client_secret: SECRET },
      ],
      jwks: { keys: [privateKey.export({ format: "jwk" })] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      clientBasedCORS: (_, origin) => urls.some((url) => new URL(url).origin === origin),
      findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
      ttl: {
        AccessToken: TOKEN_LIFETIME_S,
        IdToken: 600,
        RefreshToken: 600,
        Grant: 600,
        Session: 600,
        Interaction: 600,
      },
      formats: { customizers: { jwt: (_, __, jwt) => void Object.assign(jwt.payload, this.claims) } },
      // The provider's own pages load a font from the internet.
      renderError: (context, { error }) => void (context.body = error),
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true, allowedPolicy: (_, { clientId }, token) => token.clientId === clientId },
        resourceIndicators: {
          getResourceServerInfo: () => ({ scope: SCOPES, audience: "mq", accessTokenFormat: "jwt" }),
        },
        rpInitiatedLogout: {
          logoutSource: (context, form) => {
            context.body = `${form}<button form="op.logoutForm" name="logout" value="yes">End session</button>`;
          },
        },
      },
    };
  }
}
