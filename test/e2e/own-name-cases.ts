/** Cases with own names, on a running mesh that has both issuers (docs/other-software/names.md). */
import { X509Certificate, createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Agent } from "node:https";
import { once } from "node:events";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { pem } from "../../src/base/encoding/pem.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { giveCode } from "../../src/fleet/enrolment-code.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { decodeCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { newestCrossCertificate } from "../../src/operator/mesh/certification.js";
import { AcmeUser, type Directory, type Reply, send } from "../acme/node/acme-user.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { run } from "../tools.js";
import { type Fleet, SCOPE, makeFleet, openFrom, untilRead } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import type { NameServer } from "./name-server.js";
import { grantOwnNames } from "./own-names.js";
import { command, succeed } from "./processes.js";
import { PASSPHRASE } from "./waiting.js";

const DOMAIN = "own.test";
const RANGE = "127.41.80.0/24";
const RANGE_6 = "fd00:41::/32";

export interface NamedMesh {
  readonly mesh: ScenarioMesh;
  /** The name servers of its validators. */
  readonly views: readonly NameServer[];
  /** `https://host:port` of a validator's P-256 port, and the path of that root in PEM. */
  readonly p256: { readonly base: string; readonly root: string };
  /** An address in `RANGE` with a free port 80, to which validators connect. */
  readonly address: string;
}

export function ownNameCases(given: () => NamedMesh): void {
  let fleet: Fleet;
  const agents: Agent[] = [];
  const file = (name: string): string => join(given().mesh.folder, `own-${name}`);
  const operator = (): string => `--data=${join(given().mesh.folder, "operator")}`;
  const estBase = (): string => `https://127.0.0.1:${given().mesh.validator(2).place.estPort}`;

  async function userAt(base: string, root: string, position: number, { batch } = fleet): Promise<AcmeUser> {
    const { mesh, views } = given();
    const agent = new Agent({ keepAlive: true, ca: readFileSync(root) });
    agents.push(agent);
    const directory = (await send(agent, "GET", `${base}/acme/directory`)).json as unknown as Directory;
    const publish = (name: string, value: string): void => views.forEach(({ texts }) => texts.set(name, value));
    const user = new AcmeUser({ directory, agent, publish });
    const order = { index: batch.facts.base + position, lifetimeSeconds: 3_600 };
    const created = await user.register(await makeAcmeCredential(mesh.ledger, mesh.registrar, batch, order));
    expect(created.status, created.text).to.equal(201);
    return user;
  }

  /** Returns a request of OpenSSL, DER, and leaves its key in `key`. */
  async function request(subject: string, names: readonly string[], ...key: string[]): Promise<Buffer> {
    const added = names.length === 0 ? [] : ["-addext", `subjectAltName=${names.join()}`];
    const made = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", file("key")];
    const out = ["-subj", subject, ...added, "-outform", "DER", "-out", file("csr")];
    const { code, stderr } = await run("openssl", ["req", "-new", ...(key.length > 0 ? key : made), ...out]);
    expect(code, stderr).to.equal(0);
    return readFileSync(file("csr"));
  }

  async function expectValid(chain: string, root: string, ...checks: string[]): Promise<void> {
    writeFileSync(file("chain"), chain);
    const trust = ["-CAfile", root, "-untrusted", file("chain")];
    const { stdout, stderr } = await run("openssl", ["verify", "-x509_strict", ...checks, ...trust, file("chain")]);
    expect(stdout, stderr).to.include(": OK");
  }

  async function chainOf(user: AcmeUser, order: Reply, csr: Buffer): Promise<string> {
    const ready = await user.settled(order.location);
    expect(ready.json.status, ready.text).to.equal("ready");
    const finalized = await user.post(order.json.finalize, { csr: csr.toString("base64url") });
    expect(finalized.status, finalized.text).to.equal(200);
    const { status, text } = await user.post((await user.settled(order.location)).json.certificate);
    expect(status, text).to.equal(200);
    return text;
  }

  before(async () => {
    const { mesh } = given();
    writeFileSync(file("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 4 }]);
    await grantOwnNames(mesh, DOMAIN, RANGE_6, RANGE);
  });
  after(() => agents.forEach((agent) => agent.destroy()));

  it("ACME certifies 100 names with a wildcard and an address, under the P-256 root of a running mesh", async () => {
    const { p256, address } = given();
    const user = await userAt(p256.base, p256.root, 0);
    const hosts = Array.from({ length: 98 }, (_, i) => `${`host-${i}-`.padEnd(63, "x")}.zone.${DOMAIN}`);
    const dns = [`*.${DOMAIN}`, ...hosts];
    const identifiers = [{ type: "ip", value: address }, ...dns.map((value) => ({ type: "dns", value }))];
    const order = await user.order([], { identifiers });
    expect(order.status, order.text).to.equal(201);
    const [wildcard = "", ip = "", ...others] = order.json.authorizations;
    const ofWildcard = (await user.post(wildcard)).json;
    expect(ofWildcard).to.deep.include({ wildcard: true, identifier: { type: "dns", value: DOMAIN } });
    expect(ofWildcard.challenges.map(({ type }) => type)).to.deep.equal(["dns-01"]);
    const [http, ...rest] = (await user.post(ip)).json.challenges;
    expect([http?.type, ...rest.map(({ type }) => type)]).to.deep.equal(["http-01", "tls-alpn-01"]);
    const thumbprint = createHash("sha256").update(user.key).digest("base64url");
    const server = createServer((_, response) => response.end(`${http?.token}.${thumbprint}`)).listen(80, address);
    try {
      await once(server, "listening");
      await user.post(http?.url ?? "", {});
      for (const url of [wildcard, ...others]) await user.post(await user.prepare(url), {});
      const csr = await request("/", [`IP:${address}`, ...dns.map((name) => `DNS:${name}`)]);
      const chain = await chainOf(user, order, csr);
      expect(new X509Certificate(chain).subjectAltName?.split(", ")).to.have.length(100);
      await expectValid(chain, p256.root, "-verify_hostname", `any.${DOMAIN}`, "-verify_ip", address);
      const certificate = new X509Certificate(chain).raw.toString("base64url");
      const revoked = await user.post(user.server.directory.revokeCert, { certificate });
      expect(revoked.status, revoked.text).to.equal(200);
    } finally {
      server.close();
    }
  });

  it("ACME certifies a name that is only the request's common name, and says who can permit another", async () => {
    const user = await userAt(estBase(), file("root.pem"), 3);
    const order = await user.ready([`www.${DOMAIN}`]);
    const other = await request(`/CN=other.${DOMAIN}`, [`DNS:www.${DOMAIN}`]);
    expect((await user.post(order.json.finalize, { csr: other.toString("base64url") })).outcome).to.equal("400 badCSR");
    const again = await user.ready([`www.${DOMAIN}`]);
    const chain = await chainOf(user, again, await request(`/CN=WWW.${DOMAIN}`, []));
    await expectValid(chain, file("root.pem"), "-verify_hostname", `www.${DOMAIN}`);
    const { outcome, text } = await user.order(["www.elsewhere.test"]);
    expect(outcome).to.match(/rejectedIdentifier/);
    expect(text).to.match(/www\.elsewhere\.test.*the root CA permits.*own\.test.*founder.*mesh names permit/);
  });

  it("no grant gives a part of these names to another registrar, and certifying again keeps them", async () => {
    const registrar = `--registrar=${Wallet.createRandom().address}`;
    const grant = ["mesh", "grant", operator(), registrar, `--out=${file("grant")}`, "--domain=Shop.Own.Test."];
    expect((await command(grant).ended).stderr).to.include(`gives ${DOMAIN} to another registrar`);
    await succeed(["mesh", "certify", "--again", "--yes", operator()]);
    const shown = JSON.parse(await succeed(["mesh", "names", "show", "--json", operator()]));
    expect(shown.permitted).to.include.members([DOMAIN, RANGE]);
    expect(shown.grants.at(-1)).to.include({ space: RANGE, registrar: given().mesh.registrar.address });
  });

  it("devices get names by their registrar's patterns, and by EST their registered serial number", async () => {
    const { mesh } = given();
    const { base, registered } = fleet.batch.facts;
    const folder = await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF);
    await writeAccountKeystore(folder.folder.file("account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await folder.close();
    const ofFleet = [`--data=${file("registrar")}`, String(registered?.fleetId)];
    await succeed(["fleet", "host-names", ...ofFleet, "--pattern", `lamp-{index}.${DOMAIN}`, `{serial}.sn.${DOMAIN}`]);
    writeFileSync(file("serials"), `index,serial\n${base + 2},SN:00A7\n`);
    await succeed(["fleet", "serials", ...ofFleet, file("serials")]);

    const device = await openFrom(fleet, 1);
    await device.agent.enrol().finally(() => device.agent.close());
    const own = new X509Certificate(readFileSync(join(device.path, "certificate.pem")));
    expect(own.checkHost(`lamp-${base + 1}.${DOMAIN}`)).to.not.equal(undefined);

    const wrong = await request("/CN=lamp/serialNumber=SN:00A8", []);
    const key = decodeCertificateRequest(wrong).key;
    const order = { index: base + 2, key, lifetimeSeconds: 600 };
    const { code } = await giveCode(mesh.ledger, await mesh.clients(), mesh.registrar, fleet.batch, order);
    async function est(path: string, csr: Buffer, ...proof: string[]): Promise<string> {
      const body = ["-H", "content-type: application/pkcs10", "--data-binary", csr.toString("base64")];
      const url = `${estBase()}/.well-known/est/${path}`;
      return (await run("curl", ["-sS", "--cacert", file("root.pem"), ...proof, ...body, url])).stdout;
    }
    const user = ["-u", `${base + 2}:${code}`];
    expect(await est("simpleenroll", wrong, ...user)).to.match(/SN:00A8.*SN:00A7[^]*fleet serials/);
    const right = await request("/CN=lamp/serialNumber=SN:00A7", [`DNS:sn-00a7.sn.${DOMAIN}`], "-key", file("key"));
    const leafIn = (body: string): string => {
      expect(body).not.to.include("code:");
      return pem("CERTIFICATE", decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")))[0] as Uint8Array);
    };
    writeFileSync(file("device.pem"), leafIn(await est("simpleenroll", right, ...user)));
    const shown = ["--cert", file("device.pem"), "--key", file("key")];
    const renewed = leafIn(await est("simplereenroll", await request("/CN=lamp", [], "-key", file("key")), ...shown));
    expect(new X509Certificate(renewed).subject).to.include("serialNumber=SN:00A7");
    const cross = pem("CERTIFICATE", (await newestCrossCertificate(mesh.ledger))?.encoded as Uint8Array);
    for (const name of [`sn-00a7.sn.${DOMAIN}`, `lamp-${base + 2}.${DOMAIN}`]) {
      await expectValid(renewed + cross, file("root.pem"), "-verify_hostname", name);
    }
  });

  describe("from an inventory", () => {
    let later: Fleet;
    const rows = (host: string, address: string): string[] => [
      `L-0,agent-${host}.${DOMAIN},${address}`,
      `L-1,est-${host}.${DOMAIN},${address.replace(/.$/, "9")}`,
      `L-2,acme.${DOMAIN},${given().address}`,
    ];
    function list(...lines: string[]): string {
      writeFileSync(file("list.csv"), ["Serial number,FQDN,IP", ...lines].join("\n"));
      return file("list.csv");
    }
    async function byRegistrar<T>(...words: string[]): Promise<T> {
      const line = [`--data=${file("lists")}`, "--json", "fleet", ...words];
      const { code, stdout, stderr } = await swarmkeepInProcess(line, { SWARMKEEP_PASSPHRASE: PASSPHRASE });
      expect(code, stderr).to.equal(0);
      return JSON.parse(stdout) as T;
    }
    const change = (host: string, address: string) =>
      byRegistrar("inventory", "later", list(...rows(host, address)), "--replace");
    const checksOf = (host: string, address: string) => [
      "-verify_hostname",
      `${host}.${DOMAIN}`,
      "-verify_ip",
      address,
    ];

    before("the settings are chosen before the batch is appended", async () => {
      const { mesh } = given();
      const folder = await createRegistrarFolder(file("lists"), PASSPHRASE, mesh.mesh, LIGHT_KDF);
      await writeAccountKeystore(folder.folder.file("account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
      await folder.close();
      const provision = (name: string, path: string) =>
        byRegistrar(
          "provision",
          name,
          `--inventory=${path}`,
          "--join=identity-key",
          `--scope=${SCOPE}`,
          "--lifetime=1h",
        );
      await provision("first", list(`F-0,first.${DOMAIN},127.41.80.100`));
      const { fleet: fleetId } = await byRegistrar<{ fleet: number }>(
        "register",
        "first",
        "--quota=8",
        "--allow-csr",
        "--allow-overlap",
        "--new-fleet",
      );
      await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
      const columns = ["--name-column=fqdn", "--address-column=IP"];
      await byRegistrar("host-names", String(fleetId), ...columns, "--pattern", `{serial}.sn.${DOMAIN}`);
      await provision("later", list(...rows("a", "127.41.80.101")));
      await byRegistrar("append", "later", `--fleet=${fleetId}`);
      await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
      const batch = await openBatchFolder(join(file("lists"), "batches", "later"));
      later = { mesh, batch, fleetId, receipt: undefined, keysGiven: 0 };
    });

    it("gives an agent and an EST client their names and addresses under both roots, also after a change", async () => {
      const { mesh, p256 } = given();
      const { agent, path } = await openFrom(later, 0);
      async function expectOfAgent(host: string, address: string): Promise<void> {
        const chain = readFileSync(join(path, "chain.pem"), "utf8");
        await expectValid(chain, file("root.pem"), ...checksOf(host, address));
        await expectValid(chain, file("root.pem"), "-verify_hostname", `l-0.sn.${DOMAIN}`);
        const twin = await (await agent.twins()).files(new X509Certificate(chain).raw, { crl: false });
        await expectValid(twin.chain, p256.root, ...checksOf(host, address));
      }
      const issuers = [
        { base: estBase(), root: file("root.pem") },
        { base: p256.base, root: p256.root },
      ];
      /** Requests a certificate for the key in `key` at both ports, and keeps the first. */
      async function expectOfEst(operation: string, csr: Buffer, proofs: () => string[], ...checks: string[]) {
        const chains: string[] = [];
        for (const { base, root } of issuers) {
          const get = async (name: string, ...more: string[]): Promise<string> => {
            const { stdout } = await run("curl", ["-sS", "--cacert", root, ...more, `${base}/.well-known/est/${name}`]);
            expect(stdout).not.to.include("code:");
            const all = decodeCertsOnly(new Uint8Array(Buffer.from(stdout, "base64")));
            return all
              .map((one) => new X509Certificate(one))
              .filter(({ subject, issuer }) => subject !== issuer)
              .join("");
          };
          const body = ["-H", "content-type: application/pkcs10", "--data-binary", csr.toString("base64")];
          chains.push(await get(chains.length === 0 ? operation : "simplereenroll", ...body, ...proofs()));
          await expectValid(chains.at(-1) + (await get("cacerts")), root, ...checks);
          if (operation === "simpleenroll") writeFileSync(file("listed.pem"), chains[0] as string);
        }
        return new X509Certificate(chains[0] as string);
      }
      try {
        await agent.enrol();
        await expectOfAgent("agent-a", "127.41.80.101");
        const csr = await request("/CN=x", [`DNS:est-a.${DOMAIN}`, "IP:127.41.80.109"]);
        const order = {
          index: later.batch.facts.base + 1,
          key: decodeCertificateRequest(csr).key,
          lifetimeSeconds: 600,
        };
        const { code } = await giveCode(mesh.ledger, await mesh.clients(), mesh.registrar, later.batch, order);
        const shown = ["--cert", file("listed.pem"), "--key", file("key")];
        const proofs = [["-u", `${order.index}:${code}`], shown];
        await expectOfEst("simpleenroll", csr, () => proofs.shift() ?? shown, ...checksOf("est-a", "127.41.80.109"));

        await change("b", "FD00:41:0::1");
        await agent.renew();
        await expectOfAgent("agent-b", "fd00:41::1");
        // The request still has the previous name and address.
        const renewed = await expectOfEst("simplereenroll", csr, () => shown, ...checksOf("est-b", "fd00:41::9"));
        expect(renewed.subjectAltName).not.to.match(/est-a|127\.41/);
        expect(renewed.subject).to.include("serialNumber=L-1");
      } finally {
        await agent.close();
      }
    });

    it("lets a device order its name and address by ACME under both roots, but not those of another", async () => {
      const { p256, address } = given();
      const identifiers = [
        { type: "ip", value: address },
        { type: "dns", value: `acme.${DOMAIN}` },
      ];
      for (const { base, root } of [{ base: estBase(), root: file("root.pem") }, p256]) {
        const user = await userAt(base, root, 2, later);
        expect((await user.order([`first.${DOMAIN}`])).text).to.match(
          /rejectedIdentifier.*inventory gives it to device/s,
        );
        const order = await user.order([], { identifiers });
        const [ip = "", name = ""] = order.json.authorizations;
        const [http] = (await user.post(ip)).json.challenges;
        const thumbprint = createHash("sha256").update(user.key).digest("base64url");
        const server = createServer((_, response) => response.end(`${http?.token}.${thumbprint}`)).listen(80, address);
        try {
          await once(server, "listening");
          await user.post(http?.url ?? "", {});
          await user.post(await user.prepare(name), {});
          const chain = await chainOf(user, order, await request("/", [`IP:${address}`, `DNS:acme.${DOMAIN}`]));
          await expectValid(chain, root, ...checksOf("acme", address));
        } finally {
          server.close();
        }
      }
    });
  });
}
