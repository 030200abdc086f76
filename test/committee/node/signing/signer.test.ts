/** A member's signer: the messages that it refuses, and its commitments before it knows the message. */
import { expect } from "chai";

import { nobleBls } from "../../../../src/base/crypto/bls.js";
import { CryptoError } from "../../../../src/base/crypto/errors.js";
import { aggregateShares } from "../../../../src/base/crypto/frost.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import type { CommitmentAnswer, ShareAnswer } from "../../../../src/committee/core/api.js";
import { Signer } from "../../../../src/committee/node/signing/signer.js";
import { jointName } from "../../../../src/shards/core/joint/name.js";
import { codeOf } from "../../../errors.js";
import { type SharedKeys, sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { context } from "../../../est/node/est-world.js";

/** Beginning of a TBS structure. */
const MESSAGE = Uint8Array.of(0x30, 1, 2, 3);

describe("a member's signer", () => {
  let keys: SharedKeys;
  let signers: Signer[];
  let now: number;

  beforeEach(async () => {
    keys = sharedKeys(4, "signers");
    now = 0;
    const identity = await tlsIdentity(await generateTlsKey());
    signers = [1, 2, 3].map(
      (seat) =>
        new Signer({
          seat,
          shares: { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array },
          edKey: keys.ed25519,
          registrySeparator: context.separators.registry,
          identity,
          bls: nobleBls,
          nowMilliseconds: () => now,
          assertCanSign: () => undefined,
        }),
    );
  });

  const commitmentsOf = (given: readonly CommitmentAnswer[]) =>
    given.map(({ seat, hiding, binding }) => ({ seat, hiding, binding }));

  it("signs in one round with an advance commitment, and only once", () => {
    const given = signers.map((signer, i) => signer.commitAhead(i === 0 ? "stranger" : "device"));
    const commitments = commitmentsOf(given);
    const ask = (i: number): ShareAnswer | null => {
      const { session } = given[i] as CommitmentAnswer;
      return (signers[i] as Signer).shareAhead(MESSAGE, { session, commitments });
    };
    const shares = new Map([0, 1, 2].map((i) => [i + 1, (ask(i) as ShareAnswer).share]));
    expect(aggregateShares(keys.ed25519, { message: MESSAGE, commitments }, shares)).to.have.length(64);
    expect([0, 1, 2].map(ask)).to.deep.equal([null, null, null]);
  });

  it("uses up an advance commitment on a bad commitment list, but not on a bad message type", () => {
    const [signer] = signers as [Signer];
    const given = signer.commitAhead("device");
    const session = { session: given.session, commitments: commitmentsOf([{ ...given, hiding: given.binding }]) };
    expect(() => signer.shareAhead(new Uint8Array(32), session)).to.throw(RangeError);
    expect(() => signer.shareAhead(MESSAGE, session)).to.throw(CryptoError);
    expect(signer.shareAhead(MESSAGE, session)).to.equal(null);
  });

  it("signs the name of a joint key only as a shard, and nothing else as a shard", async () => {
    const [signer] = signers as [Signer];
    const name = jointName(context.meshId, 7, { version: 1, period: 0, turn: 0 });
    expect(signer.jointShard(name)).to.deep.equal(nobleBls.sign(keys.blsShares.get(1) as Uint8Array, name));
    expect(() => signer.jointShard(MESSAGE)).to.throw(RangeError);

    const reserved = signers.map((one) => one.reserve(4));
    const request = { session: (reserved[0] as CommitmentAnswer).session, commitments: commitmentsOf(reserved) };
    for (const sign of [
      async () => signer.partial(name),
      async () => signer.barePartial(name),
      () => signer.partialInPool(name),
      () => signer.shareReserved(request, () => ({ message: MESSAGE, blsMessage: name })),
    ])
      expect(await sign().catch(String)).to.match(/signed only as a shard/);

    signer.wipe();
    expect(() => signer.jointShard(name))
      .to.throw()
      .with.property("code", "not-in-office");
  });

  it("erases its shares and refuses all signing when it leaves office", () => {
    const [signer] = signers as [Signer];
    const given = signer.commitAhead("device");
    signer.wipe();
    expect([keys.blsShares.get(1), keys.edShares.get(1)]).to.deep.equal([new Uint8Array(32), new Uint8Array(32)]);
    for (const use of [
      () => signer.shareAhead(MESSAGE, { session: given.session, commitments: commitmentsOf([given]) }),
      () => signer.commit(MESSAGE, "device"),
      () => signer.commitAhead("device"),
      () => signer.reserve(2),
      () => signer.partial(MESSAGE),
    ]) {
      expect(use).to.throw().with.property("code", "not-in-office");
    }
  });

  it("drops advance commitments after a clock jump, as when a virtual machine is restored", () => {
    const [signer] = signers as [Signer];
    const given = signer.commitAhead("device");
    const { now: realNow } = Date;
    try {
      Date.now = () => realNow() + 3_600_000;
      expect(signer.shareAhead(MESSAGE, { session: given.session, commitments: commitmentsOf([given]) })).to.equal(
        null,
      );
    } finally {
      Date.now = realNow;
    }
  });

  it("expires advance commitments sooner for anonymous clients than for devices", async () => {
    const [signer] = signers as [Signer];
    const [stranger, device] = [signer.commitAhead("stranger"), signer.commitAhead("device")];
    expect(await codeOf(signer.share(device.session, commitmentsOf([device])))).to.equal("session-unknown");
    now += 60_000;
    expect(signer.shareAhead(MESSAGE, { session: stranger.session, commitments: [] })).to.equal(null);
    expect(() => signer.shareAhead(MESSAGE, { session: device.session, commitments: [] })).to.throw(CryptoError);
  });
});
