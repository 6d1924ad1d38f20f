// A real OpenID Connect provider (the package oidc-provider) on loopback, for the tests of single sign-on.
// Its sign-in page takes any login, and asks which groups that should be in.
// As a program it takes its options as JSON, and prints the variables for Strobe.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import Provider from "oidc-provider";

const CLIENT_SECRET = "a secret: with +, % and &";
const SCOPES = "openid email profile";
const LOGIN_PAGE = `<!doctype html><html lang="en"><title>Provider</title><form method="post">
  <label>Login <input name="login"></label> <label>Groups <input name="groups"></label>
  <button>Continue</button></form></html>`;

/** Returns the issuer, and the variables that make a Strobe use it. The issuer is another site than 127.0.0.1. */
export async function startProvider({ algorithm = "RS256", method = "client_secret_basic" } = {}) {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const issuer = `http://localhost:${server.address().port}`;
  const groupsOf = new Map();
  const provider = new Provider(issuer, configuration({ algorithm, method, groupsOf }));

  const answer = provider.callback();
  server.keepAliveTimeout = 120_000;
  server.on("request", async (request, response) => {
    if (!request.url.startsWith("/interaction/")) return answer(request, response);
    if (request.method === "GET") return response.setHeader("content-type", "text/html").end(LOGIN_PAGE);

    // An empty login stands for somebody who cancels.
    const form = new URLSearchParams(await text(request));
    const accountId = form.get("login");
    if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied" });

    groupsOf.set(accountId, form.get("groups").split(","));
    const grant = new provider.Grant({ accountId, clientId: "strobe" });
    grant.addOIDCScope(SCOPES);
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    return provider.interactionFinished(request, response, result);
  });

  const env = {
    STROBE_OIDC_ISSUER: issuer,
    STROBE_OIDC_CLIENT_ID: "strobe",
    STROBE_OIDC_CLIENT_SECRET_FILE: method === "none" ? "" : "env:CLIENT_SECRET",
    STROBE_OIDC_ROLES: 'admins -> administrator; ops -> operator; shop -> viewer team="shop"',
    CLIENT_SECRET,
  };
  return { issuer, env, stop: () => server.close().closeAllConnections() };
}

function configuration({ algorithm, method, groupsOf }) {
  const kind = { ES: "ec", Ed: "ed25519" }[algorithm.slice(0, 2)] ?? "rsa";
  const { privateKey } = generateKeyPairSync(kind, {
    modulusLength: 2048,
    namedCurve: `P-${algorithm.slice(2)}`,
    privateKeyEncoding: { format: "jwk" },
  });
  const client = {
    client_id: "strobe",
    client_secret: CLIENT_SECRET,
    // This kind of client may be at any port of loopback, and Strobe's is not known yet.
    application_type: "native",
    redirect_uris: ["http://127.0.0.1/api/strobe/v1/sso/callback"],
    token_endpoint_auth_method: method,
    id_token_signed_response_alg: algorithm,
  };
  const claimsOf = (sub) => ({ sub, email: `${sub}@example.org`, email_verified: true, groups: groupsOf.get(sub) });

  return {
    clients: [client],
    clientAuthMethods: [method],
    jwks: { keys: [privateKey] },
    enabledJWA: { idTokenSigningAlgValues: [algorithm] },
    pkce: { required: () => true },
    claims: { email: ["email", "email_verified"], profile: ["groups"] },
    findAccount: (_, accountId) => ({ accountId, claims: () => claimsOf(accountId) }),
    cookies: { keys: [randomUUID()] },
    ttl: { AuthorizationCode: 600, AccessToken: 600, IdToken: 600, Interaction: 600, Grant: 600, Session: 600 },
    // The package's own pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, error) => {
      context.body = JSON.stringify(error);
    },
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { env } = await startProvider(JSON.parse(process.argv[2] ?? "{}"));
  process.stdout.write(`${JSON.stringify(env)}\n`);
}
