/**
 * A process that does only what the protocol requires of an idle member of seven: a lower bound for a validator on
 * Node. For each block it requests header and logs. Every 10 s it exchanges its lease and its votes with each other
 * member over TLS, signs and verifies each statement once, and synchronises the leases. FROST is left out.
 *
 * Arguments: the node's WebSocket, a file to write, and the number of statements in 10 s.
 */
import { once } from "node:events";
import { Agent, createServer, request } from "node:https";
import type { AddressInfo } from "node:net";

import { WebSocket } from "ws";

import { pem } from "../../src/base/encoding/pem.js";
import { generateTlsKey, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { writeAtomically } from "../../src/base/runtime/atomic-file.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { limitYoungGeneration } from "../../src/base/runtime/memory.js";

const OTHER_MEMBERS = 6;
const INTERVAL_MILLISECONDS = 10_000;
const MESSAGE = new Uint8Array(200);
const SECRET = new Uint8Array(32).fill(1);
const PUBLIC_KEY = blstBls.publicKey(SECRET);

const [url = "", file = "", statements = ""] = process.argv.slice(2);
limitYoungGeneration();
process.once("disconnect", () => process.exit());

const socket = new WebSocket(url, { perMessageDeflate: false });
const call = (method: string, ...params: unknown[]): void =>
  socket.send(JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }));
socket.addEventListener("open", () => call("eth_subscribe", "newHeads"));
socket.addEventListener("message", ({ data }) => {
  const number = (JSON.parse(String(data)) as { params?: { result: { number: string } } }).params?.result.number;
  if (number === undefined) return;
  call("eth_getBlockByNumber", number, false);
  call("eth_getLogs", { fromBlock: number, toBlock: number });
});

const { key, certificate } = await tlsIdentity(await generateTlsKey());
const cert = pem("CERTIFICATE", certificate);
const options = { cert, key: key.export({ format: "pem", type: "pkcs8" }), keepAliveTimeout: 0 };
const server = createServer(options, (incoming, answer) => incoming.resume().once("end", () => answer.end()));
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = server.address() as AddressInfo;
const agent = new Agent({ keepAlive: true, ca: cert, checkServerIdentity: () => undefined });

async function exchange(): Promise<void> {
  for (let i = 0; i < OTHER_MEMBERS * (1 + Number(statements)); i++) {
    await new Promise((resolve) => {
      const post = { host: "127.0.0.1", port, method: "POST", agent };
      request(post, (answer) => answer.resume().once("end", resolve)).end(MESSAGE);
    });
  }
  for (let i = 0; i < Number(statements); i++) blstBls.verify(PUBLIC_KEY, MESSAGE, blstBls.sign(SECRET, MESSAGE));
  // Two writes: this member's own lease, and the other members' leases.
  for (let i = 0; i < 2; i++) await writeAtomically(file, MESSAGE);
}

setInterval(() => void exchange(), INTERVAL_MILLISECONDS);
