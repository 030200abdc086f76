/** A member that has lost its database reports the serials of a head, with those of an earlier head at hand. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { silentLogger as log } from "../../../../src/base/runtime/log.js";
import { CRL_ROOM } from "../../../../src/ca/core/crl-room.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { CarriedSerials } from "../../../../src/ca/node/revocation/carried-serials.js";
import { recordedSerials } from "../../../../src/ca/node/revocation/recorded-serials.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { NOW, meshId, seed } from "../../core/fixtures.js";
import { DAY, LARGE, SMALL, type YearLedger, twoCertificatesEach, yearLedger } from "./year-ledger.js";

describe("the serials that a member carries over from an earlier CRL", () => {
  const NONE = new Float64Array();
  let ledger: YearLedger, whole: IssuedStore, lost: IssuedStore, path: string;
  const file = (key = "key") => new CarriedSerials({ path, binding: [seed(key)], log });
  const listed = () => ledger.newLists().devicesOf({ ...ledger.head }, ledger.finalised);
  const exact = async () => (await recordedSerials(await listed(), { meshId, issued: whole, gaps: [] })).ordinals;
  async function afterLoss(from: CarriedSerials | null = file()): Promise<Float64Array> {
    const carried = await from?.read(await listed());
    return (await recordedSerials(await listed(), { meshId, issued: lost, gaps: [[0, Infinity]], carried })).ordinals;
  }
  const expectAllPossible = async (from = file()) => expect(await afterLoss(from)).to.deep.equal(await afterLoss(null));

  before(async () => {
    [whole, lost] = [await IssuedStore.open(await scratchFolder()), await IssuedStore.open(await scratchFolder())];
    await whole.certificates.store(twoCertificatesEach(2));
  });
  beforeEach(async () => {
    [ledger, path] = [await yearLedger(), join(await scratchFolder(), "serials")];
    ledger.flip("held", LARGE, 5);
    // Only one of the members has these certificates, as if they were still being signed.
    await file().keep(await listed(), [await exact(), NONE, NONE], { t: 3 });
    Object.assign(ledger.head, { number: 14, blockNumber: 14 });
  });
  after(() => Promise.all([whole.close(), lost.close()]).then(removeScratchFolders));

  it("keeps every certificate of a device that stays listed until it has expired, and adds none", async () => {
    ledger.flip("revoked", LARGE, 1, 11);
    for (const [days, count] of [
      [0, 4],
      [100, 4],
      [300, 2],
    ] as const) {
      Object.assign(ledger.head, { issued: NOW + days * DAY });
      expect(await afterLoss())
        .to.deep.equal(await exact())
        .and.have.length(count);
    }
  });

  it("does not limit a device that was released, or released and held again", async () => {
    for (const block of [11, 12]) {
      ledger.flip("held", LARGE, 5, block);
      await expectAllPossible();
    }
  });

  it("does not limit a device that was revoked later", async () => {
    ledger.flip("revoked", SMALL, 1, 11);
    expect(await afterLoss()).to.have.length(4 + (await afterLoss(null)).length / 6);
  });

  it("takes no denial from a report that may have been cut", async () => {
    await file().keep(await listed(), [Float64Array.from({ length: CRL_ROOM }, (_, i) => 2 ** 40 + i), NONE, NONE], {
      t: 3,
    });
    expect(await afterLoss()).to.deep.equal(await exact());
  });

  it("ignores a file of other group keys, or of another history of the ledger", async () => {
    await expectAllPossible(file("another key"));
    ledger.times.listed++;
    await expectAllPossible();
    ledger.times.listed--;
    ledger.flip("revoked", SMALL, 1, 9);
    await expectAllPossible();
  });

  it("ignores a file with any damaged or missing byte", async () => {
    const bytes = await readFile(path);
    for (const [at, byte] of bytes.entries()) {
      for (const damaged of [bytes.subarray(0, at), Uint8Array.from(bytes).with(at, byte ^ 0xff)]) {
        await writeFile(path, damaged);
        expect(await file().read(await listed())).to.equal(undefined);
      }
    }
  });
});
