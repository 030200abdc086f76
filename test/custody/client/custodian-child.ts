/** A custodian in a process of its own, which a test can kill: `custodian-child.ts FOLDER CUSTOMER`. Prints its endpoint. */
import { readFile } from "node:fs/promises";

import { CustodianServer } from "./custodian-servers.js";

const [folder = "", customer = ""] = process.argv.slice(2);
const server = await CustodianServer.start(folder, [customer], undefined, await readFile(`${folder}.key`));
process.stdout.write(`${server.endpoint}\n`);
