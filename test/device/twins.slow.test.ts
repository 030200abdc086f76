/** A device with the P-256 issuer: its folder through renewals, overlaps and outages, and `DeviceTls`. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { mkdir, readFile, readdir, stat, writeFile } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TLSSocket, connect, createServer } from "node:tls";

import { expect } from "chai";

import { parsePem, pem } from "../../src/base/encoding/pem.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { decodeBundle, encodeBundle } from "../../src/ca/core/bundle.js";
import { generateDeviceKey } from "../../src/ca/client/provisioning/identity.js";
import { type CertifiedIssuer, type IssuerChain, createIssuerChain } from "../../src/issuer/core/chain.js";
import { CHAIN_PATH } from "../../src/ca/core/roots/document-paths.js";
import { TWIN_PATH, encodeTwinAnswer } from "../../src/issuer/core/twin-api.js";
import { decodeCrl } from "../../src/ca/core/x509/x509-crl.js";
import { peerDevice } from "../../src/device/tls/tls-peers.js";
import { DeviceTls, type IssuerName, tlsMaterial } from "../../src/device/tls/tls.js";
import {
  COMBINED_PEM,
  type TlsFolderOptions,
  keepTlsFolder,
  restoreTlsFolder,
  writeTlsFolder,
} from "../../src/device/tls/tls-folder.js";
import { pkcs12Form } from "../../src/device/tls/tls-pkcs12.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { makeRoot, meshId, rootHolder } from "../ca/core/fixtures.js";
import { madeChain, plainKey, withOverlap } from "../issuer/core/made-chain.js";
import { crlTwinOf, twinOf } from "../issuer/core/made-twins.js";
import { run, withTool } from "../tools.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "./device-fixture.js";
import { withFullDisk } from "./full-disk.js";
import { LeapingClock, TestMesh } from "./mesh-fixture.js";
import { TwinMesh } from "./twin-mesh.js";
import { certifyUnder } from "../../src/issuer/core/issuer-certificate.js";

describe("a device with the P-256 issuer", () => {
  let mesh: TestMesh;
  let twins: TwinMesh;
  let device: TestDevice;
  let folder: string;
  let warnings: string[];
  const cleanUp: (() => unknown)[] = [];

  async function enrolled(base = 256): Promise<TestDevice> {
    const secret = { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } as const;
    const made = await makeDevice(mesh, { secret, base });
    await made.agent.close();
    const opened = await openTestDevice(mesh, made.path, twins.transport);
    await opened.agent.adoptBundle(mesh.bundle);
    await opened.agent.enrol();
    return opened;
  }

  beforeEach(async () => {
    const clock = new LeapingClock();
    // Behind the real clock, by which OpenSSL judges, so that tests can advance it.
    clock.milliseconds = Date.now() - 400_000;
    mesh = await TestMesh.create(4, clock);
    twins = new TwinMesh(mesh);
    await twins.publish([1]);
    device = await enrolled();
    folder = join(await scratchFolder(), "out");
    warnings = [];
  });
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
    await device.agent.close();
  });
  after(removeScratchFolders);

  const file = (name: string): string => join(folder, name);
  const text = (name: string): Promise<string> => readFile(file(name), "utf8");
  const leaf = async (): Promise<X509Certificate> => new X509Certificate(await text("tls.crt"));
  const count = async (name: string): Promise<number> => parsePem(await text(name)).length;
  const isPair = async (): Promise<boolean> => (await leaf()).checkPrivateKey(createPrivateKey(await text("tls.key")));
  const firstIssuer = (): CertifiedIssuer => twins.chain?.issuers[0] as CertifiedIssuer;

  /** Writes the folder half a minute later. */
  function write(changes: Partial<TlsFolderOptions> = {}): Promise<string[]> {
    mesh.clock.milliseconds += 30_000;
    const onWarning = ({ code }: { code: string }): number => warnings.push(code);
    return writeTlsFolder({ ...device, folder, intervalSeconds: 30, issuer: "p256", onWarning, ...changes });
  }

  async function restart(): Promise<void> {
    await device.agent.close();
    device = await openTestDevice(mesh, device.path, twins.transport);
  }

  it("renews as soon as the root has certified the keys of a re-key, unlike a device without a twin", async () => {
    const other = await enrolled(512);
    cleanUp.push(() => other.agent.close());
    await write();
    await mesh.rekey();
    const certified = decodeBundle(mesh.bundle);
    const uncertified = encodeBundle({ ...certified, crossCertificates: certified.crossCertificates.slice(0, 1) });
    await device.agent.adoptBundle(uncertified);
    expect(await device.agent.renewalTime()).to.be.above(device.agent.now());
    for (const { agent } of [device, other]) await agent.adoptBundle(mesh.bundle);
    expect(await other.agent.renewIfDue()).to.equal(undefined);
    expect((await device.agent.renewIfDue())?.generation).to.equal(2);
    expect(await device.agent.renewIfDue()).to.equal(undefined);
  });

  it("restores the same files after a start in 1970 without a network", async () => {
    const names = await write();
    const before = await Promise.all(names.map(text));
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    mesh.clock.milliseconds = 0;
    await restart();
    folder = join(await scratchFolder(), "out");
    await restoreTlsFolder({ ...device, folder, intervalSeconds: 30, issuer: "p256" });
    expect(await Promise.all(names.map(text))).to.deep.equal(before);
    expect(await write()).to.deep.equal([]);
  });

  it("restores no expired certificate before it has asked for a new one", async () => {
    await write();
    const end = Date.parse((await leaf()).validTo);
    async function restoredAt(milliseconds: number): Promise<string[]> {
      mesh.clock.milliseconds = milliseconds;
      folder = await scratchFolder();
      await restoreTlsFolder({ ...device, folder, intervalSeconds: 30, issuer: "p256" });
      return readdir(folder);
    }
    expect(await restoredAt(end)).to.include.members(["tls.crt", "crl.pem"]);
    expect(await restoredAt(end + 1_000)).to.deep.equal([]);
  });

  withTool("openssl", "OpenSSL", () => {
    const STRICT = ["verify", "-x509_strict", "-crl_check_all", "-no-CApath", "-no-CAstore"];
    function verify(anchors: string) {
      const own = ["-untrusted", file("tls.crt"), file("tls.crt")];
      return run("openssl", [...STRICT, "-CAfile", file(anchors), "-CRLfile", file("crl.pem"), ...own]);
    }

    it("has files that verify under a replaced P-256 root until its overlap ends", async () => {
      await write();
      const until = Date.parse((await leaf()).validTo) / 1000;
      const chain = (twins.chain = await withOverlap(twins.chain ?? expect.fail(), until, rootHolder.sign));
      await write();
      await writeFile(file("old.pem"), pem("CERTIFICATE", chain.overlap.root.encoded));
      for (const anchors of ["old.pem", "ca.crt", "root.pem"])
        expect(await verify(anchors), anchors).to.include({ code: 0 });
      mesh.clock.milliseconds = 1000 * (until - 20);
      await device.agent.renew();
      await write({ crl: false });
      expect(await text("root.pem")).to.equal(pem("CERTIFICATE", chain.root.encoded));
    });

    it("has files with which OpenSSL checks the whole chain, through the overlap of two issuers", async () => {
      const expectAccepted = async (): Promise<void> => {
        for (const anchors of ["ca.crt", "root.pem"]) expect(await verify(anchors)).to.include({ code: 0 });
      };
      expect(await write()).to.deep.equal(["tls.key", "ca.crt", "tls.crt", "crl.pem", "root.pem"]);
      await expectAccepted();
      await twins.publish([1, 2], 45);
      expect(await write(), "peers get the new issuer's list first").to.deep.equal(["ca.crt", "crl.pem"]);
      expect([await count("ca.crt"), await count("crl.pem")]).to.deep.equal([3, 3]);
      await expectAccepted();
      expect(await write()).to.deep.equal(["tls.crt"]);
      expect((await leaf()).issuer).to.match(/issuer 2$/);
      await expectAccepted();
      await twins.publish([2]);
      expect(await write()).to.deep.equal(["ca.crt", "crl.pem"]);
      await expectAccepted();
      mesh.revoked.add(device.agent.provisioning.index);
      mesh.headNumber++;
      expect(await write()).to.deep.equal(["crl.pem"]);
      expect((await verify("root.pem")).stderr).to.include("certificate revoked");
      expect(warnings).to.deep.equal(["revoked"]);
    });
  });

  it("gets a twin that ends with its issuer, and keeps it across a restart", async () => {
    const [chain, notAfter] = [twins.chain ?? expect.fail(), Math.floor(mesh.clock.milliseconds / 1000) + 200];
    const certificate = await certifyUnder({ ...firstIssuer().certificate, notAfter }, chain.root, plainKey(2).sign);
    twins.chain = await createIssuerChain({ ...chain, issuers: [{ ...firstIssuer(), certificate }] }, rootHolder.sign);
    await write();
    expect(Date.parse((await leaf()).validTo) / 1000).to.equal(notAfter);
    await restart();
    expect([await write(), warnings]).to.deep.equal([[], []]);
  });

  it("requests one twin for each certificate, from one member, also across a restart", async () => {
    await write();
    await restart();
    expect(await write()).to.deep.equal([]);
    await device.agent.renew();
    expect(await write()).to.deep.equal(["tls.crt"]);
    expect(twins.requests.filter((path) => path === TWIN_PATH.twin)).to.have.length(2);
  });

  it("removes root.pem when it returns to Ed25519, but not the user's file of that name", async () => {
    await write();
    await write({ issuer: "ed25519" });
    expect(await readdir(folder)).to.have.members(["tls.key", "ca.crt", "tls.crt", "crl.pem"]);
    await write();
    const own = pem("CERTIFICATE", await makeRoot());
    await writeFile(file("root.pem"), own);
    await write({ issuer: "ed25519" });
    expect(await text("root.pem")).to.equal(own);
    await writeFile(file("ca.crt"), (await text("ca.crt")) + own);
    await write({ issuer: "ed25519" });
    expect(await text("root.pem"), "after a ca.crt of an earlier version with both roots").to.equal(own);
  });

  it("keeps its last twin and lists while no twins are signed, and warns", async () => {
    await write();
    twins.signsTwins = false;
    await device.agent.renew();
    await restart();
    expect(await write()).to.deep.equal([]);
    expect(warnings).to.deep.equal(["no-twin", "no-crl-twin"]);
    twins.signsTwins = true;
    expect(await write()).to.deep.equal(["tls.crt"]);
  });

  it("keeps key and certificate together if a new key has no twin yet, and still renews the anchors", async () => {
    const forms = [COMBINED_PEM];
    // The manifest key is never erased.
    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    await write({ forms });
    twins.signsTwins = false;
    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    await twins.publish([]);
    expect(await write({ forms })).to.deep.equal(["ca.crt", "crl.pem"]);
    expect([await isPair(), await text("ca.crt")]).to.deep.equal([true, await text("root.pem")]);
    await expectFailure(tlsMaterial(device.agent, device.keystore, undefined, { issuer: "p256" }), "no-twin");
    twins.signsTwins = true;
    await twins.publish([2]);
    expect(await write({ forms })).to.deep.equal(["tls.key", "ca.crt", "tls.crt", "crl.pem", "tls.pem"]);
    expect(await isPair()).to.equal(true);
  });

  it("replaces neither key nor certificate if one of them cannot be written", async () => {
    await write();
    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    const before = await text("tls.key");
    await mkdir(file(".tls.crt.next"));
    expect(await write().catch(() => "failed")).to.equal("failed");
    expect([await text("tls.key"), await isPair()]).to.deep.equal([before, true]);
    expect(await readdir(folder)).not.to.include(".tls.key.next");
  });

  it("writes nothing without the issuer or a first twin, and says why", async () => {
    twins.signsTwins = false;
    await expectFailure(write(), "no-twin");
    const other = await enrolled(512);
    cleanUp.push(() => other.agent.close());
    twins.chain = undefined;
    await expectFailure(write(other), "no-p256-issuer");
    await expectFailure(write({ issuer: "rsa" as IssuerName }), "issuer-unknown");
    expect(await stat(folder).catch(() => "absent")).to.equal("absent");
  });

  it("refuses a chain under another root, and the twin of another certificate", async () => {
    const foreign = await madeChain({ meshId, now: Math.floor(mesh.clock.now() / 1000), sequence: 9 });
    twins.lie = (_, path, honest) => (path === CHAIN_PATH.chain ? foreign.chain.encoded : honest);
    expect((await expectFailure(write(), "too-few-validators")).message).to.include("not signed by the mesh's root");
    const earlier = parsePem((await device.agent.tlsFiles())?.certificate ?? "")[0]?.der as Uint8Array;
    await device.agent.renew();
    const other = encodeTwinAnswer({ twin: twinOf(earlier, firstIssuer()), issuer: 1 });
    twins.lie = (_, path, honest) => (path === TWIN_PATH.twin ? other : honest);
    expect((await expectFailure(write(), "no-twin")).message).to.include("another certificate");
    twins.lie = (seat, path, honest) => (path === TWIN_PATH.twin && seat !== 3 ? other : honest);
    await write();
    expect((await leaf()).serialNumber).not.to.equal(new X509Certificate(earlier).serialNumber);
  });

  it("takes no P-256 root from the root key and f members, with or without a stored chain", async () => {
    const now = Math.floor(mesh.clock.now() / 1000);
    const { chain } = await madeChain({ meshId, now, sequence: 9, rootSeed: 66, sign: rootHolder.sign });
    const [own, forged] = [twins.chain as IssuerChain, chain].map(({ root }) => pem("CERTIFICATE", root.encoded));
    for (const liar of [1, 2, 3, 4]) {
      await device.agent.close();
      device = await enrolled(256 * (liar + 1));
      twins.lie = (seat, path, honest) => (path === CHAIN_PATH.chain && seat === liar ? chain.encoded : honest);
      for (const state of ["without", "with"]) {
        await write();
        expect(await text("root.pem"), `seat ${liar} lies to a device ${state} a chain`).to.equal(own);
      }
    }
    twins.chain = chain;
    await write();
    expect(await text("root.pem"), "all members serve it").to.equal(forged);
  });

  for (const [title, withIssuers] of [
    ["an earlier CRL", true],
    ["no issuers", false],
  ] as const) {
    it(`takes no later chain with ${title} from the root key and f members, with or without a stored chain`, async () => {
      const before = twins.chain as IssuerChain;
      const genuine = await twins.publish([2]);
      const fields = withIssuers ? before : { ...genuine, issuers: [] };
      const forged = await createIssuerChain({ ...fields, sequence: 99 }, rootHolder.sign);
      const stored = async () => new Uint8Array(await readFile(join(device.path, "issuer-chain.cbor")));
      // The last round has members that missed the revocation, and took the thief's chain.
      for (const liars of [[1], [2], [3], [4], [1, 2, 3]]) {
        twins.lie = (seat, path, honest) =>
          path === CHAIN_PATH.chain && liars.includes(seat) ? forged.encoded : honest;
        if (liars.length === 1) {
          await device.agent.close();
          device = await enrolled(256 * ((liars[0] as number) + 1));
          await write();
        }
        await write();
        expect(await stored(), `seats ${liars.join()} serve it`).to.deep.equal(genuine.encoded);
      }
    });
  }

  it("takes a revocation after the root key and f members have offered its chain with a far higher number", async () => {
    const forged = await createIssuerChain({ ...(twins.chain as IssuerChain), sequence: 99 }, rootHolder.sign);
    for (const liar of [1, 2, 3, 4]) {
      twins.lie = (seat, path, honest) => (path === CHAIN_PATH.chain && seat === liar ? forged.encoded : honest);
      await write();
    }
    const { rootCrl } = await twins.publish([2]);
    await write();
    expect(await text("crl.pem")).to.include(pem("X509 CRL", rootCrl.encoded));
  });

  it("uses a chain and a list that it cannot store, and accepts no older list afterwards", async () => {
    await write();
    const oldList = crlTwinOf(mesh.crl(), firstIssuer());
    await twins.publish([1, 2], 9_000);
    mesh.revoked.add(3);
    mesh.nextHead();
    await withFullDisk(device.path, async () => {
      await write();
      const newest = await text("crl.pem");
      expect([await count("ca.crt"), [...new Set(warnings)]]).to.deep.equal([3, ["disk-full"]]);
      twins.lie = (_, path, honest) => (path.endsWith("-1.crl") ? oldList : honest);
      await write();
      expect(parsePem(await text("crl.pem"))[0]).to.deep.equal(parsePem(newest)[0]);
    });
  });

  it("lets no member hide a newer chain, and accepts no older chain or list", async () => {
    const [old, oldList] = [twins.chain?.encoded as Uint8Array, crlTwinOf(mesh.crl(), firstIssuer())];
    for (const liar of [1, 2, 3, 4]) {
      const former = twins.chain?.encoded as Uint8Array;
      twins.lie = (seat, path, honest) => (path === CHAIN_PATH.chain && seat === liar ? former : honest);
      await twins.publish(liar % 2 === 1 ? [1] : [1, 2], 9_000);
      mesh.headNumber++;
      await write();
      expect(await count("ca.crt"), `seat ${liar} lies`).to.equal(liar % 2 === 1 ? 2 : 3);
    }
    await restart();
    twins.lie = (_, path, honest) => (path === CHAIN_PATH.chain ? old : path.endsWith("-1.crl") ? oldList : honest);
    expect(await write()).to.deep.equal([]);
    expect(warnings).to.deep.equal(["no-crl-twin"]);
  });

  it("keeps its list when another one of the same head is served, which may lack an entry", async () => {
    mesh.revoked.add(3);
    mesh.nextHead();
    await write();
    const time = mesh.clock.milliseconds;
    const first = await text("crl.pem");
    mesh.revoked.clear();
    mesh.signCrlAgain();
    mesh.crl();
    await restart();
    mesh.clock.milliseconds = time - 30_000;
    await write();
    expect(await text("crl.pem")).to.equal(first);
  });

  it("is told once which stacks refuse an Ed25519 key", async () => {
    await device.agent.renew({ newKey: KEY_TYPE.ed25519 });
    const told: string[] = [];
    for (let i = 0; i < 2; i++) await write({ onWarning: ({ code, message }) => told.push(`${code} ${message}`) });
    expect(told).to.have.length(1);
    expect(told[0]).to.match(/^ed25519-key .*mbed TLS, BearSSL, NSS/);
  });

  it("makes no request and stores no file for the issuer unless it is asked to", async () => {
    expect(await write({ issuer: undefined })).to.deep.equal(["tls.key", "ca.crt", "tls.crt", "crl.pem"]);
    expect(twins.requests).to.deep.equal([]);
    expect((await readdir(device.path)).filter((name) => /issuer|twin/.test(name))).to.deep.equal([]);
  });

  it("follows its fleet's default only if f + 1 members name it, and never an earlier one", async () => {
    const after = async (...named: readonly string[]): Promise<string> => {
      named.forEach((one, i) => twins.named.set(i + 1, one));
      await device.agent.renew();
      return device.agent.defaultIssuer();
    };
    expect(await after("p256 10", "p256 11", "p256 12", "p256 13")).to.equal("ed25519");
    expect(await after("ed25519 99", "p256 20", "p256 20", "p256 20")).to.equal("p256");
    await restart();
    expect(await write({ issuer: undefined })).to.include("root.pem");
    expect(await after(...Array<string>(4).fill("ed25519 19"))).to.equal("p256");
    expect(await after(...Array<string>(4).fill("ed25519 21"))).to.equal("ed25519");
  });

  it("connects by DeviceTls, names its peer, and closes the connection when the peer is revoked", async () => {
    const other = await enrolled(512);
    cleanUp.push(() => other.agent.close());
    const own = await DeviceTls.open({ ...device, issuer: "p256", minVersion: "TLSv1.2" });
    const theirs = await DeviceTls.open({ ...other, issuer: "p256" });
    expect(theirs.names.commonName).to.match(/^513\.\w+\.swarm\.internal$/);
    const server = own
      .watch(own.protect(createServer((socket) => socket.on("error", () => undefined))))
      .listen(0, "127.0.0.1");
    cleanUp.push(() => server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const client = connect({ host: "127.0.0.1", port, ...theirs.clientOptions(device.agent.provisioning.scope) });
    cleanUp.push(() => client.destroy());
    const [[socket]] = (await Promise.all([once(server, "secureConnection"), once(client, "secureConnect")])) as [
      [TLSSocket],
      unknown,
    ];
    client.on("error", () => undefined);
    expect(socket.getPeerX509Certificate()?.issuer).to.match(/P-256 issuer 1$/);
    expect([peerDevice(socket).index, peerDevice(client).index]).to.deep.equal([513, 257]);
    expect(server).to.have.property("minVersion", "TLSv1.2");
    twins.signsTwins = false;
    mesh.revoked.add(513);
    mesh.headNumber++;
    await own.refresh();
    expect(socket.destroyed, "also while no twins are signed").to.equal(true);
  });

  it("refuses in the handshake a peer that only the Ed25519 list shows as revoked", async () => {
    const other = await enrolled(512);
    cleanUp.push(() => other.agent.close());
    const [own, theirs] = [
      await DeviceTls.open({ ...device, issuer: "p256" }),
      await DeviceTls.open({ ...other, issuer: "p256" }),
    ];
    const server = own.protect(createServer((socket) => socket.on("error", () => undefined))).listen(0, "127.0.0.1");
    cleanUp.push(() => server.close());
    await once(server, "listening");
    const outcome = (): Promise<unknown> => {
      const client = theirs.connect(
        { host: "127.0.0.1", port: (server.address() as AddressInfo).port },
        { device: 257 },
      );
      cleanUp.push(() => client.destroy());
      client.on("error", () => undefined);
      return new Promise((resolve) => {
        server.once("secureConnection", () => resolve("accepted"));
        server.once("tlsClientError", ({ code }: NodeJS.ErrnoException) => resolve(code));
      });
    };
    expect(await outcome()).to.equal("accepted");
    twins.signsTwins = false;
    mesh.revoked.add(513);
    mesh.headNumber++;
    await own.refresh();
    expect(await outcome()).to.equal("CERT_REVOKED");
  });

  for (const issuer of ["ed25519", "p256"] as const) {
    it(`checks for a list of ${issuer} before the last one expires, and at its interval afterwards`, async () => {
      const [stop, pauses] = [new AbortController(), [] as number[]];
      const { nextUpdate } = decodeCrl(mesh.crl());
      const left = [800, 100, 3, -1];
      const next = (): void => {
        const seconds = left.shift();
        if (seconds === undefined) stop.abort();
        else mesh.clock.milliseconds = 1000 * (nextUpdate - seconds);
      };
      next();
      const clock = { now: mesh.clock.now, sleep: async (pause: number) => (pauses.push(pause / 1000), next()) };
      await keepTlsFolder({ ...device, folder, issuer, intervalSeconds: 300, clock, random: () => 0.5 }, stop.signal);
      expect(pauses).to.deep.equal([300, 50, 2, 300]);
    });

    describe(`further forms, with the issuer ${issuer}`, () => {
      const PASSWORD = "open sesame 7!";
      const written = (password = PASSWORD) => write({ issuer, forms: [COMBINED_PEM, pkcs12Form(password)] });

      it("are private, and change only with the certificate or the password", async () => {
        expect(await written()).to.include.members(["tls.pem", "tls.p12"]);
        for (const name of ["tls.pem", "tls.p12"]) expect((await stat(file(name))).mode & 0o777).to.equal(0o600);
        expect(await text("tls.pem")).to.equal((await text("tls.crt")) + (await text("tls.key")));
        mesh.headNumber++;
        expect(await written()).to.deep.equal(["crl.pem"]);
        expect(await written("another")).to.deep.equal(["tls.p12"]);
        await device.agent.renew();
        expect(await written("another")).to.deep.equal(["tls.crt", "tls.pem", "tls.p12"]);
      });

      withTool("openssl", "OpenSSL", () => {
        it("OpenSSL reads key, chain and anchor from PKCS#12, with the password only", async () => {
          await written();
          const open = (password: string) =>
            run("openssl", ["pkcs12", "-in", file("tls.p12"), "-noenc", "-passin", "stdin"], `${password}\n`);
          const all = [
            await text("tls.crt"),
            await text(issuer === "p256" ? "root.pem" : "ca.crt"),
            await text("tls.key"),
          ];
          const blocks = (pem: string): Uint8Array[] => parsePem(pem).map(({ der }) => der);
          expect(blocks((await open(PASSWORD)).stdout)).to.deep.equal(blocks(all.join("")));
          expect((await open("wrong")).stderr).to.include("Mac verify error");
        });
      });

      it("follow a change of the alias, and have the current certificate alone on request", async () => {
        const withAlias = (alias: string) =>
          write({
            issuer,
            leaf: true,
            forms: [false, true].map((isLeafOnly) => pkcs12Form(PASSWORD, { alias, isLeafOnly })),
          });
        await withAlias("device");
        expect(await withAlias("user")).to.deep.equal(["tls.p12", "tls.leaf.p12"]);
        await device.agent.renew();
        expect(await withAlias("user")).to.deep.equal(["tls.crt", "tls.leaf.crt", "tls.p12", "tls.leaf.p12"]);
        expect(await text("tls.leaf.crt")).to.equal(pem("CERTIFICATE", (await leaf()).raw));
        expect((await stat(file("tls.leaf.p12"))).mode & 0o777).to.equal(0o600);
      });

      const writeLeaf = () =>
        write({ issuer, leaf: true, forms: [pkcs12Form(PASSWORD, { alias: "user", isLeafOnly: true })] });

      withTool("openssl", "OpenSSL", () => {
        it("give OpenSSL only the key and its certificate in tls.leaf.p12", async () => {
          await writeLeaf();
          const words = ["pkcs12", "-in", file("tls.leaf.p12"), "-noenc", "-passin", "stdin"];
          const { stdout } = await run("openssl", words, `${PASSWORD}\n`);
          const blocks = stdout.match(/^-----BEGIN[^]*?^-----END.*\n/gm);
          expect(blocks).to.deep.equal([await text("tls.leaf.crt"), await text("tls.key")]);
          expect(stdout.match(/friendlyName: .*/g)).to.deep.equal(["friendlyName: user", "friendlyName: user"]);
        });
      });

      withTool("keytool", "Java", () => {
        it("give keytool one entry with the chosen alias and no chain in tls.leaf.p12", async () => {
          await writeLeaf();
          const words = ["-J-XX:TieredStopAtLevel=1", "-J-Duser.language=en", "-list", "-v", "-keystore"];
          const { stdout } = await run("keytool", [...words, file("tls.leaf.p12")], `${PASSWORD}\n`);
          expect(stdout).to.match(
            /contains 1 entry\s+Alias name: user\n.*\n.*PrivateKeyEntry\nCertificate chain length: 1\n/,
          );
        });

        it("keytool finds the key with its chain and a trusted root in PKCS#12", async () => {
          await written();
          const list = [
            "-J-XX:TieredStopAtLevel=1",
            "-J-Duser.language=en",
            "-list",
            "-v",
            "-keystore",
            file("tls.p12"),
          ];
          const { stdout } = await run("keytool", list, `${PASSWORD}\n`, 120);
          expect(stdout).to.match(
            /Alias name: device\n.*\nEntry type: PrivateKeyEntry\nCertificate chain length: [23]/,
          );
          expect(stdout).to.match(/Alias name: root\n.*\nEntry type: trustedCertEntry/);
        });
      });
    });
  }

  it("refuses an alias that is empty, too long, has other characters, or belongs to a trust anchor", async () => {
    for (const alias of ["", "a".repeat(65), "my key", "süß", "user\n", "root", "Root-1"])
      await expectFailure((async () => pkcs12Form("secret", { alias }))(), "bad-pkcs12-alias");
    for (const alias of ["a".repeat(64), "root-ca", "1"]) pkcs12Form("secret", { alias });
  });

  it("refuses a password for PKCS#12 that Java would refuse", async () => {
    await expectFailure((async () => pkcs12Form("süß"))(), "pkcs12-password-not-ascii");
  });
});
