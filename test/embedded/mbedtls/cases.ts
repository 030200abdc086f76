/** An identity that the C library has obtained, in mbed TLS, against mosquitto and nginx with the shipped configurations. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type DetailedPeerCertificate, createServer } from "node:tls";

import { expect } from "chai";

import { DAY, FIRST, MESH, SECOND, seed } from "../../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../../scripts/tooling/docs/vectors/tokens.js";
import { CHECKOUT } from "../../../scripts/tooling/packages/files.js";
import { shiftedClock } from "../../../scripts/tooling/test-clock.mjs";
import { pem } from "../../../src/base/encoding/pem.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../../src/ca/core/x509/x509-crl.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { ThrowAwayCa } from "../../docs/throw-away-ca.js";
import { Programs } from "../../e2e/tls-programs.js";
import { withShiftedClock } from "../../shifted-clock.js";
import { run, withTool } from "../../tools.js";
import { withDriver } from "../driver.js";
import { SimulatedMesh } from "../simulated-mesh.js";
import { type OrdinaryServer, ordinaryServer } from "../tls-servers.js";

type Chain = readonly [leaf: Buffer, ...above: Buffer[]];
type Command = readonly (string | number | Uint8Array)[];

const SECRET = seed("listed device");
/** The bytes that follow the signed part of a certificate: the algorithm, and the signature of Ed25519. */
const SIGNATURE_BYTES = 74;
/** MBEDTLS_ERR_SSL_FATAL_ALERT_MESSAGE */
const ALERT = "error -0x7780";

/** The errors of mbed TLS 3.6 and 4 for a certificate that Ed25519 has signed. */
const UNKNOWN_ALGORITHM = /^error -0x(262e|2100)$/;

const key = (policy = "ecdsa", secret: Uint8Array = SECRET): Command => ["key", policy, secret];
const attach = (chain: readonly Uint8Array[]): Command => ["attach", chain.length, ...chain];

/** @param prefix the folder of an installation of mbed TLS; without it, the pinned sources are compiled */
export function defineCases(version: RegExp, prefix?: string): void {
  const build = join(CHECKOUT, "cache/lite", prefix === undefined ? "mbedtls-pinned" : "mbedtls-installed");

  /** Runs client.c, and returns the lines of its commands. */
  async function client(...commands: readonly Command[]): Promise<string[]> {
    const words = commands.flat().map((one) => (typeof one === "object" ? Buffer.from(one).toString("hex") : `${one}`));
    const { code, stdout, stderr } = await run(join(build, "client"), words);
    expect(code, stdout + stderr).to.equal(0);
    const [own, ...lines] = stdout.trimEnd().split("\n");
    expect(own).to.match(version);
    return lines;
  }

  withDriver((call) => {
    const [mesh, programs] = [new SimulatedMesh(call), new Programs()];
    /** The server's list names the first certificate, which is still valid. */
    let first: Chain, renewed: Chain;
    let server: OrdinaryServer;

    async function chainNow(): Promise<Chain> {
      const { numbers, values } = await call("identity");
      return values.slice(4, 4 + (numbers[3] ?? 0)) as unknown as Chain;
    }

    function listOf(leaf: Buffer): string {
      const { now } = mesh;
      const entry = {
        serial: Buffer.from(new X509Certificate(leaf).serialNumber, "hex"),
        revoked: now,
        reason: undefined,
      };
      const keys = { bls: FIRST.bls.publicKey, ed25519: FIRST.ed25519.publicKey };
      const fields = { number: now, base: undefined, thisUpdate: now, nextUpdate: now + DAY, entries: [entry] };
      const tbs = crlToSign(fields, meshAuthority({ meshId: MESH.meshId, keys }));
      return pem("X509 CRL", signedBySwarm(tbs, FIRST.ed25519.sign(tbs)));
    }

    /** Returns commands that attach a forged certificate, another CA's, and the device's with another key. */
    async function strangers(): Promise<Command[]> {
      const tbs = renewed[0].subarray(4, -SIGNATURE_BYTES);
      const other = await ThrowAwayCa.create("p256");
      const { d = "" } = createPrivateKey(other.read("lamp.key")).export({ format: "jwk" });
      return [
        attach([signedBySwarm(tbs, SECOND.ed25519.sign(tbs)), ...renewed.slice(1)]),
        [...key("ecdsa", Buffer.from(d, "base64url")), ...attach([new X509Certificate(other.read("lamp.crt")).raw])],
        attach(renewed),
      ];
    }

    const commonName = (): string => /CN=(.*)/.exec(new X509Certificate(renewed[0]).subject)?.[1] ?? "";
    const device = (): Command => [...key(), "trust", server.anchor];

    /** Starts a server of Node with these files, and returns the client's lines and the chains that have arrived. */
    async function visit(own: { cert: string | Buffer; key: string | Buffer }, commands: (port: number) => Command[]) {
      const chains: Buffer[][] = [];
      const listener = createServer({ ...own, requestCert: true, rejectUnauthorized: false }, (socket) => {
        const leaf: Partial<DetailedPeerCertificate> = socket.getPeerCertificate(true);
        chains.push([leaf.raw ?? [], leaf.issuerCertificate?.raw ?? []].flat());
        socket.on("error", () => undefined).once("data", () => socket.end("hello "));
      });
      await once(listener.listen(0, "127.0.0.1"), "listening");
      const { port } = listener.address() as AddressInfo;
      return { lines: await client(device(), ...commands(port)).finally(() => listener.close()), chains };
    }
    const ordinary = () => ({
      cert: readFileSync(join(server.folder, "tls.crt")),
      key: readFileSync(join(server.folder, "tls.key")),
    });

    before(async function () {
      this.timeout(1_200_000);
      mkdirSync(build, { recursive: true });
      const configure = [
        "-S",
        join(CHECKOUT, "test/embedded/mbedtls"),
        "-B",
        build,
        `-DMBEDTLS_PREFIX=${prefix ?? ""}`,
      ];
      for (const words of [configure, ["--build", build, "--target", "client"]]) {
        const { code, stdout, stderr } = await run("flock", [build, "cmake", ...words], "", 600);
        expect(code, stdout + stderr).to.equal(0);
      }

      await call("forget");
      await call("key", 65, SECRET);
      await call("open", false, 16_384);
      await call("join", tokenWith(listing(LISTED.p256)));
      expect(await mesh.run()).to.equal("ok");
      first = renewed = await chainNow();
      for (; renewed[0].equals(first[0]); renewed = await chainNow()) expect(await mesh.run(3_600)).to.equal("ok");
      expect(Date.parse(new X509Certificate(first[0]).validTo) / 1000).to.be.above(mesh.now + 1_800);
      server = await ordinaryServer(pem("CERTIFICATE", mesh.authority), listOf(first[0]));
    });

    beforeEach(() => (programs.variables = shiftedClock(mesh.now - Date.now() / 1000)));
    afterEach(() => programs.stop());
    after(removeScratchFolders);

    it("sends the whole chain after its slot is erased, the new one after a renewal, and none after a failure", async () => {
      const { lines, chains } = await visit(ordinary(), (port) =>
        [first, renewed, []].flatMap((chain) => [attach(chain), ["get", port, server.name]]),
      );
      expect(lines.filter((line) => line !== "hello TLSv1.3")).to.deep.equal(["attached", "attached", "not-joined"]);
      expect(first).to.have.length(2);
      expect(chains).to.deep.equal([first, renewed, []]);
    });

    it("names a key that is absent, or that cannot sign a handshake", async () => {
      const unfit = ["aes", "messages", "sha-384"].flatMap((policy) => [key(policy), attach(first)]);
      expect(await client(attach(first), ...unfit)).to.deep.equal(["key-failed", ...Array(3).fill("wrong-key")]);
    });

    // The small configuration lacks deterministic ECDSA.
    for (const policy of ["any-hash", ...(prefix === undefined ? [] : ["deterministic"])])
      it(`signs a handshake with a key of the policy ${policy}`, async () => {
        const { lines } = await visit(ordinary(), (port) => [key(policy), attach(first), ["get", port, server.name]]);
        expect(lines).to.deep.equal(["attached", "hello TLSv1.3"]);
      });

    // Only the pinned sources are compiled with a heap that can be replaced.
    if (prefix === undefined)
      it("reports a full heap at each allocation, and leaks nothing", async () => {
        const attempts = [0, 1, 2].flatMap((count) => [["heap", count], attach(first)]);
        expect(await client(key(), attach(first), ...attempts)).to.deep.equal([
          "attached",
          "no-room",
          "no-room",
          "attached",
        ]);
      });

    it("shows its certificate to no server of another name, of another CA, or with a certificate of the mesh", async () => {
      const other = await ThrowAwayCa.create("p256", "An ordinary CA");
      const { x, y } = new X509Certificate(first[0]).publicKey.export({ format: "jwk" });
      const jwk = { kty: "EC", crv: "P-256", x: x ?? "", y: y ?? "", d: Buffer.from(SECRET).toString("base64url") };
      const ofMesh = {
        cert: pem("CERTIFICATE", renewed[0]),
        key: createPrivateKey({ key: jwk, format: "jwk" }).export({ format: "pem", type: "pkcs8" }),
      };
      for (const [own, name, refusal] of [
        [ordinary(), "other.example", /^server-misnamed$/],
        [{ cert: other.read("tls.crt"), key: other.read("tls.key") }, server.name, /^server-untrusted$/],
        [ofMesh, commonName(), UNKNOWN_ALGORITHM],
      ] as const) {
        const { lines, chains } = await visit(own, (port) => [attach(renewed), ["get", port, name]]);
        expect(lines[1]).to.match(refusal);
        expect(chains).to.deep.equal([]);
      }
    });

    withShiftedClock("at the date of the simulated mesh", () => {
      withTool("mosquitto_pub", "mosquitto", () => {
        const start = async () => {
          const broker = await programs.mosquitto(server.folder, true, ["grp:city/lamps"]);
          const topic = `devices/${commonName()}/state`;
          return {
            broker,
            publish: (payload = "on"): Command => ["publish", broker.port, server.name, topic, payload],
          };
        };

        it("publishes short and long messages to mosquitto under the name in its certificate", async () => {
          const { broker, publish } = await start();
          const lines = await client(device(), attach(renewed), publish(), publish("x".repeat(9_000)));
          expect(lines).to.deep.equal(["attached", "TLSv1.3", "TLSv1.3"]);
          expect(await broker.until(/Received PUBLISH .*\(2 bytes\).*Received PUBLISH .*\(9000 bytes\)/s)).to.include(
            `u'${commonName()}'`,
          );
        });

        it("is refused by mosquitto with a revoked, forged or foreign certificate, or with another key", async () => {
          const { broker, publish } = await start();
          const attempts = [attach(renewed), attach(first), ...(await strangers())];
          const lines = await client(device(), ...attempts.flatMap((one) => [one, publish()]));
          const [admitted, ...refused] = lines.filter((line) => line !== "attached");
          expect(admitted).to.equal("TLSv1.3");
          // The broker closes the connection after its alert, so the client may see either.
          for (const line of refused) expect(line).to.be.oneOf([ALERT, "error -0x0050"]);
          await broker.until(/(certificate verify failed.*){3}bad signature/s);
        });
      });

      withTool("nginx", "nginx", () => {
        it("is admitted by nginx, but not with a revoked, forged or foreign certificate, or with another key", async () => {
          // Workers lose all variables that the configuration does not name.
          const config = `env FAKETIME;\n${readFileSync(join(CHECKOUT, "examples/nginx.conf"), "utf8")}`;
          const get = ["get", await programs.nginx(server.folder, config), server.name];
          const attempts = [attach(renewed), attach(first), ...(await strangers())];
          const lines = await client(device(), ...attempts.flatMap((one) => [one, get]));
          const [admitted, revoked, forged, foreign, stolen] = lines.filter((line) => line !== "attached");
          expect(admitted).to.include(`welcome, CN=${commonName()},OU=grp:city/lamps,`);
          for (const line of [revoked, forged, foreign])
            expect(line, lines.join("\n")).to.include("400 The SSL certificate error");
          expect(stolen).to.be.oneOf([ALERT, "error -0x0050"]);
        });
      });
    });
  });
}
