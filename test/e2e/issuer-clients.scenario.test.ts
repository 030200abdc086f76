/**
 * Scenario: third-party TLS software, at its defaults, with certificates of the P-256 issuer (docs/other-software/interoperability.md).
 * Each part is skipped with a message if its program is not installed.
 */
import { X509Certificate, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { fromHex0x } from "../../src/base/encoding/hex.js";
import { deviceName, memberName, meshLabel, scopeDomain } from "../../src/base/encoding/x509/x509-names.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { httpRequest } from "../../src/base/net/http-request.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { giveCode } from "../../src/fleet/enrolment-code.js";
import { readPublicKeys } from "../../src/fleet/public-keys.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { type Ran, run, withTool } from "../tools.js";
import { type Fleet, SCOPE, makeFleet, openFrom } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { type NameServer, startNameServer } from "./name-server.js";
import { type Command, command, succeed } from "./processes.js";
import { type PeerFiles, TlsPeer, withStacks } from "./tls-peers.js";
import { Programs, answeringFor, postgresProgram } from "./tls-programs.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** Where the ACME client listens on port 443. */
const ACME_ADDRESS = "127.41.80.3";
/** Positions in the fleet. */
const [SERVER, CLIENT, STOLEN, FOLLOWER, SHOP, FIRMWARE] = [0, 1, 2, 3, 4, 5];

describe("other TLS software with the P-256 issuer", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let names: NameServer;
  let ports: readonly number[];
  let registrar: string;
  const programs = new Programs();
  const running: Command[] = [];
  const firmwareKey = generateKeyPairSync("ec", { namedCurve: "P-256" });
  tellLogsOnFailure(() => mesh);

  const label = (): string => meshLabel(mesh.mesh.meshId);
  const indexOf = (position: number): number => fleet.batch.facts.base + position;
  const nameOf = (position: number): string => deviceName(label(), indexOf(position));
  const out = (position: number, name = ""): string => join(mesh.folder, `tls-${position}`, name);
  const data = (position: number): string => `--data=${join(mesh.folder, `device-${indexOf(position)}`)}`;
  const runWords = (position: number): string[] => ["device", "run", data(position), `--out=${out(position)}`];
  const filesOf = (position: number, ...crl: [string?]): Required<PeerFiles> => ({
    root: out(position, "root.pem"),
    own: [out(position, "tls.crt"), out(position, "tls.key"), ...crl],
  });
  const peer = (stack: "mbedtls" | "wolfssl"): TlsPeer => new TlsPeer(stack, mesh.folder);
  /** Port and name of a validator's EST and ACME with this issuer. */
  const front = (number: number): [port: number, name: string] => [
    ports[number - 1] as number,
    memberName(label(), fromHex0x(mesh.validator(number).place.account)),
  ];
  function expectOutput({ code, stdout, stderr }: Ran): Chai.Assertion {
    expect(code, stdout + stderr).to.equal(0);
    return expect(stdout);
  }

  /** Has the device `server` serve one connection with one library, and the device `client` connect with another. */
  async function handshake(
    listening: TlsPeer,
    server: Required<PeerFiles>,
    connecting: TlsPeer,
    client: PeerFiles,
    name = nameOf(SERVER),
  ) {
    const { port, ended } = await listening.serve(server);
    const asked = await connecting.ask(port, name, client, "ping");
    return { client: asked, server: await ended };
  }

  before(async () => {
    names = await startNameServer();
    ports = await freePorts(4);
    const acme = { acmeNetworks: [ACME_ADDRESS], acmeResolvers: [names.endpoint] };
    mesh = await ScenarioMesh.found({
      validators: 4,
      settings: (number) => ({ ...acme, p256Listen: `127.0.0.1:${ports[number - 1]}` }),
    });
    const added = await succeed(["mesh", "issuer", "add", "--yes", `--data=${join(mesh.folder, "operator")}`]);
    expect(added).to.match(/^renewal .*mesh issuer renew.* --lifetime /m);
    registrar = join(mesh.folder, "registrar-account");
    await (await createRegistrarFolder(registrar, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(join(registrar, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    const publicKeys = await readPublicKeys(
      Buffer.from(firmwareKey.publicKey.export({ format: "pem", type: "spki" })),
      "key",
    );
    const lots = [
      { join: "identity-key", keyType: KEY_TYPE.p256, count: FIRMWARE },
      { join: "csr", publicKeys },
    ] as const;
    fleet = await makeFleet(mesh, lots, { maximumLifetime: 3_600, quota: 8 });
    for (const position of [SERVER, CLIENT, STOLEN, FOLLOWER]) await (await openFrom(fleet, position)).agent.close();
    // Lists of this mesh last minutes and change below, so the server's agent keeps running.
    running.push(command([...runWords(SERVER), "--issuer=p256", "--form=combined", "--interval=3s"]));
    await eventually("the server has its files", async () => existsSync(out(SERVER, "tls.pem")) || undefined);
    for (const position of [CLIENT, STOLEN]) await succeed([...runWords(position), "--issuer=p256", "--once"]);
    // A validator that has asked for its own twin too early asks again after ten seconds.
    const request = {
      ca: readFileSync(out(CLIENT, "root.pem")),
      agent: false,
      maximumBytes: 8_192,
      milliseconds: 5_000,
    };
    for (const port of ports)
      await eventually(`port ${port} has its twin`, () =>
        httpRequest(`https://127.0.0.1:${port}/acme/directory`, request),
      );
  });
  afterEach(() => programs.stop());
  after(async () => {
    for (const { child } of running) child.kill();
    await Promise.all(running.map(({ ended }) => ended));
    await names?.close();
    await mesh?.close();
  });

  withStacks(["mbedtls", "wolfssl"], "mbed TLS and wolfSSL", () => {
    for (const [server, client] of [
      ["mbedtls", "wolfssl"],
      ["wolfssl", "mbedtls"],
    ] as const) {
      it(`a server with ${server} and a client with ${client} verify each other, and not under another name`, async () => {
        const ends = [peer(server), filesOf(SERVER), peer(client), filesOf(CLIENT)] as const;
        const good = await handshake(...ends);
        expect(good.server).to.deep.equal({ code: 0, stderr: "" });
        expectOutput(good.client).to.equal("ping");
        expect((await handshake(...ends, nameOf(CLIENT))).client.stderr).to.match(/does not match|name mismatch/);
      });

      it(`${client} reaches EST and ACME, with the server verified`, async () => {
        const get = (path: string): Promise<Ran> =>
          peer(client).ask(
            ...front(2),
            { root: out(CLIENT, "root.pem") },
            `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n`,
          );
        await eventually(
          "EST answers",
          async () => expectOutput(await get("/.well-known/est/cacerts")).to.match(/^HTTP\/1.1 200 /) && true,
        );
        expectOutput(await get("/acme/directory")).to.include('"newOrder"');
      });
    }

    withTool("lego", "ACME by lego", () => {
      if (process.getuid?.() !== 0) return void it.skip("run this test as a user who can open port 443");
      it("mbed TLS and wolfSSL accept a server that has its certificate from ACME", async () => {
        const name = `shop.${scopeDomain(label(), SCOPE)}`;
        names.addresses.set(name, ACME_ADDRESS);
        const { keyId, hmacKey } = await makeAcmeCredential(mesh.ledger, mesh.registrar, fleet.batch, {
          index: indexOf(SHOP),
          lifetimeSeconds: 3_600,
        });
        const account = ["--eab", "--kid", keyId, "--hmac", hmacKey, "--email", "a@b.example", "--accept-tos"];
        const place = ["--server", `https://127.0.0.1:${ports[0]}/acme/directory`, "--path", out(SHOP), "-d", name];
        const root = out(SERVER, "root.pem");
        const words = [
          `LEGO_CA_CERTIFICATES=${root}`,
          "lego",
          ...place,
          ...account,
          "--tls",
          "--tls.port",
          `${ACME_ADDRESS}:443`,
          "run",
        ];
        expectOutput(await run("env", words, "", 120));
        const shop = {
          root,
          own: [out(SHOP, `certificates/${name}.crt`), out(SHOP, `certificates/${name}.key`)],
        } as const;
        for (const client of ["mbedtls", "wolfssl"] as const) {
          expectOutput((await handshake(peer("mbedtls"), shop, peer(client), filesOf(CLIENT), name)).client).to.equal(
            "ping",
          );
        }
      });
    });
  });

  withTool("chromium", "Chromium", () =>
    withTool("certutil", "Chromium's database of roots", () => {
      it("Chromium shows a page with only the root added", async () => {
        const both = readFileSync(out(SERVER, "tls.pem"));
        const server = createServer({ key: both, cert: both }, (_, response) => response.end("The lamp is on."));
        await once(server.listen(0, "127.0.0.1"), "listening");
        const { port } = server.address() as AddressInfo;
        const page = await programs
          .chromium(out(SERVER, "root.pem"), nameOf(SERVER), port)
          .finally(() => server.close());
        expect(page).to.include("The lamp is on.");
      });
    }),
  );

  withTool(postgresProgram("initdb"), "PostgreSQL", () => {
    it("psql logs in with its defaults, which bind the password to the certificate, and with verify-full", async () => {
      const port = await programs.postgres(out(SERVER), "secret");
      const query = "select ssl from pg_stat_ssl where pid = pg_backend_pid()";
      const login = `host=${nameOf(SERVER)} hostaddr=127.0.0.1 port=${port} user=postgres password=secret`;
      const strict = `sslmode=verify-full channel_binding=require sslrootcert=${out(SERVER, "root.pem")} sslcrl=${out(SERVER, "crl.pem")}`;
      for (const settings of [login, `${login} ${strict}`])
        expectOutput(await run("psql", ["-XAtc", query, settings])).to.equal("t\n");
    });
  });

  withTool("openvpn", "OpenVPN", () => {
    it("OpenVPN connects two devices, with crl-verify", async () => {
      copyFileSync(out(SERVER, "crl.pem"), out(CLIENT, "crl.pem"));
      const [server, client] = [SERVER, CLIENT].map((position) => ({ files: out(position), name: nameOf(position) }));
      const ends = await programs.openvpn(
        server as { files: string; name: string },
        client as { files: string; name: string },
      );
      for (const end of ends)
        expect(await end.until(/Peer Connection Initiated|VERIFY ERROR/)).not.to.match(/VERIFY (ERROR|WARNING)/);
    });
  });

  withStacks(["mbedtls"], "the example with mbed TLS", () =>
    withTool("mosquitto_pub", "mosquitto", () => {
      it("examples/mbedtls enrols by EST, and renews at another validator a certificate that mosquitto admits", async () => {
        const example = fileURLToPath(new URL("../../examples/mbedtls", import.meta.url));
        mkdirSync(out(FIRMWARE));
        expectOutput(await run("make", ["-C", example, `OUT=${out(FIRMWARE)}`], "", 120));
        copyFileSync(out(SERVER, "root.pem"), out(FIRMWARE, "root.pem"));
        writeFileSync(out(FIRMWARE, "tls.key"), firmwareKey.privateKey.export({ format: "pem", type: "pkcs8" }));
        const client = (
          verb: string,
          [port, name]: [number, string],
          words: readonly string[] = [],
          input = "",
        ): Promise<Ran> =>
          run("env", ["-C", out(FIRMWARE), "./client", verb, "127.0.0.1", String(port), name, ...words], input, 90);
        const serial = (): string => new X509Certificate(readFileSync(out(FIRMWARE, "tls.crt"))).serialNumber;
        const index = indexOf(FIRMWARE);
        const { code } = await giveCode(mesh.ledger, await mesh.clients(), mesh.registrar, fleet.batch, {
          index,
          lifetimeSeconds: 600,
        });
        const misnamed = await client("enrol", [front(3)[0], nameOf(SERVER)], [String(index)], code);
        expect(misnamed.stderr, "the code goes to a verified server only").to.include("does not match");
        expectOutput(await client("enrol", front(3), [String(index)], code));
        const first = serial();
        expectOutput(await client("renew", front(4)));
        expect(serial()).not.to.equal(first);
        const broker = await programs.mosquitto(out(SERVER));
        const topic = `devices/${nameOf(FIRMWARE)}/state`;
        const files = "--cafile root.pem --cert tls.crt --key tls.key";
        const words = `-h 127.0.0.1 -p ${broker.port} --insecure ${files} -t ${topic} -m on -q 1`.split(" ");
        expectOutput(await run("env", ["-C", out(FIRMWARE), "mosquitto_pub", ...words]));
        expect(await broker.until(/Received PUBLISH .*'devices\/[^/]+\/state', \.\.\. \(2 bytes\)/)).to.include(
          `u'${nameOf(FIRMWARE)}'`,
        );
      });
    }),
  );

  describe("after a device is revoked", () => {
    before(async () => {
      await succeed(["device", "revoke", data(STOLEN), "--reason=keyCompromise"]);
      const serial = Buffer.from(new X509Certificate(readFileSync(out(STOLEN, "tls.crt"))).serialNumber, "hex");
      const lists = (): Buffer =>
        Buffer.from(readFileSync(out(SERVER, "crl.pem"), "utf8").split("-----")[2] ?? "", "base64");
      await eventually("the server's list has it", async () => lists().includes(serial) || undefined);
    });

    withStacks(["mbedtls"], "mbed TLS", () => {
      it("mbed TLS refuses it as a client and as a server, and accepts others", async () => {
        const [mbed, crl] = [peer("mbedtls"), out(SERVER, "crl.pem")];
        expect((await handshake(mbed, filesOf(SERVER, crl), mbed, filesOf(STOLEN))).server.stderr).to.include(
          "has been revoked",
        );
        const { client } = await handshake(mbed, filesOf(STOLEN), mbed, filesOf(CLIENT, crl), nameOf(STOLEN));
        expect(client.stderr).to.include("has been revoked");
        expectOutput((await handshake(mbed, filesOf(SERVER, crl), mbed, filesOf(CLIENT, crl))).client).to.equal("ping");
      });
    });

    withTool("haproxy", "HAProxy", () => {
      it("HAProxy with tls.pem and crl-file under the root refuses it, and accepts others", async () => {
        const port = await programs.haproxy(out(SERVER), answeringFor(SCOPE, "root.pem"));
        const get = (position: number): Promise<Ran> => {
          const own = [
            "--cacert",
            out(position, "root.pem"),
            "--cert",
            out(position, "tls.crt"),
            "--key",
            out(position, "tls.key"),
          ];
          const place = `${nameOf(SERVER)}:${port}`;
          return run("curl", [
            "-sSf",
            "--noproxy",
            "*",
            ...own,
            "--resolve",
            `${place}:127.0.0.1`,
            `https://${place}/`,
          ]);
        };
        expectOutput(await get(CLIENT)).to.equal(nameOf(CLIENT));
        expect((await get(STOLEN)).stderr).to.include("certificate revoked");
      });
    });
  });

  it("a fleet makes it its default and asks for the URI name, and a device follows without an option", async () => {
    const choose = async (...words: readonly string[]): Promise<unknown> =>
      JSON.parse(await succeed(["fleet", "issuer", String(fleet.fleetId), `--data=${registrar}`, "--json", ...words]));
    expect(await succeed(["fleet", "issuer", "999", `--data=${registrar}`]).catch(String)).to.contain("no-such-fleet");
    expect(await choose("--uri-name=keep")).to.deep.include({ default: "ed25519", uriName: true, missed: [] });
    expect(await choose("--default=p256")).to.deep.include({ default: "p256", uriName: true });
    await succeed([...runWords(FOLLOWER), "--once", "--form=pkcs12"], { SWARMKEEP_PKCS12_PASSWORD: "secret" });
    const { issuer, subjectAltName } = new X509Certificate(readFileSync(out(FOLLOWER, "tls.crt")));
    expect(issuer).to.match(/P-256 issuer 1$/);
    expect(subjectAltName).to.include("URI:spiffe://");
    expect(existsSync(out(FOLLOWER, "tls.p12"))).to.equal(true);
  });
});
