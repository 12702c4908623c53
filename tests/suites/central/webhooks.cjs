// A shop that checks webhooks with the library of Standard Webhooks. For the path /NAME, it reads its secret and the
// status of its answer from NAME.json, and adds each valid event to NAME.log.
"use strict";
const fs = require("fs");
const { Webhook } = require(process.argv[2]);
const tls = { key: fs.readFileSync("key.pem"), cert: fs.readFileSync("cert.pem") };

const server = require("https").createServer(tls, async (request, response) => {
  try {
    const { secret, status } = JSON.parse(fs.readFileSync(`.${request.url}.json`));
    const event = new Webhook(secret).verify(Buffer.concat(await request.toArray()), request.headers);
    fs.appendFileSync(`.${request.url}.log`, `${JSON.stringify({ ...event, id: request.headers["webhook-id"], status })}\n`);
    response.writeHead(status).end();
  } catch {
    response.writeHead(401).end();
  }
}).listen(0, "127.0.0.1", () => console.log(server.address().port));
