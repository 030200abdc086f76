/** What a device keeps of group keys that a re-key or a recovery has replaced. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { TRANSITION_SECONDS, KEY_TYPE } from "../../src/base/statements/cose.js";
import { rootsPem } from "../../src/ca/client/roots/device-roots.js";
import { decodeBundle, encodeBundle } from "../../src/ca/core/bundle.js";
import { runOnce } from "../../src/device/run-once.js";
import { COMBINED_PEM, keepTlsFolder, writeTlsFolder } from "../../src/device/tls/tls-folder.js";
import { pkcs12Form } from "../../src/device/tls/tls-pkcs12.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW } from "../ca/core/fixtures.js";
import { eventually } from "../e2e/waiting.js";
import { codeOf } from "../errors.js";
import { type TestDevice, makeDevice, openTestDevice } from "./device-fixture.js";
import { TestMesh } from "./mesh-fixture.js";

describe("a device after a change of the group keys", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let folder: string;
  let warnings: string[];

  const forms = [COMBINED_PEM, pkcs12Form("password")];
  const filesWith = async (certificate: string): Promise<string[]> => {
    const names = ["ca.crt", "tls.crt", "tls.pem", "tls.p12"].filter((name) => existsSync(join(folder, name)));
    const contents = await Promise.all(names.map((name) => readFile(join(folder, name))));
    const { raw } = new X509Certificate(certificate);
    return names.filter((_, i) => contents[i]?.includes(raw) || contents[i]?.includes(certificate));
  };

  async function exported(crl = true): Promise<string> {
    const onWarning = ({ code }: { code: string }) => warnings.push(code);
    await writeTlsFolder({ ...device, folder, forms, crl, intervalSeconds: 30, onWarning });
    return readFile(join(folder, "ca.crt"), "utf8");
  }

  function pass(seconds: number): void {
    mesh.clock.milliseconds += 1_000 * seconds;
    mesh.nextHead();
  }

  beforeEach(async () => {
    [mesh, folder, warnings] = [await TestMesh.create(), await scratchFolder(), []];
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  for (const where of ["in memory", "on disk"])
    it(`forgets a thief's time, heads and lists at a recovery, ${where}`, async () => {
      const ahead = 5 * 86_400;
      for (const validator of mesh.validators) validator.timeError = ahead;
      await device.agent.renewIfDue().catch(() => undefined);
      expect(device.agent.now()).to.be.closeTo(NOW + ahead, 3_600);
      for (const validator of mesh.validators) validator.timeError = 0;
      const machine = mesh.clock.milliseconds;
      mesh.lastHeadTime = device.agent.now();
      mesh.clock.milliseconds = 1_000 * mesh.lastHeadTime;
      mesh.crl();
      mesh.clock.milliseconds = machine;
      await Promise.all([device.agent.crl(), device.agent.drlProof()]);

      mesh.lastHeadTime = undefined;
      const fingerprint = await mesh.recover();
      await device.agent.adoptBundle(mesh.bundle, fingerprint);
      if (where === "on disk") {
        await device.agent.close();
        device = await openTestDevice(mesh, device.path);
      }
      expect(device.agent.now()).to.be.closeTo(NOW, 3_600);
      expect([await device.agent.storedCrl(), await device.store.proof()]).to.deep.equal([undefined, undefined]);
      expect(await device.agent.crl()).to.deep.equal(mesh.crl());
      expect((await device.agent.head()).head.number).to.equal(mesh.headNumber);
    });

  it("forgets a time that is ahead when it already trusts the recovered keys", async () => {
    const fingerprint = await mesh.recover();
    await device.agent.adoptBundle(mesh.bundle, fingerprint);
    for (const validator of mesh.validators) validator.timeError = 5 * 86_400;
    await device.agent.renewIfDue().catch(() => undefined);
    expect(device.agent.now()).to.be.above(NOW + 86_400);
    expect(await device.agent.adoptBundle(mesh.bundle, fingerprint)).to.equal(false);
    expect(device.agent.now()).to.be.closeTo(NOW, 3_600);
  });

  it("forgets nothing when a recovery is repeated, even with a newer bundle", async () => {
    const fingerprint = await mesh.recover();
    await device.agent.adoptBundle(mesh.bundle, fingerprint);
    const [list, { head }] = [await device.agent.crl(), await device.agent.head()];
    const confirmed = decodeBundle(mesh.bundle);
    await mesh.recover();
    const newer = encodeBundle({ ...confirmed, committeeList: decodeBundle(mesh.bundle).committeeList });
    expect(await device.agent.adoptBundle(newer, fingerprint)).to.equal(true);
    expect(await device.agent.storedCrl()).to.deep.equal(list);
    mesh.lastHeadTime = head.issued - 10;
    expect(await codeOf(device.agent.head())).not.to.equal("done");
  });

  it("fails to recover if no server has the confirmed keys, but not if it has recovered before", async () => {
    const [, withheld] = await mesh.recoveredBundle();
    expect(await codeOf(device.agent.refreshBundle([], undefined, withheld))).to.equal("wrong-mesh");
    const fingerprint = await mesh.recover();
    const recover = () => device.agent.refreshBundle([], undefined, fingerprint);
    expect([await recover(), await recover()]).to.deep.equal([true, false]);
  });

  for (const crl of [true, false])
    it(`exports the new authority without a renewal, with the check of its ${crl ? "list" : "standing"}`, async () => {
      const requests = () => mesh.validators.flatMap(({ calls }) => calls.filter((one) => one.startsWith("/x509")));
      await exported(crl);
      await mesh.rekey();
      expect(await exported(crl)).to.equal(rootsPem([mesh.ownCertificate(), mesh.linkCertificate()]));
      const before = requests();
      await exported(crl);
      expect(requests()).to.deep.equal(before);
    });

  it("exports the link to the previous keys only during the transition period, even if no validator answers", async () => {
    await mesh.rekey();
    await exported();
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    expect(await filesWith(rootsPem([mesh.linkCertificate()]))).to.deep.equal(["ca.crt", "tls.p12"]);
    pass(TRANSITION_SECONDS);
    expect(await exported()).to.equal(rootsPem([mesh.ownCertificate()]));
    expect(await filesWith(rootsPem([mesh.linkCertificate()]))).to.deep.equal([]);
  });

  it("withdraws the link after the transition period from a folder that gets no other material", async () => {
    await mesh.rekey();
    await exported();
    await device.agent.enrol({ x509: false });
    pass(TRANSITION_SECONDS);
    expect(await codeOf(exported())).to.equal("no-x509");
    expect(await filesWith(rootsPem([mesh.linkCertificate()]))).to.deep.equal([]);
  });

  it("exports no link that the new keys have not signed, and asks again only after ten minutes", async () => {
    await mesh.rekey();
    const link = mesh.linkCertificate();
    mesh.linkCertificate = () => link.map((byte, i) => (i === link.length - 40 ? byte ^ 1 : byte));
    expect(await exported()).to.equal(rootsPem([mesh.ownCertificate()]));
    mesh.linkCertificate = () => link;
    expect(await exported()).to.equal(rootsPem([mesh.ownCertificate()]));
    pass(600);
    expect(await exported()).to.equal(rootsPem([mesh.ownCertificate(), link]));
  });

  it("fails a single pass while it has the list of the new keys, but not their authority", async () => {
    const once = () => codeOf(runOnce({ ...device, folder, intervalSeconds: 30 }, new AbortController().signal));
    const previous = mesh.ownCertificate();
    await mesh.rekey();
    const present = mesh.ownCertificate();
    mesh.ownCertificate = () => previous;
    expect(await once()).to.equal("tls-files-invalid");
    mesh.ownCertificate = () => present;
    expect(await once()).to.equal("done");
  });

  it("exports no retired authority after the transition period, and the new one once the root has certified it", async () => {
    const retired = await exported();
    await mesh.rekey();
    const certified = decodeBundle(mesh.bundle);
    mesh.bundles.push(encodeBundle({ ...certified, crossCertificates: certified.crossCertificates.slice(0, 1) }));
    expect(await exported()).to.equal(retired);
    pass(TRANSITION_SECONDS);
    expect(new X509Certificate(await exported()).ca).to.equal(false);
    expect([await device.store.pemFile("ca"), warnings]).to.deep.equal([undefined, ["no-x509"]]);

    const { committeeList } = decodeBundle(await mesh.rekeyedBundle(99));
    mesh.bundles.push(encodeBundle({ ...certified, committeeList }));
    pass(600);
    expect(await exported()).to.equal(rootsPem([mesh.ownCertificate()]));
  });

  describe("before the root has certified the new keys", () => {
    const leaf = async () => new X509Certificate((await device.store.pemFile("certificate")) as Uint8Array);
    const serials = () => new Set(mesh.validators.flatMap(({ signed }) => [...signed.keys()])).size;
    let certify: () => Promise<void>;

    beforeEach(async () => {
      await mesh.rekey();
      const certified = decodeBundle(mesh.bundle);
      mesh.bundles.push(encodeBundle({ ...certified, crossCertificates: certified.crossCertificates.slice(0, 1) }));
      mesh.isUncertified = true;
      await device.agent.refreshBundle();
      mesh.trust = Object.assign({ former: device.agent.trust?.former }, mesh.trust);
      certify = async () => {
        const { committeeList } = decodeBundle(await mesh.rekeyedBundle(99));
        mesh.bundles.push(encodeBundle({ ...certified, committeeList }));
        mesh.isUncertified = false;
        await device.agent.close();
        device = await openTestDevice(mesh, device.path);
      };
    });

    for (const [age, code] of [
      [0, "keys-not-certified"],
      [3_000, "x509-not-offered"],
    ] as const)
      it(`keeps its X.509 certificate after ${code}, renews the compact one, and catches up later`, async () => {
        pass(age);
        const before = await device.agent.tlsFiles();
        expect(await codeOf(device.agent.renew({ x509: true }))).to.equal(code);
        expect((await device.agent.renew()).generation).to.equal(2);
        expect(await device.agent.renewIfDue()).to.equal(undefined);
        expect([await device.agent.tlsFiles(), serials()]).to.deep.equal([before, 2]);
        await certify();
        expect(await device.agent.renewIfDue()).not.to.equal(undefined);
        expect((await leaf()).verify(new X509Certificate(rootsPem([mesh.ownCertificate()])).publicKey)).to.equal(true);
        expect([await device.agent.renewIfDue(), serials()]).to.deep.equal([undefined, 3]);
      });

    it("drops the X.509 certificate of a replaced key, and later gets one with the same names", async () => {
      mesh.isUncertified = false;
      const name = `web.${/DNS:([^,]+)/.exec((await leaf()).subjectAltName ?? "")?.[1]}`;
      await device.agent.renew({ names: [name] });
      mesh.isUncertified = true;
      await device.agent.renew({ newKey: KEY_TYPE.ed25519 });
      expect(await device.store.pemFile("certificate")).to.equal(undefined);
      await certify();
      await device.agent.renewIfDue();
      expect((await leaf()).subjectAltName).to.contain(name);
    });

    it("uses no serial and tries again while members lag behind its bundle with the certification", async () => {
      await device.agent.renew();
      await certify();
      mesh.isUncertified = true;
      expect([await codeOf(device.agent.renewIfDue()), serials()]).to.deep.equal(["keys-not-certified", 2]);
      mesh.isUncertified = false;
      await device.agent.renewIfDue();
      expect((await leaf()).verify(new X509Certificate(rootsPem([mesh.ownCertificate()])).publicKey)).to.equal(true);
    });

    it("stores the whole chain at a renewal that comes before its bundle shows the certification", async () => {
      await certify();
      await device.agent.renew();
      expect((await device.agent.tlsFiles())?.chain.match(/BEGIN/g)).to.have.length(2);
    });

    it("presents the kept certificate to members only while they accept its keys", async () => {
      const shown: boolean[] = [];
      await device.agent.close();
      device = await openTestDevice(mesh, device.path, (endpoint, trust, credentials) => {
        const client = mesh.transport(endpoint, trust);
        return { ...client, request: (one) => (shown.push(credentials?.() !== undefined), client.request(one)) };
      });
      const isShown = async (): Promise<boolean> => {
        shown.length = 0;
        await device.agent.renew();
        return shown.includes(true);
      };
      expect([await isShown(), await isShown()]).to.deep.equal([true, true]);
      Object.assign(device.agent.trust?.former ?? {}, { since: device.agent.now() - TRANSITION_SECONDS });
      expect(await isShown()).to.equal(false);
    });
  });

  for (const way of ["write", "pass", "loop"] as const)
    it(`withdraws a retired authority after a renewal without X.509, in a ${way}`, async () => {
      const retired = await exported();
      const leaf = (await device.agent.tlsFiles())?.certificate;
      await device.agent.renew({ x509: false });
      await mesh.rekey();
      await device.agent.refreshBundle();
      expect(await codeOf(exported())).to.equal("no-x509");
      expect(await filesWith(retired)).to.deep.equal(["ca.crt", "tls.p12"]);
      pass(TRANSITION_SECONDS);
      const stop = new AbortController();
      const agent = { ...device.agent, renewIfDue: async () => undefined };
      const told = () =>
        readFile(join(folder, "told"), "utf8").then(
          (text) => text || undefined,
          () => undefined,
        );
      const clock = { now: mesh.clock.now, sleep: () => eventually("the hook", told).then(() => stop.abort()) };
      const hook = `node -e "fs.writeFileSync(process.env.SWARMKEEP_FOLDER + '/told', process.env.SWARMKEEP_CHANGED)"`;
      const run = { write: writeTlsFolder, pass: runOnce, loop: keepTlsFolder }[way];
      const options = { ...device, agent, folder, forms, clock, hook, intervalSeconds: 30 };
      const code = await codeOf(run(options, stop.signal));
      expect(code).to.equal(way === "loop" ? "done" : "no-x509");
      expect(await readFile(join(folder, "ca.crt"), "utf8")).to.equal(leaf);
      expect(await filesWith(retired)).to.deep.equal([]);
      expect(await filesWith(leaf as string)).to.include("tls.p12");
      if (way !== "write") expect(await readFile(join(folder, "told"), "utf8")).to.equal("ca.crt tls.p12");
    });

  for (const state of ["ca.crt is already replaced", "tls.key is lost"])
    it(`withdraws a retired authority from tls.p12 if ${state}`, async () => {
      const retired = await exported();
      const leaf = (await device.agent.tlsFiles())?.certificate as string;
      await device.agent.renew({ x509: false });
      await mesh.rekey();
      await device.agent.refreshBundle();
      pass(TRANSITION_SECONDS);
      await (state === "tls.key is lost" ? rm(join(folder, "tls.key")) : writeFile(join(folder, "ca.crt"), leaf));
      expect(await codeOf(exported())).to.equal("no-x509");
      expect(await filesWith(retired)).to.deep.equal([]);
    });

  it("exports no stolen authority after a recovery, even if no validator answers", async () => {
    await exported();
    const fingerprint = await mesh.recover();
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    await device.agent.adoptBundle(mesh.bundle, fingerprint);
    expect(await exported()).to.equal((await device.agent.tlsFiles())?.certificate);
    expect(await device.store.pemFile("ca")).to.equal(undefined);
  });
});
