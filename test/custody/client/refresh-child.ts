/**
 * A custodian in a process of its own, which a test can kill. It ends when its standard input does. Arguments: its folder, beside which its TLS key
 * is, the customer's pin, the port, how far its clock is ahead in milliseconds, and `coordinate` if it is to look after its keys.
 */
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

import { CustodianServer } from "./custodian-servers.js";

async function main(path = "", customer = "", port = "0", ahead = "0", task = ""): Promise<void> {
  const clock = { now: () => Date.now() + Number(ahead) };
  const server = await CustodianServer.start(path, [customer], clock, await readFile(`${path}.key`), Number(port));
  process.stdout.write(`${server.endpoint}\n`);
  process.stdin.resume().once("end", () => void server.stop());
  if (task === "coordinate") await server.caretaker?.look();
}

// Mocha loads every file of this folder; only a process that was started for this file runs it.
if (process.argv[1] === fileURLToPath(import.meta.url)) void main(...process.argv.slice(2));
