// The services of a company, made of other people's libraries: a mail server, a receiver of webhooks, and an OpenID
// provider. They run in a folder with their certificate, and write there what they receive.
"use strict";
const fs = require("fs");
const https = require("https");
const [port, redirect, smtp, webhooks, openid] = process.argv.slice(2);
const tls = { key: fs.readFileSync("key.pem"), cert: fs.readFileSync("cert.pem") };

new (require(smtp).SMTPServer)({
  ...tls,
  onAuth: ({ username, password }, _, done) => done(password === "mail secret" ? null : new Error("wrong login"), { user: username }),
  onRcptTo: ({ address }, _, done) => done(address.startsWith("gone") ? new Error("no such mailbox") : null),
  onData: (stream, _, done) => stream.on("data", (part) => fs.appendFileSync("mail", part)).on("end", () => done()),
}).on("error", console.error).listen(+port, "127.0.0.1");

// While the file `down` exists, it takes requests and never answers.
const hook = new (require(webhooks).Webhook)(fs.readFileSync("hook-key", "utf8"));
https.createServer(tls, async (request, response) => {
  const notice = hook.verify(Buffer.concat(await request.toArray()), request.headers);
  const down = fs.existsSync("down");
  fs.appendFileSync(down ? "unanswered" : "hooks", `${JSON.stringify(notice)}\n`);
  if (!down) response.end();
}).listen(+port + 1, "127.0.0.1");

import(`${openid}/lib/index.js`).then(({ default: Provider }) => {
  const provider = new Provider(`https://127.0.0.1:${+port + 2}`, {
    clients: [{ client_id: "licraft", client_secret: "client secret&", redirect_uris: [redirect], grant_types: ["authorization_code", "refresh_token"] }],
    claims: { profile: ["preferred_username", "groups"] },
    pkce: { required: () => true },
    issueRefreshToken: () => true,
    rotateRefreshToken: true,
    findAccount: (_, id) => {
      const groups = JSON.parse(fs.readFileSync("people.json"))[id];
      return groups && { accountId: id, claims: () => ({ sub: id, preferred_username: id, groups }) };
    },
  });
  // Its pages would wait for a typeface from the internet.
  provider.use(async (context, next) => {
    if (context.path.startsWith("/.well-known")) fs.appendFileSync("discoveries", ".");
    await next();
    if (typeof context.body === "string") context.body = context.body.replace(/@import url\(.*?\);/g, "");
  });
  provider.on("grant.success", () => fs.appendFileSync("grants", "."));
  https.createServer(tls, provider.callback()).listen(+port + 2, "127.0.0.1");
});
