// Sends the requests of driver.py with fetch() of Node.js.
import readline from "node:readline";
import { PassThrough } from "node:stream";

const uploads = new Map();

async function send({ id, method, url, body, streams }) {
  const reply = (line) => console.log(JSON.stringify({ id, ...line }));
  if (streams) uploads.set(id, new PassThrough());
  try {
    const response = await fetch(url, { method, body: uploads.get(id) || body, duplex: "half" });
    reply({ status: response.status });
    for await (const piece of response.body || []) reply({ piece: Buffer.from(piece).toString() });
    reply({ ends: true });
  } catch (error) {
    reply({ error: `${error}: ${error.cause}` });
  }
}

function obey(text) {
  const line = JSON.parse(text);
  if (line.method) {
    send(line);
  } else if (line.ends) {
    uploads.get(line.id).end();
    uploads.delete(line.id);
  } else {
    uploads.get(line.id).write(line.piece);
  }
}

readline.createInterface({ input: process.stdin }).on("line", obey).on("close", process.exit);
