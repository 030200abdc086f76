/** The bytes of a request, and servers that do not follow HTTP. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type TLSSocket, createServer } from "node:tls";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { createClient } from "../../../src/base/net/client.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { codeOf } from "../../errors.js";

const CHUNKED = "HTTP/1.1 200 \r\ntransfer-encoding: chunked\r\n\r\n";
const ANSWERS = {
  "switches protocols": ["HTTP/1.1 101 \r\nconnection: upgrade\r\nupgrade: other\r\n\r\n", "connection-lost"],
  "sends only an interim response": ["HTTP/1.1 100 \r\n\r\n", "connection-lost"],
  "cuts off the body": [`${CHUNKED}5\r\nab`, "connection-lost"],
  "sends an invalid chunk": [`${CHUNKED}xyz\r\n`, "not-http"],
} as const;

async function clientOf(onConnection: (socket: TLSSocket) => void) {
  const { key, certificate } = await tlsIdentity(await generateTlsKey());
  const shown = { key: key.export({ format: "pem", type: "pkcs8" }), cert: pem("CERTIFICATE", certificate) };
  const server = createServer(shown, (socket) => onConnection(socket.on("error", () => undefined)));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const endpoint = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  return { server, endpoint, client: createClient({ endpoint, trust: { kind: "unverified" }, isDirect: true }) };
}

describe("a request on a TLS connection", () => {
  it("has only the header Host if it has no body, and leaves the connection open", async () => {
    const connections: string[][] = [];
    const { server, endpoint, client } = await clientOf((socket) => {
      const requests: string[] = [];
      connections.push(requests);
      socket.on("data", (bytes) => {
        requests.push(String(bytes));
        socket.write("HTTP/1.1 200 \r\ncontent-length: 0\r\n\r\n");
      });
    });
    for (let i = 0; i < 2; i++) await client.request({ method: "GET", path: "/" });
    client.close();
    server.close();
    const sent = `GET / HTTP/1.1\r\nHost: 127.0.0.1:${endpoint.port}\r\n\r\n`;
    expect(connections).to.deep.equal([[sent, sent]]);
  });

  for (const [name, [answer, code]] of Object.entries(ANSWERS)) {
    it(`fails if the server ${name}`, async () => {
      const { server, client } = await clientOf((socket) => socket.once("data", () => socket.end(answer)));
      const request = client.request({ method: "GET", path: "/" }).finally(() => server.close());
      expect(await codeOf(request)).to.equal(code);
    });
  }
});
