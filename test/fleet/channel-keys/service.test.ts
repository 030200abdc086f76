import { cp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { ZeroAddress } from "ethers";

import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { absentBatches } from "../../../src/fleet/batch-places.js";
import { carryWithholding, isReleased, isWithheld, withhold } from "../../../src/fleet/channel-keys/keyed-batch.js";
import { type BatchLedger, OwnBatches } from "../../../src/fleet/channel-keys/own-batches.js";
import { keepKeys } from "../../../src/fleet/channel-keys/service.js";
import type { RegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { uploadChannelKeys } from "../../../src/fleet/registrar.js";
import type { MeshLedger } from "../../../src/committee/client/ledger.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { KEY_PASSPHRASE, type KeyWorld, keyWorld } from "./key-world.js";

describe("the channel keys in a registrar's folder", () => {
  let world: KeyWorld;
  beforeEach(async () => (world = await keyWorld()));
  after(removeScratchFolders);

  it("include a batch whose registration the folder has not recorded, after one search", async () => {
    const [{ batch }, other, damaged] = [await world.addBatch(), await world.addBatch(), await world.addBatch()];
    expect(batch.facts.registered).to.equal(undefined);
    await other.batch.save({ ...other.batch.facts, manifestRoot: new Uint8Array(32) });
    await writeFile(damaged.batch.file("batch.json"), "");
    const [known, unread, { address }] = [new OwnBatches(), [], world.wallet];
    let [nextIndex, searches] = [batch.facts.base, 0];
    const ledger = {
      fleets: { nextIndex: async () => BigInt(nextIndex), registrarOf: async () => address },
      async projection() {
        searches++;
        return world.projection;
      },
    } as unknown as BatchLedger;
    const stored = await known.stored(world.folder, unread);
    const fleetsOf = async (account: string) =>
      (await known.registered(ledger, account, stored, unread)).map(({ fleetId }) => fleetId);
    expect([await fleetsOf(address), searches]).to.deep.equal([[], 0]);
    nextIndex = damaged.batch.facts.base;
    expect([await fleetsOf(address), await fleetsOf(ZeroAddress), searches]).to.deep.equal([[1], [], 2]);
    expect(unread).to.have.length(1);
  });

  it("are compared with the account's batches on the ledger", async () => {
    await world.addBatch();
    await rm((await world.addBatch()).batch.path, { recursive: true });
    const absent = await absentBatches(world.projection, world.wallet.address, world.folder);
    expect(absent.map(({ fleetId }) => fleetId)).to.deep.equal([2n]);
    expect(await absentBatches(world.projection, ZeroAddress, world.folder)).to.deep.equal([]);
  });

  it("are not released by the upload of a repeated registration", async () => {
    const [copied, withheld] = [await world.addBatch(), await world.addBatch()];
    await rm(copied.batch.file("psk"), { recursive: true });
    await withhold(withheld.batch);
    const groupKeys = { generation: async () => 1n, committee: async () => [] };
    const ledger = { mesh: {}, separator: () => undefined, contracts: { groupKeys } } as unknown as MeshLedger;
    for (const one of [copied, withheld]) {
      await uploadChannelKeys(ledger, { quorum: { f: 1 } } as Validators, world, { ...one, receipt: undefined });
      expect(await isReleased(one.batch, world.wallet.address)).to.equal(false);
    }
  });

  it("stay withheld in an earlier copy that replaces the folder", async () => {
    const [{ batch }, other, replaced] = [await world.addBatch(), await world.addBatch(), await scratchFolder()];
    await cp(world.folder, replaced, { recursive: true });
    await withhold({ file: (...names) => join(replaced, "batch-1", ...names) });
    await carryWithholding(replaced, world.folder);
    expect([await isWithheld(batch), await isWithheld(other.batch)]).to.deep.equal([true, false]);
  });

  it("end the daemon when their passphrase changes, although no member lacks any", async () => {
    const seal = join(world.folder, "..", "seal.json");
    const sealer = await openSealer(seal, KEY_PASSPHRASE);
    const registrar = { sealer, mesh: {}, folder: { file: () => world.folder } } as unknown as RegistrarFolder;
    const options = { passphrases: [], intervalSeconds: 0.01, onEvent: () => undefined };
    const ended = codeOf(keepKeys(registrar, options, AbortSignal.timeout(30_000)));
    await rm(seal);
    await openSealer(seal, "another passphrase", LIGHT_KDF);
    expect(await ended).to.equal("passphrase-changed");
  });
});
