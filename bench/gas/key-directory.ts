/**
 * Changes the record of one custody key, held by five custodians, in the directory of a customer with few or many keys; and anchors
 * the logs of such keys there, which happens once in an epoch.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { hexlify } from "ethers";
import { network } from "hardhat";

import { signHead } from "../../src/custody/core/audit.js";
import { type AuditAnchor, anchorDigest, anchorId, changeOfAnchors } from "../../src/custody/core/audit-anchor.js";
import { changeOf, recordChange } from "../../src/custody/core/directory.js";
import { KeyTree } from "../../src/custody/core/key-tree.js";
import { recordDigest } from "../../src/custody/core/record.js";
import { toBytes } from "../../src/base/crypto/bytes.js";
import { gasOf, word } from "../../test/contracts/mesh.js";
import { post, updateOf, withDirectory } from "../../test/contracts/key-directory-fixture.js";
import { custodians } from "../../test/custody/core/custodians.js";
import { inventedRecord } from "../../test/custody/core/directory-fixture.js";
import type { GasFigure } from "../figure.js";

function updateWith(operation: string, keys: number): GasFigure {
  return {
    operation,
    goal: 250_000,
    best: undefined,
    source: undefined,

    async measure() {
      const first = inventedRecord([1, 1, 1, 1, 1], 3);
      const { plan } = first;
      const next = { ...first, plan: { ...plan, version: 2, previous: recordDigest(first) } };
      const others = Array.from({ length: keys - 1 }, (_, i) => ({ keyId: toBytes(i, 16), digest: toBytes(i, 32) }));
      const tree = KeyTree.of([...others, { keyId: plan.keyId, digest: recordDigest(first) }]);
      const { records, previousRoot, root } = changeOf(plan.customer, 2, [recordChange(tree, next, [], first)]);

      const { mesh, directory } = await withDirectory(await network.create());
      const customer = hexlify(plan.customer);
      await post(mesh, directory, updateOf({ customer, root: hexlify(previousRoot) }));
      const update = { customer, version: 2n, previousRoot: hexlify(previousRoot), root: hexlify(root), records };
      if (hexlify(previousRoot) === word(0)) throw new Error("the directory is empty");
      return Number(await gasOf(post(mesh, directory, update)));
    },
  };
}

/** A customer's first update pays for new storage. */
export const updateKeyDirectoryFirst: GasFigure = {
  operation: "updateKeyDirectoryFirst",
  goal: 250_000,
  best: undefined,
  source: undefined,

  async measure() {
    const record = inventedRecord([1, 1, 1, 1, 1], 3);
    const { customer } = record.plan;
    const { records, root } = changeOf(customer, 1, [recordChange(KeyTree.of([]), record, [])]);
    const { mesh, directory } = await withDirectory(await network.create());
    const update = updateOf({ customer: hexlify(customer), root: hexlify(root), records });
    return Number(await gasOf(post(mesh, directory, update)));
  },
};

export const updateKeyDirectory1 = updateWith("updateKeyDirectory1", 1);
export const updateKeyDirectory100000 = updateWith("updateKeyDirectory100000", 100_000);

function anchorWith(operation: string, keys: number, goal: number): GasFigure {
  return {
    operation,
    goal,
    best: undefined,
    source: undefined,

    async measure() {
      const shares = [1, 1, 1, 1, 1];
      const record = inventedRecord(shares, 3);
      let tree = KeyTree.of([{ keyId: record.plan.keyId, digest: recordDigest(record) }]);
      const previousRoot = hexlify(tree.root);
      const anchors = Array.from({ length: keys }, (_, i): AuditAnchor => {
        const keyId = sha256(toBytes(i, 16)).slice(0, 16);
        const position = { sequence: 1_000 + i, hash: sha256(keyId) };
        const heads = custodians(shares).map(({ signer }) => signHead(keyId, position, signer));
        const log = { record: { ...record, plan: { ...record.plan, keyId } }, heads };
        const proof = tree.prove(anchorId(keyId));
        tree = tree.with({ keyId: anchorId(keyId), digest: anchorDigest(log, 9) });
        return { ...log, proof };
      });
      const { records, root } = changeOfAnchors(record.plan.customer, { version: 2, epoch: 9, anchors });

      const { mesh, directory } = await withDirectory(await network.create());
      const customer = hexlify(record.plan.customer);
      await post(mesh, directory, updateOf({ customer, root: previousRoot }));
      const update = { customer, version: 2n, previousRoot, root: hexlify(root), records };
      return Number(await gasOf(post(mesh, directory, update)));
    },
  };
}

export const anchorLogs1 = anchorWith("anchorLogs1", 1, 250_000);
export const anchorLogs8 = anchorWith("anchorLogs8", 8, 300_000);
