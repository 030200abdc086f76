/**
 * The folder of the shard generator: the ratchet only advances, interrupted runs are resumed, and damage is reported.
 */
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import {
  type Run,
  chainFor,
  keptRuns,
  openEntryFile,
  readRun,
  runFolder,
  saveRun,
} from "../../../../src/shards/client/registrar/shard-folder.js";
import { isDue } from "../../../../src/shards/client/registrar/shard-service.js";
import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { hmac } from "../../../../src/base/runtime/kdf.js";
import { type KeySource, nextChain } from "../../../../src/shards/keys/derivation.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { expectNoSecret, expectOverwritten } from "../../../secrets.js";

const meshId = new Uint8Array(32).fill(7);
const source: KeySource = { mac: (message) => hmac(new Uint8Array(32).fill(1), message), close: () => undefined };
const name = (version: number) => ({ fleetId: 3, subject: 0, version });
const RUN: Run = {
  ...name(1),
  scheme: 2,
  threshold: 3,
  shards: 5,
  replicas: 3,
  oneTimeKeys: 4,
  oneTimeType: 1,
  validSeconds: 60,
  graceSeconds: 5,
  validFrom: 0,
  root: "",
  holders: "0x80",
  devices: [
    [256, 2],
    [512, 1],
  ],
  generated: 2,
  placed: 0,
  isOnLedger: false,
};

describe("the folder of the shard generator", () => {
  let folder = "";
  beforeEach(async () => {
    folder = await scratchFolder();
  });
  after(removeScratchFolders);

  it("moves the shard generator's key ratchet only forwards, leaving no readable earlier state", async () => {
    const sealer = await openSealer(join(folder, "seal.json"), "passphrase", LIGHT_KDF);
    const first = await chainFor(sealer, folder, source, meshId, name(1));
    expect(first, "the master alone does not give it").to.not.deep.equal(await nextChain(source, meshId, 1));
    expect(await chainFor(sealer, await scratchFolder(), source, meshId, name(1))).to.not.deep.equal(first);
    const third = await chainFor(sealer, folder, source, meshId, name(3));
    expect(third).to.not.deep.equal(first);
    expect([...(await chainFor(sealer, folder, source, meshId, name(3)))]).to.deep.equal([...third]);
    expect(await codeOf(chainFor(sealer, folder, source, meshId, name(2)))).to.equal("chain-moved");
    const content = await readFile(join(folder, "chain-3-0.sealed"));
    expectNoSecret(content, [first, third]);
    await expectOverwritten(join(folder, "chain-3-0.sealed"), () => chainFor(sealer, folder, source, meshId, name(4)));
    sealer.wipe();
  });

  it("resumes an interrupted shard generation with the entries that were delivered", async () => {
    const path = runFolder(folder, RUN);
    const entries = await openEntryFile(path, { ...RUN, generated: 0 });
    await entries.append([Uint8Array.of(1), Uint8Array.of(2, 2), Uint8Array.of(3)]);
    await entries.close();
    await saveRun(path, RUN);
    expect(await readRun(path)).to.deep.equal(RUN);
    expect(await keptRuns(folder)).to.deep.equal([RUN]);
    const again = await openEntryFile(path, RUN);
    expect(await again.read(0, 9)).to.deep.equal([Uint8Array.of(1), Uint8Array.of(2, 2)]);
    await again.close();
  });

  it("reports a damaged state file of the shard generator", async () => {
    const path = runFolder(folder, RUN);
    await mkdir(path);
    for (const text of [
      "{",
      "null",
      JSON.stringify({ ...RUN, scheme: 3 }),
      JSON.stringify({ ...RUN, devices: [["a"]] }),
    ]) {
      await writeFile(join(path, "run.json"), text);
      expect(await codeOf(readRun(path)), text).to.equal("folder-damaged");
    }
  });
});

describe("the next version of shards", () => {
  const ledgerOf = (version: bigint, terms: object = {}, invalidated = false) =>
    ({
      ledger: {
        contracts: {
          shards: {
            latestVersion: async () => version,
            mapOf: async () => ({
              terms: { validFrom: 1_000n, validUntil: 2_000n, rotationSeconds: 800n, ...terms },
              invalidated,
            }),
          },
        },
      },
    }) as unknown as Parameters<typeof isDue>[0];

  it("schedules new shards before the current version ends, or at once if none is valid", async () => {
    expect(await isDue(ledgerOf(0n), 1, 0)).to.equal(true);
    expect(await isDue(ledgerOf(1n), 1, 1_799)).to.equal(false);
    expect(await isDue(ledgerOf(1n), 1, 1_800)).to.equal(true);
    expect(await isDue(ledgerOf(1n, { validUntil: 1_100n }), 1, 1_079)).to.equal(false);
    expect(await isDue(ledgerOf(1n, { validUntil: 1_100n }), 1, 1_080)).to.equal(true);
    expect(await isDue(ledgerOf(1n, {}, true), 1, 1_001)).to.equal(true);
  });
});
