/** A member keeps the root of a turn for as long as it serves the period, and no longer. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { silentLogger } from "../../../src/base/runtime/log.js";
import { openOrReplaceStore } from "../../../src/ca/node/issuing/damaged-store.js";
import type { IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { type JointEntry, jointClaims } from "../../../src/shards/core/joint/entry.js";
import { JointTurns } from "../../../src/shards/node/joint-turns.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { jointTerms, sampleEntry } from "../joint/samples.js";

const { device, period, version, from, until, keepUntil } = sampleEntry;
const rival: JointEntry = { ...sampleEntry, oneTimeRoot: new Uint8Array(32).fill(9) };
const ofNextPeriod = (turn: number): JointEntry => ({ ...rival, ...jointClaims(jointTerms, device, period + 1, turn) });

describe("a member's record of certified turns", () => {
  let folder: string;
  let issued: IssuedStore;
  let turns: JointTurns;
  let witnessedTime: number;

  async function open(): Promise<void> {
    issued = await openOrReplaceStore(folder, silentLogger);
    turns = await JointTurns.open(issued.store, { witnessed: (time) => Math.min(time, witnessedTime) });
  }
  const isKept = async (): Promise<boolean> => !(await turns.claim(rival, from));

  beforeEach(async () => {
    [folder, witnessedTime] = [await scratchFolder(), Infinity];
    await open();
    await turns.claim(sampleEntry, from);
  });
  afterEach(() => issued.close());
  after(removeScratchFolders);

  it("keeps the turns of devices, generations and reused version numbers apart", async () => {
    const others = [{ device: 2 ** 40 - 1 }, { generation: 2 }, { mapRoot: new Uint8Array(32) }, { from: from + 1 }];
    for (const other of others) expect(await turns.claim({ ...rival, ...other }, from)).to.equal(true);
    expect(await isKept()).to.equal(true);
  });

  it("deletes a certified root two minutes after its key has ended", async () => {
    await turns.deleteExpired(keepUntil + 119);
    expect(await isKept()).to.equal(true);
    await turns.deleteExpired(keepUntil + 120);
    expect(await isKept()).to.equal(false);
  });

  it("deletes a device's roots of past periods when it certifies another", async () => {
    await turns.claim(ofNextPeriod(0), until + 119);
    expect(await isKept()).to.equal(true);
    await turns.claim(ofNextPeriod(1), until + 120);
    expect(await isKept()).to.equal(false);
  });

  it("keeps a device's roots of two versions at most", async () => {
    await turns.claim({ ...rival, version: version + 1 }, from);
    expect(await isKept()).to.equal(true);
    await turns.claim({ ...rival, version: version + 2 }, from);
    expect(await isKept()).to.equal(false);
  });

  it("deletes no certified root when the clock jumps ahead", async () => {
    witnessedTime = from;
    await turns.deleteExpired(keepUntil + 120);
    await turns.claim(ofNextPeriod(0), until + 120);
    expect(await isKept()).to.equal(true);
  });

  it("reports a request whose number does not rise, and turns out of order from a device without numbers", async () => {
    const signs: string[] = [];
    turns.onSecondHolder = (_, sign) => void signs.push(sign);
    const claim = async (turn: number, number: number, root = turn): Promise<string | undefined> => {
      await turns.claim({ ...ofNextPeriod(turn), oneTimeRoot: new Uint8Array(32).fill(root) }, from, number);
      return signs.pop();
    };
    const steps: [turn: number, number: number, sign?: string | undefined, root?: number][] = [
      [1, 0],
      [30, 0],
      [30, 0],
      [1, 0, "turn-taken", 99],
      [2, 5, "later-turn-taken"],
      [31, 5, "number-repeated"],
      [32, 1_000],
      [33, 6, "number-repeated"],
      [34, 7],
      [34, 8],
      [35, 8, "number-repeated"],
      [36, 0, "number-repeated"],
      // The first numbered request comes from a restored folder, and the original goes on.
      [36, 256 * from + 1, undefined, 99],
      [37, 0, "number-repeated"],
    ];
    for (const [turn, number, sign, root] of steps)
      expect(await claim(turn, number, root), `turn ${turn}`).to.equal(sign);
  });

  it("starts with an empty record of turns after its database was damaged", async () => {
    await issued.close();
    await writeFile(join(folder, "issued", "issued.sqlite"), Buffer.alloc(8_192, 1));
    await open();
    expect([await turns.claim(rival, from), await turns.claim(sampleEntry, from)]).to.deep.equal([true, false]);
  });
});
