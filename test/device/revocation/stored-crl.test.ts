import { readFile, readdir, writeFile } from "node:fs/promises";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { type DataFolder, openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { crlToSign, readCrlFrame } from "../../../src/ca/core/x509/x509-crl.js";
import { keepCrl, storedCrl } from "../../../src/device/revocation/stored-crl.js";
import { closedLater, removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, meshId, trust } from "../../ca/core/fixtures.js";

const ENTRIES = Array.from({ length: 4_000 }, (_, i) => ({
  serial: sha256(Buffer.from(String(i))).subarray(0, 16),
  revoked: NOW - 600,
  reason: undefined,
}));

function listOf(number: number, from: number, to: number): Buffer {
  const dates = { thisUpdate: NOW + number, nextUpdate: NOW + number + 1_800 };
  const fields = { number, base: undefined, ...dates, entries: ENTRIES.slice(from, to) };
  return Buffer.from(
    signedBySwarm(crlToSign(fields, meshAuthority({ ...trust, meshId })), new Uint8Array(64).fill(number)),
  );
}

describe("the stored revocation list", () => {
  const [first, second] = [listOf(1, 0, 3_000), listOf(2, 5, 3_010)];
  let folder: DataFolder;
  const keep = (list: Uint8Array): Promise<void> => keepCrl({ folder }, list);
  const isStored = async (list: Uint8Array): Promise<boolean> =>
    Buffer.compare((await storedCrl({ folder })) ?? Buffer.of(), list) === 0;
  const isBase = async (list: Uint8Array): Promise<boolean> => (await readFile(folder.file("crl.der"))).equals(list);

  beforeEach(async () => {
    folder = closedLater(await openDataFolder(await scratchFolder(), "device"));
    await keep(first);
    await keep(second);
  });
  after(removeScratchFolders);

  it("is written once, and then only its changes, until these are long", async () => {
    const steps = [
      [listOf(3, 5, 3_010), "crl-latest.cbor crl.der"],
      [listOf(4, 500, 3_150), "crl-changes.cbor crl.der"],
      [listOf(5, 600, 3_151), "crl-changes.cbor crl-latest.cbor crl.der"],
      [listOf(6, 0, 4_000), "crl.der"],
    ] as const;
    for (const [list, files] of steps) {
      await keep(list);
      const names = (await readdir(folder.path)).filter((name) => name.startsWith("crl")).sort();
      expect([await isStored(list), names.join(" ")]).to.deep.equal([true, files]);
      expect(await isBase(files === "crl.der" ? list : first)).to.equal(true);
    }
  });

  it("is the new list after a crash, or an older version, has left the previous changes", async () => {
    const left = await readFile(folder.file("crl-latest.cbor"));
    for (const list of [listOf(3, 0, 3_150), listOf(4, 0, 4_000)]) {
      await keep(list);
      await writeFile(folder.file("crl-latest.cbor"), left);
      expect(await isStored(list)).to.equal(true);
    }
  });

  it("is never the earlier list if the changes are damaged, and is repaired", async () => {
    const changes = await readFile(folder.file("crl-latest.cbor"));
    for (const length of [0, 20, 40, changes.length - 1]) {
      await writeFile(folder.file("crl.der"), first);
      await writeFile(folder.file("crl-latest.cbor"), changes.subarray(0, length));
      expect(await storedCrl({ folder }, readCrlFrame(second).thisUpdate)).to.equal(undefined);
      await keep(second);
      expect(await isStored(second)).to.equal(true);
    }
  });

  it("is repaired if its base is damaged", async () => {
    for (const base of [first.subarray(0, 500), Buffer.from(first).fill(0xff, 1_000, 30_000), Buffer.of()]) {
      await writeFile(folder.file("crl.der"), base);
      await keep(second);
      expect(await isStored(second)).to.equal(true);
    }
  });
});
