/** Updates of a customer's directory, as the client builds them. */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";

import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import {
  type DirectoryUpdate,
  type RecordChange,
  changeOf,
  directoryDigest,
  recordChange,
} from "../../../src/custody/core/directory.js";
import type { KeyTree } from "../../../src/custody/core/key-tree.js";
import type { KeyKind, KeyPlan } from "../../../src/custody/core/plan.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { custodians, planOf } from "./custodians.js";

export class TestCustomer {
  readonly secret: Uint8Array;
  readonly key: Uint8Array;
  readonly pin: Uint8Array;

  constructor(seed: string) {
    this.secret = sha256(new TextEncoder().encode(seed));
    this.key = p256.getPublicKey(this.secret);
    this.pin = sha256(subjectPublicKeyInfo({ type: KEY_TYPE.p256, bytes: this.key }));
  }

  owns(plan: KeyPlan): KeyPlan {
    return { ...plan, customer: this.pin, policy: { ...plan.policy, users: [this.pin] } };
  }

  /** Signs an update, as it is: also a wrong one. */
  sign(
    directory: Uint8Array,
    separator: Uint8Array,
    version: number,
    changes: readonly RecordChange[],
  ): DirectoryUpdate {
    const digest = directoryDigest(separator, changeOf(this.pin, version, changes));
    return { directory, version, changes, customerKey: this.key, signature: p256.sign(digest, this.secret) };
  }
}

export interface Dealt {
  readonly record: KeyRecord;
  readonly receipts: readonly Uint8Array[];
}

/** The change of a tree to the record of a key. */
export function changeTo(tree: KeyTree, { record, receipts }: Dealt, previous?: KeyRecord): RecordChange {
  return recordChange(tree, record, receipts, previous);
}

/** Version 1 of a key that nobody has dealt, for what does not use it. */
export function inventedRecord(shares: readonly number[], threshold: number, kind: KeyKind = "ed25519"): KeyRecord {
  const some = (length: number, seed: number): Uint8Array => new Uint8Array(length).map((_, i) => i * 37 + seed);
  const seats = Array.from({ length: shares.reduce((sum, count) => sum + count, 0) }, (_, i) => i + 1);
  const verificationKeys = seats.map((seat) => ({ seat, g1: some(48, seat), ed25519: some(32, seat) }));
  const plan = { ...planOf(custodians(shares), shares, threshold), kind };
  return { plan, keys: { bls: some(48, 99), ed25519: some(32, 99), verificationKeys } };
}
