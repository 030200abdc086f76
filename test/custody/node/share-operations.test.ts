/** Secrets that a custodian has in memory after an operation. */
import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { blindInput } from "../../../src/custody/core/threshold-oprf.js";
import type { MessageSigner } from "../../../src/custody/core/message.js";
import type { KeyKind as AnyKind } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import {
  encodeBeginRequest,
  encodeBlindedRequest,
  encodeCommitRequest,
  encodeSession,
  encodeSignRequest,
} from "../../../src/custody/core/requests.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { ShareOperations } from "../../../src/custody/node/share-operations.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { sharedKeys } from "../core/shared-key-fixture.js";
import { custodians, planOf, recordKeys } from "../core/custodians.js";
import { codeOf } from "../client/custodian-servers.js";

/** ECDSA has other rounds, and tests of its own. */
type KeyKind = Exclude<AnyKind, "p256" | "secp256k1">;

const random = seeded("share operations");
const shared = sharedKeys(4, "share operations");
const shares = [1, 1, 1, 1];
const MESSAGE = random(32);

class Setting {
  readonly user: Uint8Array;
  readonly operations: ShareOperations;
  readonly request: { readonly keyId: Uint8Array; readonly record: Uint8Array; readonly seat: number };
  /** As read for each operation. */
  readonly held: HeldKey[] = [];
  now = 0;

  constructor(kind: KeyKind, users?: readonly Uint8Array[]) {
    const plan = planOf(custodians(shares), shares, 3);
    const record: KeyRecord = {
      plan: { ...plan, kind, policy: { ...plan.policy, ...(users && { users }) } },
      keys: recordKeys(shared),
    };
    this.user = record.plan.customer;
    this.request = { keyId: record.plan.keyId, record: recordDigest(record), seat: 1 };
    this.operations = new ShareOperations({
      signer: custodians(shares)[0]?.signer as MessageSigner,
      nowMilliseconds: () => this.now,
      vault: {
        key: async () => {
          const pair = { g1: shared.blsShares.get(1)?.slice(), ed25519: shared.edShares.get(1)?.slice() };
          const held = { record, shares: new Map([[1, pair as { g1: Uint8Array; ed25519: Uint8Array }]]) };
          this.held.push(held);
          return { versions: [held], deletion: 0 };
        },
        inTurn: (_, work) => work(),
        used: async () => 0,
        countUse: async () => undefined,
        audit: { record: async () => undefined },
        approvals: { expect: async () => undefined, spend: async () => undefined },
      },
    });
  }

  isErased(): boolean {
    const secrets = this.held.flatMap((one) => [...one.shares.values()].flatMap(({ g1, ed25519 }) => [g1, ed25519]));
    return secrets.length > 0 && secrets.every((secret) => secret.every((byte) => byte === 0));
  }
}

/** Both rounds of each operation. */
const ROUNDS: Record<
  KeyKind,
  {
    begin(setting: Setting): Promise<Uint8Array>;
    perform(setting: Setting, session: Uint8Array, user: Uint8Array): Promise<unknown>;
  }
> = {
  ed25519: {
    async begin({ operations, request, user }) {
      const { session, ...own } = await operations.commit(encodeCommitRequest({ ...request, message: MESSAGE }), user);
      return encodeSignRequest({ session, commitments: [1, 2, 3].map((seat) => ({ ...own, seat })) });
    },
    perform: ({ operations }, body, user) => operations.sign(body, user),
  },
  x25519: {
    async begin({ operations, request, user }) {
      const publicKey = x25519.getPublicKey(MESSAGE);
      return encodeSession(await operations.begin(encodeBeginRequest({ ...request, publicKey }), user));
    },
    perform: ({ operations }, body, user) => operations.multiply(body, user),
  },
  prf: {
    async begin({ operations, request, user }) {
      const { element } = blindInput(MESSAGE, random);
      return encodeSession(await operations.beginEvaluation(encodeBlindedRequest({ ...request, element }), user));
    },
    perform: ({ operations }, body, user) => operations.evaluate(body, user),
  },
  bls: {
    async begin({ operations, request, user }) {
      return encodeSession(await operations.beginBls(encodeCommitRequest({ ...request, message: MESSAGE }), user));
    },
    perform: ({ operations }, body, user) => operations.signBls(body, user),
  },
};

describe("shares in a custodian's memory", () => {
  for (const [kind, { begin, perform }] of Object.entries(ROUNDS)) {
    it(`erases ${kind} shares from memory after an operation, even a refused or abandoned one`, async () => {
      const setting = new Setting(kind as KeyKind);
      const body = await begin(setting);
      expect(setting.isErased()).to.equal(false);
      await perform(setting, body, setting.user);
      expect(setting.isErased(), "performed").to.equal(true);

      const stolen = await begin(setting);
      expect(await codeOf(perform(setting, stolen, new Uint8Array(32)))).to.equal("custody-session");
      expect(setting.isErased(), "refused").to.equal(true);

      await begin(setting);
      setting.now += 31_000;
      setting.operations.dropExpired();
      expect(setting.isErased(), "abandoned").to.equal(true);
    });
  }

  it("keeps shares in memory for at most 256 open operations of a customer", async () => {
    const users = Array.from({ length: 32 }, (_, i) => new Uint8Array(32).fill(i));
    const setting = new Setting("bls", users);
    const { operations, request } = setting;
    for (let i = 0; i < 257; i++) {
      await operations.beginBls(encodeCommitRequest({ ...request, message: MESSAGE }), users[i % 32] as Uint8Array);
    }
    const [first, ...others] = setting.held.map(({ shares: own }) => own.get(1)?.g1.every((byte) => byte === 0));
    expect(first).to.equal(true);
    expect(others).not.to.include(true);
  });
});
