/** The founder renews a root whose key is elsewhere, on real contracts. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { network } from "hardhat";

import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { renewRoot } from "../../../src/operator/roots/root-operator.js";
import { newestCrossCertificate } from "../../../src/operator/mesh/certification.js";
import { openRoot, selectRoot } from "../../../src/operator/mesh/root-ca.js";
import { readRoots } from "../../../src/operator/mesh/root-state.js";
import { p256HolderOf } from "../../../src/testing/keys.js";
import { serve } from "../../ledger/support/serve.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { openLedger } from "../../committee/client/mesh-ledger.js";
import { ROOT_SECRET, deployMesh, genesisOf, officeOf, submit } from "../../contracts/mesh.js";
import { codeOf, errorOf } from "../../errors.js";
import { makeRoot } from "../../ca/core/fixtures.js";

describe("the renewal of an expired external root", () => {
  after(removeScratchFolders);

  it("asks once for each of four signatures, and never shortens the root", async () => {
    const mesh = await deployMesh(await network.create());
    await submit(mesh, await genesisOf(mesh));
    await mesh.ceremony.install(officeOf(mesh));
    const [path, begun, lifetime] = [await scratchFolder(), Math.floor(Date.now() / 1_000), 1_000_000];
    const rootCertificate = await makeRoot(p256HolderOf(ROOT_SECRET), { notBefore: begun - 20, notAfter: begun - 10 });
    await selectRoot(path, rootCertificate);
    const sealer = await openSealer(join(path, "seal.json"), "passphrase", LIGHT_KDF);
    const served = await serve(mesh.on.provider);
    const ledger = await openLedger(mesh, [served.url]);
    Object.assign(ledger.mesh, { rootCertificate });
    const sender = {
      send: ({ to, data }: { to: string; data: string }) => mesh.stranger.sendTransaction({ to, data }),
    };
    const folder = { path, file: (...names: string[]) => join(path, ...names) };
    const renew = async (hours: number, seconds = lifetime) => {
      const operator = { folder, root: await openRoot(path, sealer) };
      return renewRoot({ operator, ledger, sender, now: begun + 3_600 * hours } as never, seconds);
    };
    try {
      for (const hours of [0, 1, 2, 3]) {
        const { code, details } = await errorOf(renew(hours));
        expect(code).to.equal("root-signature-needed");
        const message = await readFile(String(details["message"]));
        await writeFile(String(details["signature"]), p256.sign(message, ROOT_SECRET, { format: "der" }));
      }
      await renew(4);
      const [{ steps, current }, cross] = [await readRoots(ledger), await newestCrossCertificate(ledger)];
      expect([steps.length, current.notAfter, cross?.notAfter]).to.deep.equal([1, begun + lifetime, begun + lifetime]);
      expect(await codeOf(renew(5, 3_600))).to.equal("root-not-extended");
      await selectRoot(path, await makeRoot());
      expect(await codeOf(renew(5))).to.equal("root-not-in-force");
    } finally {
      ledger.close();
      await served.close();
    }
  });
});
