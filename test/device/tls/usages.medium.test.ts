/** Devices whose fleet's profile lacks a role of TLS: towards each other, and in their files. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type ConnectionOptions, type Server, type TLSSocket, connect, createServer } from "node:tls";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../../src/ca/client/provisioning/identity.js";
import { type DeviceProfile, PROFILES } from "../../../src/ca/core/profiles/profile.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { runOnce } from "../../../src/device/run-once.js";
import { pkcs12Form } from "../../../src/device/tls/tls-pkcs12.js";
import { DeviceTls, type IssuerName, tlsMaterial } from "../../../src/device/tls/tls.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { LARGEST, NARROW } from "../../ca/core/x509/made-profiles.js";
import { codeOfCall } from "../../errors.js";
import { type TestDevice, makeDevice, openTestDevice } from "../device-fixture.js";
import { plainOptions } from "../plain-tls.js";
import { type TlsMesh, startTlsMesh } from "../tls-mesh.js";
import { TwinMesh } from "../twin-mesh.js";

const SCOPE = "geo:u33";
const REFUSED = "INVALID_PURPOSE";
const SPACES = ["URI=urn:example:*", ...["nonRepudiation", ...LARGEST.extendedKeyUsages].map((one) => `usage=${one}`)];

describe("the usages of a device's certificate", () => {
  let tls: TlsMesh;
  let twins: TwinMesh;
  let [peer, subject] = [] as unknown as [TestDevice, TestDevice];
  const cleanUp: (() => unknown)[] = [];

  async function enrolled(base: number): Promise<TestDevice> {
    const secret = { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } as const;
    const made = await makeDevice(tls.mesh, { secret, base });
    await made.agent.close();
    const device = await openTestDevice(tls.mesh, made.path, twins.transport);
    cleanUp.push(() => device.agent.close());
    await device.agent.adoptBundle(tls.mesh.bundle);
    await device.agent.enrol();
    return device;
  }

  async function renewUnder(profile: DeviceProfile): Promise<void> {
    const grants = SPACES.map((space, grantId) => ({ grantId, registrar: "first", space, expiry: 2 ** 40 }));
    const rights = () => ({ registrar: "first", grants, permitted: [], hosts: [] });
    const inputs = { profile, cells: new Map(), rights };
    tls.mesh.namingOf = () => ({ patterns: [], serialNumber: undefined, profile: inputs, rights });
    await subject.agent.renew();
  }

  beforeEach(async () => {
    tls = await startTlsMesh(4, (mesh) => (twins = new TwinMesh(mesh)).routes());
    await twins.publish([1]);
    [peer, subject] = [await enrolled(256), await enrolled(512)];
  });
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
    await tls.close();
  });
  after(removeScratchFolders);

  /** The options of a program that has the subject's files, and checks nothing. */
  async function shown(issuer: IssuerName = "ed25519") {
    const { key, chain } = await tlsMaterial(subject.agent, subject.keystore, undefined, { issuer });
    return { key: key.export({ format: "pem", type: "pkcs8" }), cert: chain, rejectUnauthorized: false };
  }

  async function listen(server: Server): Promise<ConnectionOptions> {
    server.on("secureConnection", (socket) => socket.on("error", () => undefined).end("served"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanUp.push(() => server.close());
    return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  }

  /** Returns the server's data, or the code with which the client has refused the server. */
  const received = (socket: TLSSocket): Promise<string> =>
    socket.toArray().then(
      (chunks) => chunks.join(""),
      ({ code }: { code: string }) => code,
    );

  /** Returns the server's verdict on a client, and the session that the client can offer again. */
  async function verdict(server: Server, options: ConnectionOptions) {
    const judged = new Promise<unknown>((resolve) => {
      server.once("secureConnection", () => resolve("served"));
      server.once("tlsClientError", (error: NodeJS.ErrnoException, own) =>
        resolve(own.authorizationError ?? error.code),
      );
    });
    let [session, isResumed] = [undefined as Buffer | undefined, false];
    const socket = connect(options).on("session", (next: Buffer) => (session = next));
    await received(socket.once("secureConnect", () => (isResumed = socket.isSessionReused())));
    return { code: await judged, session, isResumed };
  }

  /** Returns the outcomes of the peer's three kinds of client. */
  async function asServer(own: DeviceTls, options: Awaited<ReturnType<typeof shown>>): Promise<string[]> {
    const address = await listen(createServer(options));
    const plain = [own.clientOptions(SCOPE), own.reconnectOptions(SCOPE)].map((one) => connect({ ...address, ...one }));
    return [...new Set(await Promise.all([own.connect(address, SCOPE), ...plain].map(received)))];
  }

  for (const [name, profile] of Object.entries(NARROW)) {
    it(`decide the roles in which DeviceTls accepts a peer of both issuers, with the profile "${name}"`, async () => {
      await renewUnder(profile);
      const expected = (role: string): string => (role === name ? "served" : REFUSED);
      for (const issuer of ["ed25519", "p256"] as const) {
        const [own, options] = [await DeviceTls.open({ ...peer, issuer }), await shown(issuer)];
        for (const server of [own.protect(createServer()), createServer(await plainOptions(peer, issuer))]) {
          const { code } = await verdict(server, { ...options, ...(await listen(server)) });
          expect(code, issuer).to.equal(expected("client"));
        }
        expect(await asServer(own, options), issuer).to.deep.equal([expected("server")]);
      }
    });
  }

  it("also hold for a client that resumes the session of a lenient server with the same cache", async () => {
    await renewUnder(PROFILES.server);
    const own = await DeviceTls.open({ ...peer, minVersion: "TLSv1.2" });
    const lenient = createServer({ ...(await plainOptions(peer)), rejectUnauthorized: false });
    const strict = own.protect(createServer());
    const sessions = new Map<string, Buffer>();
    lenient.on("newSession", (id: Buffer, data: Buffer, done: () => void) => (sessions.set(id.join(), data), done()));
    strict.on("resumeSession", (id, done) => done(null, sessions.get(id.join())));
    const options = { ...(await shown()), maxVersion: "TLSv1.2" } as const;
    const { session } = await verdict(lenient, { ...options, ...(await listen(lenient)) });
    const second = await verdict(strict, { ...options, ...(await listen(strict)), session });
    expect(second).to.include({ code: REFUSED, isResumed: true });
  });

  it("have to include digitalSignature, for which OpenSSL also takes keyAgreement", async () => {
    const options = await shown();
    const fields = decodeDeviceCertificate(new X509Certificate(options.cert).raw);
    const profile = { ...PROFILES.peer, keyUsages: ["keyAgreement"] } as const;
    const tbs = deviceCertificateToSign(fields, [], fields.authority, profile);
    options.cert = pem("CERTIFICATE", signedBySwarm(tbs, tls.mesh.signByEd25519(tbs)));
    const own = await DeviceTls.open(peer);
    const server = own.protect(createServer());
    expect(await verdict(server, { ...options, ...(await listen(server)) })).to.include({ code: REFUSED });
    expect(await asServer(own, options)).to.deep.equal(["wrong-kind"]);
  });

  it("make DeviceTls refuse a role that its own certificate lacks, and warn when a renewal removes one", async () => {
    const warnings: string[] = [];
    const own = await DeviceTls.open({ ...subject, issuer: "p256", onWarning: ({ code }) => warnings.push(code) });
    const serving = [() => own.protect(createServer())];
    const calling = [() => own.clientOptions(SCOPE), () => own.reconnectOptions(SCOPE)];
    for (const take of [...serving, ...calling]) take();

    await renewUnder(PROFILES.client);
    await own.refresh();
    for (const take of serving) expect(codeOfCall(take)).to.equal("not-a-server");
    for (const take of calling) take();
    tls.mesh.headNumber++;
    await own.refresh();
    expect(warnings).to.deep.equal(["not-a-server"]);

    await renewUnder(PROFILES.server);
    await own.refresh();
    const address = await listen(own.protect(createServer()));
    for (const take of [...calling, () => own.connect(address, SCOPE)])
      expect(codeOfCall(take)).to.equal("not-a-client");
    expect(warnings).to.deep.equal(["not-a-server", "not-a-client"]);
  });

  it("reach the files of both issuers and the hook with the next renewal", async () => {
    const top = await scratchFolder();
    const folders = { folder: join(top, "tls"), p256Folder: join(top, "tls-p256") };
    const options = { ...subject, ...folders, forms: [pkcs12Form("secret")], intervalSeconds: 30 };
    const hook = 'echo "$SWARMKEEP_CHANGED" > "$SWARMKEEP_FOLDER/told"';
    const run = () => runOnce({ ...options, hook }, new AbortController().signal);
    await run();
    await renewUnder(LARGEST);
    await run();
    for (const folder of Object.values(folders)) {
      const { keyUsage, subjectAltName } = new X509Certificate(readFileSync(join(folder, "tls.crt")));
      expect(keyUsage).to.deep.equal(LARGEST.extendedKeyUsages);
      expect(subjectAltName).to.include(LARGEST.uris[1]?.value);
      expect(readFileSync(join(folder, "told"), "utf8"))
        .to.include("tls.crt")
        .and.include("tls.p12");
    }
  });
});
