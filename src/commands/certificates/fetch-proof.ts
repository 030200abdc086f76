/** Fetches revocation proofs for commands that need no device. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { GroupAlgorithm } from "../../base/statements/cose.js";
import { type CommandTrust, fetchFromAny, nowSeconds } from "../shared/trust.js";
import { proofPath, verifyFetchedProof } from "../../device/revocation/revocation-data.js";
import { decodeDrlProof } from "../../ca/core/drl.js";
import { compareHeads } from "../../ca/core/head-mark.js";

/** Returns the first valid proof that a validator has for the device, also one that shows its revocation. */
export function fetchProof(
  setting: CommandTrust,
  index: number,
  algorithm: GroupAlgorithm,
  graceSeconds = 0,
): Promise<Uint8Array> {
  const { trust, checks, memory, endpoints, signal } = setting;
  const read = (body: Uint8Array): Uint8Array => {
    const decoded = decodeDrlProof(body);
    if (decoded.algorithm !== algorithm) {
      throw new Refusal("wrong-kind", `the head is signed with algorithm ${decoded.algorithm}, not ${algorithm}`);
    }
    verifyFetchedProof(decoded, index, { trust, now: nowSeconds(), memory, checks, graceSeconds });
    return body;
  };
  return fetchFromAny(endpoints, proofPath(index, algorithm), read, undefined, signal);
}

/**
 * Asks all validators at once, and returns their valid proofs and the first validator's problem.
 * @param enough the number of proofs after which the other requests are cancelled
 */
export async function fetchProofs(
  setting: CommandTrust,
  index: number,
  algorithm: GroupAlgorithm,
  graceSeconds: number,
  enough = Infinity,
): Promise<{ proofs: Uint8Array[]; problem: unknown }> {
  const [stop, proofs] = [new AbortController(), [] as Uint8Array[]];
  const signal = AbortSignal.any([stop.signal, setting.signal].filter((one) => one !== undefined));
  const outcomes = await Promise.allSettled(
    setting.endpoints.map(async (endpoint) => {
      const proof = await fetchProof({ ...setting, endpoints: [endpoint], signal }, index, algorithm, graceSeconds);
      if (proofs.push(proof) === enough) stop.abort();
    }),
  );
  return { proofs, problem: outcomes.find((one) => one.status === "rejected")?.reason };
}

/** Returns the first of the proofs with the newest head. */
export function newestProof(proofs: readonly Uint8Array[]): Uint8Array | undefined {
  return proofs
    .map((proof) => ({ proof, head: decodeDrlProof(proof).head }))
    .toSorted((a, b) => compareHeads(b.head, a.head))[0]?.proof;
}

/**
 * Asks all validators, and returns the proof with the newest head: one of them may serve an older head that is still valid.
 * @throws the first validator's problem if none has a valid proof
 */
export async function fetchNewestProof(
  setting: CommandTrust,
  index: number,
  algorithm: GroupAlgorithm,
  graceSeconds = 0,
): Promise<Uint8Array> {
  if (setting.endpoints.length === 0) return fetchProof(setting, index, algorithm);
  const { proofs, problem } = await fetchProofs(setting, index, algorithm, graceSeconds);
  const newest = newestProof(proofs);
  if (newest === undefined) throw problem;
  return newest;
}
