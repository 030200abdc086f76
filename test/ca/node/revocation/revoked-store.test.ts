/** A store of revoked certificates that a dishonest member fills with the withheld records of one registrar. */
import { join } from "node:path";

import { expect } from "chai";
import { toBeHex } from "ethers";

import { type RevokedCertificate, encodeRevokedCertificate } from "../../../../src/ca/core/revoked-certificates.js";
import { surplusOf } from "../../../../src/ca/node/revocation/revoked-room.js";
import { RevokedStore } from "../../../../src/ca/node/revocation/revoked-store.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { applierTo, registerFleet } from "../../../ledger/support/events.js";

const [NOW, ROOM] = [1_000_000, 8];
const [LARGE, SMALL] = [256, 512];
const signature = new Uint8Array(64);

/** Returns a record that ends later for a higher `n`. */
function record(index: number, n: number, generation = 1): RevokedCertificate {
  const serial = Buffer.alloc(16);
  serial.writeUInt32BE(index);
  serial.writeUInt32BE(n, 12);
  return { generation, serial, index, revoked: NOW, until: NOW + 1 + n, signature };
}

describe("a full store of revoked certificates", () => {
  let projection: Projection;
  beforeEach(() => {
    projection = new Projection();
    for (const base of [LARGE, SMALL])
      registerFleet(projection, { fleetId: base, base, count: 1, registrar: toBeHex(base, 20) });
  });
  after(removeScratchFolders);

  it("takes and keeps another registrar's records, also at a handover", async () => {
    const path = join(await scratchFolder(), "revoked");
    const open = (): Promise<RevokedStore> =>
      RevokedStore.open({
        path,
        projection,
        room: ROOM,
        externalAad: new Uint8Array(32),
        keys: () => ({ generation: 1, keys: { ed25519: new Uint8Array(32) } }),
        signatures: { verifyEd25519: () => true } as never,
        hasSeat: () => true,
      });
    const withheld = (first: number): RevokedCertificate[] =>
      Array.from({ length: ROOM }, (_, n) => record(LARGE, first + n));
    const [book, copied, posted] = [await open(), record(SMALL, 0), record(SMALL, 1)];
    await book.take(withheld(10));
    await book.store.merge([encodeRevokedCertificate(copied)], NOW);
    expect(book.has(copied.serial)).to.equal(true);
    await book.acknowledge([posted]);
    await book.take(withheld(100));
    expect(await codeOf(book.acknowledge([record(LARGE, 0)]))).to.equal("overloaded");
    for (const one of [book, await open()])
      expect([one.has(copied.serial), one.has(posted.serial), one.store.size]).to.deep.equal([true, true, ROOM]);
  });

  it("keeps the same records in any order of arrival, so that members can agree on a list", () => {
    const kept = [record(LARGE, 4), record(LARGE, 3), record(SMALL, 0)];
    const all = [...kept, record(LARGE, 2), record(LARGE, 1), record(SMALL, 9, 0)];
    const add = (held: RevokedCertificate[], one: RevokedCertificate): RevokedCertificate[] => {
      const surplus = surplusOf([...held, one], projection, kept.length);
      return [...held, one].filter((other) => !surplus.includes(other));
    };
    for (const first of all.keys()) {
      const order = [...all.slice(first), ...all.slice(0, first)];
      for (const one of [order, order.toReversed()]) expect(one.reduce(add, [])).to.have.members(kept);
    }
  });

  it("keeps the shares of cancelled grants apart", () => {
    for (const base of [LARGE, SMALL]) applierTo(projection)("fleets", "GrantCancelled", { grantId: BigInt(base) });
    const records = [record(SMALL, 0), record(LARGE, 1), record(LARGE, 2)];
    expect(surplusOf(records, projection, 2)).to.deep.equal([records[1]]);
  });
});
