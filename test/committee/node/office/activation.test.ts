import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { Projection } from "../../../../src/ledger/projection.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { Activating, type ActivationEffect } from "../../../../src/committee/node/office/activation.js";

const STAGGER_SECONDS = 3;
const SHARE = new Uint8Array(32).fill(1);
const KEY = blstBls.publicKey(SHARE);

/** Returns after how many seconds a member of five in seven seats sends the activation, once it has the signature. */
async function secondsUntilSent(receiver: number, attempt: number): Promise<number | undefined> {
  const [digest, outcome] = [new Uint8Array(32), { bls: KEY, ed25519: new Uint8Array(32) }];
  const effect = { ceremony: 1n, attempt, receiver, outcome, digest, verificationRoot: digest, ready: true };
  // With a threshold of one, its own vote is the signature.
  const committee = {
    quorum: { n: 7, t: 1 },
    accounts: new Map([1, 2, 3, 4, 5].map((seat) => [seat, `0x${String(seat).repeat(40)}`])),
    blsKey: { groupKey: KEY, t: 1, verificationKeys: new Map([[receiver, KEY]]) },
  };
  const signer = {
    seat: receiver,
    partial: (message: Uint8Array) => ({ seat: receiver, partial: blstBls.sign(SHARE, message) }),
    wipe: () => undefined,
  };
  const activating = new Activating(effect as ActivationEffect, committee as never, signer as never, {
    projection: new Projection(),
    isRecovery: false,
    succession: undefined,
    record: { claim: async () => undefined } as never,
    channel: {} as never,
    bls: blstBls,
    clock: systemClock,
    log: silentLogger,
    staggerSeconds: STAGGER_SECONDS,
  });
  await nextTurn();
  return [...Array(30).keys()].find((now) => activating.due(effect as ActivationEffect, now) !== undefined);
}

describe("the activation of a committee with empty seats", () => {
  it("skips empty seats when members stagger the activation", async () => {
    for (const attempt of [1, 2, 7]) {
      const seconds = await Promise.all([1, 2, 3, 4, 5].map((receiver) => secondsUntilSent(receiver, attempt)));
      expect(seconds, `attempt ${attempt}`).to.have.members(
        [0, 1, 2, 3, 4].map((position) => position * STAGGER_SECONDS),
      );
    }
  });
});
