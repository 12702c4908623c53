// Imitates services that tests cannot reach: OpenID providers, Microsoft's tokens for mail, and chats. It is also a box
// that inspects TLS before central. The file cloud.json says how it behaves; it writes each body into a file `got-PATH`.
"use strict";
const crypto = require("crypto");
const fs = require("fs");
const https = require("https");
const [port, webhooks, central] = process.argv.slice(2);
const { Webhook } = require(webhooks);
const issuer = `https://127.0.0.1:${port}`;
const { publicKey, privateKey } = crypto.generateKeyPairSync("rsa", { modulusLength: 2048 });
let refresh;

function idToken(claims) {
  const parts = [{ alg: "RS256" }, { iss: issuer, aud: "licraft", sub: "dora", exp: 4e9, ...claims }];
  const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${crypto.sign("sha256", Buffer.from(text), privateKey).toString("base64url")}`;
}

// It takes the secret only in the body. A refresh token has 12 KB, and works once. The code is the nonce.
function token(form, how) {
  if (form.client_id !== "licraft" || form.client_secret !== "client secret&") return [401, { error: "invalid_client" }];
  if (form.grant_type === "client_credentials") return [200, { access_token: `for ${form.scope}` }];
  fs.appendFileSync("grants", ".");
  if (!form.code && how.refusal) return how.refusal;
  if (!form.code && form.refresh_token !== refresh) return [400, { error: "invalid_grant" }];
  refresh = how.noRefresh ? undefined : crypto.randomBytes(6144).toString("hex");
  const id_token = how.claims && idToken({ ...how.claims, nonce: form.code });
  return [200, { access_token: "access", expires_in: how.life, refresh_token: refresh, id_token }];
}

async function inspect(request, body, how) {
  const options = { method: "POST", headers: { "content-type": request.headers["content-type"] } };
  options.ca = fs.readFileSync("demo/central/vendor-root.pem");
  const answer = await new Promise((done) => https.request(new URL(request.url, central), options, done).end(body));
  const bytes = Buffer.concat(await answer.toArray());
  if (how.change) bytes[bytes.length - 20] = bytes[bytes.length - 20] === 65 ? 66 : 65;
  return [answer.statusCode, bytes];
}

function answer(path, request, body, how) {
  switch (path) {
    case ".well-known":
      return [200, { issuer, authorization_endpoint: issuer, token_endpoint: `${issuer}/token`, jwks_uri: `${issuer}/keys`,
        userinfo_endpoint: `${issuer}/info`, scopes_supported: ["openid", "profile"] }];
    case "keys": return [200, { keys: [publicKey.export({ format: "jwk" })] }];
    case "token": return token(Object.fromEntries(new URLSearchParams(`${body}`)), how);
    case "info": return [401];
    case "v1": return inspect(request, body, how);
    case "signed": return [200, new Webhook(fs.readFileSync("hook-key", "utf8")).verify(body, request.headers)];
    default: return [202];
  }
}

https.createServer({ key: fs.readFileSync("key.pem"), cert: fs.readFileSync("cert.pem") }, async (request, response) => {
  const [path, body] = [request.url.split("/")[1], Buffer.concat(await request.toArray())];
  const how = JSON.parse(fs.readFileSync("cloud.json"));
  fs.appendFileSync(`got-${path}`, `${body}\n`);
  const [status, content, headers] = how[path] ?? (await answer(path, request, body, how));
  response.writeHead(status, headers).end(Buffer.isBuffer(content) ? content : JSON.stringify(content));
}).listen(+port, "127.0.0.1");
