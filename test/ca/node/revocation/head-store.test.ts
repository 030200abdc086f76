import { join } from "node:path";

import { expect } from "chai";

import { Projection } from "../../../../src/ledger/projection.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { drlHeadToSign } from "../../../../src/ca/core/drl.js";
import { HeadStore } from "../../../../src/ca/node/revocation/head-store.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, checks, groupSign, seed, trust } from "../../core/fixtures.js";

describe("a member's newest revocation head", () => {
  after(removeScratchFolders);

  it("gets an Ed25519 signature only if the committee made it for this head", async () => {
    const store = await HeadStore.open(join(await scratchFolder(), "head"), new Projection());
    const head = { number: 7, root: seed("root"), words: 1, issued: NOW, expires: NOW + 900, blockNumber: 1 };
    const bls = groupSign(COSE_ALG.bls, drlHeadToSign(COSE_ALG.bls, head, trust));
    await store.put({ head, bls, ed25519: null }, trust, checks);
    const signatureOf = (number: number) =>
      groupSign(COSE_ALG.eddsa, drlHeadToSign(COSE_ALG.eddsa, { ...head, number }, trust));
    expect(await codeOf(store.putSignature(7, signatureOf(6), trust, checks))).to.equal("bad-head-signature");
    expect(store.newest?.ed25519).to.equal(null);
    await store.putSignature(7, signatureOf(7), trust, checks);
    expect(store.newest?.ed25519).to.deep.equal(signatureOf(7));
  });
});
