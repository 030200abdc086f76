/** A device presents the chain to the company's root, and never trusts that root. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type Server, type TlsOptions, connect, createServer } from "node:tls";

import { expect } from "chai";

import { verifyCrossCertificate, verifyDeviceCertificate } from "../../src/api/verify.js";
import { parsePem } from "../../src/base/encoding/pem.js";
import { decodeX509Certificate, keyIdentifier } from "../../src/base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../src/base/encoding/x509/x509-root.js";
import { decodeError, encodeError } from "../../src/base/net/error-body.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { when } from "../../src/base/statements/time.js";
import { rootsPem } from "../../src/ca/client/roots/device-roots.js";
import { decodeBundle, encodeBundle } from "../../src/ca/core/bundle.js";
import { COMPANY_PATH, type CompanyChain } from "../../src/ca/core/company/company-chain.js";
import { COMPANY_HEADER } from "../../src/ca/core/roots/root-history.js";
import { signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { companyExpiry } from "../../src/commands/doctor/swarm-checks.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import { DeviceTls, type IssuerName } from "../../src/device/tls/tls.js";
import { companyRenewalTime } from "../../src/device/certificates/company-chain.js";
import { restoreTlsFolder, writeTlsFolder } from "../../src/device/tls/tls-folder.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type CompanyTerms, companyHolder, madeCompanyChain } from "../ca/core/company/made-company.js";
import { ed25519Holder, NOW, meshId, facts, rootHolder } from "../ca/core/fixtures.js";
import { step, testRoot } from "../ca/core/roots/root-world.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";
import { type TestDevice, makeDevice, openTestDevice } from "./device-fixture.js";
import { LeapingClock, TestMesh, refused } from "./mesh-fixture.js";
import { TwinMesh } from "./twin-mesh.js";

describe("a device of a mesh under a company's root", () => {
  let mesh: TestMesh;
  let twins: TwinMesh;
  let device: TestDevice;
  let folder: string;
  /** Each member's version; a member without one lacks the route. */
  let held: (CompanyChain | undefined)[];
  let requests: number;
  const cleanUp: (() => unknown)[] = [];

  const transport: Transport = (endpoint, ...rest) => {
    const client = twins.transport(endpoint, ...rest);
    return {
      close: () => client.close(),
      async request(request) {
        const own = held[mesh.validators.findIndex((one) => one.endpoint === endpoint)];
        if (request.path === COMPANY_PATH.chain) {
          requests++;
          if (own === undefined) throw decodeError(404, undefined, encodeError(refused("not-found", "no such route")));
          return { status: 200, body: own.encoded, channelBinding: new Uint8Array(32), serverKey: undefined };
        }
        const answer = await client.request(request);
        const highest = Math.max(...held.map((one) => one?.sequence ?? 0));
        return { ...answer, headers: { ...answer.headers, ...(highest > 0 && { [COMPANY_HEADER]: String(highest) }) } };
      },
    };
  };
  const now = (): number => Math.floor(mesh.clock.now() / 1000);
  const text = (name: string, place = folder): Promise<string> => readFile(join(place, name), "utf8");
  const companyRoot = ({ path }: CompanyChain): string => rootsPem([path[1]?.encoded as Uint8Array]);
  const firstRoot = () => decodeX509Certificate(decodeBundle(mesh.bundle).root, "root");
  const version = (terms: Partial<CompanyTerms> = {}): Promise<CompanyChain> =>
    madeCompanyChain({ now: now(), roots: [firstRoot(), twins.chain?.root ?? expect.fail()], ...terms });
  const publish = (chain: CompanyChain): CompanyChain => (held.fill(chain), chain);
  const above = ({ links, path }: CompanyChain, link = 0): string =>
    rootsPem([links[link], path[0]].map((one) => one?.encoded as Uint8Array));

  /** Writes the folder 61 s later, and returns what follows the issuer in tls.crt. */
  async function write(issuer: IssuerName = "ed25519"): Promise<string> {
    mesh.clock.milliseconds += 61_000;
    await writeTlsFolder({ ...device, folder, intervalSeconds: 30, issuer });
    return rootsPem(
      parsePem(await text("tls.crt"))
        .slice(2)
        .map(({ der }) => der),
    );
  }

  async function listen(server: Server): Promise<number> {
    cleanUp.push(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Returns OpenSSL's verdict on a server with these credentials. */
  async function verdict(credentials: TlsOptions, ca: string): Promise<string> {
    const port = await listen(createServer(credentials, (socket) => socket.on("error", () => undefined).end()));
    const socket = connect({ port, host: "127.0.0.1", ca, checkServerIdentity: () => undefined });
    return once(socket, "secureConnect")
      .then(
        () => "accepted",
        (error: { code: string }) => error.code,
      )
      .finally(() => socket.destroy());
  }

  /** @param time by default behind the real clock, by which OpenSSL judges, so that tests can advance it */
  async function start(time = Date.now() - 400_000): Promise<void> {
    const clock = new LeapingClock();
    clock.milliseconds = time;
    mesh = await TestMesh.create(4, clock);
    twins = new TwinMesh(mesh);
    await twins.publish([1]);
    [held, requests, folder] = [Array.from({ length: 4 }), 0, await scratchFolder()];
    const made = await makeDevice(mesh);
    await made.agent.close();
    device = await openTestDevice(mesh, made.path, transport);
    await device.agent.adoptBundle(mesh.bundle);
  }

  afterEach(async () => {
    for (const undo of cleanUp.splice(0).reverse()) await undo();
    await device.agent.close();
  });
  after(removeScratchFolders);

  it("presents the chain under both issuers without a renewal, and keeps its trust anchors", async () => {
    await start();
    await device.agent.enrol();
    const before = new Map<string, string>();
    for (const issuer of ["ed25519", "p256"] as const)
      before.set(issuer, (await write(issuer)) + (await text("ca.crt")));
    expect(requests, "without a company").to.equal(0);
    const chain = publish(await version());
    for (const [link, issuer] of (["p256", "ed25519"] as const).entries()) {
      expect(await write(issuer)).to.equal(above(chain, 1 - link));
      expect(await text("ca.crt")).to.equal(before.get(issuer));
      const own = { key: await text("tls.key"), cert: await text("tls.crt") };
      for (const ca of [companyRoot(chain), await text("ca.crt")]) expect(await verdict(own, ca)).to.equal("accepted");
      const underFirstRoot = await verdict(own, rootsPem([firstRoot().encoded]));
      expect(underFirstRoot === "accepted", `${issuer} under the first root`).to.equal(issuer === "ed25519");
    }
    expect(requests, "of f + 1 members, once").to.equal(2);
  });

  it("has the chain at its enrolment, after a renewal, offline, and after its copy was damaged", async () => {
    await start();
    const chain = publish(await version());
    await device.agent.enrol();
    expect(await text("chain.pem", device.path)).to.contain(above(chain));
    await device.agent.renew();
    await restoreTlsFolder({ ...device, folder, crl: false, intervalSeconds: 30 });
    expect(await text("tls.crt")).to.contain(above(chain));
    await writeFile(join(device.path, "company-chain.cbor"), "damaged");
    expect(await write()).to.equal(above(chain));
  });

  it("renews once, within 16 hours of fetching a chain that extends its files or follows a missed one", async () => {
    await start(1000 * NOW);
    const first = { now: now(), lifetime: 900 };
    publish(await version(first));
    mesh.maximumLifetime = 5 * 86_400;
    const { notBefore } = await device.agent.enrol({ lifetimeSeconds: mesh.maximumLifetime });
    const hoursAfter = async (terms: Partial<CompanyTerms>, begin = notBefore): Promise<number> => {
      publish(await version(terms));
      await write();
      return ((await companyRenewalTime(device.store, begin, 0)) - now()) / 3_600;
    };
    expect(await hoursAfter({ ...first, sequence: 2 }), "the same end").to.equal(Infinity);
    expect(await hoursAfter({ sequence: 3, now: now() - 3 * 86_400 }), "published late").to.equal(16);
    expect((await device.agent.renewalTime()) - now()).to.be.within(13 * 3_600, 16 * 3_600);
    expect(await hoursAfter({ sequence: 4 }, now() + 1), "the certificate ends first").to.equal(Infinity);
    expect(await hoursAfter({ sequence: 6 }), "a missed version").to.equal(16);
    await writeFile(join(device.path, "company-change.txt"), "damaged");
    expect(await companyRenewalTime(device.store, notBefore, 0)).to.equal(Infinity);
  });

  it("shows the end of its stored chain in `device show` and `doctor`", async () => {
    await start(1000 * NOW);
    const end = when(publish(await version({ lifetime: 900 })).time + 900);
    await device.agent.enrol();
    const shown = async (): Promise<string> =>
      (await swarmkeepInProcess(["device", "show", "--offline", "--data", device.path])).stdout;
    publish(await version({ sequence: 2 }));
    expect(await shown()).to.match(new RegExp(`^chainNotAfter +${end}$`, "m"));
    const findings = await companyExpiry(device.path, meshId, mesh.bundle);
    expect(JSON.stringify(findings)).to.contain(end);
    await write();
    expect(await shown())
      .to.contain("notAfter")
      .and.not.to.contain("chainNotAfter");
    await writeFile(join(device.path, "chain.pem"), rootsPem([Uint8Array.of(1)]));
    expect(await shown()).to.contain("notAfter");
  });

  it("follows a renewal and a removal, also among members without a chain, and takes no replayed or forged chain", async () => {
    await start();
    const first = publish(await version());
    await device.agent.enrol();
    const second = await version({ sequence: 2 });
    held = [undefined, undefined, second, second];
    expect(await write()).to.equal(above(second));
    const forged = await version({ sequence: 9, holder: companyHolder });
    held = [first, first, first, forged];
    expect(await write()).to.equal(above(second));
    publish(await version({ sequence: 3, roots: [] }));
    expect(await write()).to.equal("");
    held = [second, second, second, forged];
    expect(await write()).to.equal("");
  });

  it("drops the chain at its end, and at once when the certified root key is replaced as stolen", async () => {
    await start(1000 * NOW);
    publish(await version({ lifetime: 100 }));
    await device.agent.enrol();
    expect([await write(), await write()].map((one) => one === "")).to.deep.equal([false, true]);
    const chain = publish(await version({ sequence: 2 }));
    expect(await write()).to.equal(above(chain));
    const next = await testRoot("second", 20);
    await mesh.changeRoot(step(rootHolder, next), next);
    await device.agent.adoptBundle(mesh.bundle);
    publish(await version({ sequence: 3, roots: [decodeX509Certificate(next.certificate, "root")] }));
    expect(await write()).to.equal("");
  });

  it("trusts no peer, cross-certificate or bundle that the company's CA has signed", async () => {
    await start();
    const chain = publish(await version());
    await device.agent.enrol();
    await write();
    const [thief, root] = [ed25519Holder("company's issuer"), chain.path[1]?.encoded as Uint8Array];
    const forgedFacts = { ...facts, keys: { ...mesh.trust.keys, ed25519: thief.key.bytes } };
    const terms = { ...decodeX509Certificate(root, "root"), root, facts: forgedFacts, sign: companyHolder.sign };
    const cross = await createCrossCertificate(terms);
    const fields = decodeDeviceCertificate(new X509Certificate(await text("tls.crt")).raw);
    const tbs = deviceCertificateToSign(fields, [], { ...fields.authority, keyId: keyIdentifier(thief.key) });
    const leaf = signedBySwarm(tbs, await thief.sign(tbs));
    const forged = { key: await text("tls.key"), cert: rootsPem([leaf, cross]) };
    expect(await verdict(forged, companyRoot(chain)), "for the company's own software").to.equal("accepted");

    for (const issuer of ["ed25519", "p256"] as const) {
      await write(issuer);
      expect(await verdict(forged, await text("ca.crt"))).not.to.equal("accepted");
      const tls = await DeviceTls.open({ ...device, issuer });
      const server = tls.protect(createServer((socket) => socket.on("error", () => undefined).end("accepted")));
      const refusal = once(server, "tlsClientError").catch(() => undefined);
      const client = connect({ ...forged, port: await listen(server), host: "127.0.0.1", rejectUnauthorized: false });
      const received = once(
        client.on("error", () => undefined),
        "data",
      ).then(String, () => "refused");
      expect(await Promise.race([received, refusal.then(() => "refused")])).to.equal("refused");
      client.destroy();
    }
    expect(await verdict(forged, await text("root.pem", device.path))).not.to.equal("accepted");
    expect(
      await codeOf(() => verifyDeviceCertificate(leaf, { ...mesh.trust, meshId }, now(), nativeSignatures)),
    ).to.equal("bad-signature");
    expect(await codeOf(() => verifyCrossCertificate(cross, firstRoot(), nativeSignatures))).to.equal("bad-signature");
    const bundles = [{ crossCertificates: [cross] }, { root, crossCertificates: [cross] }].map((parts) =>
      codeOf(device.agent.adoptBundle(encodeBundle({ ...decodeBundle(mesh.bundle), ...parts }))),
    );
    expect(await Promise.all(bundles)).to.deep.equal(["bad-signature", "wrong-mesh"]);
  });
});
