/** A device whose certificate is not due learns of another root from the answer with the list, or with its own proof. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { decodeX509Certificate } from "../../src/base/encoding/x509/x509.js";
import { currentRoot, rootsPem } from "../../src/ca/client/roots/device-roots.js";
import { decodeBundle } from "../../src/ca/core/bundle.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { decodeRootHistory } from "../../src/ca/core/roots/root-history.js";
import { renewedCertificate } from "../../src/ca/core/roots/root-steps.js";
import { rootHeaders } from "../../src/ca/node/root-news.js";
import { runOnce } from "../../src/device/run-once.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, rootHolder } from "../ca/core/fixtures.js";
import { YEAR, step, testRoot } from "../ca/core/roots/root-world.js";
import { type TestDevice, makeDevice, openTestDevice } from "./device-fixture.js";
import { TestMesh } from "./mesh-fixture.js";

for (const crl of [true, false])
  describe(`one pass of \`device run${crl ? "" : " --no-crl"}\` after a change of the root`, () => {
    let mesh: TestMesh;
    let device: TestDevice;
    let [folder, leaf] = ["", ""];
    const text = (name: string, place = folder): Promise<string> => readFile(join(place, name), "utf8");
    const newestChain = (): string => leaf + rootsPem(decodeBundle(mesh.bundle).crossCertificates);

    async function reopen(reports: (path: string) => boolean): Promise<void> {
      await device.agent.close();
      const { root, rootHistory } = decodeBundle(mesh.bundle);
      const headers = rootHeaders({ signed: rootHistory && decodeRootHistory(rootHistory, root) });
      device = await openTestDevice(mesh, device.path, (...given) => {
        const client = mesh.transport(...given);
        return {
          ...client,
          request: async (request) => ({
            ...(await client.request(request)),
            headers: reports(request.path.replace(/\?.*/, "")) ? headers : {},
          }),
        };
      });
    }

    async function run(reports = (path: string) => path !== CA_PATH.time): Promise<void> {
      await reopen(reports);
      await runOnce({ ...device, folder, crl, intervalSeconds: 30 }, new AbortController().signal);
    }

    beforeEach(async () => {
      [mesh, folder] = [await TestMesh.create(), await scratchFolder()];
      device = await makeDevice(mesh);
      await device.agent.adoptBundle(mesh.bundle);
      await device.agent.enrol();
      await run();
      leaf = await text("certificate.pem", device.path);
    });
    afterEach(() => device.agent.close());
    after(removeScratchFolders);

    it("hears of it with the time, if the server of its lists hides it", async () => {
      const second = await testRoot("second", 20);
      await mesh.changeRoot(step(rootHolder, second), second);
      await reopen((path) => path === CA_PATH.time);
      await device.agent.renewIfDue();
      expect(device.agent.trust?.roots, "before the next check").not.to.equal(undefined);
      await run((path) => path === CA_PATH.time);
      expect(await text("tls.crt")).to.equal(newestChain());
    });

    it("follows a renewal", async () => {
      const first = decodeX509Certificate(decodeBundle(mesh.bundle).root, "root");
      const certificate = await renewedCertificate(first, NOW + 20 * YEAR, rootHolder.sign);
      await mesh.changeRoot({ certificate, isSpare: false, signature: null }, rootHolder);
      await run();
      expect(await text("root.pem", device.path)).to.equal(rootsPem([certificate]));
      expect(await text("tls.crt")).to.equal(newestChain());
      expect(await text("ca.crt")).to.equal(rootsPem([mesh.ownCertificate()]));
      expect(currentRoot(mesh.bundle)).to.deep.include({ fingerprint: sha256(certificate), pin: mesh.rootFingerprint });
    });

    it("gives TLS software neither root during an overlap, and changes the chain when it ends", async () => {
      const [second, before] = [await testRoot("second", 20), await text("tls.crt")];
      await mesh.changeRoot(step(rootHolder, second), second, NOW + 300);
      await run();
      expect(await text("root.pem", device.path)).to.contain(rootsPem([second.certificate]));
      expect(await text("ca.crt")).to.equal(rootsPem([mesh.ownCertificate()]));
      expect(await text("tls.crt")).to.equal(before);
      mesh.clock.milliseconds += 300_000;
      await run();
      expect(await text("tls.crt")).to.equal(newestChain());
      expect(await text("root.pem", device.path)).to.equal(rootsPem([second.certificate]));
      expect(currentRoot(mesh.bundle).pin).to.deep.equal(sha256(second.certificate));
    });
  });

describe("a device whose root is about to end", () => {
  after(removeScratchFolders);

  it("gets no certificate beyond that end, and its usual lifetime again under the next root", async () => {
    const mesh = await TestMesh.create();
    const { agent } = await makeDevice(mesh);
    try {
      await agent.adoptBundle(mesh.bundle);
      const end = agent.trust?.validity.notAfter ?? expect.fail();
      mesh.clock.milliseconds = 1000 * (end - 300);
      expect((await agent.enrol()).expires).to.be.within(end - 60, end);
      const second = await testRoot("second", 20);
      await mesh.changeRoot(step(rootHolder, second), second);
      await agent.adoptBundle(mesh.bundle);
      const { notBefore, expires } = await agent.renew();
      expect(expires - notBefore).to.equal(agent.provisioning.lifetimeSeconds);
    } finally {
      await agent.close();
    }
  });
});
