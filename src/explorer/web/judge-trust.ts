/** Checks that several kinds of objects share: of their keys, their device and their revocation list. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type DrlProof, showsListed, verifyDrlHead } from "../../ca/core/drl.js";
import { HeadMemory } from "../../ca/core/head-memory.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type GroupKeys, type SignatureChecks, nobleSignatures } from "../../base/encoding/signatures.js";
import { nobleBls } from "../../base/crypto/bls.js";
import { keysOf } from "../../committee/core/succession.js";
import { type Answered, type Evidence, type LedgerKeys, Unanswered } from "./judge-evidence.js";
import type { Trial } from "./trial.js";

export const CHECKS: SignatureChecks = { bls: nobleBls, device: nobleSignatures };

/** Adds the check of a certificate's generation to `trial`, and returns the keys for its signature. */
export function tryGeneration(trial: Trial, generation: number, { mesh, time }: Evidence): GroupKeys {
  let { keys } = mesh;
  const standing = generation === mesh.generation ? "the newest" : "in the transition period to the newest";
  trial.try("Group keys", `generation ${generation}, ${standing}`, () => {
    keys = keysOf(generation, mesh, time);
  });
  return keys;
}

/** An empty memory suffices, since each verdict is compared with the ledger. */
export const memory = (): HeadMemory => new HeadMemory(undefined, () => undefined);

/** Adds the check that the ledger has the device neither revoked nor held, which a head shows only later. */
export function tryDevice(trial: Trial, index: number): void {
  const title = "Status";
  trial.onLedger(title, ({ isRefused }) => {
    if (isRefused === undefined) trial.open(title, "the explorer's answer lacks the device's status");
    else if (isRefused) trial.fail(title, { code: "revoked", message: `device ${index} is revoked or held` });
    else trial.pass(title, `device ${index} is neither revoked nor held on the ledger`);
  });
}

/**
 * Adds the check that the committee's newest head does not list the device. The proof comes from the explorer, so a
 * fault in it says nothing about the device.
 */
export function tryProof(trial: Trial, proof: Answered<DrlProof>, index: number, { mesh, time }: Evidence): void {
  const title = "Revocation proof";
  if (proof instanceof Unanswered) return trial.open(title, `the proof is missing: ${proof.message}`);
  try {
    verifyDrlHead(proof, mesh, time, memory(), CHECKS);
    const head = `head ${proof.head.number}`;
    if (!showsListed(proof, index)) return trial.pass(title, `not listed under ${head}, which is valid`);
    trial.fail(title, { code: "revoked", message: `device ${index} is revoked or held under ${head}` });
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    trial.open(title, `the explorer has no valid proof: ${error.message}`);
  }
}

/** A revocation head, or a CRL, which does not name the block of its head. */
interface IssuedList {
  readonly number: number;
  readonly issued: number;
  readonly blockNumber?: number;
}

/** Adds the check that a head or CRL contains the ledger's newest revocation, hold or release. */
export function tryNewestChange(trial: Trial, { number, issued, blockNumber }: IssuedList): void {
  const title = "Changes";
  trial.onLedger(title, ({ change }) => {
    if (change === undefined) return trial.pass(title, "the ledger's list has none");
    const { block, time, head = Infinity } = change;
    if (blockNumber === undefined ? number >= head : blockNumber >= block)
      trial.pass(title, `contains the ledger's newest, of block ${block}`);
    else if (blockNumber === undefined && issued >= time)
      trial.open(title, `no head on the ledger shows that it contains the change of block ${block}`);
    else trial.fail(title, { code: "outdated", message: `it lacks the ledger's change of the list in block ${block}` });
  });
}

export function expectRoot(key: Uint8Array, trust: LedgerKeys): void {
  if (bytesToHex(key) !== trust.rootKey) {
    throw new Refusal("wrong-mesh", "the root certificate's key does not match this mesh's anchor");
  }
}
