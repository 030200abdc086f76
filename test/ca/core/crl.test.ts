import { expect } from "chai";

import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { type ListedDevice, crlEntries, isOnList, listChanges, serialsPerDevice } from "../../../src/ca/core/crl.js";
import { RevocationBitmap } from "../../../src/ledger/bitmap.js";
import { hex, meshId } from "./fixtures.js";

const times = { certificatePeriodSeconds: 1_000, headLifetimeSeconds: 40 };
const start = 1_000_000;
const device: ListedDevice = { index: 7, since: start, held: false, maximumLifetime: 3_000, quota: 2 };

const serials = (given: ListedDevice, issued: number): string[] =>
  [...crlEntries(meshId, [given], issued, times)].map(({ serial }) => hex(serial));
const serial = (period: number, k: number): string => hex(certificateSerial({ meshId, index: 7, period, k }));

describe("entries of a revocation list", () => {
  it("lists every possibly valid serial of a revoked device in the CRL until the last one expires", () => {
    const listed = serials(device, start);
    expect(listed).to.include.members([serial(996, 0), serial(1_000, 0), serial(1_000, 1)]);
    expect(listed).to.not.include(serial(1_001, 0));
    expect(listed.length).to.be.at.most(serialsPerDevice(device, times));
    // Period 1000 ends at 1,001,000. Its last certificate may begin 120 + 40 s later, and is valid for 3,000 s.
    const end = 1_001_000 + 120 + 40 + 3_000;
    expect(serials(device, end)).to.deep.equal([serial(1_000, 0), serial(1_000, 1)]);
    expect(isOnList(device, end + 40, times)).to.equal(false);
  });

  it("keeps a device's CRL entries within the bound that decides whether its fleet gets X.509", () => {
    for (let since = start; since < start + 2_000; since += 61) {
      for (const maximumLifetime of [60, 999, 1_000, 3_000]) {
        const given = { ...device, since, maximumLifetime };
        expect(serials(given, since).length).to.be.at.most(serialsPerDevice(given, times));
      }
    }
  });

  it("reflects holds, releases and revocations after a hold in the CRL's entries", () => {
    const held = { ...device, held: true };
    expect([...crlEntries(meshId, [held], start, times)][0]?.reason).to.equal("certificateHold");
    const back = { ...held, index: 8 };
    const again = { ...held, index: 9 };
    const later = { ...again, since: start + 500 };
    const between = { ...held, index: 10 };
    const sets = {
      before: [held, back, again],
      after: [{ ...held, held: false }, later],
      released: [back, between],
    };
    const changes = listChanges(sets, start + 600, times);
    expect(changes.added.map(({ index }) => index)).to.deep.equal([7, 9]);
    expect(changes.removed.map(({ index }) => index)).to.deep.equal([8, 10]);
    const same = { before: [device], after: [device], released: [] };
    expect(listChanges(same, start + 600, times)).to.deep.equal({ added: [], removed: [] });
  });
});

describe("bits of the revocation list", () => {
  const entry = (word: number, mask: bigint): string =>
    `0x${word.toString(16).padStart(8, "0")}${mask.toString(16).padStart(64, "0")}`;
  const hold = (bitmap: RevocationBitmap, block: number, mask: bigint): void =>
    bitmap.change(block, entry(0, mask), ({ revoked, held }, bits) => ({ revoked, held: held | bits }));
  const release = (bitmap: RevocationBitmap, block: number, mask: bigint): void =>
    bitmap.change(block, entry(0, mask), ({ revoked, held }, bits) => ({ revoked, held: held & ~bits }));
  const revoke = (bitmap: RevocationBitmap, block: number, mask: bigint): void =>
    bitmap.change(block, entry(0, mask), ({ revoked, held }, bits) => ({ revoked: revoked | bits, held }));

  it("returns the block since which each device has been held or revoked without interruption", () => {
    const bitmap = new RevocationBitmap();
    hold(bitmap, 10, 0b11n);
    release(bitmap, 20, 0b01n);
    hold(bitmap, 30, 0b101n);
    revoke(bitmap, 40, 0b010n);
    expect(bitmap.listedSince(0, 15)).to.deep.equal([
      { bit: 0, since: 10, held: true },
      { bit: 1, since: 10, held: true },
    ]);
    expect(bitmap.listedSince(0, 45)).to.deep.equal([
      { bit: 0, since: 30, held: true },
      { bit: 1, since: 10, held: false },
      { bit: 2, since: 30, held: true },
    ]);
    expect(bitmap.listedSince(0, 5)).to.deep.equal([]);
    expect(bitmap.listedSince(9, 45)).to.deep.equal([]);
  });

  it("returns the devices released between two blocks, each with the start of its last hold", () => {
    const bitmap = new RevocationBitmap();
    hold(bitmap, 10, 0b0111n);
    release(bitmap, 20, 0b0001n);
    hold(bitmap, 30, 0b1001n);
    release(bitmap, 40, 0b1011n);
    revoke(bitmap, 50, 0b0100n);
    const all = [
      { bit: 0, since: 30 },
      { bit: 1, since: 10 },
      { bit: 3, since: 30 },
    ];
    expect(bitmap.releasedBetween(0, 5, 60)).to.deep.equal(all);
    expect(bitmap.releasedBetween(0, 25, 60), "bit 0 is free at the first block").to.deep.equal(all);
    expect(bitmap.releasedBetween(0, 39, 60)).to.deep.equal(all);
    expect(bitmap.releasedBetween(0, 40, 60), "released by the first block").to.deep.equal([]);
    expect(bitmap.releasedBetween(0, 5, 25), "bit 0 alone is free then").to.deep.equal([{ bit: 0, since: 10 }]);
    expect(bitmap.releasedBetween(9, 5, 60)).to.deep.equal([]);
  });
});
