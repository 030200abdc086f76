/** The hosts in the root CA's certificate, which validators choose without a proof of control. */
import { join } from "node:path";

import { expect } from "chai";
import { network } from "hardhat";

import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { hostTexts } from "../../../src/ca/core/names/validator-hosts.js";
import { permittedHosts } from "../../../src/ca/core/x509/x509-authority.js";
import { certifyGroupKeys } from "../../../src/operator/mesh/certification.js";
import { createRoot } from "../../../src/operator/mesh/root-ca.js";
import { serve } from "../../ledger/support/serve.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { PARAMETERS, deployMesh, genesisOf, officeOf, registrationOf, secretOf, submit } from "../../contracts/mesh.js";
import { openLedger } from "../../committee/client/mesh-ledger.js";

describe("the certification of group keys", () => {
  after(removeScratchFolders);

  it("has the hosts confirmed that it signs: also that of a reserve, and one that a member has left", async () => {
    const on = await network.create();
    const mesh = await deployMesh(on);
    await submit(mesh, await genesisOf(mesh));
    const register = async (i: number, endpoint: string) => {
      const registry = mesh.registry.connect(mesh.members[i]);
      const own = await registrationOf(mesh, mesh.members[i]?.address ?? "", secretOf(BigInt(20 + i)), BigInt(30 + i));
      await registry.register({ ...own, endpoint }, { value: PARAMETERS.minimumStake });
      return (next: string) => registry.update(own.tlsKey, next, own.scope);
    };
    const move = await register(0, "bank.example:443");
    await register(7, "reserve.example:443");
    await mesh.ceremony.install(officeOf(mesh));
    await move("harmless.example:443");

    const folder = await scratchFolder();
    const sealer = await openSealer(join(folder, "seal.json"), "passphrase", LIGHT_KDF);
    const root = await createRoot(folder, sealer, "Root", Math.floor(Date.now() / 1_000));
    const served = await serve(on.provider);
    const ledger = await openLedger(mesh, [served.url]);
    Object.assign(ledger.mesh, { rootCertificate: root.certificate });
    try {
      let shown: readonly string[] = [];
      const confirm = async (hosts: readonly string[]): Promise<void> => void (shown = hosts);
      const sender = { send: async () => undefined } as never;
      const { certificate } = await certifyGroupKeys(ledger, root, sender, { confirm });
      const signed = hostTexts(permittedHosts(certificate)).filter((host) => !host.endsWith(".swarm.internal"));
      expect([shown, signed]).to.deep.equal([["bank.example", "reserve.example"], shown]);
    } finally {
      ledger.close();
      await served.close();
    }
  });
});
