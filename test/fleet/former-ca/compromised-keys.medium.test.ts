/** A registrar on a ledger in this process, after an import that has found a stolen key and no device. */
import { X509Certificate } from "node:crypto";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import { type RegistrarSession, add, code, openRegistrar, provision, register } from "../../../src/api/registrar.js";
import { writeAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { openBatchFolder } from "../../../src/fleet/batch-folder.js";
import { keysOfManifest } from "../../../src/fleet/factory-keys.js";
import {
  COMPROMISED_FOLDER,
  carryCompromised,
  compromisedKeys,
  soundFactoryKeys,
} from "../../../src/fleet/former-ca/compromised-keys.js";
import { copyRegistrarFolder, createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { planBatch } from "../../../src/registrar/batch-plan.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { REGISTRAR } from "../../committee/client/mesh-ledger.js";
import { SCOPES } from "../../contracts/mesh.js";
import { withFleet } from "../../contracts/shard-map-fixture.js";
import { codeOf, errorOf } from "../../errors.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { sourceOf } from "../inventory/lists.js";
import { KEY_PAIRS, MadeCa, NOW } from "./made-ca.js";

describe("a registrar that has seen a compromised key", () => {
  const [ca, { publicKey }] = [new MadeCa(), KEY_PAIRS.p256()];
  const key = publicKey.export({ format: "pem", type: "spki" }) as string;
  const terms = { batch: "later", scope: SCOPES[0] as string, lifetimeSeconds: 600 };
  const devices = [{ serialNumber: "S-1", key }];
  let served: Served;
  let session: RegistrarSession;
  let ofP384: string;

  function plan(list: string, formerCa: string, isDryRun = false) {
    const clock = mock.method(Date, "now", () => NOW * 1000).mock;
    const request = { ...terms, inventory: sourceOf(list), formerCa, isDryRun };
    return planBatch(request, session.folder).finally(() => clock.restore());
  }

  before(async () => {
    const mesh = await withFleet(await network.create(), 3n);
    served = await serve(mesh.on.provider);
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
    const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    const path = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF)).close();
    await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);
    session = await openRegistrar(path, PASSPHRASE);
    await provision(session, { ...terms, batch: "earlier", devices });
    ofP384 = ca.issue("large", { key: KEY_PAIRS.p384().publicKey, reason: 1 });
    const refusal = await errorOf(plan(ofP384 + ca.issue("stolen", { key: publicKey, reason: 1 }), ca.file()));
    expect(refusal.message).to.contain('revoke it here too ("stolen" in earlier)');
  });
  after(async () => {
    await session.close();
    await served.close();
    await removeScratchFolders();
  });

  it("refuses a compromised key in new batches, registrations, added devices and codes", async () => {
    for (const attempt of [
      () => provision(session, { ...terms, devices }),
      () => provision(session, { ...terms, csr: [sourceOf(key)] }),
      () => provision(session, { ...terms, inventory: sourceOf(ofP384) }),
      () => planBatch({ ...terms, devices, isDryRun: true }, session.folder),
      () => register(session, { batch: "earlier", fleet: 1 }),
      () => add(session, { fleet: 1, devices }),
      () => code(session, { device: "S-1", key }),
    ])
      expect(await codeOf(attempt()), String(attempt)).to.equal("compromised-key");
  });

  it("leaves a compromised key out of factory keys, and of an import whose CRL has forgotten it", async () => {
    const batch = await openBatchFolder(join(session.folder, "batches", "earlier"));
    const { keyOf, warnings } = await soundFactoryKeys(session.folder, batch, await keysOfManifest(batch));
    expect([keyOf(batch.facts.base), warnings.length]).to.deep.equal([undefined, 1]);
    const other = new MadeCa("Other");
    const list = other.issue("good") + other.issue("thief", { key: new X509Certificate(ofP384).publicKey });
    expect((await plan(list, other.file())).warnings.join()).to.contain("because of an earlier import");
  });

  it("remembers no key from a dry run, or from a CRL that it cannot verify", async () => {
    const [known, other] = [await compromisedKeys(session.folder), new MadeCa("Other")];
    const list = ca.issue("good") + other.issue("stolen", { reason: 1 });
    await plan(list, ca.file() + other.file(), true);
    await plan(list, ca.file() + other.crl());
    expect(await compromisedKeys(session.folder)).to.deep.equal(known);
  });

  it("keeps compromised keys through a transfer and a restore, and notices a damaged record", async () => {
    const [copy, restored] = [join(await scratchFolder(), "copy"), await scratchFolder()];
    await copyRegistrarFolder(session.folder, copy, PASSPHRASE);
    await carryCompromised(copy, restored);
    const [name = ""] = await readdir(join(copy, COMPROMISED_FOLDER));
    await writeFile(join(copy, COMPROMISED_FOLDER, name), "");
    expect(await codeOf(compromisedKeys(copy))).to.equal("compromised-keys-damaged");
    await carryCompromised(copy, restored);
    expect(await compromisedKeys(restored)).to.deep.equal(await compromisedKeys(session.folder));
  });
});
