/** What a validator has stored under stolen group keys, once the recovered keys are in office. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { blstBls } from "../../../../src/base/runtime/blst.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { decodeSignedDrlHead, drlHeadToSign, encodeSignedDrlHead } from "../../../../src/ca/core/drl.js";
import { HeadStore } from "../../../../src/ca/node/revocation/head-store.js";
import { HeadMaker } from "../../../../src/ca/node/revocation/heads.js";
import { FROST_KIND, VOTE_KIND } from "../../../../src/committee/core/member-messages.js";
import { topicOf } from "../../../../src/committee/node/published.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { applierTo } from "../../../ledger/support/events.js";
import { NOW, checks, externalAad, groupSign, meshId, revocations, seed, trust } from "../../core/fixtures.js";

const STOLEN = seed("stolen").fill(1, 0, 1);
/** Each block is a tick, and each tick has a scheduled head. The recovered committee takes office with this one. */
const TICK = 10;
const blockAt = (number: number) => ({ number, timestamp: NOW + 100 * number, hash: `0x${"11".repeat(32)}` });

/** Seats a validator whose folder has this head. */
async function seated(number: number, sign: (message: Uint8Array) => Uint8Array) {
  const folder = await scratchFolder();
  const path = join(folder, "head.cbor");
  const head = { number, root: seed("a false root"), words: 1, issued: NOW, expires: 2 * NOW, blockNumber: 99 };
  const bls = sign(drlHeadToSign(COSE_ALG.bls, head, trust));
  await writeFile(path, encodeSignedDrlHead({ head, bls, ed25519: null }));
  const projection = new Projection();
  applierTo(projection)("groupKeys", "OfficeTaken", { generation: 2n, epoch: 3n, ceremony: 3n });
  const parameters = { tickSeconds: 100n, headSeconds: 100n, headLifetimeSeconds: 900n };
  projection.genesis = { parameters, blockNumber: 0 } as never;
  const votes: number[] = [];
  let onStored: () => void;
  const stored = new Promise<void>((resolve) => (onStored = resolve));
  const maker = new HeadMaker({
    context: { meshId, separators: { anchor: externalAad, revocations } },
    projection,
    source: { knownBlock: async (block: number) => blockAt(block), knownTime: async (block: number) => blockAt(block) },
    committee: { generation: 2, epoch: 3, keys: { ...trust.keys, verificationKeys: [] }, quorum: { n: 4 } },
    signer: { seat: 1 },
    voting: {
      async decide(kind: number, tick: number, message: Uint8Array) {
        if (kind !== VOTE_KIND.head) return new Promise(() => undefined);
        votes.push(tick);
        return groupSign(COSE_ALG.bls, message);
      },
    },
    heads: await HeadStore.open(path, projection),
    checks,
    // This member's turn to collect Ed25519 signatures never comes.
    clock: { sleep: () => new Promise(() => undefined) },
    log: { ...silentLogger, info: () => onStored() },
    postEvery: 0,
    start: NOW,
    since: blockAt(TICK).timestamp,
  } as never);
  return { maker, votes, stored, onDisk: async () => decodeSignedDrlHead(await readFile(path)).head };
}

describe("a recovered committee's member with a thief's head in its folder", () => {
  after(removeScratchFolders);
  const byThief = (message: Uint8Array): Uint8Array => blstBls.sign(STOLEN, message);

  for (const [what, number] of [
    ["the highest number", Number.MAX_SAFE_INTEGER],
    ["the next number", TICK + 1],
    ["the number that is due", TICK],
  ] as const) {
    it(`signs and stores the first head of its term, although the thief's has ${what}`, async () => {
      const { maker, votes, stored, onDisk } = await seated(number, byThief);
      await maker.advance(blockAt(TICK + 1) as never);
      expect(votes).to.deep.equal([TICK]);
      await stored;
      expect(await onDisk()).to.include({ number: TICK, blockNumber: TICK });
    });
  }

  it("does not sign the thief's head with the recovered Ed25519 key", async () => {
    const { maker } = await seated(TICK - 1, byThief);
    const sign = async () => topicOf(maker.frost.topics, FROST_KIND.head)({ number: TICK - 1 } as never);
    expect(await codeOf(sign())).to.equal("statement-unknown");
  });

  it("votes on no head while the CRL of the previous one is awaited", async () => {
    const { maker, votes, stored } = await seated(TICK - 1, byThief);
    for (const isAwaited of [true, false]) {
      maker.frost.isAwaited = () => isAwaited;
      await maker.advance(blockAt(TICK + 1) as never);
      expect(votes).to.deep.equal(isAwaited ? [] : [TICK]);
    }
    await stored;
  });

  it("repeats no tick from before its term, and none that its own keys have signed", async () => {
    const earlier = await seated(TICK - 1, byThief);
    await earlier.maker.advance(blockAt(TICK) as never);
    const own = await seated(TICK + 1, (message) => groupSign(COSE_ALG.bls, message));
    own.maker.frost.complete = async () => undefined;
    await own.maker.advance(blockAt(TICK + 2) as never);
    expect([...earlier.votes, ...own.votes]).to.deep.equal([]);
  });
});
