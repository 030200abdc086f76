/** Headers of the PROXY protocol, and a server behind a proxy. test/e2e/acme-clients.scenario.test.ts has HAProxy. */
import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";

import { expect } from "chai";

import { readProxyHeader } from "../../../src/base/net/proxy-protocol.js";
import { type RunningServer, startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { checkPublicAddresses, publicOrigin } from "../../../src/est/node/public-address.js";

const binary = (hex: string): Buffer => Buffer.from(`0d0a0d0a000d0a515549540a${hex}`, "hex");
const LINE = "PROXY TCP4 192.0.2.7 192.0.2.1 50000 443\r\n";
const PROXY = "127.41.82.9";

describe("the PROXY protocol", () => {
  it("names the client in both versions, once the header is complete", () => {
    const headers = [
      [Buffer.from(LINE), "192.0.2.7"],
      [Buffer.from("PROXY TCP6 2001:db8::7 ::1 1 2\r\n"), "2001:db8::7"],
      [Buffer.from("PROXY UNKNOWN\r\n"), undefined],
      [binary("2111000fc0000207c0000201c35001bb040000"), "192.0.2.7"],
      [binary(`2121002420010db8${"00".repeat(11)}07${"00".repeat(20)}`), "2001:db8::7"],
      [binary(`21210024${"00".repeat(10)}ffffc0000207${"00".repeat(20)}`), "192.0.2.7"],
      [Buffer.from("PROXY TCP6 ::ffff:c000:207 ::1 1 2\r\n"), "192.0.2.7"],
      [binary("20000000"), undefined],
    ] as const;
    for (const [header, address] of headers) {
      expect(readProxyHeader(Buffer.concat([header, Buffer.from("\x16\r\n")]))).to.deep.equal({
        length: header.length,
        address,
      });
      for (let end = 0; end < header.length; end++)
        expect(readProxyHeader(header.subarray(0, end))).to.equal("incomplete");
    }
  });

  it("refuses other beginnings, and long ones", () => {
    const texts = ["\x16\x03\x01", "PROXY TCP4 ::1 ::1 1 2\r\n", "PROXY TCP0 x y 1 2\r\n", `PROXY ${"x".repeat(101)}`];
    for (const header of [
      ...texts.map((text) => Buffer.from(text)),
      ...["11110000", "21110001ff", "2111ffff"].map(binary),
    ]) {
      expect(readProxyHeader(header), header.toString("hex")).to.equal("invalid");
    }
  });

  describe("at a server", () => {
    let server: RunningServer;
    before(async () => {
      server = await startServer({
        port: 0,
        identity: await tlsIdentity(await generateTlsKey()),
        log: silentLogger,
        proxies: [PROXY],
        recordsHandshakes: true,
        routes: [{ method: "GET", path: "/", handle: ({ peer }) => ({ body: Buffer.from(`from ${peer.address}.`) }) }],
      });
    });
    after(() => server.close(0));

    async function seenAs(localAddress: string, header: string): Promise<string | undefined> {
      const socket = connect({ host: "127.0.0.1", port: server.port, localAddress }).on("error", () => undefined);
      await once(socket, "connect");
      await new Promise((written) => socket.write(header, written));
      const secure = connectTls({ socket, rejectUnauthorized: false }).on("error", () => undefined);
      let answer = "";
      secure.on("data", (part: Buffer) => (answer += part.toString()));
      secure.write("GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
      await new Promise((closed) => secure.once("close", closed));
      return /from (.*)\./.exec(answer)?.[1];
    }

    it("is required of the proxy, and accepted from nobody else", async () => {
      expect(await seenAs(PROXY, LINE)).to.equal("192.0.2.7");
      expect(await seenAs(PROXY, "PROXY UNKNOWN\r\n")).to.equal(PROXY);
      expect(await seenAs(PROXY, "")).to.equal(undefined);
      expect(await seenAs("127.0.0.1", "")).to.equal("127.0.0.1");
      expect(await seenAs("127.0.0.1", LINE)).to.equal(undefined);
    });
  });

  it("has settings, whose public address begins all URLs", () => {
    const settings = { endpoint: "one.example:7000", estEndpoint: "CA.example:443" };
    expect(publicOrigin(settings, "ed25519", 9_443)).to.equal("https://ca.example");
    expect(publicOrigin(settings, "p256", 9_444)).to.equal("https://one.example:9444");
    expect(() => checkPublicAddresses({ estEndpoint: "https://ca.example" })).to.throw("not a valid endpoint");
    expect(() => checkPublicAddresses({ estProxies: ["proxy.example"] })).to.throw("proxy.example");
  });
});
