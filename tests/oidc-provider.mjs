// Runs npm's oidc-provider for the tests. `tests/prepare.sh oidc` installs it.
//
//   node oidc-provider.mjs DIRECTORY URL          serves URL with DIRECTORY/tls.crt and tls.key
//   node oidc-provider.mjs DIRECTORY URL CLAIMS   prints a token with these JSON claims, as a CI system would
//
// Any name and password sign in. DIRECTORY/NAME.groups lists a person's groups. The signing key is DIRECTORY/key.json,
// and is generated if it is missing.
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";

const [directory, url, claims] = process.argv.slice(2);
const read = (name) => readFileSync(`${directory}/${name}`, "utf8");

if (!existsSync(`${directory}/key.json`)) {
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
  writeFileSync(`${directory}/key.json`, JSON.stringify({ ...key, kid: randomUUID() }));
}
const key = JSON.parse(read("key.json"));

if (claims) {
  const now = Math.floor(Date.now() / 1000);
  const { alg = "RS256", ...payload } = { iss: url, jti: randomUUID(), iat: now, exp: now + 300, ...JSON.parse(claims) };
  const signed = [{ alg, kid: key.kid }, payload].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  console.log(`${signed}.${sign("sha256", Buffer.from(signed), { key, format: "jwk" }).toString("base64url")}`);
} else {
  const { Provider } = await import("../target/oidc/node_modules/oidc-provider/lib/index.js");
  const client = {
    application_type: "native",
    grant_types: ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
    redirect_uris: ["http://127.0.0.1", "https://muster.example.org:9448"].map((origin) => `${origin}/sign-in/corp/callback`),
  };
  const provider = new Provider(url, {
    clients: [
      { ...client, client_id: "public", token_endpoint_auth_method: "none" },
      { ...client, client_id: "confidential", client_secret: "canary of:the+client" },
    ],
    jwks: { keys: [key] },
    claims: { groups: ["groups"] },
    features: { deviceFlow: { enabled: true } },
    pkce: { required: () => true },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: read(`${sub}.groups`).match(/\S+/g) ?? [] }) }),
  });
  const { hostname, port } = new URL(url);
  createServer({ cert: read("tls.crt"), key: read("tls.key") }, provider.callback()).listen(port, hostname);
}
