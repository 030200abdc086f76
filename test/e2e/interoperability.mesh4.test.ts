/**
 * Scenario: third-party software enrols with the swarm, and accepts its certificates (docs/other-software/interoperability.md). Each
 * part is skipped with a message if its program is not installed.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { getBytes } from "ethers";

import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import type { DeviceKey } from "../../src/base/encoding/cose-key.js";
import type { CommitteeMember } from "../../src/ca/core/committee-list.js";
import { WANTED_ATTRIBUTES, encodeCsrAttributes } from "../../src/ca/core/x509/csr-attributes.js";
import { decodeSignedDrlHead } from "../../src/ca/core/drl.js";
import { pem } from "../../src/base/encoding/pem.js";
import { MAXIMUM_CRL_LENGTH, decodeCrl } from "../../src/ca/core/x509/x509-crl.js";
import { decodeDeviceCertificate, decodeMemberCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { tlsMaterial } from "../../src/device/tls/tls.js";
import { derOfPem } from "../../src/device/certificates/x509-files.js";
import { tlsKeyStruct } from "../../src/ledger/points.js";
import { createClient } from "../../src/base/net/client.js";
import { openConnection } from "../../src/base/net/connection.js";
import { formatEndpoint, parseEndpoint } from "../../src/base/net/endpoint.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { signWithTlsKey } from "../../src/base/net/tls-identity.js";
import { giveCode } from "../../src/fleet/enrolment-code.js";
import { giveHostNames, hostNamesOf } from "../../src/fleet/host-names.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { readPublicKeys } from "../../src/fleet/public-keys.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import { PATH } from "../../src/committee/core/api.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import type { DataFolder } from "../../src/base/runtime/data-folder.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { statementDigest } from "../../src/base/statements/eip712.js";
import { openKeys } from "../../src/daemon/settings.js";
import { CERTMONGER_CSR } from "../ca/core/certmonger-csr.js";
import { type Ran, run, withTool } from "../tools.js";
import { type Fleet, SCOPE, makeFleet, openFrom } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { guarded } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { codeOf } from "../errors.js";
import { prepareBroker, withSnippet } from "./tls-programs.js";

/** A fleet that is eligible for X.509: certificates of an hour, eight in each hour. */
const POLICY = { maximumLifetime: 3_600, quota: 8 };
const COUNT = 6;

describe("interoperability", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let folder: string;
  tellLogsOnFailure(() => mesh);

  const file = (name: string): string => join(folder, name);
  const index = (position: number): number => fleet.batch.facts.base + position;
  const est = (operation: string, validator = 1): string =>
    `https://127.0.0.1:${mesh.validator(validator).place.estPort}/.well-known/est/${operation}`;

  /** Creates a private key and a certificate request, like the owner of a device. */
  function makeRequest(position: number, type: readonly string[], name = "csr"): void {
    const key = file(`${position}.key`);
    execFileSync("openssl", ["genpkey", ...type, "-out", key], { stdio: "pipe" });
    const subject = ["-subj", `/CN=device ${position}`];
    execFileSync("openssl", ["req", "-new", "-key", key, ...subject, "-out", file(`${position}.${name}`)], {
      stdio: "pipe",
    });
  }

  /**
   * Creates a request with subject and names of the device's certificate, which RFC 7030 (section 4.2.2) requires for
   * renewals.
   */
  function repeatRequest(position: number, name: string): void {
    const [certificate, key] = [file(`${position}.pem`), file(`${position}.key`)];
    const copied = ["-x509toreq", "-copy_extensions", "copyall", "-in", certificate, "-signkey", key];
    execFileSync("openssl", ["x509", ...copied, "-out", file(name)], { stdio: "pipe" });
    const text = execFileSync("openssl", ["req", "-in", file(name), "-noout", "-text"], { encoding: "utf8" });
    expect(text).to.include("URI:spiffe://");
  }

  const base64Of = (path: string): string =>
    readFileSync(path, "utf8")
      .replace(/-----[A-Z ]+-----/g, "")
      .trim();

  /** Creates a one-time code. @param key its key; by default that of the batch */
  async function code(position: number, key?: DeviceKey): Promise<string> {
    const clients = await mesh.clients();
    const order = { index: index(position), lifetimeSeconds: 600, ...(key && { key }) };
    const given = await giveCode(mesh.ledger, clients, mesh.registrar, fleet.batch, order);
    return given.code;
  }

  /** Runs `curl` as an EST client. The response's status is the end of its standard output. */
  async function curl(url: string, ...options: readonly string[]): Promise<{ status: number; body: string }> {
    const { stdout, stderr } = await run("curl", [
      "-sS",
      "--cacert",
      file("root.pem"),
      "-w",
      "\n%{http_code}",
      ...options,
      url,
    ]);
    const [, body = "", status = "0"] = /^([\s\S]*)\n(\d+)$/.exec(stdout) ?? [];
    if (status === "000" || status === "0") throw new Error(stderr);
    return { status: Number(status), body };
  }

  const post = (csr: string): string[] => ["-H", "content-type: application/pkcs10", "--data-binary", csr];

  /** Stores the response of an EST server as a PEM file. */
  function keepCertificate(position: number, body: string): void {
    const [certificate] = decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")));
    writeFileSync(file(`${position}.pem`), pem("CERTIFICATE", certificate as Uint8Array));
  }

  /** Checks that the certificate with this number is valid, and has the key with that number. */
  async function expectKeyOf(number: number): Promise<void> {
    const [certificate, key] = [file(`${number}.pem`), file(`${number}.key`)];
    const verified = await run("openssl", ["verify", "-x509_strict", "-CAfile", file("mesh.pem"), certificate]);
    expect(verified.code, verified.stderr).to.equal(0);
    const certified = await run("openssl", ["x509", "-noout", "-pubkey", "-in", certificate]);
    expect(certified.stdout).to.equal((await run("openssl", ["pkey", "-pubout", "-in", key])).stdout);
  }

  const serialOf = async (name: string): Promise<string> =>
    (await run("openssl", ["x509", "-noout", "-serial", "-in", file(name)])).stdout.trim();

  async function expectCerts(validator: number): Promise<void> {
    const { status, body } = await curl(est("cacerts", validator));
    if (status !== 200 || decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64"))).length !== 3)
      throw new Error(body);
  }

  async function fetchAuthority(): Promise<void> {
    const { body, status } = await curl(est("cacerts"));
    if (status !== 200) throw new Error(body);
    const [authority] = decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")));
    writeFileSync(file("mesh.pem"), pem("CERTIFICATE", authority as Uint8Array));
  }

  const servers: ChildProcess[] = [];
  after(() => servers.forEach((server) => server.kill()));

  before(async () => {
    mesh = await sharedMesh("four");
    folder = join(mesh.folder, "interoperability");
    await mkdir(folder);
    for (let position = 0; position < COUNT; position++) {
      const type =
        position === 1 ? ["-algorithm", "ed25519"] : ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"];
      makeRequest(position, type);
    }
    const publicKeys = (
      await Promise.all(Array.from({ length: COUNT }, (_, i) => readPublicKeys(readFileSync(file(`${i}.csr`)), "csr")))
    ).flat();
    fleet = await makeFleet(mesh, [{ join: "csr", publicKeys }], POLICY);
    writeFileSync(file("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
    await eventually("every validator serves EST with a certificate of its own", async () => {
      for (let one = 1; one <= mesh.size; one++) await expectCerts(one);
      return true;
    });
    await fetchAuthority();
  });

  /** Returns the number of requests to all validators by one kind of client, from their metrics. */
  async function callsBy(kind: string): Promise<number> {
    const counts = mesh.validators.map(async ({ place }) => {
      const text = await (await fetch(`http://127.0.0.1:${place.sidePort}/metrics`)).text();
      return Number(new RegExp(`^swarmkeep_calls_total\\{by="${kind}"\\} (\\d+)$`, "m").exec(text)?.[1] ?? 0);
    });
    return (await Promise.all(counts)).reduce((all, count) => all + count, 0);
  }

  it("validators identify each other and devices by the swarm's certificates, and refuse that of a revoked device", async () => {
    const before = await callsBy("validator-by-certificate");
    await eventually("a validator shows its certificate to others", async () =>
      (await callsBy("validator-by-certificate")) > before ? true : undefined,
    );
    const own = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.p256, count: 1 }], POLICY);
    const { agent, keystore } = await openFrom(own, 0);
    try {
      await agent.enrol();
      const renewals = await callsBy("device-by-certificate");
      await agent.renew();
      expect(await callsBy("device-by-certificate")).to.be.above(renewals);
      const [member] = (await mesh.clients()).members;
      const { chain, key } = await tlsMaterial(agent, keystore);
      const credentials = { key, chain: [derOfPem(Buffer.from(chain)) as Uint8Array] };
      const client = createClient({
        endpoint: parseEndpoint(member?.endpoint ?? ""),
        trust: { kind: "pin", pin: member?.tlsPin ?? new Uint8Array() },
        credentials: () => credentials,
      });
      const status = (): Promise<unknown> => client.request({ method: "GET", path: PATH.status });
      await status();
      await agent.revoke(REVOCATION_REASON.keyCompromise);
      await eventually("its certificate is refused, also on the connection from before", async () =>
        (await codeOf(status())) === "revoked" ? true : undefined,
      );
      client.close();
    } finally {
      await agent.close();
    }
  });

  it("a running validator's certificate is renewed, and an existing connection continues", async () => {
    const { place, pid } = mesh.validator(2);
    const keys = await openKeys({ file: (name: string) => join(place.folder, name) } as DataFolder, PASSPHRASE);
    keys.sealer.wipe();
    const endpoint = { host: "127.0.0.1", port: place.port };
    const signal = AbortSignal.timeout(180_000);
    let shown = new Uint8Array();
    const judge = (certificate: Uint8Array): void => void (shown = Uint8Array.from(certificate));
    const connect = () => openConnection(endpoint, { kind: "pin", pin: keys.tls.pin, judge }, signal);
    const newHandshake = async () => {
      (await connect()).close();
      return decodeMemberCertificate(shown);
    };
    const before = await newHandshake();
    const open = await connect();
    const { channelBinding } = open;
    const ask = async (): Promise<void> => {
      expect((await open.send("GET", PATH.status, undefined, 65_536, signal)).status).to.equal(200);
    };
    await ask();

    /** Changes the content of the certificate, so it is renewed immediately. */
    const move = (scope: string): Promise<unknown> =>
      withSender(mesh.ledger.endpoint, keys.wallet.privateKey, (sender) => {
        const digest = statementDigest(mesh.ledger.separator("registry"), "TlsPossession", {
          account: getBytes(place.account),
          tlsPin: keys.tls.pin,
        });
        const tlsKey = tlsKeyStruct(keys.tls.spki, signWithTlsKey(keys.tls, digest));
        const { registry } = mesh.ledger.contracts;
        const data = registry.interface.encodeFunctionData("update", [tlsKey, formatEndpoint(endpoint), scope]);
        return sender.send({ to: mesh.ledger.addresses.registry, data, action: "change the validator's scope" });
      });
    const moved = "grp:city/workshop";
    await move(moved);
    const after = await eventually("it shows another certificate", async () => {
      await ask();
      const now = await newHandshake();
      return now.scope === moved ? now : undefined;
    });
    expect(after.serial).not.to.deep.equal(before.serial);
    await ask();
    expect({ pid: mesh.validator(2).pid, binding: open.channelBinding, isOpen: open.isOpen }).to.deep.equal({
      pid,
      binding: channelBinding,
      isOpen: true,
    });
    open.close();
    await move(before.scope);
  });

  it("a validator has the metrics of the alerts on a full CRL and on the time left", async () => {
    const text = await (await fetch(`http://127.0.0.1:${mesh.validator(1).place.sidePort}/metrics`)).text();
    expect(text).to.contain('swarmkeep_health_warning_info{field="crlWarning"} 0');
    expect(text).to.match(/^swarmkeep_disk_free_bytes\{role="validator",folder="data"\} \d+$/m);
    expect(text).to.match(/^swarmkeep_devices_fail_timestamp_seconds\S* \d{10}$/m);
  });

  withTool("promtool", "Prometheus", () => {
    it("promtool accepts a validator's metrics", async () => {
      const text = await (await fetch(`http://127.0.0.1:${mesh.validator(1).place.sidePort}/metrics`)).text();
      const { code: ended, stdout, stderr } = await run("promtool", ["check", "metrics"], text);
      expect(ended, stdout + stderr).to.equal(0);
    });
  });

  withTool("curl", "EST by curl", () => {
    it("curl gets an error with the requirements of a request", async () => {
      const { status, body } = await curl(est("csrattrs"));
      expect(status, body).to.equal(200);
      expect(Buffer.from(body, "base64")).to.deep.equal(Buffer.from(encodeCsrAttributes(WANTED_ATTRIBUTES)));
    });

    it("curl enrols with a one-time code, once, and only the key for which it was created", async () => {
      const [given, csr] = [await code(0), base64Of(file("0.csr"))];
      const user = ["-u", `${index(0)}:${given}`];
      const wrong = await curl(est("simpleenroll"), ...post(csr), "-u", `${index(0)}:wrong`);
      expect(wrong.status, wrong.body).to.equal(401);
      const stranger = await curl(est("simpleenroll"), ...post(base64Of(file("2.csr"))), ...user);
      expect(stranger.status, stranger.body).to.equal(403);
      expect(stranger.body).to.include("code: wrong-key");
      const enrolled = await curl(est("simpleenroll"), ...post(csr), ...user);
      expect(enrolled.status, enrolled.body).to.equal(200);
      keepCertificate(0, enrolled.body);
      const [certificate] = decodeCertsOnly(new Uint8Array(Buffer.from(enrolled.body, "base64")));
      expect(decodeDeviceCertificate(certificate as Uint8Array)).to.deep.include({ index: index(0), scope: SCOPE });
      const again = await curl(est("simpleenroll"), ...post(csr), ...user);
      expect(again.status, again.body).to.equal(401);
      expect(again.body).to.include("code: code-used");
    });

    it("curl enrols a device with an Ed25519 key at another validator, which ignores its factory certificate", async () => {
      const user = ["-u", `${index(1)}:${await code(1)}`];
      const pair = ["-keyout", file("factory.key"), "-out", file("factory.pem")];
      const made = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/O=Factory/CN=SN1", ...pair];
      execFileSync("openssl", made, { stdio: "pipe" });
      const shown = ["--cert", file("factory.pem"), "--key", file("factory.key")];
      const enrolled = await curl(est("simpleenroll", 3), ...post(base64Of(file("1.csr"))), ...user, ...shown);
      expect(enrolled.status, enrolled.body).to.equal(200);
      keepCertificate(1, enrolled.body);
    });

    it("curl renews with its certificate at another validator, but not without it", async () => {
      const shown = ["--cert", file("0.pem"), "--key", file("0.key")];
      repeatRequest(0, "again.csr");
      // The same content with the same serial within one second would be the same certificate.
      const { notBefore } = decodeDeviceCertificate(derOfPem(readFileSync(file("0.pem"))) as Uint8Array);
      await eventually("a second has passed", async () => (Date.now() / 1000 >= notBefore + 1 ? true : undefined));
      const renewed = await curl(est("simplereenroll", 2), ...post(base64Of(file("again.csr"))), ...shown);
      expect(renewed.status, renewed.body).to.equal(200);
      const before = await serialOf("0.pem");
      keepCertificate(0, renewed.body);
      expect(await serialOf("0.pem")).not.to.equal(before);
      const unshown = await curl(est("simplereenroll", 2), ...post(base64Of(file("again.csr"))));
      expect(unshown.status, unshown.body).to.equal(401);
    });

    it("curl renews with a new RSA key, and from that one with P-384 over TLS 1.2; a short key is refused", async () => {
      const renew = (from: number, to: number, ...options: readonly string[]): ReturnType<typeof curl> => {
        const shown = ["--cert", file(`${from}.pem`), "--key", file(`${from}.key`)];
        return curl(est("simplereenroll", 3), ...post(base64Of(file(`${to}.csr`))), ...shown, ...options);
      };
      makeRequest(10, ["-algorithm", "RSA"]);
      makeRequest(11, ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-384"]);
      makeRequest(12, ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:1024"]);
      for (const [from, to, ...options] of [
        [1, 10],
        [10, 11, "--tls-max", "1.2"],
      ] as const) {
        const renewed = await renew(from, to, ...options);
        expect(renewed.status, renewed.body).to.equal(200);
        keepCertificate(to, renewed.body);
        await expectKeyOf(to);
      }
      const short = await renew(11, 12);
      expect([short.status, short.body.includes("has 1024 bits")], short.body).to.deep.equal([400, true]);
    });
  });

  withTool("curl", "EST by curl for a machine that names its host", () => {
    it("a request of certmonger gets a certificate once the fleet's registrar permits its host name", async () => {
      const [key] = await readPublicKeys(Buffer.from(CERTMONGER_CSR), "csr");
      const user = ["-u", `${index(5)}:${await code(5, key)}`];
      const enrol = (validator: number): ReturnType<typeof curl> =>
        curl(est("simpleenroll", validator), ...post(CERTMONGER_CSR.replace(/-----[A-Z ]+-----/g, "").trim()), ...user);
      const refused = await enrol(1);
      expect(refused.status, refused.body).to.equal(403);
      expect(refused.body).to.include("code: name-not-allowed");
      const [clients, fleetId] = [await mesh.clients(), fleet.batch.facts.registered?.fleetId as number];
      const rule = { allowed: ["lamp-*.local"], dropsOthers: false };
      await giveHostNames(mesh.ledger, clients, mesh.registrar, fleetId, rule);
      expect(await hostNamesOf(mesh.ledger, clients, mesh.registrar, fleetId)).to.deep.include(rule);
      const enrolled = await enrol(3);
      expect(enrolled.status, enrolled.body).to.equal(200);
      keepCertificate(5, enrolled.body);
      const { names } = decodeDeviceCertificate(derOfPem(readFileSync(file("5.pem"))) as Uint8Array);
      expect(names.at(-1)).to.match(new RegExp(`^lamp-17\\.local\\.${index(5)}\\.[0-9a-f]{8}\\.swarm\\.internal$`));
      // It complies with the name constraints of the mesh's certificate, which exclude names of other domains.
      const verified = await run("openssl", ["verify", "-x509_strict", "-CAfile", file("mesh.pem"), file("5.pem")]);
      expect(verified.code, verified.stderr).to.equal(0);
    });
  });

  withTool("pki", "EST by strongSwan", () => {
    /**
     * It does not support name constraints on addresses (docs/other-software/interoperability.md), so an option makes it ignore them.
     */
    async function pki(...args: readonly string[]): Promise<Ran> {
      writeFileSync(file("strongswan.conf"), "libstrongswan {\n  x509 {\n    enforce_critical = no\n  }\n}\n");
      const settings = `STRONGSWAN_CONF=${file("strongswan.conf")}`;
      const url = `https://127.0.0.1:${mesh.validator(1).place.estPort}`;
      return run("env", [settings, "pki", ...args, "--url", url, "--outform", "pem"]);
    }

    it("pki fetches the authorities, enrols with a one-time code, and enrols again with its certificate, also a new key", async () => {
      const roots = ["--cacert", file("root.pem")];
      const fetched = await pki("--estca", ...roots, "--caout", file("strongswan.pem"), "--force");
      expect(fetched.code, fetched.stderr).to.equal(0);
      const csr = ["--in", file("3.csr")];
      const enrolled = await pki("--est", ...roots, ...csr, "--userpass", `${index(3)}:${await code(3)}`);
      expect(enrolled.code, enrolled.stderr).to.equal(0);
      writeFileSync(file("3.pem"), enrolled.stdout);
      const strict = ["verify", "-x509_strict", "-CAfile", file("mesh.pem"), file("3.pem")];
      expect((await run("openssl", strict)).code).to.equal(0);
      repeatRequest(3, "3.again");
      const shown = ["--cert", file("3.pem"), "--key", file("3.key")];
      const renewed = await pki("--est", ...roots, "--in", file("3.again"), ...shown);
      expect(renewed.code, renewed.stderr).to.equal(0);
      writeFileSync(file("3.renewed"), renewed.stdout);
      expect(await serialOf("3.renewed")).not.to.equal(await serialOf("3.pem"));
      makeRequest(13, ["-algorithm", "RSA"]);
      const rekeyed = await pki("--est", ...roots, "--in", file("13.csr"), ...shown);
      expect(rekeyed.code, rekeyed.stderr).to.equal(0);
      writeFileSync(file("13.pem"), rekeyed.stdout);
      await expectKeyOf(13);
    });
  });

  /** Stores the newest revocation list as PEM. */
  async function fetchCrl(): Promise<void> {
    const url = `https://127.0.0.1:${mesh.validator(1).place.port}/crl/mesh.crl`;
    execFileSync("curl", ["-sSf", "--cacert", file("root.pem"), "-o", file("crl.der"), url], { stdio: "pipe" });
    execFileSync("openssl", ["crl", "-inform", "DER", "-in", file("crl.der"), "-out", file("crl.pem")], {
      stdio: "pipe",
    });
  }

  /** Creates a folder like that of `swarmkeep device run`, for the device at `position`. */
  async function serverFolder(
    name: string,
    position: number,
    example: string,
    port: [string, number],
  ): Promise<string> {
    const made = file(name);
    await mkdir(made, { mode: 0o755 });
    await fetchCrl();
    copyFileSync(file(`${position}.pem`), join(made, "tls.crt"));
    copyFileSync(file(`${position}.key`), join(made, "tls.key"));
    copyFileSync(file("mesh.pem"), join(made, "ca.crt"));
    copyFileSync(file("crl.pem"), join(made, "crl.pem"));
    const config = readFileSync(new URL(`../../examples/${example}`, import.meta.url), "utf8");
    writeFileSync(join(made, example), withSnippet(config).replace(port[0], String(port[1])));
    return made;
  }

  function start(command: string, args: readonly string[], cwd: string): ChildProcess {
    // s_server ends when its standard input closes.
    const child = spawn(command, args, { cwd, stdio: ["pipe", "ignore", "ignore"] });
    guarded(child);
    servers.push(child);
    return child;
  }

  withTool("openssl", "OpenSSL", () => {
    it("openssl verifies a device with the mesh certificate and its revocation list in strict mode", async () => {
      await fetchCrl();
      const strict = ["-x509_strict", "-crl_check", "-CAfile", file("mesh.pem"), "-CRLfile", file("crl.pem")];
      const verified = await run("openssl", ["verify", ...strict, file("0.pem")]);
      expect(verified.code, verified.stderr).to.equal(0);
    });

    it("a new list is published with each head, with its number and times, and a delta CRL", async () => {
      const clients = await mesh.clients();
      const client = clients.client(clients.members[0] as CommitteeMember);
      const get = async (path: string): Promise<Uint8Array> =>
        (await client.request({ method: "GET", path, maximumAnswerBytes: MAXIMUM_CRL_LENGTH })).body;
      const numbers = new Set<number>();
      await eventually("two lists in a row are those of their heads", async () => {
        const { head } = decodeSignedDrlHead(await get(CA_PATH.drlHead));
        const { number, thisUpdate, nextUpdate } = decodeCrl(await get(CA_PATH.crl));
        if (number !== head.number) return undefined;
        expect({ thisUpdate, nextUpdate }).to.deep.equal({ thisUpdate: head.issued, nextUpdate: head.expires });
        return numbers.add(number).size > 1 ? true : undefined;
      });
      const delta = await eventually(
        "there is a delta list",
        async () => decodeCrl(await get(CA_PATH.deltaCrl)),
        // Scheduled heads are 10 s apart here, and the seventh is the first one with a delta CRL.
        120,
      );
      expect(delta.base).to.be.below(delta.number);
    });

    it("openssl s_client and s_server establish mutual TLS 1.3 with the certificates of two devices", async () => {
      const [port = 0] = await freePorts(1);
      const mutual = (position: number): string[] => {
        const pair = ["-cert", file(`${position}.pem`), "-key", file(`${position}.key`)];
        return [...pair, "-CAfile", file("mesh.pem"), "-CRL", file("crl.pem"), "-crl_check", "-verify_return_error"];
      };
      start("openssl", ["s_server", "-accept", `127.0.0.1:${port}`, "-Verify", "1", "-tls1_3", ...mutual(0)], folder);
      const client = ["s_client", "-connect", `127.0.0.1:${port}`, "-tls1_3", "-brief", ...mutual(1)];
      await eventually("s_client is accepted", async () => {
        await fetchCrl();
        const { code: ended, stderr } = await run("openssl", client, "Q\n");
        expect(ended, stderr).to.equal(0);
        expect(stderr).to.include("Verification: OK");
        return true;
      });
    });
  });

  withTool("nginx", "nginx", () => {
    it("nginx accepts devices of one scope only, and no client without a certificate", async () => {
      const [port = 0] = await freePorts(1);
      const place = await serverFolder("nginx", 0, "nginx.conf", ["8443", port]);
      start("nginx", ["-p", `${place}/`, "-c", join(place, "nginx.conf"), "-g", "daemon off; user root;"], place);
      const get = (...shown: readonly string[]): Promise<{ status: number; body: string }> =>
        curl(`https://127.0.0.1:${port}/`, "-k", ...shown);
      await eventually("nginx admits a lamp", async () => {
        const { status, body } = await get("--cert", file("1.pem"), "--key", file("1.key"));
        expect(status, body).to.equal(200);
        expect(body).to.include("OU=grp:city/lamps");
        return true;
      });
      expect((await get()).status).to.equal(400);
    });

    it("nginx refuses a device of another scope, and a revoked one once it has the next list", async () => {
      const [port = 0] = await freePorts(1);
      const place = await serverFolder("nginx-others", 0, "nginx.conf", ["8443", port]);
      const config = join(place, "nginx.conf");
      const admit = (scope: string): void =>
        writeFileSync(config, readFileSync(config, "utf8").replaceAll(/grp:city\/[a-z]+/g, scope));
      const user = ["-u", `${index(4)}:${await code(4)}`];
      const enrolled = await curl(est("simpleenroll"), ...post(base64Of(file("4.csr"))), ...user);
      keepCertificate(4, enrolled.body);
      admit("grp:city/pumps");
      const server = start("nginx", ["-p", `${place}/`, "-c", config, "-g", "daemon off; user root;"], place);
      const shown = ["-k", "--cert", file("4.pem"), "--key", file("4.key")];
      const status = async (): Promise<number> => (await curl(`https://127.0.0.1:${port}/`, ...shown)).status;
      const becomes = (wanted: number, what: string, first?: () => Promise<void>): Promise<true> =>
        eventually(what, async () => {
          await first?.();
          return (await status()) === wanted ? true : undefined;
        });
      await becomes(403, "nginx refuses a lamp where pumps are admitted");
      admit(SCOPE);
      server.kill("SIGHUP");
      await becomes(200, "nginx admits the lamp");
      await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, async (sender) =>
        revokeDevices(mesh.ledger, await mesh.clients(), sender, mesh.registrar, {
          indexes: [index(4)],
          reason: REVOCATION_REASON.keyCompromise,
        }),
      );
      await becomes(400, "nginx refuses the revoked lamp", async () => {
        await fetchCrl();
        copyFileSync(file("crl.pem"), join(place, "crl.pem"));
        server.kill("SIGHUP");
      });
    });
  });

  withTool("mosquitto_pub", "mosquitto", () => {
    it("mosquitto accepts messages from a device with its certificate, and from no client without one", async () => {
      const [port = 0] = await freePorts(1);
      const place = await serverFolder("mosquitto", 0, "mosquitto.conf", ["8883", port]);
      prepareBroker(place);
      const [, name] = /^CN=(.*)$/m.exec(new X509Certificate(readFileSync(file("1.pem"))).subject) ?? [];
      const asRoot = process.getuid?.() === 0 ? ["user root"] : [];
      appendFileSync(join(place, "mosquitto.conf"), asRoot.join("\n"));
      start("mosquitto", ["-c", join(place, "mosquitto.conf")], place);
      const publish = (...shown: readonly string[]): Promise<Ran> => {
        const to = [
          "-h",
          "127.0.0.1",
          "-p",
          String(port),
          "--cafile",
          file("mesh.pem"),
          "--insecure",
          "--tls-version",
          "tlsv1.3",
        ];
        return run("mosquitto_pub", [...to, "-t", `devices/${name}/state`, "-m", "on", "-q", "1", ...shown]);
      };
      await eventually("mosquitto takes a lamp's message", async () => {
        const { code: ended, stderr } = await publish("--cert", file("1.pem"), "--key", file("1.key"));
        expect(ended, stderr).to.equal(0);
        return true;
      });
      expect((await publish()).code).not.to.equal(0);
    });
  });
});
