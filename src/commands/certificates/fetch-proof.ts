/** Fetches revocation proofs for commands that need no device. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { GroupAlgorithm } from "../../base/statements/cose.js";
import { type CommandTrust, fetchFromAny, nowSeconds } from "../shared/trust.js";
import { proofPath, verifyFetchedProof } from "../../device/revocation/revocation-data.js";
import { decodeDrlProof } from "../../ca/core/drl.js";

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
 * Asks all validators, and returns the proof with the newest head: one of them may serve an older head that is still valid.
 * @throws the first validator's problem if none has a valid proof
 */
export async function fetchNewestProof(
  setting: CommandTrust,
  index: number,
  algorithm: GroupAlgorithm,
  graceSeconds = 0,
): Promise<Uint8Array> {
  const asked = setting.endpoints.map((endpoint) =>
    fetchProof({ ...setting, endpoints: [endpoint] }, index, algorithm, graceSeconds),
  );
  const [newest] = (await Promise.allSettled(asked))
    .flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []))
    .map((proof) => ({ proof, ...decodeDrlProof(proof).head }))
    .toSorted((a, b) => b.issued - a.issued || b.number - a.number);
  return newest?.proof ?? asked[0] ?? fetchProof(setting, index, algorithm);
}
