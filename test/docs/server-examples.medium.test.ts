/** The example configurations in the real servers, with certificates of a throw-away authority instead of a mesh. */
import { once } from "node:events";
import { copyFileSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { withMbedTls } from "../coap/clients.js";
import { Programs } from "../e2e/tls-programs.js";
import { type Ran, run, withTool } from "../tools.js";
import { withService } from "./named-service.js";
import { FURTHER, HOST, IMITATING, SERVER_NAME, ThrowAwayCa, get } from "./throw-away-ca.js";

const path = (name: string): string => fileURLToPath(new URL(`../../${name}`, import.meta.url));
const read = (name: string): string => readFileSync(path(name), "utf8");

type Exchange = readonly [question: string, answer: string];
const HTTP: Exchange = [get(HOST), " 200 OK"];
/** CONNECT and DISCONNECT, and the CONNACK that accepts the client. */
const MQTT: Exchange = ["\x10\x0c\x00\x04MQTT\x04\x02\x00\x3c\x00\x00\xe0\x00", "\x20\x02\x00\x00"];

describe("the example configurations of servers", () => {
  const programs = new Programs();
  const service = withService();
  let ca: ThrowAwayCa;

  /** Sends a request twice, and offers the first connection's session. @returns whether the server resumed it */
  async function isResumed(port: number, [question, answer] = HTTP): Promise<boolean> {
    const first = await ca.ask(port, "lamp", question);
    const second = await ca.ask(port, "lamp", question, { session: first.session });
    for (const { text } of [first, second]) expect(text).to.include(answer);
    return second.isResumed;
  }

  /** Revokes the lamp, and has it offer its earlier sessions of both versions of TLS after the server's reload. */
  async function expectRevokedRefused(port: number, [question, answer]: Exchange, reloaded: RegExp): Promise<void> {
    const offers = [];
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
      const { text, session } = await ca.ask(port, "lamp", question, { maxVersion });
      expect(text).to.include(answer);
      offers.push({ maxVersion, session });
    }
    ca.revoke("lamp");
    await programs.reload(reloaded);
    expect((await ca.ask(port, "tls", question)).text).to.include(answer);
    for (const offer of [{}, ...offers]) expect((await ca.ask(port, "lamp", question, offer)).text).to.match(/^Error/);
  }

  /** Returns the scopes whose devices the server admits, of some around `grp:city/lamps`. */
  async function admittedScopes(port: number, [question, answer]: Exchange): Promise<string[]> {
    const admitted: string[] = [];
    for (const scope of ["grp:city", "grp:city/lamps", "grp:city/lamps/north", "grp:city/lamps-2", "grp:city/pumps"]) {
      ca.certify("other", scope, `/CN=other/serialNumber=,OU=grp:city\\/lamps${FURTHER}${IMITATING}`);
      if ((await ca.ask(port, "other", question)).text.includes(answer)) admitted.push(scope);
    }
    return admitted;
  }

  beforeEach(async () => (ca = await ThrowAwayCa.create("p256")));
  afterEach(() => programs.stop());
  after(removeScratchFolders);

  withTool("nginx", "nginx", () => {
    const [, tutorial = ""] = /cat > nginx.conf <<'END'\n(.*?)^END/ms.exec(read("docs/begin/tutorial.md")) ?? [];
    for (const [name, config] of Object.entries({ example: read("examples/nginx.conf"), tutorial }))
      it(`resume no TLS session, which would skip the CRL, in the ${name}'s nginx`, async () => {
        expect(config)
          .to.match(/include \S*gateway.conf;/)
          .and.include("worker_shutdown_timeout");
        const port = await programs.nginx(ca.folder, config.replace("grp:local/first", "grp:city/lamps"));
        expect(await isResumed(port)).to.equal(false);
      });
  });

  withTool("haproxy", "HAProxy", () => {
    const start = (edit = (config: string): string => config): Promise<number> =>
      programs.haproxy(ca.folder, (config) => edit(config.replace(":8080", `:${service.port()}`)));

    it("resume no TLS session in HAProxy, and refuse a revoked device after a reload", async () => {
      const port = await start();
      expect(await isResumed(port)).to.equal(false);
      await expectRevokedRefused(port, HTTP, /Former worker .* exited/);
    });

    it("refuse a resumed session in an HAProxy that has a cache", async () => {
      const port = await start((config) => config.replace("tune.ssl.cachesize 0", ""));
      const { session } = await ca.ask(port, "lamp", get(HOST));
      const { text, isResumed: wasResumed } = await ca.ask(port, "lamp", get(HOST), { session });
      expect([wasResumed, text.slice(9, 12)]).to.deep.equal([true, "403"]);
    });

    it("end the open connections of HAProxy after a reload", async () => {
      const port = await start((config) => config.replaceAll("30s", "1h").replace(/(hard-stop-after) 1h/, "$1 100ms"));
      const socket = ca.connect(port, "lamp").on("error", () => undefined);
      socket.resume().write(get(HOST).replace("/", "/open"));
      await once(service.server, "request");
      await Promise.all([
        new Promise((ended) => socket.on("close", ended)),
        programs.reload(/Former worker .* exited/),
      ]);
    });

    it("admit one scope in HAProxy, and name the device to the service", async () => {
      const port = await start();
      expect(await admittedScopes(port, HTTP)).to.deep.equal(["grp:city/lamps", "grp:city/lamps/north"]);
      ca.certify("lamp", "grp:city/lamps", `/CN=lamp${FURTHER}`);
      const claims = ["X-Device: pump", "X-Device: pump", "X_Device: pump"];
      expect((await ca.ask(port, "lamp", get(HOST, ...claims))).text).to.include("served [lamp]");
    });
  });

  withTool("mosquitto_pub", "mosquitto", () => {
    it("resume no TLS session in mosquitto, and refuse a revoked device after a reload", async () => {
      const { port } = await programs.mosquitto(ca.folder);
      expect(await isResumed(port, MQTT)).to.equal(false);
      await expectRevokedRefused(port, MQTT, /Reloading config/);
    });

    it("admit only the given scopes in mosquitto", async () => {
      const [, scope = ""] = /devices-ca.crt (grp:\S+)/.exec(read("examples/mosquitto.conf")) ?? [];
      const { port } = await programs.mosquitto(ca.folder, true, [scope, "grp:city/pumps"]);
      expect(await admittedScopes(port, MQTT)).to.deep.equal(["grp:city/lamps", "grp:city/pumps"]);
    });

    it("write no anchors for a misspelt scope", async () => {
      for (const scope of ["lamps", "", "grp:city/", "grp:a\nOU = validator"]) {
        const { code, stderr } = await run("sh", [
          path("examples/mosquitto-ca.sh"),
          ca.file("ca.crt"),
          ca.file("copy"),
          scope,
        ]);
        expect([code, stderr]).to.deep.equal([1, `'${scope}' is not a scope: give one such as grp:city/lamps\n`]);
      }
    });

    it("give a device neither the topics nor the client id of another in mosquitto", async () => {
      const broker = await programs.mosquitto(ca.folder);
      ca.certify("lamp", "grp:city/lamps", `/CN=lamp${FURTHER}`);
      const own = ["--cert", ca.file("lamp.crt"), "--key", ca.file("lamp.key")];
      const words = [...`-h 127.0.0.1 -p ${broker.port} -i pump -q 1 -m on --insecure`.split(" "), ...own];
      for (const owner of ["pump", "lamp"])
        await run("mosquitto_pub", [...words, "--cafile", ca.file("ca.crt"), "-t", `devices/${owner}/state`]);
      const log = await broker.until(/Received PUBLISH .*'devices\/lamp\/state'/);
      expect(log).to.match(/Denied PUBLISH from lamp .*'devices\/pump\/state'/);
    });
  });

  withMbedTls(() => {
    it("are refused by examples/mbedtls if they are revoked, or their issuer has no list", async () => {
      expect(await run("make", ["-C", path("examples/mbedtls"), `OUT=${ca.folder}`, "greet"])).to.include({ code: 0 });
      const server = createServer({ key: ca.read("tls.key"), cert: ca.read("tls.crt") }).listen(0, "127.0.0.1");
      await once(server, "listening");
      const words = ["ca.crt", "127.0.0.1", String((server.address() as AddressInfo).port), SERVER_NAME, "crl.pem"];
      const greet = (): Promise<Ran> => run("env", ["-C", ca.folder, "./greet", ...words]);
      try {
        expect((await greet()).stderr).to.equal("");
        ca.revoke("tls");
        expect((await greet()).stderr).to.include("has been revoked");
        copyFileSync((await ThrowAwayCa.create("p256", "another issuer")).file("crl.pem"), ca.file("crl.pem"));
        expect((await greet()).stderr).to.include("CRL is not correctly signed");
        rmSync(ca.file("crl.pem"));
        expect((await greet()).stderr).to.match(/^crl.pem: /);
      } finally {
        server.close();
      }
    });

    it("let examples/mbedtls build a renewal for a certificate with a profile's attributes", async () => {
      expect(await run("make", ["-C", path("examples/mbedtls"), `OUT=${ca.folder}`, "client"])).to.include({ code: 0 });
      copyFileSync(ca.file("ca.crt"), ca.file("root.pem"));
      const own = { key: ca.read("tls.key"), cert: ca.read("tls.crt") };
      const server = createServer(own, (_, answer) => answer.writeHead(503).end("reached")).listen(0, "127.0.0.1");
      await once(server, "listening");
      ca.certify("tls", "grp:city/lamps", `/CN=lamp${FURTHER}`);
      const words = ["renew", "127.0.0.1", String((server.address() as AddressInfo).port), SERVER_NAME];
      const { stderr } = await run("env", ["-C", ca.folder, "./client", ...words]).finally(() => server.close());
      expect(stderr).to.include("reached");
    });
  });
});

describe("the clients in pages and examples", () => {
  /** Validators, whose certificates no list names, and another CA. */
  const OF_NO_DEVICE = /\/\.well-known\/est\/|\/v1\/bundle|\/crl\/|\$CA_URL/;

  it("check the revocation list of each device that they call", () => {
    const files = ["docs", "examples"].flatMap((folder) =>
      readdirSync(path(folder), { recursive: true, encoding: "utf8" })
        .filter((name) => /\.(md|sh|conf|cfg)$/.test(name) && !name.includes("node_modules"))
        .map((name) => `${folder}/${name}`),
    );
    const clients = ["README.md", ...files]
      .flatMap((name) =>
        read(name)
          .replaceAll("\\\n", "")
          .split("\n")
          .map((line) => ({ name, line })),
      )
      .filter(({ line }) => /--cacert |--cafile |-CAfile /.test(line) && !OF_NO_DEVICE.test(line));
    expect(clients).to.have.length.above(4);
    for (const { name, line } of clients) {
      // This client has no option for a list.
      if (line.startsWith("mosquitto_pub ")) expect(read(name), name).to.include("accepts a revoked broker");
      else expect(line).to.match(/--crlfile |-crl_check.* -CRLfile |-CRL \S+ -crl_check/);
    }
  });
});
