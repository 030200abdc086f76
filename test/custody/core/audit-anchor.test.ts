/** Updates with the state of custodians' logs that members of the swarm sign, and others that they refuse. */
import { expect } from "chai";
import { p256 } from "@noble/curves/nist.js";

import { signHead } from "../../../src/custody/core/audit.js";
import {
  type AnchorUpdate,
  type AuditAnchor,
  anchorId,
  changeOfAnchors,
  checkAnchorUpdate,
  decodeAnchorUpdate,
  decodeAnchors,
  encodeAnchorUpdate,
} from "../../../src/custody/core/audit-anchor.js";
import { changeOf, decodeShortEntries, directoryDigest, recordChange } from "../../../src/custody/core/directory.js";
import { KeyTree } from "../../../src/custody/core/key-tree.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { custodians, planOf } from "./custodians.js";
import { TestCustomer, inventedRecord } from "./directory-fixture.js";

const customer = new TestCustomer("customer");
const all = custodians([1, 1, 1]);
const record = { ...inventedRecord([1, 1, 1], 2), plan: customer.owns(planOf(all, [1, 1, 1], 2)) };
const { keyId } = record.plan;
const separator = new Uint8Array(32).fill(6);
const heads = all.map(({ signer }, i) =>
  signHead(keyId, { sequence: i + 5, hash: new Uint8Array(32).fill(i) }, signer),
);
const tree = KeyTree.of([{ keyId, digest: new Uint8Array(32).fill(1) }]);

function updateOf(anchor: Partial<AuditAnchor>, by = customer): AnchorUpdate {
  const anchors = [{ record, heads, proof: tree.prove(anchorId(keyId)), ...anchor }];
  const change = changeOfAnchors(by.pin, { version: 2, epoch: 7, anchors });
  const signature = p256.sign(directoryDigest(separator, change), by.secret);
  return { directory: new Uint8Array(20), version: 2, epoch: 7, anchors, customerKey: by.key, signature };
}

const check = (update: AnchorUpdate): unknown => {
  try {
    return checkAnchorUpdate(decodeAnchorUpdate(encodeAnchorUpdate(update)), () => separator, nativeSignatures).length;
  } catch (error) {
    return (error as { code: unknown }).code;
  }
};

describe("an anchor of custodians' logs", () => {
  it("records the signed positions of custodians' audit logs in the key directory", () => {
    const update = updateOf({});
    expect(check(update)).to.equal(32);
    const { records, previousRoot, root } = changeOfAnchors(customer.pin, update);
    expect(previousRoot).to.deep.equal(tree.root);
    const [anchor] = decodeAnchors(records);
    expect(anchor?.epoch).to.equal(7);
    expect(anchor?.positions.map(({ sequence, hash }) => [sequence, hash])).to.deep.equal(
      heads.map(({ sequence, hash }) => [sequence, hash]),
    );
    // As programs read it that do not know anchors.
    const [entry] = decodeShortEntries(records);
    expect(tree.with(entry as NonNullable<typeof entry>).root).to.deep.equal(root);
    const ofKey = changeOf(customer.pin, 1, [recordChange(KeyTree.empty, record, [])]);
    expect(decodeAnchors(ofKey.records)).to.deep.equal([]);
  });

  it("anchors the audit logs of a key with 32 custodians", () => {
    const shares = Array.from({ length: 32 }, () => 1);
    const many = custodians(shares, "many");
    const plan = customer.owns(planOf(many, shares, 16));
    const signed = many.map(({ signer }) => signHead(keyId, heads[0] as (typeof heads)[0], signer));
    const update = updateOf({ record: { ...inventedRecord(shares, 16), plan }, heads: signed });
    expect(check(update)).to.equal(32);
    expect(decodeAnchors(changeOfAnchors(customer.pin, update).records)[0]?.positions).to.have.length(32);
  });

  it("refuses to anchor audit logs without valid signatures of the customer and the custodians", () => {
    const [first, second] = heads as [(typeof heads)[0], (typeof heads)[0]];
    const [stranger] = custodians([1], "stranger") as [(typeof all)[0]];
    expect(check({ ...updateOf({}), signature: new Uint8Array(64) })).to.equal("directory-signature");
    expect(check({ ...updateOf({}), epoch: 8 })).to.equal("directory-signature");
    expect(check(updateOf({}, new TestCustomer("other")))).to.equal("directory-customer");
    for (const [what, wrong] of Object.entries({
      "a changed position": [{ ...first, sequence: 9 }],
      "another signer": [signHead(keyId, first, stranger.signer)],
      "the log of another key": [signHead(new Uint8Array(16), first, (all[0] as typeof stranger).signer)],
      "one custodian twice": [first, second, first],
    })) {
      expect(check(updateOf({ heads: wrong })), what).to.equal("malformed");
    }
  });
});
