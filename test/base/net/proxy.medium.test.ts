import { type ChildProcess, spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inspect } from "node:util";

import { expect } from "chai";

import { decodeCbor } from "../../../src/base/encoding/cbor.js";
import { createClient } from "../../../src/base/net/client.js";
import { dial } from "../../../src/base/net/dialling.js";
import { plainServer } from "../../../src/base/net/http-listener.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { proxyFor } from "../../../src/base/net/proxy-settings.js";
import { DEFAULT_SERVER_LIMITS } from "../../../src/base/net/server-limits.js";
import { eventually } from "../../e2e/waiting.js";
import { errorOf } from "../../errors.js";
import { withTool } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "../runtime/scratch.js";
import { PSK, PSK_IDENTITY, clientOf, closeAll, onClose, serve } from "./server-fixture.js";
import { expectNoSecret } from "../../secrets.js";

const SEEN = { method: "GET", path: "/v1/seen" } as const;
const BOUNDS = { maximumBytes: 4_096, milliseconds: 60_000 };
const addressIn = ({ body }: { body: Uint8Array }): unknown =>
  (decodeCbor(new Uint8Array(body), "seen") as unknown[])[0];

describe("the choice of a proxy", () => {
  const chosen = (host: string, NO_PROXY: string, HTTPS_PROXY = "proxy.test:3128") =>
    proxyFor({ host, port: 7400 }, "https", { HTTPS_PROXY, NO_PROXY });

  it("leaves out loopback and the entries of NO_PROXY", () => {
    const listed = "a.test, .B.test *.c.test,d.test:7400,e.test:1,10.1.0.0/16,[fd00::1]:7400,fd01::/16,10.0.0.0/99";
    const direct = [
      "localhost",
      "127.0.0.9",
      "::1",
      "a.test",
      "x.A.test",
      "b.test",
      "x.c.test",
      "d.test",
      "10.1.2.3",
      "fd00::1",
      "fd01::5",
    ];
    const proxied = ["xa.test", "e.test", "10.2.0.1", "fd00::2"];
    expect([...direct, ...proxied].filter((host) => chosen(host, listed))).to.deep.equal(proxied);
    expect(chosen("a.test", "*")).to.equal(undefined);
  });

  it("decodes a password, and does not show it in an error", () => {
    const headers = { "proxy-authorization": `Basic ${btoa("me:p@ss")}` };
    expect(chosen("a.test", "", "http://me:p%40ss@[fd00::1]:8080")).to.deep.include({
      host: "fd00::1",
      port: 8080,
      headers,
    });
    expect(() => chosen("a.test", "", "socks5://me:secret@proxy.test")).to.throw(
      /^HTTPS_PROXY is not the address of an HTTP proxy$/,
    );
  });
});

describe("a server on IPv6 only", () => {
  afterEach(closeAll);

  it("is reached by both clients", async () => {
    const { server, client } = await serve({ host: "::1" });
    expect(addressIn(await client().request(SEEN))).to.equal("::1");
    expect(
      addressIn(await httpRequest(`https://[::1]:${server.port}/v1/seen`, { ...BOUNDS, rejectUnauthorized: false })),
    ).to.equal("::1");
  });
});

describe("connections through tinyproxy", () => {
  withTool(
    "tinyproxy",
    "connections through a proxy",
    () => {
      /** The address from which the proxy connects. */
      const OUTSIDE = "127.0.0.77";
      const original = process.env;
      let proxy: ChildProcess;
      let port: number;
      const use = (password: string, no_proxy = "<-loopback>"): void => {
        const address = `http://lamp:${password}@127.0.0.1:${port}`;
        process.env = { ...original, https_proxy: address, http_proxy: address, no_proxy };
      };
      const listenPlain = () =>
        plainServer({ ...DEFAULT_SERVER_LIMITS, headerBytes: 8_192 }, ({ socket }, answer) =>
          answer.end(socket.remoteAddress),
        ).listen("127.0.0.1", 0);

      before(async () => {
        const free = await listenPlain();
        await free.close();
        ({ port } = free);
        const file = join(await scratchFolder(), "proxy.conf");
        await writeFile(file, `Port ${port}\nListen 127.0.0.1\nBind ${OUTSIDE}\nBasicAuth lamp secret\n`);
        proxy = spawn("tinyproxy", ["-d", "-c", file], { stdio: "ignore" });
        const attempt = () => dial(free, undefined, new AbortController().signal).catch(() => undefined);
        (await eventually("the proxy listens", attempt)).destroy();
      });
      afterEach(() => {
        process.env = original;
        return closeAll();
      });
      after(() => {
        proxy.kill("SIGKILL");
        return removeScratchFolders();
      });

      it("keep TLS from end to end, with a pin or a pre-shared key", async () => {
        const { server, client } = await serve();
        use("secret");
        for (const asking of [client(), client({ kind: "psk", identity: PSK_IDENTITY, key: PSK })]) {
          expect(addressIn(await asking.request(SEEN))).to.equal(OUTSIDE);
        }
        const misled = clientOf(server, { kind: "pin", pin: new Uint8Array(32) });
        expect((await errorOf(misled.request(SEEN))).code).to.equal("wrong-key");
      });

      it("carry other requests, with TLS and without", async () => {
        const [{ server }, plain] = [await serve(), await listenPlain()];
        onClose(plain.close);
        use("secret");
        const url = `https://127.0.0.1:${server.port}/v1/seen`;
        expect(addressIn(await httpRequest(url, { ...BOUNDS, rejectUnauthorized: false }))).to.equal(OUTSIDE);
        expect((await errorOf(httpRequest(url, BOUNDS))).message).to.match(/self-signed|verify/);
        expect(String((await httpRequest(`http://127.0.0.1:${plain.port}/`, BOUNDS)).body)).to.equal(OUTSIDE);
      });

      it("name a wrong password as the cause", async () => {
        const { client } = await serve();
        use("guessed");
        const { message } = await errorOf(client().request(SEEN));
        expect(message).to.include("requires a valid user and password");
        expectNoSecret(message, ["guessed"]);
      });

      it("fail without the password in any part of the error", async () => {
        const [{ server, client }, closed] = [await serve(), await listenPlain()];
        await closed.close();
        for (const place of [port, closed.port, server.port, "no-port"]) {
          process.env = { ...original, https_proxy: `http://lamp:guessed@127.0.0.1:${place}`, no_proxy: "<-loopback>" };
          for (const ask of [
            () => client().request(SEEN),
            () => httpRequest(`https://127.0.0.1:${server.port}/`, BOUNDS),
          ]) {
            const shown = inspect(await errorOf(ask()), { depth: null, showHidden: true });
            expect(shown).to.include("https_proxy");
            expectNoSecret(shown, ["guessed"]);
          }
        }
      });

      it("are not made between members, or to loopback by default", async () => {
        const { server, client } = await serve();
        use("secret");
        const member = createClient({ endpoint: server, trust: { kind: "unverified" }, isDirect: true });
        expect(addressIn(await member.request(SEEN))).to.equal("127.0.0.1");
        use("secret", "other.test");
        expect(addressIn(await client().request(SEEN))).to.equal("127.0.0.1");
      });
    },
    "-v",
  );
});
