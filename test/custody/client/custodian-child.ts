/**
 * A custodian in a process of its own, which a test can kill. It prints its endpoint, and ends when its standard input does. Arguments: its
 * folder, beside which its TLS key is, the customer's pin, the port, how far its clock is ahead in milliseconds, and `--look` if it is to
 * look after its keys.
 */
import { readFile } from "node:fs/promises";

import { CustodianServer } from "./custodian-servers.js";

const [path = "", customer = "", port = "0", ahead = "0", task] = process.argv.slice(2);
const clock = { now: () => Date.now() + Number(ahead) };
const server = await CustodianServer.start(path, [customer], clock, await readFile(`${path}.key`), Number(port));
process.stdout.write(`${server.endpoint}\n`);
process.stdin.resume().once("end", () => void server.stop());
if (task === "--look") await server.caretaker?.look();
