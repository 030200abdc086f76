/**
 * Trust data for the verification in the browser: the mesh's keys from the ledger, and revocation proofs from the
 * explorer, which the swarm signed.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { trustFrom } from "../../ca/core/bundle.js";
import { type DrlProof, checkNotRevoked, decodeDrlProof, verifyDrlHead } from "../../ca/core/drl.js";
import { HeadMemory } from "../../ca/core/head-memory.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type GroupKeys, type SignatureChecks, nobleSignatures } from "../../base/encoding/signatures.js";
import { nobleBls } from "../../base/crypto/bls.js";
import { type FormerKeys, type GenerationTrust, keysOf } from "../../committee/core/succession.js";
import type { Trust } from "../views/certificates/view.js";
import type { Trial } from "./trial.js";

export const CHECKS: SignatureChecks = { bls: nobleBls, device: nobleSignatures };

export type Mesh = ReturnType<typeof trustFrom> & GenerationTrust;

export function meshOf(trust: Trust): Mesh {
  const [newest] = trust.generations;
  if (newest === undefined) throw new Refusal("generation-unknown", "the mesh has no group keys yet");
  const mesh = trustFrom({
    generation: newest.generation,
    keys: { bls: hexToBytes(newest.bls), ed25519: hexToBytes(newest.ed25519) },
    meshId: hexToBytes(trust.meshId),
    chainId: BigInt(trust.chainId),
    anchor: hexToBytes(trust.anchor),
    registry: hexToBytes(trust.registry),
    revocationList: hexToBytes(trust.revocationList),
  });
  return { ...mesh, former: formerKeys(trust) };
}

function formerKeys({ generations: [newest, before] }: Trust): FormerKeys | undefined {
  if (newest?.since === undefined || before === undefined) return undefined;
  const keys = { bls: hexToBytes(before.bls), ed25519: hexToBytes(before.ed25519) };
  return { generation: before.generation, keys, since: newest.since };
}

/** Adds the check of a certificate's generation to `trial`, and returns the keys for its signature. */
export function tryGeneration(trial: Trial, generation: number, mesh: Mesh, time: number): GroupKeys {
  let { keys } = mesh;
  const standing = generation === mesh.generation ? "the newest" : "in the transition period to the newest";
  trial.try("Group keys", `generation ${generation}, ${standing}`, () => {
    keys = keysOf(generation, mesh, time);
  });
  return keys;
}

export const memory = (): HeadMemory => new HeadMemory(undefined, () => undefined);

/** Replaces the usual error text, because here the expired proof comes from the explorer and not from the device. */
const HEAD_EXPIRED = {
  message: "whether the device is revoked now is unknown: the newest revocation head that the explorer has is expired",
  advice:
    "The certificate itself is in order, and its device was not revoked under that head. The overview shows why there is no newer one.",
};

/**
 * Adds the check that the device is not revoked to `trial`.
 * @param proof result of `proofFor`
 */
export function tryRevocation(
  trial: Trial,
  proof: DrlProof | undefined,
  index: number,
  mesh: Mesh,
  time: number,
): void {
  if (proof === undefined) return trial.open("Revocation", "not checked: there is no valid head on the ledger");
  trial.try(
    "Revocation",
    "not revoked, under a valid head",
    () => {
      checkNotRevoked(proof, index);
      verifyDrlHead(proof, mesh, time, memory(), CHECKS);
    },
    { "head-stale": HEAD_EXPIRED },
  );
}

/**
 * Fetches a device's revocation proof from the explorer's server. The server need not be trusted, since the committee's
 * signature is verified afterwards.
 */
export async function proofFor(index: number): Promise<DrlProof | undefined> {
  try {
    const response = await fetch(`/api/revocation/proofs/${index}`);
    if (!response.ok) return undefined;
    const answer = v.tryJson(v.object({ proof: v.bytes() }), await response.text());
    return answer && decodeDrlProof(answer.proof);
  } catch {
    return undefined;
  }
}

export function expectRoot(key: Uint8Array, trust: Trust): void {
  if (bytesToHex(key) !== trust.rootKey) {
    throw new Refusal("wrong-mesh", "the root certificate's key does not match this mesh's anchor");
  }
}
