/** Which changes of a customer's key records members sign. */
import { expect } from "chai";
import * as fc from "fast-check";

import { type CborValue, decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import {
  type DirectoryUpdate,
  type RecordChange,
  type SwarmCheck,
  changeOf,
  checkDirectoryUpdate,
  decodeDirectoryUpdate,
  decodeShortEntries,
  decodeShortRecords,
  directoryDigest,
  encodeDirectoryUpdate,
  followsListed,
  policyDigest,
  recordChange,
  shortRecord,
} from "../../../src/custody/core/directory.js";
import { type KeyEntry, KeyTree } from "../../../src/custody/core/key-tree.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, planId } from "../../../src/custody/core/plan.js";
import { decodeRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { create, custodians, hex, planOf } from "./custodians.js";
import { type Dealt, TestCustomer, changeTo, inventedRecord } from "./directory-fixture.js";

const DIRECTORY = new Uint8Array(20).fill(1);
const SEPARATOR = new Uint8Array(32).fill(2);
const separatorOf = (address: Uint8Array): Uint8Array => new Uint8Array(32).fill(2 * (address[0] as number));

const check = (update: DirectoryUpdate, isOfSwarm?: SwarmCheck) =>
  checkDirectoryUpdate(decodeDirectoryUpdate(encodeDirectoryUpdate(update)), separatorOf, nativeSignatures, isOfSwarm);

function refusal(work: () => unknown): string {
  try {
    work();
  } catch (error) {
    return (error as { code: string }).code;
  }
  return "accepted";
}

describe("the tree over a customer's key records", () => {
  const entry = fc.record({
    // Ids with long common beginnings, too.
    keyId: fc.uint8Array({ minLength: 2, maxLength: 2 }).map((end) => Uint8Array.of(...new Uint8Array(14), ...end)),
    digest: fc.uint8Array({ minLength: 32, maxLength: 32 }),
  });

  it("has one root for the same entries, in whatever order they came", async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(entry, { selector: ({ keyId }) => hex(keyId), maxLength: 20 }), (entries) => {
        const turned = KeyTree.of(entries.toReversed());
        expect(hex(KeyTree.of(entries).root)).to.equal(hex(turned.root));
        for (const { keyId, digest } of entries) expect(turned.digestOf(keyId)).to.deep.equal(digest);
      }),
    );
  });

  it("shows in a proof for one key the root before and after a change of that key", async () => {
    await fc.assert(
      fc.property(fc.array(entry, { maxLength: 20 }), entry, (entries, changed) => {
        const tree = KeyTree.of(entries);
        const shown = KeyTree.shown(changed.keyId, tree.prove(changed.keyId));
        expect(hex(shown.root)).to.equal(hex(tree.root));
        expect(shown.digestOf(changed.keyId)).to.deep.equal(tree.digestOf(changed.keyId));
        expect(hex(shown.with(changed).root)).to.equal(hex(tree.with(changed).root));
      }),
    );
  });

  it("takes no proof with an entry from elsewhere, or without the place of the key", () => {
    const at = (first: number): KeyEntry => ({ keyId: new Uint8Array(16).fill(first), digest: new Uint8Array(32) });
    const tree = KeyTree.of([at(0x00), at(0x40), at(0x80)]);
    const proof = tree.prove(at(0x00).keyId);
    expect(refusal(() => KeyTree.shown(at(0x80).keyId, proof))).to.equal("malformed");
    const hidden = KeyTree.shown(at(0x00).keyId, proof);
    expect(refusal(() => hidden.with(at(0x80)))).to.equal("malformed");
  });
});

describe("an update of a customer's directory", () => {
  const customer = new TestCustomer("customer");
  const shares = [1, 1, 1];
  const all = custodians(shares);
  let first: Dealt;
  let second: Dealt;
  let tree: KeyTree;

  const update = (before: KeyTree, dealt: Dealt, previous: Dealt | undefined, version: number): DirectoryUpdate =>
    customer.sign(DIRECTORY, SEPARATOR, version, [changeTo(before, dealt, previous?.record)]);

  before(async () => {
    const plan = customer.owns(planOf(all, shares, 2));
    first = await create(all, plan);
    const previous = recordDigest(first.record);
    const next = { ...plan, version: 2, previous, nonce: new Uint8Array(16).fill(2) };
    second = await create(all, next, first.record);
    tree = KeyTree.of([{ keyId: plan.keyId, digest: previous }]);
  });

  it("is accepted for a new key, and for a version that follows the one in the directory", () => {
    const { change } = check(update(KeyTree.empty, first, undefined, 1));
    expect(hex(change.previousRoot)).to.equal("00".repeat(32));
    expect(hex(change.root)).to.equal(hex(tree.root));
    const next = check(update(tree, second, first, 2)).change;
    expect(hex(next.previousRoot)).to.equal(hex(tree.root));
    const { plan, keys } = second.record;
    expect(decodeShortRecords(next.records)).to.deep.equal([
      {
        keyId: plan.keyId,
        version: 2,
        kind: "ed25519",
        publicKey: keys.ed25519,
        threshold: 2,
        custodians: plan.custodians.map(({ pin }) => ({ pin, shares: 1 })),
        policyDigest: policyDigest(plan.policy),
        digest: recordDigest(second.record),
      },
    ]);
  });

  it("is shown in short form for keys of every kind", () => {
    for (const kind of ["ed25519", "x25519", "prf", "bls"] as const) {
      const record = inventedRecord([1, 1, 1], 2, kind);
      const { records } = changeOf(record.plan.customer, 1, [changeTo(KeyTree.empty, { record, receipts: [] })]);
      expect(decodeShortRecords(records)[0]?.kind).to.equal(kind);
    }
  });

  it("shows the digests of keys whose kind is unknown", () => {
    const record = inventedRecord([1, 1, 1], 2);
    const { records } = changeOf(record.plan.customer, 1, [changeTo(KeyTree.empty, { record, receipts: [] })]);
    const [[keyId, version, , ...rest]] = decodeCbor(records, "records") as [CborValue[]];
    const newer = encodeCbor([[keyId as CborValue, version as CborValue, 99, ...rest]]);
    expect(refusal(() => decodeShortRecords(newer))).to.equal("malformed");
    expect(decodeShortEntries(newer)).to.deep.equal([{ keyId, digest: recordDigest(record), version: 1 }]);
  });

  it("needs the signature of every custodian", () => {
    const change = changeTo(tree, second, first.record);
    for (const missing of shares.keys()) {
      const others = second.receipts.filter((_, i) => i !== missing);
      const repeated = second.receipts.with(missing, second.receipts[(missing + 1) % 3] as Uint8Array);
      const older = second.receipts.with(missing, first.receipts[missing] as Uint8Array);
      for (const receipts of [others, repeated, older]) {
        const wrong = customer.sign(DIRECTORY, SEPARATOR, 2, [{ ...change, receipts }]);
        expect(
          refusal(() => check(wrong)),
          `custodian ${missing}`,
        ).to.be.oneOf(["custody-message", "custody-transcript"]);
      }
    }
  });

  it("needs the customer's signature, for this directory, number and change", () => {
    const good = update(tree, second, first, 2);
    const thief = new TestCustomer("thief");
    const wrong: readonly DirectoryUpdate[] = [
      { ...good, signature: new Uint8Array(64) },
      { ...good, version: 3 },
      { ...good, directory: new Uint8Array(20).fill(3) },
      { ...good, customerKey: new Uint8Array(33) },
      { ...good, changes: update(KeyTree.empty, first, undefined, 1).changes },
    ];
    for (const one of wrong) expect(refusal(() => check(one))).to.equal("directory-signature");
    expect(refusal(() => check({ ...good, customerKey: thief.key }))).to.equal("directory-customer");
  });

  it("cannot bring back an earlier version, skip one, or put a new key in the place of another", async () => {
    const newest = tree.with({ keyId: second.record.plan.keyId, digest: recordDigest(second.record) });
    expect(refusal(() => check(update(newest, first, second, 3)))).to.equal("custody-change");
    expect(refusal(() => update(newest, first, undefined, 3))).to.equal("directory-record");
    expect(refusal(() => update(newest, second, first, 3))).to.equal("directory-record");
    expect(refusal(() => check(update(newest, second, second, 3)))).to.equal("custody-change");
    const strangers = custodians(shares, "stranger");
    const plan = customer.owns(planOf(strangers, shares, 2));
    const other = await create(strangers, plan);
    expect(refusal(() => check(update(tree, other, first, 2)))).to.equal("custody-change");
    expect(refusal(() => update(tree, other, undefined, 2))).to.equal("directory-record");
  });

  describe("after versions that were not listed", () => {
    /** A signature of the swarm is the digest three times. */
    const isOfSwarm: SwarmCheck = (digest, signature) => hex(signature) === hex(digest).repeat(3);
    const listingOf = ({ record }: Dealt, separator = SEPARATOR) => {
      const change = changeOf(customer.pin, 1, [recordChange(KeyTree.of([]), record, [])]);
      const digest = directoryDigest(separator, change);
      return { ...change, signature: Uint8Array.of(...digest, ...digest, ...digest) };
    };
    const outcome = (previous: RecordChange["previous"], change: Partial<KeyPlan> = {}, signers = all): string => {
      const plan = { ...first.record.plan, version: 5, previous: new Uint8Array(32), ...change };
      const record = { ...first.record, plan };
      const content = { plan: planId(plan), step: STEP.store, transcript: new Uint8Array(32) };
      const receipts = signers.map(({ signer }) => signMessage({ ...content, body: recordDigest(record) }, signer));
      const changes = [recordChange(tree, record, receipts, previous)];
      return refusal(() => check(customer.sign(DIRECTORY, SEPARATOR, 2, changes), isOfSwarm));
    };

    it("needs a higher number, no lower threshold, and holders of a threshold of the listed shares", () => {
      const strangers = custodians(shares, "stranger");
      const elsewhere = { custodians: planOf(strangers, shares, 2).custodians };
      for (const [previous, refused] of [
        [first.record, "custody-change"],
        [listingOf(first), "directory-record"],
      ] as const) {
        expect(outcome(previous)).to.equal("accepted");
        expect(outcome(previous, {}, all.slice(1)), "without a receipt").to.equal("custody-message");
        expect(outcome(previous, elsewhere, strangers), "of other custodians").to.equal(refused);
        expect(outcome(previous, { kind: "x25519" }), "of another kind").to.equal(refused);
        expect(outcome(previous, { version: 1, previous: null }), "the same number").to.equal(refused);
      }
      const higher = { ...shortRecord(first.record), threshold: first.record.plan.threshold + 1 };
      expect(followsListed(second.record, shortRecord(first.record))).to.equal(true);
      expect(followsListed(second.record, higher)).to.equal(false);
    });

    it("takes in place of the listed record only the swarm's statement about it in this directory", () => {
      expect(outcome({ ...listingOf(first), signature: new Uint8Array(96) })).to.equal("directory-record");
      expect(outcome(listingOf(first, new Uint8Array(32))), "of another directory").to.equal("directory-record");
      expect(outcome(listingOf(second)), "about another version").to.equal("directory-record");
    });
  });

  it("needs the record that was signed, with its policy and public key", () => {
    const { plan, keys } = second.record;
    const others = [
      { keys, plan: { ...plan, policy: { ...plan.policy, dailyLimit: 1 } } },
      { keys, plan: { ...plan, custodians: plan.custodians.toReversed() } },
      { plan, keys: { ...keys, ed25519: keys.verificationKeys[0]?.ed25519 as Uint8Array } },
    ];
    for (const record of others) {
      const changed = update(tree, { ...second, record }, first, 2);
      expect(refusal(() => check(changed))).to.be.oneOf(["custody-change", "directory-record", "custody-message"]);
    }
    const again = decodeRecord(encodeRecord(second.record));
    expect(refusal(() => check(update(tree, { ...second, record: again }, first, 2)))).to.equal("accepted");
  });

  it("changes several keys at once, each with its own signatures", async () => {
    const plan = { ...customer.owns(planOf(all, shares, 2)), keyId: new Uint8Array(16).fill(8) };
    const other = await create(all, plan);
    const one = changeTo(tree, second, first.record);
    const then = tree.with({ keyId: second.record.plan.keyId, digest: recordDigest(second.record) });
    const two = changeTo(then, other);
    const { change } = check(customer.sign(DIRECTORY, SEPARATOR, 2, [one, two]));
    expect(hex(change.root)).to.equal(hex(then.with({ keyId: plan.keyId, digest: recordDigest(other.record) }).root));
    const unsigned = [one, { ...two, receipts: one.receipts }];
    expect(refusal(() => check(customer.sign(DIRECTORY, SEPARATOR, 2, unsigned)))).to.equal("custody-message");
    // The second proof has to be that of the tree after the first change.
    const stale = [one, changeTo(tree, other)];
    expect(refusal(() => customer.sign(DIRECTORY, SEPARATOR, 2, stale))).to.equal("directory-record");
  });
});
