/** A member's answer to a request to sign the link certificate after a re-key. */
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import { systemClock } from "../../../../src/base/runtime/clock.js";
import { TRANSITION_SECONDS } from "../../../../src/base/statements/cose.js";
import { FrostObjects } from "../../../../src/ca/node/revocation/frost-objects.js";
import { RevokedStore } from "../../../../src/ca/node/revocation/revoked-store.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { topicOf } from "../../../../src/committee/node/published.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { applierTo } from "../../../ledger/support/events.js";
import { NOW, externalAad, identify, makeCrossCertificate, makeRoot, meshId, trust } from "../../core/fixtures.js";

describe("the link certificate", () => {
  const RECORD = {
    serial: new Uint8Array(16),
    index: 0,
    revoked: NOW,
    until: NOW + 900,
    signature: new Uint8Array(64),
  };
  let projection: Projection, revoked: RevokedStore, committee: { generation: number; keys: typeof trust.keys };

  function askAt(time: number): Promise<string> {
    const clock = { ...systemClock, now: () => 1000 * time };
    const member = { context: { meshId }, signingStatus: { projection }, committee, revoked, clock };
    const sign = topicOf(new FrostObjects(member as never).topics, FROST_KIND.link);
    return codeOf(async () => sign({ number: committee.generation } as never));
  }

  beforeEach(async () => {
    const root = await makeRoot();
    identify((projection = new Projection()), root);
    const certificate = hexlify(await makeCrossCertificate(root, { generation: 2 }));
    applierTo(projection)("anchor", "KeysCertified", { generation: 2n, certificate });
    const former = { blsKey: publicKeyStruct(trust.keys.bls), edKey: hexlify(trust.keys.ed25519) };
    projection.generation = (generation) => (generation === 1n ? (former as never) : undefined);
    projection.successions.set(2n, { since: BigInt(NOW) } as never);
    committee = { generation: 2, keys: trust.keys };
    revoked = await RevokedStore.open({
      path: join(await scratchFolder(), "revoked"),
      projection,
      externalAad,
      keys: () => committee,
      signatures: { verifyEd25519: () => true } as never,
      hasSeat: () => true,
    });
  });
  after(removeScratchFolders);

  async function revokeUnder(generation: number): Promise<void> {
    committee.generation = generation;
    await revoked.take([{ ...RECORD, generation }]);
    committee.generation = 2;
  }

  it("is signed during the transition period, but not after it or after a recovery", async () => {
    expect(await askAt(NOW)).to.equal("done");
    expect(await askAt(NOW + TRANSITION_SECONDS)).to.equal("statement-unknown");
    projection.successions.clear();
    expect(await askAt(NOW)).to.equal("statement-unknown");
  });

  it("is not signed while it would make a revoked certificate of the previous keys valid again", async () => {
    await revokeUnder(1);
    expect(revoked.current(NOW), "the entries of the new CRL").to.deep.equal([]);
    expect(await askAt(NOW)).to.equal("statement-unknown");
    expect(await askAt(RECORD.until), "after the certificate's end").to.equal("done");
    await revokeUnder(2);
    expect(await askAt(NOW), "after another revocation").to.equal("done");
  });
});
